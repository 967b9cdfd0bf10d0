import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;

/**
 * Uses Curator's recipes on command. `take <recipe> <path>` acquires one and prints `taken`, and `give` releases it and
 * prints `given`. `see <recipe> <path>` prints `seen` and the member names. `put <recipe> <path> <value>` writes to a
 * queue or counter and prints `done`, and `get <recipe> <path>` prints the value.
 */
public final class RecipePartner {
    private interface Held {
        void give() throws Exception;
    }

    private static CuratorFramework curator;

    /** The recipe instances by path. They are used again after idle periods, as in a long-running process. */
    private static final Map<String, InterProcessLock> LOCKS = new HashMap<>();
    private static final Map<String, InterProcessSemaphoreV2> SEMAPHORES = new HashMap<>();

    private static Held lock(String path, InterProcessLock fresh) throws Exception {
        InterProcessLock lock = LOCKS.computeIfAbsent(path, unused -> fresh);
        lock.acquire();
        return lock::release;
    }

    private static Held semaphore(String path, int count, int limit) throws Exception {
        InterProcessSemaphoreV2 semaphore =
            SEMAPHORES.computeIfAbsent(path, unused -> new InterProcessSemaphoreV2(curator, path, limit));
        Collection<Lease> leases = semaphore.acquire(count);
        return () -> semaphore.returnAll(leases);
    }

    private static Held latch(String path) throws Exception {
        LeaderLatch latch = new LeaderLatch(curator, path, "partner");
        latch.start();
        latch.await();
        return latch::close;
    }

    private static Held selector(String path) throws Exception {
        CountDownLatch leads = new CountDownLatch(1);
        CountDownLatch ends = new CountDownLatch(1);
        CountDownLatch over = new CountDownLatch(1);
        LeaderSelector selector = new LeaderSelector(curator, path, new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework client) throws Exception {
                leads.countDown();
                ends.await();
                over.countDown();
            }
        });
        selector.start();
        leads.await();
        return () -> {
            ends.countDown();
            over.await(10, TimeUnit.SECONDS);
            selector.close();
        };
    }

    private static Held barrier(String path) throws Exception {
        DistributedBarrier barrier = new DistributedBarrier(curator, path);
        barrier.setBarrier();
        return barrier::removeBarrier;
    }

    private static Held passage(String path) throws Exception {
        new DistributedBarrier(curator, path).waitOnBarrier();
        return () -> {};
    }

    private static GroupMember member;
    private static ServiceDiscovery<Object> discovery;

    private static Held join(String path) {
        member = new GroupMember(curator, path, "theirs");
        member.start();
        return member::close;
    }

    private static Held register(String path) throws Exception {
        discovery = ServiceDiscoveryBuilder.builder(Object.class).client(curator).basePath(path).build();
        discovery.start();
        discovery.registerService(ServiceInstance.builder().name("api").id("theirs").port(2)
            .payload(new java.util.TreeMap<>(Map.of("zone", "theirs"))).build());
        return discovery::close;
    }

    private static String see(String recipe) throws Exception {
        TreeSet<String> names = new TreeSet<>();
        if (recipe.equals("member")) {
            for (int left = 100; left > 0 && member.getCurrentMembers().size() < 2; left--) Thread.sleep(100);
            names.addAll(member.getCurrentMembers().keySet());
        } else {
            for (ServiceInstance<Object> instance : discovery.queryForInstances("api")) {
                names.add(String.valueOf(((Map<?, ?>) instance.getPayload()).get("zone")));
            }
        }
        return String.join(" ", names);
    }

    private static Held take(String recipe, String path) throws Exception {
        switch (recipe) {
            case "mutex":
                return lock(path, new InterProcessMutex(curator, path));
            case "read":
                return lock(path, new InterProcessReadWriteLock(curator, path).readLock());
            case "write":
                return lock(path, new InterProcessReadWriteLock(curator, path).writeLock());
            case "semaphore":
                return semaphore(path, 1, 1);
            case "leases":
                return semaphore(path, 2, 3);
            case "latch":
                return latch(path);
            case "selector":
                return selector(path);
            case "barrier":
                return barrier(path);
            case "passage":
                return passage(path);
            case "member":
                return join(path);
            case "service":
                return register(path);
            default:
                throw new IllegalArgumentException(recipe);
        }
    }

    public static void main(String[] args) throws Exception {
        curator = CuratorFrameworkFactory.newClient(args[0], 8000, 5000, new ExponentialBackoffRetry(100, 10));
        curator.start();
        curator.blockUntilConnected();
        Held held = null;
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] parts = line.split(" ");
            if (parts[0].equals("take")) {
                held = take(parts[1], parts[2]);
                System.out.println("taken");
            } else if (parts[0].equals("see")) {
                System.out.println("seen " + see(parts[1]));
            } else if (parts[0].equals("put")) {
                PartnerValues.put(curator, parts[1], parts[2], parts[3]);
                System.out.println("done");
            } else if (parts[0].equals("get")) {
                System.out.println(PartnerValues.get(curator, parts[1], parts[2]));
            } else {
                held.give();
                System.out.println("given");
            }
        }
        curator.close();
        System.exit(0);
    }
}
