import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.URLDecoder;
import java.util.Arrays;
import java.util.Collection;
import java.util.concurrent.locks.LockSupport;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.ZooKeeperMain;
import org.apache.zookeeper.util.ServiceUtils;

/**
 * Runs zkCli many times in one JVM, each time with a new session. A run starts with a line of URL-encoded arguments,
 * separated by commas. Whenever zkCli waits for input, the runner prints "input" and reads a line with URL-encoded text.
 * An empty line ends the input. When zkCli exits, the runner prints the exit code. Each printed line continues with
 * zkCli's output since the previous one.
 */
public class ZkCliRunner {
    private static final BufferedReader REQUESTS = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    private static final PrintStream RESPONSES = System.out;
    private static final ByteArrayOutputStream OUTPUT = new ByteArrayOutputStream();
    private static volatile ZooKeeperMain shell;

    /** Takes the place of System.exit. */
    private static class Exit extends Error {
        final int code;

        Exit(int code) {
            this.code = code;
        }
    }

    private static class RequestedInput extends InputStream {
        private InputStream text = InputStream.nullInputStream();

        @Override
        public int read() {
            throw new UnsupportedOperationException();
        }

        @Override
        public int read(byte[] buffer, int offset, int length) throws IOException {
            if (text.available() == 0) {
                awaitAuthentication();
                respond("input");
                text = new ByteArrayInputStream(URLDecoder.decode(REQUESTS.readLine(), UTF_8).getBytes(UTF_8));
            }
            return text.read(buffer, offset, length);
        }
    }

    public static void main(String[] ignored) throws Exception {
        System.setOut(new PrintStream(OUTPUT, true, UTF_8));
        System.setErr(System.out);
        ServiceUtils.setSystemExitProcedure(code -> {
            throw new Exit(code);
        });
        Thread waker = new Thread(ZkCliRunner::wakeClosedClients);
        waker.setDaemon(true);
        waker.start();
        for (String request; (request = REQUESTS.readLine()) != null; ) {
            String[] args = request.split(",", -1);
            Arrays.setAll(args, at -> URLDecoder.decode(args[at], UTF_8));
            System.setIn(new RequestedInput());
            shell = new ZooKeeperMain(args);
            int code = runShell();
            ((ZooKeeper) field(ZooKeeperMain.class, "zk").get(shell)).close();
            respond(String.valueOf(code));
        }
    }

    private static int runShell() throws ReflectiveOperationException {
        Method run = ZooKeeperMain.class.getDeclaredMethod("run");
        run.setAccessible(true);
        try {
            run.invoke(shell);
            throw new IllegalStateException("zkCli returned without an exit code");
        } catch (InvocationTargetException thrown) {
            if (thrown.getCause() instanceof Exit) return ((Exit) thrown.getCause()).code;
            System.out.println("Uncaught " + thrown.getCause());
            return 1;
        }
    }

    /** zkCli does not wait for the result of addauth, so what its next line does would depend on timing. */
    private static void awaitAuthentication() {
        try {
            ZooKeeper zk = (ZooKeeper) field(ZooKeeperMain.class, "zk").get(shell);
            Object connection = field(ZooKeeper.class, "cnxn").get(zk);
            if (!((Collection<?>) field(connection.getClass(), "authInfo").get(connection)).isEmpty()) zk.whoAmI();
        } catch (ReflectiveOperationException | InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    private static void respond(String status) {
        synchronized (OUTPUT) {
            RESPONSES.println(status + " " + OUTPUT.toString(UTF_8).replaceAll("\\R", " "));
            OUTPUT.reset();
        }
    }

    /** The client sleeps for 100 ms whenever it has closed a session. This ends the sleep. */
    private static void wakeClosedClients() {
        try {
            Field client = field(ZooKeeperMain.class, "zk");
            Field connection = field(ZooKeeper.class, "cnxn");
            Field sender = field(connection.getType(), "sendThread");
            Field isClosing = field(connection.getType(), "closing");
            for (; ; LockSupport.parkNanos(2_000_000)) {
                if (shell == null) continue;
                Object current = connection.get(client.get(shell));
                Thread thread = (Thread) sender.get(current);
                if (isClosing.getBoolean(current) && thread.getState() == Thread.State.TIMED_WAITING) thread.interrupt();
            }
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private static Field field(Class<?> owner, String name) throws NoSuchFieldException {
        Field field = owner.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
