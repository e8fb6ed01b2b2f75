"""The step of a cluster's reconciliation that checks whether the cluster is closed for a standby."""

import logging
from typing import Final

from sluice.api.body import Body
from sluice.api.objects import Cluster, key_of
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.plan.handover.acceptance import SWITCHING, read_stage
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.handover.closure import ClusterClosure, describe_closure, was_demoted
from sluice.plan.standby.handover import HandoverStage

logger = logging.getLogger(__name__)

_WITHOUT_ARCHIVE: Final = (
    "a standby has replaced this cluster, and ACLs for User:* still deny Write and Read on its topics. Delete the"
    " cluster, or delete these ACLs to use it for something else"
)


def find_closing_archive(context: Context, cluster: Cluster) -> Body | None:
    """The Archive for whose standby the cluster is closed, if there is one."""
    archives = sorted(context.index.of_cluster(cluster.key, "Archive"), key=key_of)
    return next((body for body in archives if read_stage(body) in (*SWITCHING, HandoverStage.PROMOTED)), None)


async def check_closure(context: Context, cluster: Cluster, *, has_kafka: bool) -> ClusterClosure:
    """Find out whether the cluster is closed. A previous primary remains closed until Kafka shows that it is open."""
    archive = find_closing_archive(context, cluster)
    if archive is not None:
        return describe_closure(read_stage(archive), f"{key_of(archive)}: {archive['status']['handover']['message']}")
    if not was_demoted(cluster):
        return ClusterClosure()
    if has_kafka and await _was_reopened(context, cluster):
        return ClusterClosure()
    return describe_closure(HandoverStage.PROMOTED, _WITHOUT_ARCHIVE)


async def _was_reopened(context: Context, cluster: Cluster) -> bool:
    """The ACLs of a previous primary outlive its Archive, until somebody deletes them."""
    try:
        admin = await context.clusters.admin_of(cluster.key)
        return DENY_WRITE not in await admin.describe_acls(name=DENY_WRITE.name)
    except KafkaRefusedError:
        return True  # Sluice doesn't close a cluster with ACLs if it can't read them.
    except (KafkaError, KubeError, TimeoutError, UserError, WaitingError) as error:
        logger.info("%s: can't check whether the previous primary is still closed: %r", cluster.key, error)
        return False
