import java.util.List;

import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RemoveUserScramCredentialRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.metadata.UserScramCredentialRecord;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.common.KRaftVersion;

/** Provokes each defect in harness/builds/kafka_corrections.py, and prints those that occur. hack/kafka_defects.py runs it. */
public class KafkaDefects {
    public static void main(String[] arguments) {
        if (takesLeaderlessPartitionForDeleted()) {
            System.out.println("LOST_MARKERS");
        }
        // The changes are applied in the order of a hash map, and the defect needs the deletion to come first.
        if (losesPassword("ann", "bob") || losesPassword("bob", "ann")) {
            System.out.println("LOST_PASSWORDS");
        }
    }

    private static boolean takesLeaderlessPartitionForDeleted() {
        var id = Uuid.randomUuid();
        var partition = new PartitionRecord().setTopicId(id).setPartitionId(0).setLeader(-1);
        partition.setReplicas(List.of(1)).setIsr(List.of(1));
        var cache = new KRaftMetadataCache(0, () -> KRaftVersion.KRAFT_VERSION_1);
        cache.setImage(replay(new TopicRecord().setName("orders").setTopicId(id), partition));
        return cache.getPartitionLeaderEndpoint("orders", 0, new ListenerName("REPLICATION")).isEmpty();
    }

    private static boolean losesPassword(String deleted, String kept) {
        var mechanism = ScramMechanism.SCRAM_SHA_512;
        var image = replay(
            new UserScramCredentialRecord().setName(deleted).setMechanism(mechanism.type()),
            new UserScramCredentialRecord().setName(kept).setMechanism(mechanism.type()),
            new RemoveUserScramCredentialRecord().setName(deleted).setMechanism(mechanism.type()));
        var passwords = image.scram().mechanisms().get(mechanism);
        return passwords == null || !passwords.containsKey(kept);
    }

    /** The metadata of a starting node, which reads all of these records at the same time. */
    private static MetadataImage replay(ApiMessage... records) {
        var delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        for (var record : records) {
            delta.replay(record);
        }
        return delta.apply(MetadataProvenance.EMPTY);
    }
}
