// The Java producer of kafka_transaction_kills.py. Arguments: the bootstrap servers, and a file
// whose existence stops it. Prints the number and the outcome of each transaction.
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringSerializer;

class Worker {
    public static void main(String[] args) {
        var producer = new KafkaProducer<String, String>(
            Map.<String, Object>of("bootstrap.servers", args[0], "transactional.id", "java",
                                   "batch.size", 0),
            new StringSerializer(), new StringSerializer());
        retry(producer::initTransactions);
        for (int number = 0; !Files.exists(Path.of(args[1])); number++) {
            producer.beginTransaction();
            try {
                for (int i = 0; i < 9; i++)
                    producer.send(new ProducerRecord<>("out", i % 3, null,
                                                       "java " + number + " " + i));
                // Without this, the client can send the commit before the first record.
                producer.flush();
                retry(producer::commitTransaction);
                System.out.println(number + " committed");
            } catch (KafkaException e) {
                System.err.println(e);
                retry(producer::abortTransaction);
                System.out.println(number + " aborted");
            }
        }
        producer.close();
    }

    static void retry(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException e) {
                System.err.println(e);
            }
        }
    }
}
