"""The values that the steps of a restore share."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.base import ClusterReference
from sluice.api.objects import Archive, Cluster
from sluice.api.reasons import Reason
from sluice.api.restore import RestoreFrom
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.worker_set import WorkerCluster, WorkerKind, WorkerSet
from sluice.journal import audit, group_snapshots, ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.restore.frozen_plan import NOUN, RestorePlan

JOURNAL: Final = (ledger.TOPIC, audit.TOPIC, group_snapshots.TOPIC)
RESTORE_WORKERS: Final = WorkerKind("MessagingCluster", NOUN, lambda _: NOUN)
"""A Kafka has one restore, so its workers have the same name whichever object leads there."""
_BACKOFF_LIMIT: Final = 20


@dataclass(frozen=True)
class RestoreReadiness:
    """The steps of a restore or a standby that the state of the nodes allows. By default, nothing has to wait.

    Attributes:
        can_copy: all brokers run as the spec asks, and workers can reach them.
        client_obstacles: the reasons why clients shouldn't be sent to the cluster now.
    """

    can_copy: bool = True
    client_obstacles: Sequence[str] = ()


@dataclass(frozen=True, kw_only=True)
class RestorePass:
    """One reconciliation of a cluster's restore.

    Attributes:
        was_open: the cluster has had a status without ``restoreFrom``, so its objects may have used this Kafka.
        implied: the spec of a standby that is opening, because its ``restoreFrom`` was removed.
    """

    context: Context
    cluster: Cluster
    admin: KafkaAdmin
    kafka_id: str
    readiness: RestoreReadiness = field(default_factory=RestoreReadiness)
    was_open: bool = False
    implied: RestoreFrom | None = None

    @property
    def is_opening(self) -> bool:
        """Whether `restore_from` requests a failover that must not make the standby the primary."""
        return self.implied is not None

    @property
    def restore_from(self) -> RestoreFrom:
        """The cluster's ``restoreFrom``, for actions that the table of states takes only if it is set."""
        spec = self.implied or self.cluster.spec.restore_from
        if spec is None:
            raise ValueError(f"{self.cluster.key} has no spec.restoreFrom")
        return spec

    @property
    def run_name(self) -> str:
        """The workers' user name, group id and transactional id prefix."""
        return RESTORE_WORKERS.run_name(self.cluster)

    def describe_workers(self, plan: RestorePlan, *further_topics: str) -> WorkerSet:
        """The workers, without a pod template. They commit their positions under the targets' names."""
        names = (*(topic.name for topic in plan.topics), *further_topics)
        before = self.cluster.status.restore
        cluster = WorkerCluster(cluster=ClusterReference(name=self.cluster.name), reads=names, writes=names)
        has_started = before is not None and before.percent is not None
        return WorkerSet(
            kind=RESTORE_WORKERS,
            owner=self.cluster,
            clusters=[cluster],
            has_started=has_started,
            template=None,
            backoff_limit=_BACKOFF_LIMIT,
            quota=None,
            opens_archive=True,
        )

    async def find_written(self, topics: Iterable[TopicDescription]) -> set[str]:
        """The names of those topics that were ever written to."""
        by_name = {topic.name: topic for topic in topics}
        places = [TopicPartition(name, part.id) for name, topic in by_name.items() for part in topic.partitions]
        ends = await self.admin.latest_offsets(places, by_name) if places else {}
        return {place.topic for place, end in ends.items() if end}


def block_restore(message: str) -> UserError:
    """The error for a restore that goes on only when somebody has acted."""
    return UserError(Reason.RESTORE_BLOCKED, message)


def require_same_archive(archive: Archive, found_id: str, first_id: str, noun: str) -> None:
    """Raise `UserError` unless the Archive still refers to the archive with which a restore or a standby started."""
    if found_id != first_id:
        raise block_restore(
            f"{archive.key} now refers to archive {found_id}, but the {noun} started with archive {first_id}."
            " Correct spec.restoreFrom.archive, or the Archive's spec.storage"
        )
