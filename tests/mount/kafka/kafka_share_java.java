// Runs one scenario with KafkaShareConsumer. Arguments: SERVERS SCENARIO NAME [RECORDS]. NAME is
// the topic and the group. It prints "VALUE DELIVERIES" for each record that it receives.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareScenarios {
    static String servers, name;

    static KafkaShareConsumer<String, String> open(String mode, int records) {
        var consumer = new KafkaShareConsumer<>(Map.<String, Object>of(
            "bootstrap.servers", servers, "group.id", name, "share.acknowledgement.mode", mode,
            "share.acquire.mode", "record_limit", "max.poll.records", records),
            new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        return consumer;
    }

    static List<ConsumerRecord<String, String>> take(KafkaShareConsumer<String, String> consumer) {
        var got = new ArrayList<ConsumerRecord<String, String>>();
        while (got.isEmpty())
            consumer.poll(Duration.ofSeconds(1)).forEach(got::add);
        for (var record : got)
            System.out.println(record.value() + " " + record.deliveryCount().get());
        return got;
    }

    static void commit(KafkaShareConsumer<String, String> consumer) {
        for (var result : consumer.commitSync().values())
            if (result.isPresent())
                throw result.get();
    }

    // Accepts records implicitly, until it is killed.
    static void implicit() {
        var consumer = open("implicit", 50);
        while (true)
            take(consumer);
    }

    // The value says what to do with a record's first delivery.
    static void explicit(int deliveries) {
        try (var consumer = open("explicit", 10)) {
            var renewed = new HashSet<Long>();
            while (deliveries > 0) {
                for (var record : take(consumer)) {
                    var type = AcknowledgeType.valueOf(record.value().toUpperCase());
                    if (record.deliveryCount().get() > 1 || renewed.contains(record.offset()))
                        type = AcknowledgeType.ACCEPT;
                    if (type == AcknowledgeType.RENEW)
                        renewed.add(record.offset());
                    consumer.acknowledge(record, type);
                    deliveries--;
                }
                commit(consumer);
            }
        }
    }

    static void expiry() {
        try (var slow = open("explicit", 1); var fast = open("explicit", 1)) {
            var late = take(slow).get(0);
            var again = take(fast).get(0);
            slow.acknowledge(late);
            try {
                commit(slow);
            } catch (InvalidRecordStateException e) {
                System.out.println("expired");
            }
            fast.acknowledge(again);
            commit(fast);
        }
    }

    public static void main(String[] args) {
        servers = args[0];
        name = args[2];
        switch (args[1]) {
            case "implicit" -> implicit();
            case "explicit" -> explicit(Integer.parseInt(args[3]));
            default -> expiry();
        }
    }
}
