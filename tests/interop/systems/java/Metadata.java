import java.util.Optional;
import org.apache.pulsar.metadata.api.*;
import org.apache.pulsar.metadata.api.coordination.*;
import org.apache.pulsar.metadata.coordination.impl.CoordinationServiceImpl;
import org.apache.pulsar.metadata.impl.ZKMetadataStore;

/** Uses the metadata store as a Pulsar broker does, for pulsar.mjs. Arguments: ZOOKEEPER SESSION_MS NAME. */
public class Metadata {
  final String name;
  final ZKMetadataStore store;
  final CoordinationService coordination;
  final MetadataCache<String> cache;
  final LockManager<String> locks;
  final LeaderElection<String> election;

  public static void main(String[] args) throws Exception {
    CommandLoop.serve(new Metadata(args[0], Integer.parseInt(args[1]), args[2]));
  }

  Metadata(String hosts, int sessionMs, String name) throws Exception {
    this.name = name;
    store = new ZKMetadataStore(hosts, MetadataStoreConfig.builder().sessionTimeoutMillis(sessionMs).build(), true);
    coordination = new CoordinationServiceImpl(store);
    cache = store.getMetadataCache(String.class);
    locks = coordination.getLockManager(String.class);
    election = coordination.getLeaderElection(String.class, "/leader", state -> {});
  }

  Object elect() {
    return election.elect(name).join();
  }

  Object role() {
    return election.getState();
  }

  void lock(String path) {
    locks.acquireLock(path, name).join();
  }

  void put(String path, String value) {
    cache.readModifyUpdateOrCreate(path, old -> value).join();
  }

  void putAtVersion(String path, int version) {
    store.put(path, new byte[0], Optional.of((long) version)).join();
  }

  String cached(String path) {
    return cache.get(path).join().orElse("nothing");
  }

  long count() {
    return coordination.getNextCounterValue("/counter").join();
  }

  void delete(String path) {
    store.deleteRecursive(path).join();
  }

  void close() throws Exception {
    coordination.close();
    store.close();
  }
}
