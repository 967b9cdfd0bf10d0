import java.util.*;
import org.apache.hadoop.hbase.*;
import org.apache.hadoop.hbase.client.*;
import org.apache.hadoop.hbase.util.Bytes;

/** The HBase client of hbase.mjs. It finds hbase-site.xml on its class path. */
public class Tables {
  static final byte[] COLUMN = Bytes.toBytes("c");

  public static void main(String[] args) throws Exception {
    CommandLoop.serve(new Tables());
  }

  /** Each command opens a new connection, which must find the master and the regions through ZooKeeper. */
  private Connection connect() throws Exception {
    return ConnectionFactory.createConnection(HBaseConfiguration.create());
  }

  String status() throws Exception {
    try (Connection hbase = connect()) {
      ClusterMetrics now = hbase.getAdmin().getClusterMetrics();
      return String.format("{\"master\":%d,\"backups\":%d,\"servers\":%d,\"moving\":%d}", now.getMasterName().getPort(),
          now.getBackupMasterNames().size(), now.getLiveServerMetrics().size(), now.getRegionStatesInTransition().size());
    }
  }

  /** Creates a table with four regions. */
  void create(String name) throws Exception {
    try (Connection hbase = connect()) {
      var table = TableDescriptorBuilder.newBuilder(TableName.valueOf(name)).setColumnFamily(ColumnFamilyDescriptorBuilder.of(COLUMN));
      hbase.getAdmin().createTable(table.build(), new byte[][] {{'1'}, {'2'}, {'3'}});
    }
  }

  void put(String name, int from, int count) throws Exception {
    try (Connection hbase = connect(); Table table = hbase.getTable(TableName.valueOf(name))) {
      List<Put> puts = new ArrayList<>();
      for (int i = from; i < from + count; i++) {
        byte[] key = Bytes.toBytes(i % 4 + "-" + i);
        puts.add(new Put(key).addColumn(COLUMN, COLUMN, key));
      }
      table.put(puts);
    }
  }

  /** Counts the intact rows. */
  int scan(String name) throws Exception {
    try (Connection hbase = connect(); ResultScanner rows = hbase.getTable(TableName.valueOf(name)).getScanner(COLUMN)) {
      int count = 0;
      for (Result row : rows) if (Arrays.equals(row.getRow(), row.value())) count++;
      return count;
    }
  }

  /** The port of the server that has the first region. */
  int where(String name) throws Exception {
    try (Connection hbase = connect()) {
      return hbase.getRegionLocator(TableName.valueOf(name)).getAllRegionLocations().get(0).getPort();
    }
  }

  void flush() throws Exception {
    try (Connection hbase = connect(); Admin admin = hbase.getAdmin()) {
      for (ServerName server : admin.getRegionServers()) admin.flushRegionServer(server);
      admin.flushMasterStore();
    }
  }

  void copy(String name, String copy) throws Exception {
    try (Connection hbase = connect()) {
      hbase.getAdmin().snapshot(copy, TableName.valueOf(name));
      hbase.getAdmin().cloneSnapshot(copy, TableName.valueOf(copy));
    }
  }

  void drop(String name) throws Exception {
    try (Connection hbase = connect()) {
      hbase.getAdmin().disableTable(TableName.valueOf(name));
      hbase.getAdmin().deleteTable(TableName.valueOf(name));
    }
  }

  void shutdown() throws Exception {
    try (Connection hbase = connect()) {
      hbase.getAdmin().shutdown();
    }
  }
}
