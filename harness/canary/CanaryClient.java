import java.io.FileReader;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** An application with Kafka's Java client. clients.py describes its task and its output. */
public class CanaryClient {
    private static final Duration CLOSING = Duration.ofSeconds(2);
    private static final long RETRY_MILLIS = 2000;
    private static final Properties TASK = new Properties();
    private static final Properties SETTINGS = new Properties();
    private static volatile boolean stopping;

    private final String name;
    private long number;

    private CanaryClient(String name) {
        this.name = name;
    }

    public static void main(String[] files) throws IOException, InterruptedException {
        TASK.load(new FileReader(files[0], StandardCharsets.UTF_8));
        SETTINGS.load(new FileReader(files[1], StandardCharsets.UTF_8));
        List<Thread> threads = new ArrayList<>();
        for (String name : TASK.getProperty("names").split(",")) {
            threads.add(new Thread(new CanaryClient(name)::keepTrying));
        }
        threads.forEach(Thread::start);
        System.in.transferTo(OutputStream.nullOutputStream());
        stopping = true;
        for (Thread thread : threads) {
            thread.join();
        }
    }

    /** Starts a new client whenever the previous one has finished or failed, as Kubernetes does with a pod. */
    private void keepTrying() {
        while (!stopping) {
            long end = System.currentTimeMillis() + (long) (1000 * readNumber("lifetime"));
            try {
                switch (TASK.getProperty("work")) {
                    case "produce" -> produce(end, false);
                    case "produce synchronously" -> produce(end, true);
                    case "transact" -> transact(end);
                    case "consume" -> consume(end);
                    default -> throw new Error("unknown work: " + TASK.getProperty("work"));
                }
            } catch (Exception error) {
                reportError(error);
                sleep(RETRY_MILLIS);
            }
        }
    }

    private void produce(long end, boolean synchronous) throws Exception {
        KafkaProducer<byte[], byte[]> producer = createProducer(copySettings());
        try {
            while (isRunning(end)) {
                String id = name + "-" + number;
                Future<RecordMetadata> sent = producer.send(createRecord(id), (written, error) -> {
                    if (error == null) {
                        report("acknowledged", name + "/" + written.partition(), id);
                    } else {
                        reportError(error);
                    }
                });
                if (synchronous) {
                    sent.get();
                }
                pause();
            }
        } finally {
            producer.close(CLOSING);
        }
    }

    private void transact(long end) {
        Properties settings = copySettings();
        settings.put("transactional.id", name);
        KafkaProducer<byte[], byte[]> producer = createProducer(settings);
        try {
            producer.initTransactions();
            while (isRunning(end)) {
                String id = name + "-" + number;
                producer.beginTransaction();
                producer.send(createRecord(id));
                producer.commitTransaction();
                report("acknowledged", name, id);
                pause();
            }
        } finally {
            producer.close(CLOSING);
        }
    }

    private void consume(long end) {
        Properties settings = copySettings();
        settings.put("group.id", name);
        settings.put("enable.auto.commit", "false");
        settings.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        try {
            consumer.subscribe(List.of(TASK.getProperty("topic")));
            while (isRunning(end)) {
                if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                    consumer.commitSync();
                    report("committed", name, "");
                    pause();
                }
            }
        } finally {
            consumer.close(CloseOptions.timeout(CLOSING));
        }
    }

    private ProducerRecord<byte[], byte[]> createRecord(String id) {
        String[] keys = TASK.getProperty("keys").split(",");
        String key = keys[(int) (number++ % keys.length)];
        byte[] value = Arrays.copyOf(id.getBytes(StandardCharsets.UTF_8), (int) readNumber("size"));
        byte[] keyBytes = key.isEmpty() ? null : key.getBytes(StandardCharsets.UTF_8);
        Long timestamp = System.currentTimeMillis() - (long) (1000 * readNumber("age"));
        return new ProducerRecord<>(TASK.getProperty("topic"), null, timestamp, keyBytes, value);
    }

    private void reportError(Exception error) {
        report("error", name, error.toString().replaceAll("\\s+", " "));
    }

    private static void report(String event, String stream, String detail) {
        System.out.println(event + "\t" + System.currentTimeMillis() + "\t" + stream + "\t" + detail);
    }

    private static KafkaProducer<byte[], byte[]> createProducer(Properties settings) {
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private static Properties copySettings() {
        return (Properties) SETTINGS.clone();
    }

    private static boolean isRunning(long end) {
        return !stopping && System.currentTimeMillis() < end;
    }

    private static double readNumber(String key) {
        return Double.parseDouble(TASK.getProperty(key));
    }

    private static void pause() {
        sleep((long) (1000 * readNumber("pause")));
    }

    private static void sleep(long millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }
}
