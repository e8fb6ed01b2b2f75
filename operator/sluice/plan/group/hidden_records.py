"""Decides in which namespaces a status may show the contents of a dead-letter topic's records."""

from sluice.api.objects import Cluster
from sluice.api.topic_names import RESERVED_TOPICS
from sluice.plan.tenant.prefixes import Tenancy
from sluice.plan.tenant.used_names import NameKind, UsedName


def explain_hidden_records(cluster: Cluster, namespace: str, topic: str, owner: str | None) -> str | None:
    """The reason to show nothing of a topic's records in a namespace, or None. ``owner``: namespace of its Topic.

    Sluice reads with its own permissions, which a namespace doesn't get by being allowed to refer to the cluster.
    """
    if topic.startswith(RESERVED_TOPICS):
        return f"topic {topic} belongs to Kafka or Sluice"
    limits = Tenancy(cluster).of(namespace)
    is_tenants_topic = limits is not None and limits.own != ("",) and limits.allows(UsedName(NameKind.TOPIC, topic, ""))
    if namespace == cluster.namespace or is_tenants_topic:
        return None
    if cluster.spec.external is not None:
        return (
            f"Sluice doesn't use the credentials of {cluster.key} to read records for another namespace. To see them,"
            f" give {namespace} prefixes in spec.tenants of the cluster"
        )
    if owner != namespace:
        return (
            f"namespace {namespace} doesn't own topic {topic}. To see them, create the Topic object in this namespace"
        )
    return None
