import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * One producer and one consumer group with the client's defaults, at a fixed rate. The arguments are a
 * properties file, the brokers and a topic. For each input line "plain|lz4|keyed SECONDS", it prints
 * the number of records once the group has consumed them.
 */
public class Production {
    static final int RATE = 10000, VALUE_SIZE = 1000;
    static final Semaphore consumed = new Semaphore(0), joined = new Semaphore(0);

    static String[] values() {
        var random = new Random(1);
        var values = new String[4096];
        for (int i = 0; i < values.length; i++) {
            var text = new StringBuilder("{");
            while (text.length() < VALUE_SIZE) {
                text.append(String.format("\"user\":%d,\"status\":\"paid\",\"trace\":\"%x\",",
                        random.nextInt(9999), random.nextLong()));
            }
            values[i] = text.substring(0, VALUE_SIZE);
        }
        return values;
    }

    static void consume(Properties settings, String topic) {
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (consumer.assignment().isEmpty()) {
            consumer.poll(Duration.ofMillis(50));
        }
        consumer.assignment().forEach(consumer::position);
        joined.release();
        while (true) {
            consumed.release(consumer.poll(Duration.ofSeconds(1)).count());
        }
    }

    static void await(Semaphore semaphore, int count) throws InterruptedException {
        if (!semaphore.tryAcquire(count, 2, TimeUnit.MINUTES)) {
            throw new IllegalStateException("the consumer has stalled");
        }
    }

    static KafkaProducer<String, String> producer(Properties common, String load) {
        var settings = (Properties) common.clone();
        settings.put("compression.type", load.equals("lz4") ? "lz4" : "none");
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        settings.load(new FileReader(args[0]));
        settings.put("bootstrap.servers", args[1]);
        settings.put("group.id", args[2]);
        var consumer = new Thread(() -> consume(settings, args[2]));
        consumer.setDaemon(true);
        consumer.start();
        await(joined, 1);

        var values = values();
        var producers = new HashMap<String, KafkaProducer<String, String>>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            var producer = producers.computeIfAbsent(words[0], load -> producer(settings, load));
            int count = (int) (Double.parseDouble(words[1]) * RATE);
            long start = System.nanoTime();
            for (int i = 0; i < count; i++) {
                while (i > (System.nanoTime() - start) * 1e-9 * RATE) {
                    Thread.sleep(1);
                }
                String key = words[0].equals("keyed") ? "key-" + i : null;
                producer.send(new ProducerRecord<>(args[2], key, values[i % values.length]));
            }
            await(consumed, count);
            System.out.println(count);
        }
    }
}
