import java.io.File;
import java.util.Collections;
import org.apache.bookkeeper.client.*;
import org.apache.bookkeeper.client.BookKeeper.DigestType;
import org.apache.bookkeeper.conf.*;

/** The BookKeeper client for bookkeeper.mjs. Argument: SETTINGS_FILE. */
public class Ledgers {
  static final byte[] KEY = "key".getBytes();

  final ServerConfiguration settings = new ServerConfiguration();
  BookKeeper client;
  LedgerHandle open;

  public static void main(String[] args) throws Exception {
    Ledgers ledgers = new Ledgers();
    ledgers.settings.loadConf(new File(args[0]).toURI().toURL());
    CommandLoop.serve(ledgers);
  }

  boolean found() throws Exception {
    boolean isNew = BookKeeperAdmin.initNewCluster(settings);
    client = new BookKeeper(new ClientConfiguration(settings).setAddEntryTimeout(30).setReadEntryTimeout(30));
    return isNew;
  }

  boolean nuke() throws Exception {
    client.close();
    return BookKeeperAdmin.nukeExistingCluster(settings, "/ledgers", null, true);
  }

  long create() throws Exception {
    open = client.createLedger(3, 2, 2, DigestType.CRC32C, KEY);
    return open.getId();
  }

  void add(int count) throws Exception {
    for (int i = 0; i < count; i++) open.addEntry(("entry " + (open.getLastAddPushed() + 1)).getBytes());
  }

  void close() throws Exception {
    open.close();
  }

  /** Counts the intact entries. Opening the ledger fences off any remaining writer. */
  long read(int id) throws Exception {
    try (LedgerHandle ledger = client.openLedger(id, DigestType.CRC32C, KEY)) {
      return Collections.list(ledger.readEntries(0, ledger.getLastAddConfirmed())).stream()
          .filter(entry -> new String(entry.getEntry()).equals("entry " + entry.getEntryId())).count();
    }
  }

  Object where(int id) throws Exception {
    return client.getLedgerMetadata(id).get().getAllEnsembles();
  }

  Object auditor() throws Exception {
    return new BookKeeperAdmin(client).getCurrentAuditor();
  }

  void delete(int id) throws Exception {
    client.deleteLedger(id);
  }
}
