"""Checks of topics' records: for ``untilConsumedBy``, ``lateRecords: Accept``, and the ``atMost`` of a class.

Other topics cost no request. A check's only write deletes consumed records, and depends only on Kafka's present state,
so the check can be interrupted anywhere.
"""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.duration import milliseconds
from sluice.api.objects import Cluster, Key, Topic
from sluice.api.reasons import Reason
from sluice.api.retention import KEEP, AppliedRetention
from sluice.api.retention_status import RetentionWatch
from sluice.engine.runtime.bulk import call_each, confirm_unchanged
from sluice.engine.runtime.holds import all_held_topics, read_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import Reports, StepReport
from sluice.engine.topic.archives import list_archives
from sluice.engine.topic.audit import trimming_entry
from sluice.engine.topic.leftover_data import read_leftover_data
from sluice.engine.topic.step_values import TopicScan
from sluice.engine.topic.undated_records import add_undated_records
from sluice.journal.audit_entries import AuditEntry
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.partition_ends import group_answers_by_topic, read_ends, read_first_dated, read_offsets_by_age
from sluice.kafka.time_lookup import NEWEST
from sluice.plan.archive.maximum_retention import describe_broken_maximum_retention
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.hold.held_topics import FIND_HOLD, UNKNOWN_HOLD
from sluice.plan.kafka_types import LogDir, TopicDescription, TopicPartition
from sluice.plan.read_only import is_read_only
from sluice.plan.standby.kept_topics import describe_copies_beyond_at_most
from sluice.plan.times import truncate_to_ms
from sluice.plan.topic import until_consumed
from sluice.plan.topic.applied_retention_tracking import applied_retention, is_retention_waiting
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.leftover_data import assess_leftover_data
from sluice.plan.topic.misdated_records import (
    assess_future_records,
    assess_late_records,
    assess_tiering,
    late_record_cutoff,
    latest_safe_timestamp,
    retention_to_search,
)
from sluice.plan.topic.retention_check_findings import (
    RetentionVerdict,
    accepts_late_records,
    topics_named_by_holds,
    watch_to_store,
    watched_conditions,
)
from sluice.plan.topic.shorter_retention_effect import replay_positions
from sluice.plan.topic.until_consumed import Backlog
from sluice.plan.window.lookup import DeletionWindows, is_catching_up

logger = logging.getLogger(__name__)

_DISKS_AGAIN: Final = timedelta(seconds=30)
"""Time for which checks share one DescribeLogDirs response, which lists every replica."""
_FIELDS: Final = {
    ConditionType.FLOOR_KEPT: ("seen_at", "ends", "late"),
    ConditionType.KEPT_UNTIL_CONSUMED: ("needed", "due_at", "lost"),
}
"""Fields of a `RetentionWatch` by the condition that they are for."""


@dataclass(kw_only=True)
class _TopicCheck:
    """The state of one check of a topic's records.

    Attributes:
        waits: whether a change of its retention isn't applied.
        last: the result of the previous check.
        fields: fields of this check's `RetentionWatch` so far.
    """

    topic: Topic
    described: TopicDescription
    retention: AppliedRetention
    waits: bool
    last: RetentionWatch | None
    ends: Mapping[TopicPartition, PartitionEnds] = field(default_factory=dict)
    verdicts: dict[ConditionType, RetentionVerdict] = field(default_factory=dict)
    fields: dict[str, object] = field(default_factory=dict)

    def fail(self, type_: ConditionType, error: KafkaError) -> None:
        """Set a condition to Unknown because of Kafka's error."""
        message = f"Sluice can't check the topic's records, so it doesn't delete any: {error.message}"
        self.verdicts[type_] = RetentionVerdict(type_, None, unknown_reason_of(error), message)


_Checks = Mapping[str, _TopicCheck]
"""By the names of topics."""


class RetentionWatcher:
    """Deletes consumed records and reports late ones. Each topic's last check is in memory: few are written."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._last: dict[Key, RetentionWatch] = {}
        self._folders: dict[Key, tuple[datetime, Sequence[LogDir]]] = {}
        self._audited: dict[tuple[Key, bool], str] = {}
        """The last entries that were tried: an audit log that refuses them isn't asked every minute."""

    def forget(self, key: Key) -> None:
        """Drop the remembered checks of a Topic that is gone or no longer watched."""
        self._last.pop(key, None)
        for is_loss in (False, True):
            self._audited.pop((key, is_loss), None)

    async def check_records(self, scan: TopicScan) -> Reports:
        """Step: report on the records of watched topics, and delete the consumed ones."""
        checks: dict[str, _TopicCheck] = {}
        for topic in scan.resources:
            check = self._prepare_check(scan, topic)
            if check is None:
                self.forget(topic.key)
            else:
                checks[check.described.name] = check
        if not checks:
            return {}

        now = self._context.clock()
        await _add_ends(scan.admin, checks)
        readable = {name: check for name, check in checks.items() if check.ends}
        accepting = {name: check for name, check in readable.items() if accepts_late_records(check.retention)}
        await _check_late_records(scan.admin, accepting, now)
        to_trim = {name: check for name, check in readable.items() if check.retention.until_consumed_by}
        if to_trim:
            await self._trim_consumed(scan.admin, scan.cluster, to_trim, now)
        return {check.topic.key: self._report(scan, check, now) for check in checks.values()}

    def _prepare_check(self, scan: TopicScan, topic: Topic) -> _TopicCheck | None:
        """The check of a topic's records, or None if its retention needs none."""
        plan = scan.applied[topic.key]
        described = scan.described.get(topic.key)
        retention = applied_retention(topic, plan.retention, plan.refused)
        if retention is None and plan.refused == {KEEP}:  # Kafka has the class, and only the trimming waits
            retention = plan.retention
        if retention is None or described is None or not watched_conditions(retention):
            return None
        # The result of the previous check only applies if the topic hasn't been created again since.
        last = self._last.get(topic.key) or topic.status.retention_watch
        if last is not None and last.topic_id != described.id:
            last = None
        waits = is_retention_waiting(plan.refused | plan.ignored)
        return _TopicCheck(topic=topic, described=described, retention=retention, waits=waits, last=last)

    def _report(self, scan: TopicScan, check: _TopicCheck, now: datetime) -> StepReport:
        """Turn a finished check into conditions and ``status.retentionWatch``, and remember it for the next check."""
        verdicts = list(check.verdicts.values())
        stored = check.topic.status.retention_watch
        if not check.fields:
            return scan.report_verdicts(check.topic.key, verdicts, {"retention_watch": stored})
        ends = [check.ends[at].end for at in sorted(check.ends)]
        current = {"topic_id": check.described.id, "seen_at": now, "ends": ends}
        # The part that has failed keeps the values of the previous check.
        failed = {verdict.type for verdict in verdicts if verdict.is_true is None}
        previous = {
            name: getattr(check.last, name) for type_ in failed for name in _FIELDS[type_] if check.last is not None
        }
        seen = self._last[check.topic.key] = RetentionWatch.model_validate(current | previous | check.fields)
        return scan.report_verdicts(check.topic.key, verdicts, {"retention_watch": watch_to_store(stored, seen)})

    async def _trim_consumed(self, admin: KafkaAdmin, cluster: Cluster, checks: _Checks, now: datetime) -> None:
        """Delete the records that all groups have consumed, and add the result to each topic's check.

        For each partition, a trim has the offset before which the records are deleted.
        """
        backlogs = await self._read_backlogs(admin, cluster, checks, now)
        planned_trims = {name: until_consumed.plan_trim(backlog) for name, backlog in backlogs.items()}
        due_trims = {name: offsets for name, offsets in planned_trims.items() if offsets}

        outdated_topics = await confirm_unchanged(self._context, [checks[name].topic for name in due_trims])
        held_in_kafka = await read_held_topics(admin) if due_trims else set()
        # No other request may come between this check and the deletion, because a hold could be created meanwhile.
        obstacles = self._explain_no_trimming(cluster, checks, held_in_kafka)
        allowed_trims = {
            name: offsets
            for name, offsets in due_trims.items()
            if name not in obstacles and checks[name].topic.key not in outdated_topics
        }

        new_starts = {place: offset for offsets in allowed_trims.values() for place, offset in offsets.items()}
        errors = await admin.trim(new_starts, _descriptions_of(checks)) if new_starts else {}
        for place, error in errors.items():
            obstacles[place.topic] = (
                "Sluice can't delete records, so they remain until Kafka's retention expires (the class's `keep` "
                f"plus untilConsumedBy.atMost): {error.message}"
            )

        entries = []
        for name, backlog in backlogs.items():
            check = checks[name]
            deleted = {place: offset for place, offset in allowed_trims.get(name, {}).items() if place not in errors}
            if entry := self._note_trimming(check, backlog, deleted, now, obstacles.get(name)):
                entries.append((check.topic, entry))
        await self._context.audit.try_write(entries, cluster, admin)

    def _note_trimming(
        self, check: _TopicCheck, backlog: Backlog, deleted: dict[TopicPartition, int], now: datetime, note: str | None
    ) -> AuditEntry | None:
        """Add the verdict on a topic's backlog to its check. Returns an audit entry if the deletion needs a new one.

        ``deleted`` has the offsets before which records were just deleted. ``note`` explains why records weren't
        deleted, if something prevented that.
        """
        assessment = until_consumed.assess_backlog(backlog, deleted, check.last, now, note)
        check.verdicts[assessment.verdict.type] = assessment.verdict
        check.fields |= {"needed": assessment.needed, "due_at": assessment.due_at, "lost": assessment.lost}
        if not deleted:
            return None
        logger.debug("%s: deleted records before %s", check.topic.key, deleted)
        is_loss = assessment.verdict.news
        entry = trimming_entry(check.described.name, check.retention, deleted, now, unconsumed=is_loss)
        if self._audited.get((check.topic.key, is_loss)) == entry.distinct:
            return None
        self._audited[check.topic.key, is_loss] = entry.distinct
        return entry

    async def _read_backlogs(
        self, admin: KafkaAdmin, cluster: Cluster, checks: _Checks, now: datetime
    ) -> dict[str, Backlog]:
        """Read offsets, group positions and disk usage of the topics. An unreadable topic gets an Unknown condition."""
        topics = _descriptions_of(checks)
        now_ms = truncate_to_ms(now)
        rules = {name: rule for name, check in checks.items() if (rule := check.retention.until_consumed_by)}

        # Even consumed records stay for the class's `keep`, so find the offsets up to which they are older than that.
        cutoff_times = {name: now_ms - milliseconds(check.retention.keep) for name, check in checks.items()}
        earlier_ends = {name: check.ends for name, check in checks.items()}
        old_enough = await read_offsets_by_age(admin, cutoff_times, earlier_ends, topics)

        with_disk_limit = [name for name, rule in rules.items() if rule.while_disk_below is not None]
        folders = await self._read_disks(admin, cluster.key, now) if with_disk_limit else ()
        disks = until_consumed.fullest_disks(folders, with_disk_limit)

        committed = await admin.each_group_offsets({group: None for rule in rules.values() for group in rule.groups})
        errors = dict(old_enough.errors)
        for name, rule in rules.items():
            for unreadable_group in committed.errors.keys() & rule.groups:
                errors[name] = committed.errors[unreadable_group]

        # Read the ends again, because groups that keep up have committed offsets beyond the earlier ends by now.
        ends = await read_ends(admin, topics)
        errors |= ends.errors

        jobs = self._context.index.list("ReplayJob")
        backlogs = {}
        for name, rule in rules.items():
            if name in errors:
                continue
            groups = self._context.index.claiming(cluster.key, "ConsumerGroup", rule.groups)
            backlogs[name] = Backlog(
                rule=rule,
                keep=checks[name].retention.keep,
                ends=ends.found[name],
                older=old_enough.found[name],
                committed=committed.found,
                replays=replay_positions(topics[name], jobs),
                disks=disks,
                moved=until_consumed.moved_groups(groups, checks[name].last),
            )

        completed, time_errors = await _add_record_times(admin, topics, backlogs)
        for name, error in (errors | time_errors).items():
            checks[name].fail(ConditionType.KEPT_UNTIL_CONSUMED, error)
        return completed

    async def _read_disks(self, admin: KafkaAdmin, cluster: Key, now: datetime) -> Sequence[LogDir]:
        self._folders = {key: known for key, known in self._folders.items() if now - known[0] < _DISKS_AGAIN}
        known = self._folders.get(cluster)
        if known is not None:
            return known[1]
        try:
            folders = await admin.describe_log_dirs()
        except KafkaError as error:  # the condition says that the limit has no effect
            logger.info("%s: the brokers don't report their disk usage: %s", cluster, error)
            return ()
        self._folders[cluster] = now, folders
        return folders

    def _explain_no_trimming(self, cluster: Cluster, checks: _Checks, denied: set[str]) -> dict[str, str]:
        """The reason that Sluice deletes no records, by name of each affected topic; ``denied``: held in Kafka."""
        index = self._context.index
        held = all_held_topics(index)
        listed_by_holds = topics_named_by_holds(index.of_cluster(cluster.key, "RetentionHold"))
        newest_generation = (index.get(cluster.key) or {}).get("metadata", {}).get("generation", cluster.generation)
        windows = DeletionWindows(index.list("DeletedTopic"))
        notes = {}
        for name, check in checks.items():
            if name in listed_by_holds or held.find(cluster.key, name, check.described.id):
                notes[name] = "Sluice deletes no records while a RetentionHold lists the topic"
            elif name in denied:
                notes[name] = f"Sluice deletes no records of the topic, because {UNKNOWN_HOLD}. {FIND_HOLD}"
            elif any(map(is_catching_up, windows.of(cluster.key, name, check.described.id))):
                notes[name] = (
                    "Sluice deletes no records during the grace period after the topic's restore, so that consumers "
                    "can catch up"
                )
            elif is_read_only(cluster):
                notes[name] = "Sluice deletes no records, because the cluster is read-only"
            elif check.waits or newest_generation != cluster.generation:
                notes[name] = "Sluice deletes no records until the pending retention change is applied or undone"
        return notes


def unknown_reason_of(error: KafkaError) -> Reason:
    """The reason for a condition that is Unknown because of this Kafka error."""
    return error.reason if isinstance(error, KafkaRefusedError) else Reason.KAFKA_UNREACHABLE


async def _add_record_times(
    admin: KafkaAdmin, topics: Mapping[str, TopicDescription], backlogs: Mapping[str, Backlog]
) -> tuple[dict[str, Backlog], dict[str, KafkaError]]:
    """Add the times of waiting records and the undated records to the backlogs. Also returns the errors by topic."""
    waiting = {place: offset for backlog in backlogs.values() for place, offset in backlog.waiting.items()}
    batches = group_answers_by_topic(await admin.each_batch_time(waiting, topics))
    dated = await read_first_dated(admin, {name: topics[name] for name in backlogs})
    errors = batches.errors | dated.errors

    async def complete(name: str) -> Backlog:
        backlog = replace(backlogs[name], batches=batches.found.get(name, {}))
        return await add_undated_records(admin, topics[name], backlog, dated.found.get(name, {}))

    names = [name for name in backlogs if name not in errors]
    completed = {}
    for name, result in zip(names, await call_each(names, complete), strict=True):
        if isinstance(result, KafkaError):
            errors[name] = result
        elif isinstance(result, Exception):
            raise result
        else:
            completed[name] = result
    return completed, errors


async def _add_ends(admin: KafkaAdmin, checks: _Checks) -> None:
    """Read the ends of the topics' partitions. If that fails for a topic, so do all of its checks."""
    ends = await read_ends(admin, _descriptions_of(checks))
    for name, check in checks.items():
        check.ends = ends.found.get(name, {})
        if name in ends.errors:
            for type_ in watched_conditions(check.retention):
                check.fail(type_, ends.errors[name])


async def _check_late_records(admin: KafkaAdmin, checks: _Checks, now: datetime) -> None:
    """Look for new records whose timestamps are so old that Kafka deletes them before the minimum retention."""
    # Only the topics that have received records since the previous check are searched.
    times = {}
    for name, check in checks.items():
        present_ends = [check.ends[place].end for place in sorted(check.ends)]
        if check.last is not None and check.last.ends != present_ends:
            times[name] = truncate_to_ms(late_record_cutoff(check.retention, check.last))
    ends = {name: check.ends for name, check in checks.items()}
    older = await read_offsets_by_age(admin, times, ends, _descriptions_of(checks))
    dated = await read_first_dated(admin, {name: checks[name].described for name in older.found})
    errors = older.errors | dated.errors
    for name, check in checks.items():
        if name in errors:
            check.fail(ConditionType.FLOOR_KEPT, errors[name])
            continue
        # Without any older timestamp before them, undated records aren't deleted early.
        first_dated = dated.found.get(name, {})
        late = {place: end for place, end in older.found.get(name, {}).items() if first_dated.get(place) != end}
        verdict, finding = assess_late_records(check.retention, check.last, check.ends, late, now)
        check.verdicts[verdict.type] = verdict
        check.fields["late"] = finding


def _descriptions_of(checks: _Checks) -> dict[str, TopicDescription]:
    return {name: check.described for name, check in checks.items()}


async def check_maximum_retentions(scan: TopicScan) -> Reports:
    """Step: report the ``CeilingKept`` condition of topics that may keep records beyond their maximum retention.

    The possible causes are, in order of precedence: tiered storage, records with timestamps in the future, copies in an
    archive or a standby, and leftover data on the brokers' disks. Each topic reports only the first.
    """
    verdicts: dict[Key, RetentionVerdict] = {}
    to_search: dict[str, tuple[Topic, TopicDescription, AppliedRetention]] = {}
    for topic in scan.resources:
        plan = scan.applied[topic.key]
        described = scan.described.get(topic.key)
        verdict = assess_tiering(topic, plan, scan.observed[topic.key].config)
        if verdict is not None:
            verdicts[topic.key] = verdict
        elif described is not None and (retention := retention_to_search(topic, plan, described)) is not None:
            to_search[described.name] = topic, described, retention
    if to_search:
        verdicts |= await _search(scan.admin, to_search, scan.context.clock())
    for archive in list_archives(scan):
        for topic in scan.resources:
            name = kafka_name(topic)
            if name in archive.status.beyond_at_most:
                message = describe_broken_maximum_retention(archive.key, name)
            elif name in (archive.status.kept_by_standbys or ()):
                message = describe_copies_beyond_at_most([name])
            else:
                continue
            verdict = RetentionVerdict(ConditionType.CEILING_KEPT, False, Reason.EXPIRY_DELAYED, message)
            verdicts.setdefault(topic.key, verdict)
    verdicts = _assess_leftover_data(scan) | verdicts
    return {key: scan.report_verdicts(key, [verdict]) for key, verdict in verdicts.items()}


def _assess_leftover_data(scan: TopicScan) -> dict[Key, RetentionVerdict]:
    data = read_leftover_data(scan.context, scan.cluster)
    verdicts = {}
    for topic in scan.resources:
        plan = scan.applied[topic.key]
        retention = applied_retention(topic, plan.retention, plan.refused)
        if retention is None or retention.at_most is None:
            continue
        verdict = assess_leftover_data(kafka_name(topic), retention, data)
        if verdict is not None:
            verdicts[topic.key] = verdict
    return verdicts


async def _search(
    admin: KafkaAdmin, due: Mapping[str, tuple[Topic, TopicDescription, AppliedRetention]], now: datetime
) -> dict[Key, RetentionVerdict]:
    """Verdicts on the topics that have records dated too far ahead, or can't be searched."""
    verdicts: dict[Key, RetentionVerdict] = {}
    topics = {name: described for name, (_, described, _) in due.items()}
    places = [TopicPartition(name, part.id) for name, topic in topics.items() for part in topic.partitions]
    newest = group_answers_by_topic(await admin.each_offset(dict.fromkeys(places, NEWEST), topics=topics))
    for name, (topic, _, retention) in due.items():
        error = newest.errors.get(name)
        if error is not None:
            message = f"Sluice can't search the topic for records with timestamps far in the future: {error.message}"
            verdicts[topic.key] = RetentionVerdict(ConditionType.CEILING_KEPT, None, unknown_reason_of(error), message)
            continue
        harmless = latest_safe_timestamp(retention, now)
        records = newest.found.get(name, {}).items()
        ahead = {place: record.offset for place, record in records if (record.timestamp_ms or 0) > harmless}
        if ahead:
            verdicts[topic.key] = assess_future_records(retention, ahead)
    return verdicts
