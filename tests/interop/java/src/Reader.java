import java.util.concurrent.CountDownLatch;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/** A read-only client using Apache's library. Argument: the connect string; see read-only/read-only.test.mjs. */
public final class Reader {
    public static void main(String[] args) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(args[0], 6000, event -> {
            if (event.getState() == KeeperState.ConnectedReadOnly) {
                connected.countDown();
            }
        }, true);
        connected.await();
        System.out.println("read " + new String(client.getData("/r", false, null)));
        while (true) {
            try {
                client.setData("/r", "new".getBytes(), -1);
                break;
            } catch (KeeperException.NotReadOnlyException expected) {
                System.out.println("refused");
            } catch (KeeperException onItsWay) {
                // The client is moving to another server.
            }
            Thread.sleep(100);
        }
        System.out.println("wrote");
        Runtime.getRuntime().halt(0);
    }
}
