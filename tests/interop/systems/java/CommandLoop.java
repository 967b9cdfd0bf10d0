import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Scanner;

/** Each line of input names a method and its arguments, and gets one line: "= result", or what was thrown. A JVM for each would take minutes. */
final class Orders {
  static void serve(Object client) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err);
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      answers.println(answer(client, lines.nextLine().split(" ")).replace('\n', ' '));
    }
    System.exit(0);
  }

  private static String answer(Object client, String[] words) throws Exception {
    Method method = Arrays.stream(client.getClass().getDeclaredMethods()).filter(m -> m.getName().equals(words[0])).findAny().orElseThrow();
    Class<?>[] types = method.getParameterTypes();
    Object[] arguments = new Object[types.length];
    Arrays.setAll(arguments, i -> types[i] == int.class ? Integer.valueOf(words[i + 1]) : words[i + 1]);
    try {
      return "= " + method.invoke(client, arguments);
    } catch (InvocationTargetException thrown) {
      thrown.getCause().printStackTrace();
      return thrown.getCause().toString();
    }
  }
}
