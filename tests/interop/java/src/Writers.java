import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/**
 * Runs any number of Curator clients that never retry. Argument: the session timeout in milliseconds.
 * ensembles/writers.mjs describes the protocol.
 */
public final class Writers {
    private static CuratorFramework open(String client, String servers, int sessionTimeoutMs) throws Exception {
        // The ensemble tracker would move the client to another server.
        CuratorFramework curator = CuratorFrameworkFactory.builder()
                .connectString(servers)
                .ensembleTracker(false)
                .sessionTimeoutMs(sessionTimeoutMs)
                .retryPolicy(new RetryNTimes(0, 0))
                .build();
        curator.getConnectionStateListenable().addListener((source, state) -> {
            if (!state.isConnected()) {
                System.out.println(client + " event " + state);
            }
        });
        curator.start();
        curator.blockUntilConnected();
        return curator;
    }

    private static void respond(String request, int code, String value) {
        if (code == Code.OK.intValue()) {
            System.out.println(request + " ok " + value);
        } else if (code == Code.CONNECTIONLOSS.intValue()) {
            System.out.println(request + " lost");
        } else {
            System.out.println(request + " error " + Code.get(code));
        }
    }

    public static void main(String[] args) throws Exception {
        Map<String, CuratorFramework> clients = new HashMap<>();
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
        for (String line = requests.readLine(); line != null; line = requests.readLine()) {
            String[] words = line.split(" ");
            String request = words[0];
            String client = words[1];
            String argument = words[3];
            if (words[2].equals("open")) {
                clients.put(client, open(client, argument, Integer.parseInt(args[0])));
                respond(request, 0, "");
                continue;
            }
            // Curator's own background calls wait in a queue while it is disconnected, which can reorder them.
            ZooKeeper zk = clients.get(client).getZookeeperClient().getZooKeeper();
            switch (words[2]) {
                case "create":
                    zk.create(argument, null, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL,
                            (code, path, context, name) -> respond(request, code, name), null);
                    break;
                case "sync":
                    zk.sync(argument, (code, path, context) -> respond(request, code, ""), null);
                    break;
                case "list":
                    zk.getChildren(argument, false, (code, path, context, names) ->
                            respond(request, code, names == null ? "" : String.join(" ", names)), null);
                    break;
                default:
                    throw new IllegalArgumentException("unknown request: " + line);
            }
        }
        System.exit(0);
    }
}
