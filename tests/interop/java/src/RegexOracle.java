import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.regex.Pattern;

/**
 * Reads a file whose lines hold a pattern, a replacement and a text, each in Base64. Prints for each line whether the
 * whole text matches, and the results of replaceFirst and replaceAll.
 */
public class RegexOracle {
    public static void main(String[] args) throws Exception {
        StringBuilder output = new StringBuilder();
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            String[] fields = line.split(",", -1);
            String replacement = decode(fields[1]);
            String text = decode(fields[2]);
            try {
                Pattern pattern = Pattern.compile(decode(fields[0]));
                String first = pattern.matcher(text).replaceFirst(replacement);
                String all = pattern.matcher(text).replaceAll(replacement);
                output.append(pattern.matcher(text).matches() + "," + encode(first) + "," + encode(all) + "\n");
            } catch (RuntimeException error) {
                output.append("error\n");
            }
        }
        System.out.print(output);
    }

    private static String decode(String field) {
        return new String(Base64.getDecoder().decode(field), StandardCharsets.UTF_8);
    }

    private static String encode(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
    }
}
