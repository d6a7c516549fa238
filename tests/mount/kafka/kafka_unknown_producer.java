// An idempotent producer for kafka_unknown_producer.py. Arguments: ADDRESS TOPIC. For each input
// line "FIRST COUNT" it sends those numbers, and prints "ok N" or "error N REASON" for each.
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

class UnknownProducer {
    public static void main(String[] args) {
        // Small batches keep several requests in flight.
        Map<String, Object> settings =
            Map.of("bootstrap.servers", args[0], "enable.idempotence", true, "batch.size", 100);
        var serializer = new StringSerializer();
        try (var producer = new KafkaProducer<>(settings, serializer, serializer)) {
            for (var in = new Scanner(System.in); in.hasNextInt(); producer.flush()) {
                int first = in.nextInt(), count = in.nextInt();
                for (int i = first; i < first + count; i++) {
                    String value = String.valueOf(i);
                    producer.send(new ProducerRecord<>(args[1], "k", value), (stored, e) ->
                        System.out.println(e == null ? "ok " + value : "error " + value + " " + e));
                }
            }
        }
    }
}
