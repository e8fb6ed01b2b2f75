"""Finds the holds on archived topics. They match by name, because an archive also contains deleted topics."""

from sluice.api.objects import Cluster, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.engine.runtime.holds import all_held_topics, read_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_sibling_clusters
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.hold.release import RELEASED_BY


async def read_archived_holds(context: Context, cluster: Cluster, admin: KafkaAdmin) -> dict[str, str]:
    """Return, for each held topic, a description of what holds it: a RetentionHold, or else a hold's ACL in Kafka.

    The holds of other MessagingClusters for the same Kafka cluster are included.
    """
    holds = dict.fromkeys(await read_held_topics(admin), "a hold's ACL in Kafka (Deny Delete for User:*)")
    held = all_held_topics(context.index)
    for key in (cluster.key, *map(key_of, find_sibling_clusters(context, cluster))):
        for body in context.index.of_cluster(key, "RetentionHold"):
            is_released = RELEASED_BY in (body["metadata"].get("annotations") or {})
            # A hold that can't find one of its topics still protects all the topics in its spec.
            if ready_condition(body).get("reason") == Reason.TOPIC_NOT_FOUND and not is_released:
                holds |= dict.fromkeys(body["spec"].get("topics") or (), str(key_of(body)))
        holds |= {name: str(held.by_name[key, name].by) for name in held.within(key)}
    return holds
