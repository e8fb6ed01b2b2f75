package dev.sluice.kafka;

import java.util.Set;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.server.authorizer.Action;

/** The actions that ACLs can allow on a listener without authentication. README.md has the table. */
final class OpenListenerLimits {
    /** Begins the names of all of Sluice's own principals, topics, groups and transactional ids. */
    static final String OF_SLUICE = "sluice-";

    /** Kafka keeps its state in these topics too, although it doesn't call them internal. */
    private static final Set<String> STATE_TOPICS = Set.of(Topic.CLUSTER_METADATA_TOPIC_NAME, "__remote_log_metadata");

    /** Describe on the cluster would also show ACLs, the names of logins, and Sluice's groups. */
    private static final Set<ApiKeys> HARMLESS_DESCRIPTIONS =
            Set.of(ApiKeys.DESCRIBE_LOG_DIRS, ApiKeys.LIST_PARTITION_REASSIGNMENTS, ApiKeys.DESCRIBE_QUORUM);

    private OpenListenerLimits() {}

    static boolean permit(Action action, int requestType) {
        String name = action.resourcePattern().name();
        return switch (action.resourcePattern().resourceType()) {
            case TOPIC -> !name.startsWith(OF_SLUICE) && !isStateTopic(name);
            case GROUP, TRANSACTIONAL_ID -> !name.startsWith(OF_SLUICE);
            case CLUSTER -> permitOnCluster(action.operation(), requestType);
            default -> false;
        };
    }

    /** Not Create or Delete: if Kafka finds those on the cluster, it doesn't ask about the topic. */
    private static boolean permitOnCluster(AclOperation operation, int requestType) {
        return switch (operation) {
            case IDEMPOTENT_WRITE, DESCRIBE_CONFIGS -> true;
            case DESCRIBE -> HARMLESS_DESCRIPTIONS.stream().anyMatch(request -> request.id == requestType);
            default -> false;
        };
    }

    /** A topic __consumer.offsets would keep Kafka from creating __consumer_offsets, because the names collide. */
    private static boolean isStateTopic(String name) {
        String unified = Topic.unifyCollisionChars(name);
        return Topic.isInternal(unified) || STATE_TOPICS.contains(unified);
    }
}
