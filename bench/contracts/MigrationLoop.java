import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Migrates a topic's Avro values to the current version, at least once.
 *
 * <p>Arguments: bootstrap, a folder with 1.avsc to 3.avsc, source, and targets. Prints the seconds of each copy.
 */
public final class MigrationLoop {
    private static final int CURRENT_ID = 3;
    private static final int FRAME_BYTES = 5;

    public static void main(String[] arguments) throws Exception {
        Schema current = parse(arguments[1], CURRENT_ID);
        GenericData data = new GenericData().setFastReaderEnabled(true);
        Map<Integer, GenericDatumReader<GenericRecord>> readers = new HashMap<>();
        for (int id = 1; id <= CURRENT_ID; id++) {
            readers.put(id, new GenericDatumReader<>(parse(arguments[1], id), current, data));
        }
        for (int at = 3; at < arguments.length; at++) {
            long began = System.nanoTime();
            copy(arguments[0], arguments[2], arguments[at], readers, new GenericDatumWriter<>(current, data));
            System.out.println((System.nanoTime() - began) / 1e9);
        }
    }

    private static Schema parse(String folder, int id) throws IOException {
        return new Schema.Parser().parse(new File(folder, id + ".avsc"));
    }

    private static void copy(
            String bootstrap,
            String source,
            String target,
            Map<Integer, GenericDatumReader<GenericRecord>> readers,
            GenericDatumWriter<GenericRecord> writer)
            throws Exception {
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", bootstrap,
                "isolation.level", "read_committed",
                "max.poll.records", 10_000,
                "max.partition.fetch.bytes", 4 << 20,
                "fetch.max.wait.ms", 50,
                "receive.buffer.bytes", -1);
        Map<String, Object> writing = Map.of(
                "bootstrap.servers", bootstrap,
                "enable.idempotence", true,
                "compression.type", "lz4",
                "linger.ms", 50,
                "batch.size", 1_000_000,
                "buffer.memory", 64 << 20,
                "send.buffer.bytes", -1);
        AtomicReference<Exception> failure = new AtomicReference<>();
        Callback noteFailure = (written, error) -> {
            if (error != null) {
                failure.set(error);
            }
        };
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
                var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            List<TopicPartition> open = new ArrayList<>();
            consumer.partitionsFor(source).forEach(one -> open.add(new TopicPartition(source, one.partition())));
            consumer.assign(open);
            consumer.seekToBeginning(open);
            Map<TopicPartition, Long> ends = consumer.endOffsets(open);
            byte[] frame = ByteBuffer.allocate(FRAME_BYTES).putInt(1, CURRENT_ID).array();
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            BinaryEncoder encoder = EncoderFactory.get().binaryEncoder(out, null);
            BinaryDecoder decoder = null;
            GenericRecord order = null;
            while (!open.isEmpty()) {
                for (ConsumerRecord<byte[], byte[]> one : consumer.poll(Duration.ofMillis(200))) {
                    byte[] value = one.value();
                    decoder = DecoderFactory.get().binaryDecoder(value, FRAME_BYTES, value.length - FRAME_BYTES, decoder);
                    order = readers.get(ByteBuffer.wrap(value).getInt(1)).read(order, decoder);
                    out.reset();
                    out.write(frame);
                    writer.write(order, encoder);
                    encoder.flush();
                    producer.send(
                            new ProducerRecord<>(
                                    target, one.partition(), one.timestamp(), one.key(), out.toByteArray(), one.headers()),
                            noteFailure);
                }
                open.removeIf(partition -> consumer.position(partition) >= ends.get(partition));
            }
        }
        if (failure.get() != null) {
            throw failure.get();
        }
    }
}
