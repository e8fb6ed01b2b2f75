"""Reads members, offsets and lag of many groups in a few requests."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

from sluice.api.objects import Body
from sluice.browse.listings_sources import ListingSources
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.offsets import MARKS_PASSED
from sluice.kafka.errors import KafkaError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.plan.browse.group_views import (
    GroupAnswers,
    GroupRow,
    find_letter_positions,
    list_group_topics,
    name_letter_topic,
    summarise_group,
)
from sluice.plan.group.members import CLASSIC, CONSUMER, DEAD
from sluice.plan.kafka_types import SHARE, TopicPartition
from sluice.plan.text import name_items

MOST_BATCHES: Final = 500
"""Batches that one listing fetches to tell records from commit markers, and for the records' age."""
_NO_TIME: Final = -1


async def read_group_rows(
    sources: ListingSources, bodies: Mapping[str, Body], topic: str | None = None, *, others: bool = True
) -> tuple[GroupRow, ...]:
    """The groups of these ConsumerGroups and, with ``others``, all else in Kafka; with ``topic``, only its readers."""
    names, facts = set(bodies), GroupAnswers()
    if (session := sources.session) is not None:
        with sources.surviving_kafka():
            wanted = dict.fromkeys(await session.admin.list_groups() if others else ()) | dict(bodies)
            facts = await read_group_facts(sources, session.admin, wanted, only=topic)
            names = set(wanted)
    now = datetime.now(UTC)
    return tuple(
        [
            summarise_group(name, bodies.get(name), facts, now)
            async for name in iterate_cooperatively(sorted(names), 20)
            if topic is None or topic in list_group_topics(name, bodies.get(name), facts)
        ]
    )


async def read_group_facts(
    sources: ListingSources,
    admin: KafkaAdmin,
    groups: Mapping[str, Body | None],
    *,
    only: str | None = None,
    ages: bool = False,
) -> GroupAnswers:
    """Ask Kafka about groups, given with their ConsumerGroups.

    Args:
        only: leave out the groups that don't consume this topic.
        ages: also read the time of each partition's next record.
    """
    facts, errors = await _read_positions(admin, groups)
    consumed = {name: list_group_topics(name, body, facts) for name, body in groups.items()}
    groups = {name: body for name, body in groups.items() if only is None or only in consumed[name]}
    sources.note_errors("the offsets", "group", {name: error for name, error in errors.items() if name in groups})
    names = {topic for name, body in groups.items() for topic in (*consumed[name], name_letter_topic(body)) if topic}
    described = await admin.each_topic(sorted(names))
    sources.note_errors("the partitions", "topic", described.errors)
    facts.topics = described.found
    facts.ends = await sources.read_ends(admin, facts.topics)  # after the commits, which so lie before the ends
    positions = {at for name in groups for at in facts.committed.get(name, {}).items()}
    positions |= {at for body in groups.values() for at in find_letter_positions(body, facts).items()}
    starts = {(place, max(offset, facts.ends[place].start)) for place, offset in positions if place in facts.ends}
    behind = {at: left for at in starts if (left := facts.ends[at[0]].end - at[1]) > 0}
    near = {at for at, left in behind.items() if left <= MARKS_PASSED}
    await _read_batches(admin, facts, sorted(behind if ages else near, key=behind.__getitem__)[:MOST_BATCHES])
    counted_here = {at for name in groups.keys() - facts.share_lags for at in facts.committed.get(name, {}).items()}
    facts.unread = {at for at in near & counted_here - facts.batches.keys() if at[1] > 0}  # offset 0 is no marker
    if facts.unread:
        sources.note_gap(
            f"the lag in {name_items('partition', sorted({str(place) for place, _ in facts.unread}))} is unknown: at"
            f" most {MARKS_PASSED} offsets follow, which may all be commit markers. Telling them from records needs a"
            f" User with Read on the topic, and is done in {MOST_BATCHES} partitions at most"
        )
    if ages:
        await _read_record_times(admin, facts)
    return facts


async def _read_positions(admin: KafkaAdmin, groups: Collection[str]) -> tuple[GroupAnswers, dict[str, KafkaError]]:
    facts, unknown = GroupAnswers(), list(groups)
    errors: dict[str, KafkaError] = {}
    for protocol in (CLASSIC, CONSUMER, SHARE):
        if unknown:
            answers = await admin.each_membership(unknown, protocol)
            facts.memberships |= answers.found
            errors |= answers.errors
            unknown = [name for name in unknown if name not in facts.memberships and name not in errors]
    facts.memberships |= dict.fromkeys(unknown, DEAD)
    shared = {name for name, membership in facts.memberships.items() if membership.protocol == SHARE}
    commits = await admin.each_group_offsets({name: None for name in facts.memberships if name not in shared})
    shares = await admin.each_share_offsets(sorted(shared))
    facts.committed = commits.found
    for name, offsets in shares.found.items():
        facts.committed[name] = {place: offset.start for place, offset in offsets.items()}
        facts.share_lags[name] = {place: offset.lag for place, offset in offsets.items()}
    return facts, errors | commits.errors | shares.errors


async def _read_batches(admin: KafkaAdmin, facts: GroupAnswers, left: list[tuple[TopicPartition, int]]) -> None:
    """Read the first batch at each position. A group that has read all records stands before a commit marker."""
    while left:
        turn = dict(left)  # one position of each partition
        left = [(place, offset) for place, offset in left if turn[place] != offset]
        answers = await admin.each_batch_time(turn, facts.topics)
        facts.batches |= {(place, turn[place]): batch for place, batch in answers.found.items()}


async def _read_record_times(admin: KafkaAdmin, facts: GroupAnswers) -> None:
    """Take the time of the next record at positions within a batch: the batch's first may be far older."""
    from sluice.kafka.records.batch import split_batches
    from sluice.kafka.records.records import each_record

    def read_time(at: tuple[TopicPartition, int], data: bytes | None) -> int:
        with suppress(CorruptBatchError):
            for batch in split_batches(memoryview(bytearray(data or b"")), str(at[0])):
                return next((record.timestamp for record in each_record(batch) if record.offset >= at[1]), _NO_TIME)
        return _NO_TIME

    within = [at for at, batch in facts.batches.items() if batch.first < at[1] and not batch.control]
    times = [_NO_TIME] * len(within)
    with suppress(KafkaError):  # then these ages are unknown
        times = await admin.read_at(within, read_time, topics=facts.topics)
    for at, time in zip(within, times, strict=True):
        facts.batches[at] = replace(facts.batches[at], timestamp_ms=time)
