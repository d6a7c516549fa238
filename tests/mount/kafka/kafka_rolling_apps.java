// The Java consumers and the Kafka Streams application of kafka_rolling_apps.py. They print their
// records and rebalances until stdin is closed. Arguments: SERVERS GROUP...
import java.io.FileWriter;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

class RollingApps {
    record Reporter(String group) implements ConsumerRebalanceListener {
        void print(String line) {
            System.out.println(group + ": " + line);
        }

        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            print("assigned " + partitions);
        }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            print("revoked " + partitions);
        }
    }

    static Properties config(String servers, String user) {
        Properties config = new Properties();
        config.put("bootstrap.servers", servers);
        config.put("security.protocol", "SASL_SSL");
        config.put("ssl.truststore.type", "PEM");
        config.put("ssl.truststore.location", "cert.pem");
        config.put("sasl.mechanism", "PLAIN");
        config.put("sasl.jaas.config", "%s required username=\"%s\" password=\"%s-token\";"
                .formatted(PlainLoginModule.class.getName(), user, user));
        return config;
    }

    static void consume(String servers, String group, String instance) {
        Properties config = config(servers, "nobody");
        Reporter reporter = new Reporter(group);
        config.put("group.id", group);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", "false");
        config.put("fetch.min.bytes", "100000"); // Fewer commits save CPU time.
        if (group.contains("consumer"))
            config.put("group.protocol", "consumer");
        else
            config.put("heartbeat.interval.ms", "500");
        if (group.contains("static"))
            config.put("group.instance.id", instance);
        if (group.contains("cooperative"))
            config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(config, text, text)) {
            consumer.subscribe(List.of("in"), reporter);
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                records.forEach(record -> reporter.print("record " + record.value()));
                if (!records.isEmpty())
                    consumer.commitSync();
            }
        } catch (RuntimeException error) {
            reporter.print("error " + error);
        }
    }

    static KafkaStreams streams(String servers) {
        Properties config = config(servers, "root");
        config.put("application.id", "streams");
        config.put("state.dir", "streams-state");
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("compression.type", "lz4");
        config.put("statestore.cache.max.bytes", "0");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("in")
                .groupByKey()
                .aggregate(() -> "- - -1",
                        (key, line, last) -> line + " " + (Long.parseLong(last.split(" ")[2]) + 1))
                .toStream()
                .to("streams");
        return new KafkaStreams(builder.build(), config);
    }

    public static void main(String[] args) throws Exception {
        try (var file = new FileWriter("root.properties")) {
            config(args[0], "root").store(file, "For Kafka's tools");
        }
        for (String group : List.of(args).subList(1, args.length))
            for (String instance : List.of("first", "second"))
                new Thread(() -> consume(args[0], group, instance)).start();
        KafkaStreams streams = streams(args[0]);
        streams.setStateListener((state, old) -> new Reporter("streams").print(state.name()));
        streams.start();
        System.in.readAllBytes();
        System.exit(0);
    }
}
