import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.zookeeper.*;
import org.apache.zookeeper.data.Stat;

void main(String[] args) throws Exception {
  try (var zk = new ZooKeeper(args[0], 30_000, _ -> {})) {
    zk.create("/greeting", "hello".getBytes(UTF_8), ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);

    var changed = new CompletableFuture<WatchedEvent>();
    var stat = new Stat();
    byte[] data = zk.getData("/greeting", changed::complete, stat);
    IO.println("read " + new String(data, UTF_8) + ", version " + stat.getVersion());

    zk.setData("/greeting", "good evening".getBytes(UTF_8), stat.getVersion());
    IO.println(changed.get().getPath() + " has changed");
    try {
      zk.setData("/greeting", "too late".getBytes(UTF_8), stat.getVersion());
    } catch (KeeperException.BadVersionException _) {
      IO.println("the old version is refused");
    }
  }
}
