import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.ConfigurationUtils;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.kafka.clients.consumer.OffsetResetStrategy;

/**
 * Numbers each visitor's visits: the input "ann 17" becomes "ann 17 3" if it is her third.
 *
 * <p>The arguments are a User's client.properties, a file with Flink's settings, and the suffix of the uids of the
 * source and the sink.
 */
public final class NumberVisits {
    public static void main(String[] arguments) throws Exception {
        Properties client = load(arguments[0]);
        Properties settings = load(arguments[1]);
        String suffix = arguments[2];

        KafkaSource<String> source = KafkaSource.<String>builder()
                .setProperties(client)
                .setTopics("visits")
                .setGroupId("number-visits")
                .setProperty("isolation.level", "read_committed")
                .setStartingOffsets(OffsetsInitializer.committedOffsets(OffsetResetStrategy.EARLIEST))
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
                .setKafkaProducerConfig(client)
                .setProperty("transaction.timeout.ms", "600000")
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("number-visits")
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic("numbered-visits")
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .build();

        StreamExecutionEnvironment flink =
                StreamExecutionEnvironment.getExecutionEnvironment(ConfigurationUtils.createConfiguration(settings));
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "visits")
                .uid("source-" + suffix)
                .keyBy(visit -> visit.split(" ")[0], Types.STRING)
                .map(new AppendNumber())
                .uid("numbers")
                .sinkTo(sink)
                .uid("sink-" + suffix);
        flink.execute("number-visits");
    }

    private static Properties load(String file) throws Exception {
        Properties properties = new Properties();
        try (Reader reader = Files.newBufferedReader(Path.of(file))) {
            properties.load(reader);
        }
        return properties;
    }

    public static final class AppendNumber extends RichMapFunction<String, String> {
        private transient ValueState<Long> visits;

        @Override
        public void open(OpenContext context) {
            visits = getRuntimeContext().getState(new ValueStateDescriptor<>("visits", Types.LONG));
        }

        @Override
        public String map(String visit) throws Exception {
            long number = visits.value() == null ? 1 : visits.value() + 1;
            visits.update(number);
            return visit + " " + number;
        }
    }
}
