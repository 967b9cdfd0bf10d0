import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/** Opens 20 sessions of Apache's client per proxy. Arguments: host:port=timeoutMs ...; see outage/outage.test.mjs. */
public final class Outage {
    private record Session(String timeoutMs, ZooKeeper client, long id) {
        boolean isKept() {
            CompletableFuture<Integer> answer = new CompletableFuture<>();
            client.exists("/", false, (code, path, context, stat) -> answer.complete(code), null);
            try {
                return answer.get(3, TimeUnit.SECONDS) == 0 && client.getSessionId() == id;
            } catch (Exception none) {
                return false;
            }
        }
    }

    public static void main(String[] args) throws Exception {
        List<Session> sessions = new ArrayList<>();
        for (String group : args) {
            String[] parts = group.split("=");
            for (int i = 0; i < 20; i++) {
                CountDownLatch connected = new CountDownLatch(1);
                ZooKeeper client = new ZooKeeper(parts[0], Integer.parseInt(parts[1]), event -> {
                    if (event.getState() == KeeperState.SyncConnected) {
                        connected.countDown();
                    }
                });
                connected.await(20, TimeUnit.SECONDS);
                sessions.add(new Session(parts[1], client, client.getSessionId()));
            }
        }
        System.out.println("ready");
        System.in.read();
        for (String group : args) {
            String timeoutMs = group.split("=")[1];
            long kept = sessions.stream().filter(each -> each.timeoutMs().equals(timeoutMs)).filter(Session::isKept).count();
            System.out.println("kept " + timeoutMs + " " + kept);
        }
        Runtime.getRuntime().halt(0);
    }
}
