import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.cache.CuratorCacheStorage;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * The clients of the benchmark's `capacity.caches` suite. Each loads the same subtree into a CuratorCache, all at once.
 *
 * <p>Arguments: HOSTS CLIENTS PATH ZNODES. Prints "started" when all clients are connected, "loaded" for each cache that
 * has all znodes, and "suspended" for each SUSPENDED event. Exits at the end of its input.
 */
public final class ManyCaches {
    private static void load(CuratorFramework curator, String path, int znodes) {
        curator.getConnectionStateListenable().addListener((client, state) -> {
            if (state == ConnectionState.SUSPENDED) {
                System.out.println("suspended");
            }
        });
        // The cache reads all data but does not keep it, so that this process needs little memory.
        CuratorCache cache = CuratorCache.builder(curator, path)
                .withStorage(CuratorCacheStorage.dataNotCached())
                .build();
        // A cache also reports that it is initialized after its reads have failed, so this counts the znodes.
        AtomicInteger missing = new AtomicInteger(znodes);
        CuratorCacheListener listener = CuratorCacheListener.builder()
                .forCreates(node -> {
                    if (missing.decrementAndGet() == 0) {
                        System.out.println("loaded");
                    }
                })
                .build();
        cache.listenable().addListener(listener);
        cache.start();
    }

    public static void main(String[] args) throws Exception {
        List<CuratorFramework> clients = new ArrayList<>();
        while (clients.size() < Integer.parseInt(args[1])) {
            CuratorFramework curator = CuratorFrameworkFactory.builder()
                    .connectString(args[0])
                    .ensembleTracker(false)
                    .retryPolicy(new ExponentialBackoffRetry(1000, 3))
                    .build();
            curator.start();
            curator.blockUntilConnected();
            clients.add(curator);
        }
        System.out.println("started");
        for (CuratorFramework curator : clients) {
            load(curator, args[2], Integer.parseInt(args[3]));
        }
        System.in.readAllBytes();
        System.exit(0);
    }
}
