"""The agreement between the operators of a primary and of its standby, which they keep in the archive's bucket.

The operators have no connection to each other. Instead, each archive generation has a chain of numbered objects, and
each object contains a complete `Handover`. An operator changes the agreement by creating the next object, which fails
if the other operator was faster. So a switchover is either cancelled or completed, but never both.

    OPEN --standby--> REQUESTED --primary--> CLOSING --primary--> CLOSED --standby--> PROMOTED

Until `PROMOTED`, either operator may cancel by returning to `OPEN`, and the primary returns from `CLOSED` to `CLOSING`
if a client that no ACL stops has written something. A failover goes from any stage to `PROMOTED`, which is final.

The agreement is the only authority on which cluster is the primary, so it also has entries for a standby that joins or
leaves, for a cluster that takes the archive over without a promotion, and for a previous primary that may be open.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Final, NamedTuple

from sluice.api.standby import PromotionMode
from sluice.plan.kafka_types import AclBinding

OffsetsByTopic = Mapping[str, Mapping[int, int]]
"""Offsets of the primary, by its topic id and the partition's number."""
_MOST_CANCELLATIONS: Final = 20


class HandoverStage(StrEnum):
    """The stages of the agreement. The primary rejects writes from `CLOSING` on."""

    OPEN = "Open"
    REQUESTED = "Requested"
    CLOSING = "Closing"
    CLOSED = "Closed"
    PROMOTED = "Promoted"


@dataclass(frozen=True, kw_only=True)
class PrimaryReport:
    """The facts that only the primary's operator knows. An operator that is too old for a switchover writes none.

    Attributes:
        blockers: the reasons why it wouldn't accept a switchover now, apart from the next three attributes.
        unarchived: the topics that contain records, but that the archive doesn't include.
        stop_clients_because: the reason why ACLs can't close this Kafka cluster; empty if they can.
        approvals: the number of approvals that its policies require.
        defaults: its brokers' defaults for the topic settings that decide which records Kafka keeps.
        waits_for: during a switchover, what it is waiting for.
        warnings: things that a promotion doesn't carry over.
        is_recently_verified: a verification of the archive has succeeded within the last day.
        long_transactions: the producers with open transactions that have a long timeout; None if that is unknown.
        aborted_transactions: the transactional ids that the current switchover has aborted; None if that is unknown.
        allowed_standbys: the ``spec.standbys`` of its Archive; None if it closes for any standby.
        keeps_deadlines: it cancels a switchover at the deadline. Standbys take an operator without it for too old.
        removed_topics: the ids of those `Handover.kept_topics` that are gone, or are deliberately no longer archived.
    """

    blockers: tuple[str, ...] = ()
    unarchived: tuple[str, ...] = ()
    stop_clients_because: str = ""
    approvals: int = 0
    defaults: Mapping[str, str] = field(default_factory=dict)
    waits_for: str = ""
    warnings: tuple[str, ...] = ()
    is_recently_verified: bool = False
    long_transactions: tuple[str, ...] | None = None
    aborted_transactions: tuple[str, ...] | None = None
    allowed_standbys: tuple[str, ...] | None = None
    keeps_deadlines: bool = False
    removed_topics: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class PromotionRequest:
    """An approved promotion. Its ``id`` is the hash that was approved.

    Attributes:
        kafka_id: the id of the standby's Kafka cluster. ``cluster`` is its MessagingCluster, as ``namespace/name``.
        broken_glass: who skipped the approvals and why; empty if nobody did.
        left_behind: the unarchived topics that the user has agreed to leave on the primary.
        standby_id: empty if release 0.4.0 has written the request, or a later version of the agreement.
        deadline_ms: the time at which the primary cancels a switchover, or 0.
        proof: shows that the standby has the root key. See `sluice.plan.standby.allowed_standbys`.
        token: in `PROMOTED`, distinguishes the standby from its clones. See `sluice.plan.standby.takeover`.
    """

    id: str
    mode: PromotionMode
    kafka_id: str
    cluster: str
    time_ms: int
    requested_by: str = ""
    reason: str = ""
    approvers: tuple[str, ...] = ()
    broken_glass: str = ""
    clients_stopped: bool = False
    left_behind: tuple[str, ...] = ()
    standby_id: str = ""
    deadline_ms: int = 0
    proof: str = ""
    token: str = ""


@dataclass(frozen=True)
class FinalState:
    """A closed primary. The restore point in ``commit`` has all its records, and ``groups`` their stable offsets.

    ``streams_metadata`` and ``other_metadata`` belong to these offsets, and are as in a `RestorePoint`.
    """

    commit: int
    groups: Mapping[str, OffsetsByTopic]
    streams_metadata: Mapping[str, Mapping[str, Mapping[int, str]]] | None = None
    other_metadata: tuple[str, ...] = ()


class StrandedOffsets(NamedTuple):
    """The offsets ``[start, end)`` of the previous primary, which the new primary doesn't have."""

    topic: str
    partition: int
    start: int
    end: int


@dataclass(frozen=True)
class LossReport:
    """The previous primary after the promotion. Unless it ``is_closed`` by ACLs, ``stranded`` may still grow.

    Unless it ``is_compared``, the logs may also contain other records than the standby at offsets that were copied.
    """

    is_closed: bool
    stranded: tuple[StrandedOffsets, ...] = ()
    is_compared: bool = True


@dataclass(frozen=True, kw_only=True)
class Handover:
    """One version of the agreement. A standby writes the first, so an archive without a standby has none.

    Attributes:
        number: its position in the chain, or 0 if the chain is empty.
        standbys: by Kafka id, the MessagingClusters that follow the archive, as ``namespace/name``.
        standby_ids: by Kafka id, the ids of these standbys, except for those that are too old for a switchover.
        request: the promotion, in every stage but `OPEN`.
        cancelled: the id of the last request that was cancelled. It is never accepted again.
        cancelled_because: the reason, if it was the primary that cancelled it.
        cancellations: the primary's last reasons by request id, so that a later cancellation revives no request.
        final: set in `CLOSED`, and kept if the switchover is completed.
        point_commit: in `PROMOTED`, the commit with the last restore point that the standby had applied.
        copied: in `PROMOTED`, the offsets up to which the standby has the records, once its workers have stopped.
        copied_commit: the last archive commit that all of these partitions have applied.
        incomplete: the topics in which the standby may also be missing records below these offsets.
        state_topics: after a failover, the topics whose stranded records wouldn't match the groups' offsets.
        kept_topics: by a standby's Kafka id, the ids and names of its topics that no longer follow the archive.
        loss: the previous primary's response to ``copied``.
        denied: the Deny ACLs that the primary's operator may have created. It lists each before it creates it, and
            until it has deleted it, so that it never deletes another's ACL and never leaves its own behind.
        taken_over_by: the Kafka cluster that starts the next archive generation without a promotion. It closes nothing.
        open_because: in `PROMOTED`, the reason why the previous primary's operator no longer keeps it closed.
        dropped_standbys: as ``standbys``, those that the primary has just dropped, most recently at ``dropped_ms``.
            Erasures still report them, because a running standby needs a moment to add itself again.
    """

    number: int = 0
    stage: HandoverStage = HandoverStage.OPEN
    standbys: Mapping[str, str] = field(default_factory=dict)
    primary: PrimaryReport | None = None
    request: PromotionRequest | None = None
    cancelled: str = ""
    cancelled_because: str = ""
    cancellations: Mapping[str, str] = field(default_factory=dict)
    final: FinalState | None = None
    point_commit: int = 0
    copied: OffsetsByTopic | None = None
    copied_commit: int = 0
    incomplete: tuple[str, ...] = ()
    loss: LossReport | None = None
    denied: tuple[AclBinding, ...] = ()
    state_topics: tuple[str, ...] = ()
    kept_topics: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    standby_ids: Mapping[str, str] = field(default_factory=dict)
    taken_over_by: str = ""
    open_because: str = ""
    dropped_standbys: Mapping[str, str] = field(default_factory=dict)
    dropped_ms: int = 0

    @property
    def promoted(self) -> str:
        """The id of the standby's Kafka cluster if it was promoted, and otherwise an empty string."""
        return self.request.kafka_id if self.request and self.stage is HandoverStage.PROMOTED else ""

    @property
    def successor(self) -> str:
        """The id of the Kafka cluster that has replaced the primary in any way, or an empty string."""
        return self.taken_over_by or self.promoted

    @property
    def was_closed_by_acls(self) -> bool:
        """Whether a switchover keeps the primary closed without relying on a person to stop its clients."""
        uses_acls = self.primary is not None and not self.primary.stop_clients_because
        return self.final is not None and uses_acls and not self.open_because

    def find_cancellation(self, request_id: str) -> str | None:
        """The reason why this request was cancelled, which is empty if the standby did that. None if it wasn't."""
        return self.cancelled_because if request_id == self.cancelled else self.cancellations.get(request_id)

    def cancel(self, because: str = "") -> Handover:
        """The agreement without its switchover."""
        if self.request is None or self.stage is HandoverStage.PROMOTED:
            raise ValueError(f"there is no switchover to cancel in stage {self.stage}")
        reasons = list(self.cancellations.items())
        if because:
            reasons.append((self.request.id, because))
        kept = dict(reasons[-_MOST_CANCELLATIONS:])
        reopened = replace(self, stage=HandoverStage.OPEN, request=None, final=None, cancellations=kept)
        return replace(reopened, cancelled=self.request.id, cancelled_because=because)

    def with_standby(self, kafka_id: str, cluster: str, standby_id: str) -> Handover:
        """The agreement in which this standby is listed."""
        ids = {**self.standby_ids, kafka_id: standby_id}
        return replace(self, standbys={**self.standbys, kafka_id: cluster}, standby_ids=ids)

    def without_standby(self, kafka_id: str) -> Handover:
        """The agreement that this standby has left."""
        names, ids = ({k: v for k, v in each.items() if k != kafka_id} for each in (self.standbys, self.standby_ids))
        return replace(self, standbys=names, standby_ids=ids)

    def take_over(self, kafka_id: str) -> Handover:
        """The agreement in which a cluster that wasn't promoted gets the archive, which ends any switchover."""
        taken = replace(self, taken_over_by=kafka_id)
        is_switching = self.request is not None and not self.promoted
        return taken.cancel("another Kafka cluster has taken over the archive") if is_switching else taken

    def release(self, because: str) -> Handover:
        """The agreement in which nobody vouches any more that the previous primary is closed."""
        # The previous primary's operator clears the reason when it changes the loss to closed again.
        loss = self.loss and replace(self.loss, is_closed=False)
        # A standby of release 0.6.0 that is finishing its promotion looks only at the report.
        report = self.primary and replace(self.primary, stop_clients_because=because)
        return replace(self, open_because=because, loss=loss, primary=report)
