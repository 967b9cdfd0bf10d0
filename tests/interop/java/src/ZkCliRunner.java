import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.URLDecoder;
import java.util.Arrays;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.ZooKeeperMain;
import org.apache.zookeeper.util.ServiceUtils;

/**
 * Runs zkCli many times in one JVM, each time with a new session. A request is a line of URL-encoded fields, separated
 * by commas: the standard input, then the arguments. The response is a line with the exit code and the output.
 */
public class ZkCliRunner {
    private static int requestedExitCode;

    public static void main(String[] ignored) {
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        PrintStream responses = System.out;
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true, UTF_8));
        System.setErr(System.out);
        ServiceUtils.setSystemExitProcedure(code -> requestedExitCode = code);
        requests.lines().forEach(request -> {
            String[] fields = request.split(",", -1);
            Arrays.setAll(fields, at -> URLDecoder.decode(fields[at], UTF_8));
            System.setIn(new ByteArrayInputStream(fields[0].getBytes(UTF_8)));
            output.reset();
            try {
                int code = runOnce(new ZooKeeperMain(Arrays.copyOfRange(fields, 1, fields.length)));
                responses.println(code + " " + output.toString(UTF_8).replaceAll("\\R", " "));
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        });
    }

    private static int runOnce(ZooKeeperMain shell) throws Exception {
        Method run = ZooKeeperMain.class.getDeclaredMethod("run");
        run.setAccessible(true);
        requestedExitCode = 0;
        try {
            run.invoke(shell);
            return requestedExitCode;
        } catch (InvocationTargetException uncaught) {
            System.out.println(uncaught.getCause());
            return 1;
        } finally {
            Field client = ZooKeeperMain.class.getDeclaredField("zk");
            client.setAccessible(true);
            closeSession((ZooKeeper) client.get(shell));
        }
    }

    /** The client sleeps for 100 ms after it has closed its session, so another thread makes the call. */
    private static void closeSession(ZooKeeper zk) throws InterruptedException {
        Thread closer = new Thread(() -> {
            try {
                zk.close();
            } catch (InterruptedException error) {
                Thread.currentThread().interrupt();
            }
        });
        closer.start();
        while (zk.getState().isAlive()) closer.join(1);
    }
}
