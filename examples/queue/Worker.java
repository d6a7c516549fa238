// Processes the jobs of a queue. See docs/guides/languages.md.
import com.google.gson.Gson;
import com.google.gson.annotations.SerializedName;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;

public class Worker {
    private static final Path QUEUE = Path.of("mnt/groups/workers");
    private static final Path JOBS = QUEUE.resolve("topics/jobs@take=1,wait=1s");
    private static final Gson GSON = new Gson();
    private static volatile boolean running = true;

    record Job(
            String topic,
            int partition,
            long offset,
            String lease,
            String value,
            @SerializedName("value_base64") String valueBase64) {}

    private static void work(Job job) {
        System.out.println("done " + job); // Your job goes here.
    }

    private static void poll() throws InterruptedException {
        try {
            for (String line : Files.readAllLines(JOBS)) {
                Job job = GSON.fromJson(line, Job.class);
                work(job);
                String ack = "accept %s %s %s lease=%s\n"
                        .formatted(job.topic(), job.partition(), job.offset(), job.lease());
                Files.writeString(QUEUE.resolve("ack"), ack);
            }
        } catch (IOException e) {
            // No broker is running, or the lease has expired.
            System.err.println(e);
            Thread.sleep(500);
        }
    }

    public static void main(String[] args) throws InterruptedException {
        // The JVM exits when the hook returns, so the hook waits for the current job.
        var finished = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            running = false;
            finished.join();
        }));

        try {
            while (running) {
                poll();
            }
        } finally {
            finished.complete(null);
        }
    }
}
