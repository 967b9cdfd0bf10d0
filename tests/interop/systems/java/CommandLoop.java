import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Scanner;

/** Calls the method named on each input line, and prints "= result" or the exception. This avoids starting a JVM per call. */
final class CommandLoop {
  static void serve(Object client) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err);
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      answers.println(dispatch(client, lines.nextLine().split(" ")).replace('\n', ' '));
    }
    System.exit(0);
  }

  private static String dispatch(Object client, String[] parts) throws Exception {
    Method method = Arrays.stream(client.getClass().getDeclaredMethods()).filter(m -> m.getName().equals(parts[0])).findAny().orElseThrow();
    Class<?>[] types = method.getParameterTypes();
    Object[] arguments = new Object[types.length];
    Arrays.setAll(arguments, i -> types[i] == int.class ? Integer.valueOf(parts[i + 1]) : parts[i + 1]);
    try {
      return "= " + method.invoke(client, arguments);
    } catch (InvocationTargetException thrown) {
      thrown.getCause().printStackTrace();
      return thrown.getCause().toString();
    }
  }
}
