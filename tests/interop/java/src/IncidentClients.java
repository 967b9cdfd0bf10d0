import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * The Curator clients of the benchmark's `failover` suites. benchmarks/src/comparison/incident-clients.ts describes the
 * arguments and the output.
 */
public final class IncidentClients implements LeaderLatchListener {
    private final String name;
    private final String server;
    private final int sessionTimeoutMs;
    private final int intervalMs;

    private IncidentClients(String[] fields) {
        name = fields[0];
        server = fields[1];
        sessionTimeoutMs = Integer.parseInt(fields[2]);
        intervalMs = Integer.parseInt(fields[3]);
    }

    private void report(String event) {
        System.out.println(name + " " + event + " " + System.currentTimeMillis());
    }

    private void reportState(ConnectionState state) {
        if (state.isConnected()) {
            report("connected");
        } else {
            report(state == ConnectionState.LOST ? "lostSession" : "disconnected");
        }
    }

    @Override
    public void isLeader() {}

    @Override
    public void notLeader() {
        report("lostLeadership");
    }

    /** A client chooses its server at random, so this creates clients until one chooses the wanted server. */
    private CuratorFramework connect(String hosts) throws Exception {
        while (true) {
            // The retry policy is that of Curator's "Getting Started". The servers' configuration has no client addresses to track.
            CuratorFramework curator = CuratorFrameworkFactory.builder()
                    .connectString(hosts)
                    .ensembleTracker(false)
                    .sessionTimeoutMs(sessionTimeoutMs)
                    .retryPolicy(new ExponentialBackoffRetry(1000, 3))
                    .build();
            curator.start();
            curator.blockUntilConnected();
            // Only this text names the client's server.
            if (curator.getZookeeperClient().getZooKeeper().toString().matches(".*remoteserver:\\S*" + server + " .*")) {
                return curator;
            }
            curator.close();
        }
    }

    private void run(String hosts) throws Exception {
        CuratorFramework curator = connect(hosts);
        curator.getConnectionStateListenable().addListener((client, state) -> reportState(state));
        LeaderLatch latch = new LeaderLatch(curator, "/" + name);
        latch.addListener(this);
        latch.start();
        latch.await();
        report("ready");
        while (intervalMs > 0) {
            report("call");
            try {
                curator.setData().forPath("/", new byte[100]);
                report("ok");
            } catch (Exception problem) {
                report("failed");
            }
            Thread.sleep(intervalMs);
        }
    }

    public static void main(String[] args) throws Exception {
        for (int index = 1; index < args.length; index++) {
            IncidentClients client = new IncidentClients(args[index].split(","));
            new Thread(() -> {
                try {
                    client.run(args[0]);
                } catch (Exception problem) {
                    problem.printStackTrace();
                    System.exit(1);
                }
            }).start();
        }
        System.in.readAllBytes();
        System.exit(0);
    }
}
