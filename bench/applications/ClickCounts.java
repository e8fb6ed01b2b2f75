import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.WindowStore;

/**
 * The two Kafka Streams applications of examples/applications/streams.yaml. Each argument is the properties file of
 * one application to run. A click has a user's number as its key, and its own number as its value.
 */
public final class ClickCounts {
    private static final Duration WINDOW = Duration.ofSeconds(5);
    // Closed windows remain in the store, so an application that forgets what it has emitted emits them all again.
    private static final Duration WINDOW_RETENTION = Duration.ofHours(1);

    public static void main(String[] files) throws IOException {
        for (String file : files) {
            Properties settings = new Properties();
            try (Reader reader = Files.newBufferedReader(Path.of(file))) {
                settings.load(reader);
            }
            settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
            settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
            start(settings);
        }
    }

    private static void start(Properties settings) {
        String id = settings.getProperty(StreamsConfig.APPLICATION_ID_CONFIG);
        Topology topology = switch (id) {
            case "clicks-teams" -> countByTeam();
            case "clicks-users" -> countByUser();
            default -> throw new IllegalArgumentException("there is no application " + id);
        };
        KafkaStreams streams = new KafkaStreams(topology, settings);
        streams.setStateListener((state, previous) -> {
            System.out.println(id + " is " + state);
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.start();
    }

    private static Topology countByTeam() {
        StreamsBuilder builder = new StreamsBuilder();
        GlobalKTable<String, String> members = builder.globalTable("team-members", Materialized.as("members"));
        KGroupedStream<String, String> teams = builder.<String, String>stream("clicks")
            .peek((user, click) -> Long.parseLong(click)) // fails for other values, which become dead letters
            .join(members, (user, click) -> user, (click, team) -> team)
            .selectKey((user, team) -> team)
            .repartition(Repartitioned.as("by-team"))
            .groupByKey();

        teams.count(Materialized.as("totals"))
            .toStream()
            .mapValues(count -> count.toString())
            .to("team-totals");

        teams.windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW))
            .emitStrategy(EmitStrategy.onWindowClose())
            .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("windows").withRetention(WINDOW_RETENTION))
            .toStream()
            .map((window, count) -> KeyValue.pair(window.key() + "@" + window.window().start(), count.toString()))
            .to("team-windows");
        return builder.build();
    }

    private static Topology countByUser() {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("clicks")
            .groupByKey()
            .count(Materialized.as("totals"))
            .toStream()
            .mapValues(count -> count.toString())
            .to("user-totals");
        return builder.build();
    }
}
