// The Java client of container_rollout.py. It behaves like tests/lib/clients/rollout_client.py.
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

class Rollout {
    static volatile boolean isEnding;

    static void produce(String servers, String topic, int partitions) {
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", servers),
                new StringSerializer(), new StringSerializer())) {
            boolean isLast = false;
            for (int number = 0; !isLast; number++) {
                LockSupport.parkNanos(100_000_000);
                isLast = isEnding;
                for (int partition = 0; partition < partitions; partition++)
                    producer.send(new ProducerRecord<>(topic, partition, null,
                            number + " " + System.nanoTime() + " " + isLast));
            }
        }
    }

    static void consume(String servers, String topic, int partitions) {
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "group.id", topic,
                "auto.offset.reset", "earliest", "enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(),
                new StringDeserializer());
        int[] expected = new int[partitions];
        long readyAt = 0, committedAt = System.nanoTime(), longest = 0;

        consumer.subscribe(List.of(topic));
        for (int ended = 0; ended < partitions;) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                String[] words = record.value().split(" ");
                long number = Long.parseLong(words[0]), sentAt = Long.parseLong(words[1]);
                if (number > expected[record.partition()])
                    throw new AssertionError("a record is lost");
                if (number < expected[record.partition()])
                    continue;
                expected[record.partition()]++;
                ended += Boolean.parseBoolean(words[2]) ? 1 : 0;
                if (readyAt != 0 && sentAt > readyAt)
                    longest = Math.max(longest, System.nanoTime() - sentAt);
            }
            if (readyAt == 0 && Arrays.stream(expected).allMatch(count -> count > 0)) {
                readyAt = System.nanoTime();
                System.out.println("ready");
            }
            if (System.nanoTime() - committedAt > 1_000_000_000) {
                committedAt = System.nanoTime();
                consumer.commitSync();
            }
        }
        System.out.printf("%d records, longest pause %d ms%n", Arrays.stream(expected).sum(),
                longest / 1_000_000);
        consumer.close();
    }

    public static void main(String[] args) throws Exception {
        int partitions = Integer.parseInt(args[2]);

        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        new Thread(() -> produce(args[0], args[1], partitions)).start();
        new Thread(() -> consume(args[0], args[1], partitions)).start();
        System.in.readAllBytes();
        isEnding = true;
    }
}
