import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.queue.DistributedDelayQueue;
import org.apache.curator.framework.recipes.queue.DistributedPriorityQueue;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBase;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;
import org.apache.curator.retry.RetryOneTime;

/**
 * Runs one task of `npm run bench -- --only recipes` with Curator, as benchmarks/drivers/recipes-worker.mjs does with Vivarium.
 * `RecipeSpeed HOST:PORT TASK SECONDS WAITERS BATCH BACKLOG` prints the results as JSON.
 */
public final class RecipeSpeed {
    /** The warm-up of the shared counter, whose rate depends on round trips only. */
    private static final double WARM_UP_SECONDS = 3;
    private static final long MAX_WARM_UP_NANOS = 40_000_000_000L;
    private static final int SPAN_SECONDS = 6;
    private static final int COUNTING_CLIENTS = 3;
    private static final long DAY_MS = 86_400_000;

    private final String address;
    private final int crowd;
    private final int batch;

    private RecipeSpeed(String address, int crowd, int batch) {
        this.address = address;
        this.crowd = crowd;
        this.batch = batch;
    }

    private CuratorFramework connect() throws InterruptedException {
        CuratorFramework curator = CuratorFrameworkFactory.newClient(address, 30000, 30000, new RetryOneTime(100));
        curator.start();
        curator.blockUntilConnected();
        return curator;
    }

    /** Repeats a step sequentially, and returns operations per second based on its median duration. */
    private static double perSecond(double seconds, int operations, Callable<?> step) throws Exception {
        List<Long> took = new ArrayList<>();
        long end = System.nanoTime() + (long) (seconds * 1e9);
        for (long start = System.nanoTime(); start < end; ) {
            step.call();
            long now = System.nanoTime();
            took.add(now - start);
            start = now;
        }
        Collections.sort(took);
        return operations * 1e9 / took.get(took.size() / 2);
    }

    private static Callable<Void> lockAndUnlock(CuratorFramework curator) {
        InterProcessMutex mutex = new InterProcessMutex(curator, "/recipes/lock");
        return () -> {
            mutex.acquire();
            mutex.release();
            return null;
        };
    }

    /** Each waiter is a thread with its own session. A step ends when all of them have held the lock. */
    private Callable<?> passLock() throws InterruptedException {
        ExecutorService threads = Executors.newFixedThreadPool(crowd);
        List<Callable<Void>> waiters = new ArrayList<>();
        for (int each = 0; each < crowd; each++) waiters.add(lockAndUnlock(connect()));
        return () -> threads.invokeAll(waiters);
    }

    private Callable<?> count(int atOnce) throws InterruptedException {
        DistributedAtomicLong count =
            new DistributedAtomicLong(connect(), "/recipes/count", new RetryNTimes(Integer.MAX_VALUE, 0));
        Callable<Void> increment = () -> {
            while (!count.increment().succeeded());
            return null;
        };
        if (atOnce == 1) return increment;
        ExecutorService threads = Executors.newFixedThreadPool(atOnce);
        return () -> threads.invokeAll(Collections.nCopies(atOnce, increment));
    }

    /** Runs steps until their rate stops rising, by the rule of benchmarks/src/comparison/steady-rate.ts. */
    private static void warmUp(int operations, Callable<?> step) throws Exception {
        long end = System.nanoTime() + MAX_WARM_UP_NANOS;
        List<Double> rates = new ArrayList<>();
        while (System.nanoTime() < end) {
            rates.addFirst(perSecond(1, operations, step));
            if (rates.size() < 2 * SPAN_SECONDS) continue;
            double last = rates.stream().limit(SPAN_SECONDS).reduce(0.0, Double::sum);
            double before = rates.stream().skip(SPAN_SECONDS).limit(SPAN_SECONDS).reduce(0.0, Double::sum);
            if (last <= 1.05 * before) return;
        }
    }

    /** Lets several clients increment one counter without a pause, and returns the rate of the slowest. */
    private double slowestPerSecond(double seconds) throws Exception {
        List<Callable<?>> counters = new ArrayList<>();
        for (int each = 0; each < COUNTING_CLIENTS; each++) counters.add(count(1));
        long start = System.nanoTime() + (long) (WARM_UP_SECONDS * 1e9);
        List<Callable<Integer>> loops = new ArrayList<>();
        for (Callable<?> increment : counters) {
            loops.add(() -> {
                int increments = 0;
                while (true) {
                    increment.call();
                    long elapsed = System.nanoTime() - start;
                    if (elapsed > seconds * 1e9) return increments;
                    if (elapsed > 0) increments++;
                }
            });
        }
        int fewest = Integer.MAX_VALUE;
        for (var loop : Executors.newCachedThreadPool().invokeAll(loops)) fewest = Math.min(fewest, loop.get());
        return fewest / seconds;
    }

    /** Uses `lockPath`, because otherwise an item is lost if its consumer crashes. */
    private Callable<?> queue() throws Exception {
        Semaphore done = new Semaphore(0);
        QueueConsumer<String> consumer = new QueueConsumer<>() {
            @Override
            public void consumeMessage(String value) {
                done.release();
            }

            @Override
            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        };
        builder(consumer).executor(Executors.newFixedThreadPool(crowd)).buildQueue().start();
        DistributedQueue<String> producer = builder(null).buildQueue();
        producer.start();
        return () -> {
            for (int each = 0; each < batch; each++) producer.put("value");
            done.acquire(batch);
            return null;
        };
    }

    private interface Put {
        void run(boolean isBacklog) throws Exception;
    }

    /** Fills a queue, and returns a step that adds `count` items and lets a consumer process as many. */
    private Callable<?> besideBacklog(String task, int count, int backlog) throws Exception {
        Semaphore allowed = new Semaphore(0);
        Semaphore done = new Semaphore(0);
        QueueBuilder<String> consuming = builder(new QueueConsumer<>() {
            @Override
            public void consumeMessage(String value) throws InterruptedException {
                allowed.acquire();
                done.release();
            }

            @Override
            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        }).executor(Executors.newFixedThreadPool(crowd));
        QueueBase<String> producer = build(task, builder(null));
        Put put = isBacklog -> {
            switch (producer) {
                case DistributedPriorityQueue<String> queue -> queue.put("value", 1);
                case DistributedDelayQueue<String> queue -> queue.put("value", isBacklog ? System.currentTimeMillis() + DAY_MS : 1);
                default -> ((DistributedQueue<String>) producer).put("value");
            }
        };
        producer.start();
        for (int each = 0; each < backlog; each++) put.run(true);
        producer.flushPuts(1, TimeUnit.MINUTES);
        build(task, consuming).start();
        return () -> {
            for (int each = 0; each < count; each++) put.run(false);
            producer.flushPuts(1, TimeUnit.MINUTES);
            allowed.release(count);
            done.acquire(count);
            return null;
        };
    }

    private static QueueBase<String> build(String task, QueueBuilder<String> builder) {
        return switch (task) {
            case "priorityBacklog" -> builder.buildPriorityQueue(0);
            case "delayBacklog" -> builder.buildDelayQueue();
            default -> builder.buildQueue();
        };
    }

    private QueueBuilder<String> builder(QueueConsumer<String> consumer) throws InterruptedException {
        QueueSerializer<String> text = new QueueSerializer<>() {
            @Override
            public byte[] serialize(String value) {
                return value.getBytes();
            }

            @Override
            public String deserialize(byte[] bytes) {
                return new String(bytes);
            }
        };
        // An earlier run exits before its last items are acknowledged.
        String path = "/recipes/queue-" + ProcessHandle.current().pid();
        return QueueBuilder.builder(connect(), consumer, text, path).lockPath(path + "-locks");
    }

    private static long live() throws InterruptedException {
        for (int times = 0; times < 3; times++) {
            System.gc();
            Thread.sleep(100);
        }
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }

    /** Measures how long a fresh process takes to load all nodes below the path. */
    private String cache(String path) throws Exception {
        OperatingSystemMXBean system = (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        CuratorFramework curator = connect();
        CountDownLatch ready = new CountDownLatch(1);
        long before = live();
        long cpu = system.getProcessCpuTime();
        long start = System.nanoTime();
        CuratorCache cache = CuratorCache.build(curator, path);
        cache.listenable().addListener(CuratorCacheListener.builder().forInitialized(ready::countDown).build());
        cache.start();
        ready.await();
        double seconds = (System.nanoTime() - start) / 1e9;
        double cpuSeconds = (system.getProcessCpuTime() - cpu) / 1e9;
        double megabytes = (live() - before) / 1e6;
        return String.format(
            "{\"nodes\":%d,\"seconds\":%f,\"cpuSeconds\":%f,\"megabytes\":%f}", cache.size(), seconds, cpuSeconds, megabytes);
    }

    public static void main(String[] args) throws Exception {
        String task = args[1];
        RecipeSpeed speed = new RecipeSpeed(args[0], Integer.parseInt(args[3]), Integer.parseInt(args[4]));
        if (task.equals("cache")) System.out.println(speed.cache("/fill"));
        else if (task.equals("largeCache")) System.out.println(speed.cache("/large"));
        else if (task.equals("sharedCount")) {
            System.out.println("{\"perSecond\":" + speed.slowestPerSecond(Double.parseDouble(args[2])) + "}");
        } else {
            int operations = switch (task) {
                case "queue", "queueBacklog" -> speed.batch;
                case "lock", "count", "delayBacklog" -> 1;
                default -> speed.crowd;
            };
            Callable<?> step = switch (task) {
                case "lock" -> lockAndUnlock(speed.connect());
                case "passedLock" -> speed.passLock();
                case "queue" -> speed.queue();
                case "queueBacklog", "priorityBacklog", "delayBacklog" -> speed.besideBacklog(task, operations, Integer.parseInt(args[5]));
                case "count" -> speed.count(1);
                default -> speed.count(speed.crowd);
            };
            warmUp(operations, step);
            System.out.println("{\"perSecond\":" + perSecond(Double.parseDouble(args[2]), operations, step) + "}");
        }
        System.exit(0);
    }
}
