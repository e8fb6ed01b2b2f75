"""The one place where reconcilers learn whether a cluster's Kafka was restored, and which ids its topics had before."""

from typing import TYPE_CHECKING

from sluice.api.objects import Key
from sluice.journal.restore_record import RestoreRecords, RestoreStage
from sluice.kafka.errors import TOPIC_OR_GROUP_DENIED, KafkaRefusedError
from sluice.plan.restore.progress import list_restored_topics
from sluice.plan.restored_topics import NOT_RESTORED, RestoredTopics

if TYPE_CHECKING:
    from sluice.engine.runtime.reconciler import Context


class RestoreLookup:
    """Reads the record of a restore from Kafka. A MessagingCluster that was created later has no status of it."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._known: dict[Key, tuple[object, RestoredTopics]] = context.index.make_cluster_cache()

    async def read(self, key: Key) -> RestoredTopics:
        """Return the topics that were restored into a cluster from an archive, with their previous ids.

        The result is cached until the cluster or the end of its restore changes. Raise `WaitingError` if the cluster is
        missing or isn't ready, and `KafkaError` if the record of the restore can't be read now.
        """
        cluster, admin = await self._context.clusters.connect_for_cleanup(key)
        restore = cluster.status.restore
        ended_at = restore.completion_time if restore else None
        version = cluster.uid, cluster.status.cluster_id, ended_at
        known = self._known.get(key)
        if known is not None and known[0] == version:
            return known[1]
        try:
            record = await RestoreRecords(admin, self._context.fence).read()
        except KafkaRefusedError as error:
            # Only a restore needs permissions on the topic with the record, so most external Kafkas grant none.
            if ended_at is not None or error.code not in TOPIC_OR_GROUP_DENIED:
                raise
            record = None
        if record is not None and record.stage is not RestoreStage.ENDED:
            return NOT_RESTORED
        restored = list_restored_topics(record.plan, record.topic_ids, record.status) if record else NOT_RESTORED
        self._known[key] = version, restored
        return restored
