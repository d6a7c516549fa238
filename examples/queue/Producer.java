// Appends its first argument as a job. See docs/guides/languages.md.
import com.google.gson.Gson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;

public class Producer {
    private static final Path TOPIC = Path.of("mnt/topics/jobs/all.json");

    public static void main(String[] args) throws IOException {
        String line = new Gson().toJson(Map.of("value", args[0]));
        Files.writeString(TOPIC, line + "\n", StandardOpenOption.APPEND);
    }
}
