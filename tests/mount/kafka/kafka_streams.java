// The Kafka Streams application of kafka_streams.py. It runs until its stdin is closed.
// Arguments: SERVERS STATE_DIRECTORY
//
// An order "ID CUSTOMER" is joined with its payment "ID" within a window, and then with the table
// of customers "CUSTOMER CITY". Each result is "ID CITY N", where N counts the city's paid orders.
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.processor.StateRestoreListener;

class StreamsApp {
    static final AtomicLong consumed = new AtomicLong(), restored = new AtomicLong();

    static String word(String line, int index) {
        return line.split(" ")[index];
    }

    static KStream<String, String> byFirstWord(StreamsBuilder builder, String topic) {
        return builder.<String, String>stream(topic)
                .peek((key, line) -> consumed.incrementAndGet())
                .selectKey((key, line) -> word(line, 0));
    }

    static Topology topology() {
        StreamsBuilder builder = new StreamsBuilder();
        var customers = byFirstWord(builder, "customers").toTable(
                Named.as("by-customer"), Materialized.as("customers"));
        customers.toStream().to("known");
        byFirstWord(builder, "orders")
                .join(byFirstWord(builder, "payments"), (order, payment) -> order,
                        JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofHours(1)),
                        StreamJoined.<String, String, String>as("paid").withName("paid"))
                .selectKey((id, order) -> word(order, 1))
                .join(customers, (order, customer) -> word(order, 0) + " " + word(customer, 1),
                        Joined.as("located"))
                .groupBy((customer, line) -> word(line, 1), Grouped.as("by-city"))
                .aggregate(() -> "- - 0",
                        (city, line, last) -> line + " " + (Long.parseLong(word(last, 2)) + 1),
                        Materialized.as("counts"))
                .toStream()
                .to("results");
        return builder.build();
    }

    static class Restores implements StateRestoreListener {
        public void onRestoreStart(TopicPartition partition, String store, long from, long to) {}

        public void onBatchRestored(TopicPartition partition, String store, long end, long count) {
            restored.addAndGet(count);
        }

        public void onRestoreEnd(TopicPartition partition, String store, long total) {}
    }

    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.put("application.id", "shop");
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("processing.guarantee", "exactly_once_v2");
        // Without these two settings, Streams warns about its own defaults.
        config.put("ensure.explicit.internal.resource.naming", "true");
        for (String prefix : List.of("", "consumer."))
            config.put(prefix + "processing.exception.handler.global.enabled", "true");
        config.put("statestore.cache.max.bytes", "0");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        // Streams does not leave its group, so the next run waits for this timeout.
        config.put("session.timeout.ms", "6000");
        config.put("heartbeat.interval.ms", "500");
        try (KafkaStreams streams = new KafkaStreams(topology(), config)) {
            streams.setGlobalStateRestoreListener(new Restores());
            streams.start();
            System.in.readAllBytes();
        }
        System.out.println("consumed " + consumed + " restored " + restored);
    }
}
