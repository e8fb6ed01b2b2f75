"""Makes objects wait while a broker of their cluster ignores the cluster's settings."""

from sluice.api.objects import Cluster
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.broker_settings import read_broker_settings
from sluice.plan.cluster.config.settings_in_effect import explain_waiting_topics
from sluice.plan.kafka_types import ClusterDescription


async def find_ignored_settings_error(
    cluster: Cluster, admin: KafkaAdmin, description: ClusterDescription
) -> ClusterNotReadyError | None:
    """The error to wait with if a broker ignores ``spec.config``; None if none is known to.

    The brokers are asked, because the cluster's status may be older than a broker's start. One that doesn't answer
    holds up nothing: topics have to be created while brokers are down.

    Raises:
        KafkaError: Kafka doesn't answer.
    """
    if cluster.spec.external is not None:
        return None
    settings = await read_broker_settings(admin, [broker.id for broker in description.active_brokers])
    why = explain_waiting_topics(settings)
    return None if why is None else ClusterNotReadyError(cluster.namespace, cluster.name, why)
