"""Whether a cluster's other objects have to wait for its restore."""

from sluice.api.objects import Cluster
from sluice.api.restore import ENDED_PHASES


def waits_for_restore(cluster: Cluster) -> bool:
    """Whether nothing but the restore may use the cluster's Kafka.

    A status that has a cluster id and no restore is from before ``restoreFrom`` was added: that cluster may be in use.
    """
    restore, kafka_id = cluster.status.restore, cluster.status.cluster_id
    if cluster.spec.restore_from is None:
        return restore is not None and restore.phase not in ENDED_PHASES
    if restore is None:
        return kafka_id is None
    return restore.phase not in ENDED_PHASES or restore.kafka_id != kafka_id
