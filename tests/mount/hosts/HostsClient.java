import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Prints the rows of tests/lib/scenarios/hosts_workload.py until the file STOP exists.
 * Usage: HostsClient produce|consume TOPIC STOP SETTING=VALUE...
 */
public class HostsClient {
    static void log(String op, long start, boolean ok, int partition, long offset, String value) {
        System.out.println(String.format(
            "{\"op\":\"%s\",\"t0\":%s,\"result\":\"%s\",\"partition\":%d,\"offset\":%d,"
                + "\"value\":\"%s\"}",
            op, start / 1e9, ok ? "ok" : "unknown", partition, offset, value));
    }

    static void produce(Properties settings, String topic, Path stop) throws Exception {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(settings, text, text)) {
            for (int i = 0; !Files.exists(stop); i++) {
                int partition = i % 3;
                long start = System.nanoTime();
                String value = "java-" + start;
                producer.send(new ProducerRecord<>(topic, partition, null, value), (sent, error) ->
                    log("put", start, error == null, partition, sent.offset(), value));
                Thread.sleep(70); // Limits the rate of the background load.
            }
        }
    }

    static void consume(Properties settings, String topic, Path stop) {
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.subscribe(List.of(topic));
            while (!Files.exists(stop))
                for (var r : consumer.poll(Duration.ofMillis(200)))
                    log("got", System.nanoTime(), true, r.partition(), r.offset(), r.value());
        }
    }

    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        for (int i = 3; i < args.length; i++)
            settings.put(args[i].split("=")[0], args[i].split("=")[1]);
        if (args[0].equals("produce"))
            produce(settings, args[1], Path.of(args[2]));
        else
            consume(settings, args[1], Path.of(args[2]));
    }
}
