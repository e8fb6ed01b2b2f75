"""The operator's process for managed clusters whose Kafka nodes aren't pods, but already run on loopback.

Only the steps that create and restart nodes are left out. With the argument ``--quick``, the intervals that a standby
waits for are shorter. With ``--small-map``, the offset map reaches its size limit after a few records.
"""

import sys
from contextlib import ExitStack
from datetime import timedelta
from functools import partial
from typing import Final
from unittest.mock import patch

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.closure_step import check_closure
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.cluster.status import READY_AGAIN, complete_status
from sluice.engine.restore.step import RestoreReadiness
from sluice.engine.runtime import conditions
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.reconciler import Outcome
from sluice.handlers.process import run_until_signal
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.cluster.readiness import ClusterReadiness
from sluice.worker.archiver.assignment import WriterAssignment

_PROMOTED_AGAIN: Final = READY_AGAIN
"""Seconds between reconciliations of a promoted cluster, each of which reads the previous primary's reports."""
_QUICK: Final = {
    f"{__name__}._PROMOTED_AGAIN": 5.0,
    "sluice.engine.archive.bucket.AGAIN_SECONDS": 3.0,
    "sluice.engine.archive.handover.steps.AGAIN_SECONDS": 3.0,
    "sluice.engine.archive.writer.WriterAssignment": partial(WriterAssignment, commit_seconds=3.0),
    "sluice.engine.standby.reconciler._GROUPS_EVERY": timedelta(seconds=5),
}
_SMALL_MAP: Final = {
    "sluice.plan.standby.map_size._LARGE_BYTES": 0,
    "sluice.engine.standby.offsets._TRIM_MAP_EVERY": timedelta(seconds=5),
}


async def _reconcile_without_nodes(self: ClusterReconciler, cluster: Cluster) -> Outcome:
    admin = await self._context.clusters.admin_of(cluster.key)
    kafka_id = (await admin.describe_cluster()).cluster_id
    observed = cluster.status.model_copy(update={"cluster_id": kafka_id, "conditions": []})
    restore = await self._restores.advance(cluster, observed, has_kafka=True, assess_readiness=RestoreReadiness)
    closure = await check_closure(self._context, cluster, has_kafka=True)
    own = ClusterReadiness(True, Reason.READY, "Kafka is running")
    status = complete_status(cluster, observed, own, restore, closure, self._context.clock())
    await conditions.write_status(self._context, cluster, status)
    return Outcome(_PROMOTED_AGAIN if cluster.spec.restore_from else READY_AGAIN)


async def _read_loopback_settings(self: KafkaClients, cluster: Cluster) -> ConnectionSettings:
    return ConnectionSettings(
        bootstrap_servers=((await self._secret(cluster, f"{cluster.name}-operator", "address"))["address"],)
    )


if __name__ == "__main__":
    with ExitStack() as stack:
        stack.enter_context(patch.object(ClusterReconciler, "_reconcile_managed", _reconcile_without_nodes))
        stack.enter_context(patch.object(KafkaClients, "_read_own_settings", _read_loopback_settings))
        for flag, values in {"--quick": _QUICK, "--small-map": _SMALL_MAP}.items():
            if flag not in sys.argv:
                continue
            for name, value in values.items():
                stack.enter_context(patch(name, value))
        sys.exit(run_until_signal())
