"""The first waiting dead letters of a standby, and the warning about those that a promotion would make wait again."""

from contextlib import aclosing
from datetime import timedelta
from functools import partial
from typing import Final

from sluice.engine.restore.step import RestorePass
from sluice.engine.restore.waiting_dead_letters import (
    describe_handled,
    list_possibly_handled,
    list_topics_waiting_again,
)
from sluice.engine.standby.attempts import SHORT_PATIENCE, FailedAttempt, attempt
from sluice.engine.standby.step import StandbyPass
from sluice.journal.ledger import TOPIC as LEDGER_TOPIC
from sluice.journal.ledger import KnownReplay, Ledger, LedgerEntry, LedgerState
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.archive.commits import GroupOffsets, PartitionId, RestorePoint
from sluice.plan.replay.planning.waiting_groups import WAITING_GROUPS
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.progress import Positions
from sluice.plan.restore.waiting_dead_letters import (
    HandledDeadLetters,
    WaitingAtPoint,
    identify_waiting_groups,
    warn_before_promotion,
)

_STEP: Final = "dead letters"
_EVERY: Final = timedelta(minutes=5)


async def read_waiting_at_end(
    current: RestorePass, plan: RestorePlan, positions: Positions, point: RestorePoint
) -> WaitingAtPoint:
    """The first waiting offsets of a standby that ends, and whose groups were set to the offsets of ``point``."""
    return _describe_point(plan, positions, point, await _read_translated(current.admin, plan))


async def read_waiting_at_forced_end(current: RestorePass, plan: RestorePlan) -> WaitingAtPoint:
    """The first waiting offsets of a standby that opens as it is, with groups that may be behind its restore point.

    If they can't be read, all dead letters wait again, and the result warns of that.
    """
    translated = await attempt(current, partial(_read_translated, current.admin, plan), SHORT_PATIENCE)
    return WaitingAtPoint() if isinstance(translated, FailedAttempt) else WaitingAtPoint(translated=translated)


async def _read_translated(admin: KafkaAdmin, plan: RestorePlan) -> GroupOffsets:
    names = [group for group in await admin.list_groups() if group.startswith(WAITING_GROUPS)]
    committed = await admin.list_group_offsets(dict.fromkeys(names)) if names else {}
    return identify_waiting_groups(plan, committed)


def _describe_point(
    plan: RestorePlan, positions: Positions, point: RestorePoint, translated: GroupOffsets
) -> WaitingAtPoint:
    ids = {topic.name: topic.source_id for topic in plan.topics}
    firsts = {
        PartitionId(topic.topic_id, number): start
        for topic in point.topics
        for number, start in enumerate(topic.starts)
    }
    # A failover keeps records that are newer than its restore point.
    ends = {PartitionId(ids[name], number): at.offset for (name, number), at in positions.items() if name in ids}
    return WaitingAtPoint(point.groups, translated, firsts, ends)


async def check_dead_letters(step: StandbyPass, applied: RestorePoint) -> None:
    """Update the standby's warning about dead letters, if it is due or its inputs have changed."""
    groups = {group: offsets for group, offsets in applied.groups.items() if group.startswith(WAITING_GROUPS)}
    # A Redrive of later dead letters moves no first waiting offset, and only shows in the ledger.
    copied_ledger = {place: at.offset for place, at in step.positions.items() if place.topic == LEDGER_TOPIC}
    inputs = groups, copied_ledger
    if not step.is_due(_STEP, _EVERY, inputs):
        return
    plan = step.record.plan
    # This comparison needs no translation, so all of its offsets are the primary's.
    waiting = _describe_point(plan, step.positions, applied, groups)
    topics = await attempt(step.current, partial(_find_affected_topics, step, plan, waiting))
    if isinstance(topics, FailedAttempt):
        message = f"Sluice can't check whether dead letters would wait again after a promotion: {topics.why}"
        step.known.warnings[_STEP] = [message]
    else:
        step.known.warnings[_STEP] = warn_before_promotion(topics)
    step.note_done(_STEP, inputs)


async def _find_affected_topics(step: StandbyPass, plan: RestorePlan, waiting: WaitingAtPoint) -> list[str]:
    names = {topic.source_id: topic.name for topic in plan.topics}
    # The operator's copy of a ledger only suits one that the operator writes itself.
    ledger = Ledger(step.current.admin, step.current.context.fence)
    by_topic: dict[str, list[HandledDeadLetters]] = {}
    async with aclosing(ledger.find_replays(names.keys())) as replays:
        async for known in replays:
            if not isinstance(known, KnownReplay) or not (known.begun or known.entry.state is LedgerState.COMPLETED):
                continue
            entry = known.entry
            topic_id = entry.plan.source_topic_id
            if entry.plan.destinations is not None and topic_id in names:
                by_topic.setdefault(names[topic_id], []).append(_describe_entry(entry, waiting))
    return list_topics_waiting_again(step.current, by_topic)


def _describe_entry(entry: LedgerEntry, waiting: WaitingAtPoint) -> HandledDeadLetters:
    topic_id = entry.plan.source_topic_id
    handled = list_possibly_handled(entry)
    lasts = {number: waiting.find_last_handled(PartitionId(topic_id, number), handled) for number in handled}
    ends = {number: last + 1 for number, last in lasts.items() if last is not None}
    partitions = [part.partition for part in entry.plan.partitions]
    return describe_handled(entry, ends, waiting.carry_start(topic_id, entry.origins, partitions))
