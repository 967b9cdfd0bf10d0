import java.util.Properties;
import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** Starts a SolrCloud node, because Maven Central has Solr's jars but not its start script. Arguments: HOME PORT. */
public class SolrNode {
  public static void main(String[] args) throws Exception {
    JettyConfig jetty = JettyConfig.builder().setContext("/solr").setPort(Integer.parseInt(args[1])).useOnlyHttp1(true).stopAtShutdown(true).build();
    new JettySolrRunner(args[0], new Properties(), jetty).start();
    Thread.currentThread().join();
  }
}
