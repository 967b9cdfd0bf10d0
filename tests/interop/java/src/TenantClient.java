import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/** The Java client as a member of a tenant with a limit of 10 znodes. Arguments: the connect string and the digest login. */
public final class TenantClient {
    public static void main(String[] args) throws Exception {
        var checks = new Checks(0);
        byte[] login = Checks.bytes(args[1]);
        try (var zk = new ZooKeeper(args[0], 30_000, event -> {});
                var outsider = new ZooKeeper(args[0], 30_000, event -> {});
                var curator = CuratorFrameworkFactory.builder()
                        .connectString(args[0])
                        .authorization("digest", login)
                        .retryPolicy(new RetryOneTime(100))
                        .build()) {
            zk.addAuthInfo("digest", login);
            checks.check("a member writes, reads and watches", () -> {
                var events = new Checks.Events();
                zk.create("/config", Checks.bytes("blue"), Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
                Checks.same("blue", Checks.text(zk.getData("/config", events, null)));
                zk.setData("/config", Checks.bytes("green"), 0);
                Checks.same("/config", events.nextOfNode().getPath());
            });
            checks.check("Curator takes a lock", () -> {
                curator.start();
                var mutex = new InterProcessMutex(curator, "/locks/job");
                mutex.acquire();
                mutex.release();
            });
            checks.check("a client without the login is refused",
                    () -> Checks.refused(Code.NOAUTH, () -> outsider.getData("/config", false, null)));
            checks.check("the limit on znodes holds", () -> Checks.refused(Code.QUOTAEXCEEDED, () -> {
                for (int i = 0; i < 10; i++) {
                    zk.create("/item-", null, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL);
                }
                return null;
            }));
        }
        System.exit(checks.summary());
    }
}
