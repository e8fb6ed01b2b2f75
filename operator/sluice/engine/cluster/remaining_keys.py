"""The ``ErasuresComplete`` condition of a cluster that was a standby, and has opened with an erased key."""

import logging

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.restore import ENDED_PHASES, RestoreStatus
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.standby.remaining_keys import recall_remaining_keys, select_existing_keys
from sluice.journal.remaining_keys import RemainingKeyRecords
from sluice.kafka.errors import KafkaError
from sluice.plan.standby.remaining_keys import RemainingKey, describe_remaining_keys

logger = logging.getLogger(__name__)


class RemainingKeyWatch:
    """Reads the keys from Kafka, so that the condition depends on neither ``restoreFrom`` nor the status."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._without_keys: dict[Key, object] = context.index.make_cluster_cache()

    async def list_conditions(
        self, cluster: Cluster, kafka_id: str | None, restore: RestoreStatus | None
    ) -> list[Condition]:
        """The condition, if an erased key may remain. ``kafka_id`` is None if Kafka isn't available."""
        # Only the end of a standby adds keys, so a cluster without any isn't read again.
        version = cluster.uid, kafka_id, restore and restore.completion_time
        is_restoring = restore is not None and restore.phase not in ENDED_PHASES
        if is_restoring or self._without_keys.get(cluster.key) == version:
            return []
        if kafka_id is None:
            return recall_remaining_keys(cluster)
        try:
            remaining = await self._read(cluster)
        except (KafkaError, UserError, WaitingError) as error:
            logger.debug("%s: can't read which erased keys remain: %s", cluster.key, error)
            return recall_remaining_keys(cluster)
        if not remaining:
            self._without_keys[cluster.key] = version
            return []
        message = describe_remaining_keys(remaining)
        return [make_condition(ConditionType.ERASURES_COMPLETE, False, Reason.ERASED_KEY_REMAINS, message)]

    async def _read(self, cluster: Cluster) -> list[RemainingKey]:
        """The stored keys whose topics haven't been deleted."""
        admin = await self._context.clusters.admin_of(cluster.key)
        records = RemainingKeyRecords(admin, self._context.fence)
        return await select_existing_keys(admin, await records.read(is_expected=bool(recall_remaining_keys(cluster))))
