"""The values that the steps of a standby share."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from sluice.api.objects import Archive
from sluice.api.reasons import Reason
from sluice.api.restore import RestoreStatus
from sluice.api.standby import PromotionMode, StandbyState
from sluice.archive.errors import DamagedArchiveError, NameTakenError
from sluice.archive.repository import ArchiveRepository
from sluice.engine.restore.revocations import AuditedRevocations
from sluice.engine.restore.step import JOURNAL, RestorePass, require_same_archive
from sluice.engine.runtime.errors import ChangedError, UserError
from sluice.engine.standby.copy_checks import CopyChecks
from sluice.engine.standby.damaged_agreement import read_agreement
from sluice.journal.offset_map import OffsetMap
from sluice.journal.replay_positions import read_positions
from sluice.journal.standby_record import StandbyRecords
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.archive.commits import TopicAtPoint
from sluice.plan.archive.writer_full_copy_decisions import find_compacted_topics
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import NumberedPoint, RestorePlan, choose_topics
from sluice.plan.restore.missing_records_confirmation import list_allowed_objects
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.handover import Handover
from sluice.plan.standby.kept_topics import has_lost_all_topics
from sluice.plan.standby.late_topics import LateTopics
from sluice.plan.standby.open_now import opens_now
from sluice.plan.standby.progress import StandbyProgress, assess_progress
from sluice.plan.standby.promotion import end_promotion_before, find_wanted_promotion, list_given_up, list_left_behind
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.report import ObservedStandby
from sluice.plan.standby.residency import StandbyResidency
from sluice.plan.standby.status import describe_standby, warn_of_exempt_topics
from sluice.plan.standby.tail import SKIPPED_TAIL, TailWatch, list_topics_without_tail
from sluice.plan.standby.takeover import has_taken_over
from sluice.plan.standby.topics import list_wanted_topics
from sluice.plan.times import truncate_to_ms


@dataclass(kw_only=True)
class KnownStandby:
    """A standby as the operator remembers it. Everything but the ``record`` only saves work, and may be lost.

    Attributes:
        is_current: False after an error, since a write of the record may have succeeded without a response.
        status: the last status, to which an error adds its message.
        defaults: the defaults of this Kafka cluster's topics. ``lifted`` is as in `find_lifted_settings`.
        warnings: those of the steps that don't run in each reconciliation, by step.
        without_archive_since: the time since which a standby that is opening has been unable to follow its archive.
        tail_watch: the progress of a failover's tail. A restart gives the workers their time again.
        last_opened: the last way to the bucket, which still works without the Archive, its Secrets, or Vault.
    """

    record: StandbyRecord
    is_current: bool = True
    status: RestoreStatus | None = None
    offset_map: OffsetMap = field(default_factory=OffsetMap)
    revocations: AuditedRevocations = field(default_factory=AuditedRevocations)
    checks: CopyChecks = field(default_factory=CopyChecks)
    residency: StandbyResidency = field(default_factory=StandbyResidency)
    defaults: Mapping[str, str] = field(default_factory=dict)
    lifted: Mapping[str, str] = field(default_factory=dict)
    warnings: dict[str, list[str]] = field(default_factory=dict)
    last_opened: tuple[Archive, ArchiveRepository] | None = None
    groups: int | None = None
    groups_time: str | None = None
    last_runs: dict[str, tuple[datetime, object]] = field(default_factory=dict)
    without_archive_since: datetime | None = None
    tail_watch: TailWatch | None = None
    lost_amendment: DamagedArchiveError | None = None

    async def save(self, current: RestorePass, record: StandbyRecord) -> None:
        """Store the record, if it has changed."""
        if record != self.record:
            self.is_current = False
            await StandbyRecords(current.admin, current.context.fence).write(record)
            self.record = record
            self.is_current = True

    def recall_plan(self, current: RestorePass) -> RestorePlan:
        """The standby's topics as of the last reported restore point, for an audit entry without the archive."""
        standby = self.recall_status(current).standby
        until = standby.complete_until if standby else None
        time = datetime.fromisoformat(until) if until else current.context.clock()
        return replace(self.record.plan, point_ms=truncate_to_ms(time))

    def recall_status(self, current: RestorePass) -> RestoreStatus:
        """The standby's last status, for a reconciliation that doesn't follow the archive."""
        status = self.status or current.cluster.status.restore
        if status is None or status.standby is None:
            return describe_standby(self.record, {}, StandbyState.FILLING)
        return status


@dataclass(kw_only=True)
class StandbyPass:
    """One reconciliation of a standby. ``problems`` need a person, but don't stop the other steps."""

    current: RestorePass
    known: KnownStandby
    archive: Archive
    repository: ArchiveRepository
    handover: Handover
    positions: Positions = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    leaderless: set[TopicPartition] = field(default_factory=set)
    """The steps leave these partitions out, so that they don't prevent a failover."""
    late: LateTopics = field(default_factory=LateTopics)
    """While a failover is requested, the topics and partitions that aren't in the newest restore point."""
    seen_commit: int = 0
    """The archive commit up to which the topics have been compared with the archive."""
    has_room: bool = True
    why_stopped: str = ""
    """The one of the ``problems`` that keeps the workers from copying."""

    @classmethod
    async def open(cls, current: RestorePass, known: KnownStandby) -> StandbyPass:
        """Read the archive and the agreement. Raises `ArchiveError`, `WaitingError` or `UserError`."""
        archives = current.context.archives
        spec = current.restore_from
        record = known.record
        archive = archives.find(current.cluster.namespace, spec.archive.name)
        allowed = list_allowed_objects(spec)
        repository = await archives.open(archive, allowed, thorough=False)
        require_same_archive(archive, repository.identity.archive_id, record.archive_id, "standby")
        record = end_promotion_before(record, repository.catalog.first_ignored)
        await known.save(current, replace(record, archive=archive.name))
        known.last_opened = archive, repository
        handover = await read_agreement(current, repository, record.timeline, allowed)
        return cls(current=current, known=known, archive=archive, repository=repository, handover=handover)

    @classmethod
    async def open_as_before(cls, current: RestorePass, known: KnownStandby) -> StandbyPass | None:
        """Read the agreement with the credentials and the encryption keys that this process still has, if any."""
        if known.last_opened is None:
            return None
        archive, repository = known.last_opened
        present: Archive = current.context.index.resource(archive.key) or archive
        # Somebody who has switched to a copy of the bucket for a rehearsal must not close the real primary.
        if current.restore_from.archive.name != archive.name or present.spec.storage != archive.spec.storage:
            return None
        return cls(
            current=current,
            known=known,
            archive=archive,
            repository=repository,
            handover=await repository.handovers.read(known.record.timeline),
        )

    @classmethod
    async def open_without_catalog(cls, current: RestorePass, known: KnownStandby) -> StandbyPass:
        """Read the agreement of an archive whose commits or amendments may be damaged."""
        archives = current.context.archives
        archive = archives.find(current.cluster.namespace, current.restore_from.archive.name)
        repository = await archives.open_without_catalog(archive)
        require_same_archive(archive, repository.identity.archive_id, known.record.archive_id, "standby")
        return cls(
            current=current,
            known=known,
            archive=archive,
            repository=repository,
            handover=await repository.handovers.read(known.record.timeline),
        )

    @property
    def record(self) -> StandbyRecord:
        """The standby's record."""
        return self.known.record

    @property
    def residency(self) -> StandbyResidency:
        """The result of the last `check_residency`."""
        return self.known.residency

    @property
    def is_failing_over(self) -> bool:
        """Whether the spec requests a failover, so that time matters more than a perfect copy."""
        if self.current.is_opening:  # after a revert in Git, it may wait for its approvals for weeks
            return self.record.promotion is not None
        wanted = find_wanted_promotion(self.current.restore_from, self.record)
        return wanted is not None and wanted.mode is PromotionMode.FAILOVER

    @property
    def opens_now(self) -> bool:
        """Whether the spec requests a failover with ``openNow``, which may still be waiting for its approvals."""
        return opens_now(find_wanted_promotion(self.current.restore_from, self.record))

    @property
    def given_up(self) -> frozenset[str]:
        """The topics that get no more records: a failover doesn't wait for them, or their residency forbids it."""
        return self.residency.forbidden.union(list_given_up(self.record))

    @property
    def dispensable(self) -> frozenset[str]:
        """The topics whose problems block no promotion: those that are given up, or will be once that is approved."""
        if self.opens_now:
            return self.given_up.union(self.record.topics)
        return self.given_up.union(list_left_behind(self.current.restore_from) if self.is_failing_over else ())

    @property
    def needed_positions(self) -> Positions:
        """The positions of the other topics. No worker updates the notes of a topic that is given up."""
        dispensable = self.dispensable
        return {place: position for place, position in self.positions.items() if place.topic not in dispensable}

    def find_replacement(self) -> str:
        """The id of another Kafka cluster, or of a clone, that has replaced the primary; empty if none has."""
        if has_taken_over(self.handover, self.record):
            return ""
        # Release 0.4.0 records no takeover, but the successor starts a new archive generation.
        generations = self.repository.catalog.amendments.timelines
        later = (each.kafka_id for each in generations if each.number > self.record.timeline)
        return self.handover.successor or next(later, "")

    async def save(self, record: StandbyRecord) -> None:
        """Store the record, if it has changed."""
        await self.known.save(self.current, record)

    async def agree(self, handover: Handover) -> None:
        """Store the agreement, if it has changed. Raises `ChangedError` if the other operator has changed it first."""
        if handover != self.handover:
            self.current.context.fence()
            try:
                self.handover = await self.repository.handovers.write(self.record.timeline, handover)
            except NameTakenError as error:
                raise ChangedError(str(self.archive.key)) from error

    async def read_positions(self, *, require_stable: bool = False) -> None:
        """Read the workers' positions."""
        found = await read_positions(self.current.admin, self.current.run_name, require_stable=require_stable)
        self.positions = {place: position for place, position in found.items() if place in self.record.fills}

    async def read_point_before(self, commit: int | None) -> NumberedPoint | None:
        """The newest restore point in or before this commit, unless it has expired."""
        catalog = self.repository.catalog
        first = catalog.amendments.expiry.first_commit
        if commit is None or commit < first:
            return None
        if catalog.head is None or commit > catalog.head.number:  # the workers look for commits more often
            await catalog.refresh()
        # The workers may have read a commit that was damaged afterwards, and that the catalog leaves out.
        found = catalog.head if catalog.head and catalog.head.number <= commit else await catalog.read_commit(commit)
        if found.point is None and found.point_commit >= first:
            found = await catalog.read_commit(found.point_commit)
        return NumberedPoint(found.number, found.point, find_compacted_topics(found)) if found.point else None

    def assess(self, at: NumberedPoint) -> StandbyProgress:
        """Compare the workers' positions with the topics of this restore point."""
        given_up = self.given_up
        progress = assess_progress(self.record, self.list_wanted(at), self.positions, given_up)
        outdated = {name: why for name, why in progress.outdated.items() if name not in self.residency.forbidden}
        progress = replace(progress, outdated=outdated)  # the residency has its own messages
        without_tail = list_topics_without_tail(self.record, self.positions, at, given_up)
        if self.record.skips_tail:
            return replace(progress, outdated=dict.fromkeys(without_tail, SKIPPED_TAIL) | outdated)
        return replace(progress, without_tail=without_tail)

    def observe(self, newest: NumberedPoint, progress: StandbyProgress, complete_until: str | None) -> ObservedStandby:
        """Collect the values that the status reports."""
        known = self.known
        warnings = [*self.repository.describe_losses(), *(each for texts in known.warnings.values() for each in texts)]
        listed = self.record.topics.keys() & list_left_behind(self.current.restore_from)
        warnings += warn_of_exempt_topics(listed - self.given_up)
        return ObservedStandby(
            cluster=self.current.cluster,
            record=self.record,
            handover=self.handover,
            positions=self.positions,
            newest=newest,
            progress=progress,
            complete_until=complete_until,
            groups=known.groups,
            groups_time=known.groups_time,
            warnings=warnings,
            why_stopped=self.why_stopped,
        )

    def list_wanted(self, at: NumberedPoint) -> dict[str, TopicAtPoint]:
        """The topics that the standby needs for this restore point, by name."""
        if has_lost_all_topics(self.record, at.point):  # new topics with the same names must not replace the copies
            return {}
        topics = choose_topics(at.point, at.point, JOURNAL)
        wanted = list_wanted_topics(topics, self.get_primary_defaults(at), self.known.defaults, at.compacted)
        return self.late.add_to(wanted)

    def get_primary_defaults(self, at: NumberedPoint) -> Mapping[str, str]:
        """The known defaults of the primary's brokers. Release 0.4.0 has them only in its operator's report."""
        reported = self.handover.primary.defaults if self.handover.primary else {}
        return {**reported, **(at.point.defaults or {})}

    def plan_at(self, at: NumberedPoint) -> RestorePlan:
        """The standby's topics as the plan of a restore of this restore point."""
        sizes = {topic.topic_id: topic.sizes for topic in at.point.topics}
        return replace(
            self.record.plan,
            topics=[replace(topic, sizes=sizes.get(topic.source_id, ())) for topic in self.record.plan.topics],
            commit=at.commit,
            newest_commit=at.commit,
            point_ms=at.point.time_ms,
            acls=sorted(at.point.acls),
            defaults=self.get_primary_defaults(at),
        )

    def is_due(self, step: str, every: timedelta, inputs: object = None) -> bool:
        """Whether a step hasn't succeeded within this time, or only with other ``inputs``."""
        last = self.known.last_runs.get(step)
        return last is None or abs(self.current.context.clock() - last[0]) >= every or last[1] != inputs

    def note_done(self, step: str, inputs: object = None) -> None:
        """Note that a step has succeeded."""
        self.known.last_runs[step] = self.current.context.clock(), inputs

    @contextmanager
    def collect_problems(self) -> Iterator[None]:
        """Add a rejection to the ``problems``, so that one topic or group doesn't stop all others."""
        try:
            yield
        except (UserError, KafkaRefusedError) as error:
            self.problems.append(error.message)

    def publish(self, reason: Reason, message: str) -> None:
        """Publish an Event on the cluster."""
        self.current.context.events.publish(self.current.cluster, "Normal", reason, message)
