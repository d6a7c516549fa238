// The Flink job of kafka_flink.py. It writes the numbers below COUNT with an exactly-once sink.
// Arguments: SERVERS TOPIC NAMING CHECKPOINTS COUNT [CHECKPOINT_TO_RESTORE]
// Without a checkpoint to restore, the job freezes between a checkpoint and its commit.
import java.util.concurrent.CountDownLatch;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.runtime.state.StateSnapshotContext;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;

class FlinkJob {
    static final int PER_CHECKPOINT = 200;

    // Shares its thread with the sink. It blocks that thread right after the third checkpoint that
    // has records, so the checkpoint completes but the sink never hears of it.
    static class Freezer extends AbstractStreamOperator<String>
            implements OneInputStreamOperator<String, String> {
        final boolean freezes;
        long count, checkpointed, checkpoints;

        Freezer(boolean freezes) {
            this.freezes = freezes;
        }

        @Override
        public void processElement(StreamRecord<String> record) {
            count++;
            output.collect(record);
        }

        @Override
        public void snapshotState(StateSnapshotContext context) {
            boolean hasRecords = count > checkpointed;
            checkpointed = count;
            if (!freezes || !hasRecords || ++checkpoints != 3)
                return;
            String line = "frozen at checkpoint " + context.getCheckpointId() + " after " + count;
            getContainingTask().getMailboxExecutorFactory().createExecutor(-1).execute(() -> {
                System.out.println(line + " records");
                new CountDownLatch(1).await();
            }, "freeze");
        }
    }

    public static void main(String[] args) throws Exception {
        boolean restores = args.length > 5;
        Configuration config = new Configuration();
        config.setString("execution.checkpointing.interval", "200 ms");
        config.setString("execution.checkpointing.dir", args[3]);
        config.setString("restart-strategy.type", "none");
        config.setString("rest.bind-address", "127.0.0.1");
        config.setString("jobmanager.bind-host", "127.0.0.1");
        config.setString("taskmanager.bind-host", "127.0.0.1");
        if (restores)
            config.setString("execution.state-recovery.path", args[5]);
        var env = StreamExecutionEnvironment.createLocalEnvironment(1, config);
        var numbers = new DataGeneratorSource<>(Object::toString, Long.parseLong(args[4]),
                RateLimiterStrategy.perCheckpoint(PER_CHECKPOINT), Types.STRING);
        var sink = KafkaSink.<String>builder()
                .setBootstrapServers(args[0])
                .setRecordSerializer(KafkaRecordSerializationSchema.builder()
                        .setTopic(args[1])
                        .setKeySerializationSchema(new SimpleStringSchema())
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("flink:" + args[1])
                .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[2]))
                .setProperty("transaction.timeout.ms", "900000")
                .build();
        env.fromSource(numbers, WatermarkStrategy.noWatermarks(), "numbers").uid("numbers")
                .transform("freezer", Types.STRING, new Freezer(!restores)).uid("freezer")
                .sinkTo(sink).uid("sink");
        env.execute();
    }
}
