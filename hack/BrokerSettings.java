import java.util.Map;
import java.util.TreeSet;

import com.fasterxml.jackson.databind.ObjectMapper;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;

/** Prints the names of the settings of brokers and of clients as JSON. hack/broker_settings.py runs it. */
public class BrokerSettings {
    public static void main(String[] arguments) throws Exception {
        var ofClients = new TreeSet<>(ProducerConfig.configNames());
        ofClients.addAll(ConsumerConfig.configNames());
        ofClients.addAll(AdminClientConfig.configNames());
        var names = Map.of("broker", KafkaConfig.configDef().names(), "client", ofClients);
        System.out.println(new ObjectMapper().writeValueAsString(names));
    }
}
