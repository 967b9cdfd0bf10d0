import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/**
 * Runs any number of Curator clients, each with one LeaderLatch and one server. Argument: the session timeout in
 * milliseconds. ensembles/latch-clients.mjs describes the protocol.
 */
public final class LatchClients implements LeaderLatchListener {
    private final String name;
    private final CuratorFramework curator;
    private final LeaderLatch latch;
    private volatile boolean isWriting;
    private Thread writer;

    private LatchClients(String name, String server, String path, int sessionTimeoutMs) throws Exception {
        this.name = name;
        // The ensemble tracker would move the client to another server.
        curator = CuratorFrameworkFactory.builder()
                .connectString(server)
                .ensembleTracker(false)
                .sessionTimeoutMs(sessionTimeoutMs)
                .retryPolicy(new RetryForever(50))
                .build();
        curator.getConnectionStateListenable().addListener((client, state) -> report(state.name()));
        curator.start();
        curator.blockUntilConnected();
        latch = new LeaderLatch(curator, path);
        latch.addListener(this);
        latch.start();
    }

    private void report(String event) {
        System.out.println(name + " " + event);
    }

    @Override
    public void isLeader() {
        report("isLeader");
    }

    @Override
    public void notLeader() {
        report("notLeader");
    }

    /** Uses the plain client, because Curator would retry a failed request. */
    private void write() {
        try {
            ZooKeeper zk = curator.getZookeeperClient().getZooKeeper();
            String path = zk.create("/written-", null, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
            // The expected version detects a write that was lost or applied twice.
            for (int version = 0; isWriting; version++) {
                zk.setData(path, null, version);
                if (version == 0) {
                    report("writing");
                }
            }
            zk.delete(path, -1);
        } catch (Exception problem) {
            report("failed " + problem);
        }
    }

    private void startWriting() {
        isWriting = true;
        writer = new Thread(this::write);
        writer.start();
    }

    /** Stops the writes, and checks that the latch's node is still the first, as the current leader sees it. */
    private void check() throws Exception {
        isWriting = false;
        if (writer != null) {
            writer.join();
        }
        CompletableFuture<Integer> synced = new CompletableFuture<>();
        curator.getZookeeperClient().getZooKeeper().sync("/", (code, path, context) -> synced.complete(code), null);
        if (synced.get() != 0) {
            report("failed sync: " + KeeperException.Code.get(synced.get()));
        }
        if (!latch.hasLeadership() || curator.checkExists().forPath(latch.getOurPath()) == null) {
            report("failed to keep the latch");
        }
        report("checked");
    }

    private void close() throws Exception {
        latch.close();
        curator.close();
        report("closed");
    }

    public static void main(String[] args) throws Exception {
        Map<String, LatchClients> clients = new HashMap<>();
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String[] words = line.split(" ");
            String name = words[0];
            switch (words[1]) {
                case "open":
                    clients.put(name, new LatchClients(name, words[2], words[3], Integer.parseInt(args[0])));
                    break;
                case "write":
                    clients.get(name).startWriting();
                    break;
                case "check":
                    clients.get(name).check();
                    break;
                case "close":
                    clients.remove(name).close();
                    break;
                default:
                    throw new IllegalArgumentException("unknown command: " + line);
            }
        }
        System.exit(0);
    }
}
