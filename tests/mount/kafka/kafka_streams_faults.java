// The Kafka Streams application of kafka_streams_faults.py. It runs until its stdin is closed.
// Arguments: SERVERS APPLICATION INSTANCE TRANSACTION_TIMEOUT_MS
//
// For each input line "KEY ID" it writes "KEY ID N", where N counts the key's records. If the file
// "slow" or "suspend" exists, the first instance that reaches that fault appends ".INSTANCE" to its
// name.
import java.io.File;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;

class CountingApp {
    static String instance;

    /** Waits until the test removes the renamed file. */
    static void reach(String fault) {
        File taken = new File(fault + "." + instance);
        if (new File(fault).renameTo(taken))
            while (taken.exists())
                LockSupport.parkNanos(10_000_000);
    }

    static class Clients extends DefaultKafkaClientSupplier {
        public Producer<byte[], byte[]> getProducer(Map<String, Object> config) {
            var bytes = new ByteArraySerializer();
            return new KafkaProducer<>(config, bytes, bytes) {
                public void commitTransaction() {
                    reach("suspend");
                    super.commitTransaction();
                }
            };
        }
    }

    public static void main(String[] args) throws Exception {
        instance = args[2];
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("application.id", args[1]);
        config.put("state.dir", instance);
        config.put("transaction.timeout.ms", args[3]);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("statestore.cache.max.bytes", "0");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        config.put("session.timeout.ms", "6000");
        config.put("heartbeat.interval.ms", "500");
        StreamsBuilder builder = new StreamsBuilder();
        var counts = builder.<String, String>stream(args[1] + "-in")
                .groupByKey()
                .aggregate(() -> "- - 0",
                        (key, line, last) -> line + " " + (Long.parseLong(last.split(" ")[2]) + 1))
                .toStream();
        counts.to(args[1] + "-out");
        counts.foreach((key, line) -> reach("slow"));
        try (KafkaStreams streams = new KafkaStreams(builder.build(), config, new Clients())) {
            streams.setStateListener((now, before) -> {
                if (now == KafkaStreams.State.ERROR)
                    Runtime.getRuntime().halt(1);
            });
            streams.start();
            System.in.readAllBytes();
        }
    }
}
