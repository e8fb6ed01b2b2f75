"""Reads members, offsets and lag of many groups in a few requests."""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

from sluice.api.body import Body
from sluice.browse.listings_sources import ListingSources
from sluice.browse.multi_user_reader import CombinedReader
from sluice.browse.session import KafkaSession, is_denied
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.offsets import MARKS_PASSED
from sluice.kafka.errors import KafkaError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.plan.browse.group_views import (
    GroupAnswers,
    GroupRow,
    find_letter_positions,
    is_internal_group,
    list_group_topics,
    name_letter_topic,
    summarise_group,
)
from sluice.plan.browse.user_acls import DESCRIBE_CLUSTER, KafkaPermission
from sluice.plan.group.lag import BatchTime
from sluice.plan.group.members import CLASSIC, CONSUMER, DEAD
from sluice.plan.kafka_types import SHARE, TopicPartition
from sluice.plan.text import name_items

MOST_BATCHES: Final = 500
"""Batches that one listing fetches to tell records from commit markers, and for the records' age."""
_NO_TIME: Final = -1

Position = tuple[TopicPartition, int]
Positions = tuple[GroupAnswers, dict[str, KafkaError]]


async def read_group_rows(
    sources: ListingSources, bodies: Mapping[str, Body], topic: str | None = None, *, others: bool = True
) -> tuple[GroupRow, ...]:
    """Return a row for each group in ``bodies``, which contains ConsumerGroup objects by group id.

    With ``others``, the remaining groups in Kafka are included. With ``topic``, only its consumers are returned.
    """
    names = set(bodies)
    facts = GroupAnswers()
    if (kafka := sources.kafka) is not None:
        with sources.surviving_kafka():
            scope = None if others else tuple(sorted(bodies))
            topics = None if topic is None else (topic,)
            permission = KafkaPermission("Describe", "Group", scope, topics)
            wanted: dict[str, Body | None] = {}
            if others:
                wanted = dict.fromkeys(await _list_group_ids(kafka, permission))
            wanted.update(bodies)
            facts = await read_group_facts(sources, kafka, permission, wanted)
            names = set(wanted)
    now = datetime.now(UTC)
    rows = [
        summarise_group(name, bodies.get(name), facts, now)
        async for name in iterate_cooperatively(sorted(names), 20)
        if topic is None or topic in list_group_topics(name, bodies.get(name), facts)
    ]
    if sources.kafka is None or any(row.object is None and not row.internal for row in rows):
        sources.note_missing_objects("ConsumerGroup")
    return tuple(rows)


async def _list_group_ids(kafka: CombinedReader, permission: KafkaPermission) -> set[str]:
    answers = [*(await kafka.ask(permission, None, lambda admin, _: admin.list_groups())).values()]
    kafka.note_limit(permission, "the groups" if permission.topics else "the groups and topics")
    if permission.topics is None and kafka.is_automatic and not kafka.sees_all(permission):
        # Kafka names all groups to a user who may describe the cluster.
        answers += (await kafka.ask(DESCRIBE_CLUSTER, None, lambda admin, _: admin.list_groups())).values()
    return {name for listed in answers for name in listed}


async def read_group_facts(
    sources: ListingSources,
    kafka: CombinedReader,
    permission: KafkaPermission,
    groups: Mapping[str, Body | None],
    *,
    ages: bool = False,
) -> GroupAnswers:
    """Ask Kafka about groups, given with their ConsumerGroups.

    Args:
        permission: Describe on the groups that the view is about. If it has topics, only their consumers are read.
        ages: also read the time of each partition's next record.
    """
    answers = await kafka.ask(permission, groups, _read_positions)
    facts, errors = _merge_positions(answers.values())
    consumed = {name: list_group_topics(name, body, facts) for name, body in groups.items()}
    required_topics = set(permission.topics or ())
    consumed = {name: topics for name, topics in consumed.items() if required_topics.issubset(topics)}
    groups = {name: groups[name] for name in consumed}
    _note_group_errors(sources, permission, groups, errors)

    topics = _list_relevant_topics(groups, consumed)
    is_about_all_groups = permission.names is None and permission.topics is None
    scope = None if is_about_all_groups else tuple(sorted(topics))
    described = await sources.describe_topics(kafka, KafkaPermission("Describe", "Topic", scope), topics, answers)
    facts.topics = described.found
    facts.ends = await sources.read_ends(kafka, facts.topics)  # after the commits, so that no commit is past its end
    await _find_hidden_offsets(sources, kafka, facts, consumed, answers)
    await _read_next_records(sources, kafka, KafkaPermission("Read", "Topic", scope), facts, groups, ages=ages)
    return facts


def _note_group_errors(
    sources: ListingSources,
    permission: KafkaPermission,
    groups: Mapping[str, Body | None],
    errors: Mapping[str, KafkaError],
) -> None:
    """Add notes on the errors for these groups. A User doesn't need access to Sluice's own groups."""
    reported = {
        name: error
        for name, error in errors.items()
        if name in groups and not (is_denied(error) and is_internal_group(name, groups[name]))
    }
    # Kafka describes a group with the newer protocol only to a user who may describe its topics too.
    is_topic_denied = any(error.code == "TOPIC_AUTHORIZATION_FAILED" for error in reported.values())
    sources.note_errors("members and lag", "Group", reported, () if is_topic_denied else permission.topics)


def _list_relevant_topics(groups: Mapping[str, Body | None], consumed: Mapping[str, list[str]]) -> set[str]:
    """The topics that the groups consume, and their dead-letter topics."""
    topics: set[str] = set()
    for name, body in groups.items():
        topics.update(topic for topic in (*consumed[name], name_letter_topic(body)) if topic)
    return topics


def _merge_positions(answers: Iterable[Positions]) -> Positions:
    """All that any User was told. Kafka leaves out the offsets and members of topics that a User may not describe."""
    facts = GroupAnswers()
    errors: dict[str, KafkaError] = {}
    for part, own_errors in answers:
        errors |= own_errors
        for name, membership in part.memberships.items():
            if name not in facts.memberships or len(membership.members) > len(facts.memberships[name].members):
                facts.memberships[name] = membership
        for name, offsets in part.committed.items():
            facts.committed.setdefault(name, {}).update(offsets)
        for name, lags in part.share_lags.items():
            facts.share_lags.setdefault(name, {}).update(lags)
    return facts, {name: error for name, error in errors.items() if name not in facts.committed}


async def _find_hidden_offsets(
    sources: ListingSources,
    kafka: CombinedReader,
    facts: GroupAnswers,
    consumed: Mapping[str, list[str]],
    answers: Mapping[KafkaSession, Positions],
) -> None:
    """Set ``facts.hidden`` to the pairs of a group and a topic whose offsets may be hidden from all Users.

    Kafka silently omits a group's offsets for topics that the User may not describe. So a missing offset is only
    trusted if one User may describe both the group and the topic.
    """
    doubtful = _list_uncommitted_pairs(facts, consumed)
    # Only the session that has read a group's offsets can show whether a topic was hidden from it.
    pairs_by_session = {}
    topics_by_session = {}
    for session, (session_facts, _) in answers.items():
        pairs = {(group, topic) for group, topic in doubtful if group in session_facts.committed}
        if pairs:
            pairs_by_session[session] = pairs
            topics_by_session[session] = sorted({topic for _, topic in pairs})
    descriptions = await kafka.ask_each(topics_by_session, KafkaAdmin.each_topic)
    for session, described in descriptions.items():
        denied = {topic for topic, error in described.errors.items() if is_denied(error)}
        truly_uncommitted = {(group, topic) for group, topic in pairs_by_session[session] if topic not in denied}
        doubtful -= truly_uncommitted
    facts.hidden = doubtful
    if doubtful:
        groups = tuple(sorted({group for group, _ in doubtful}))
        topics = tuple(sorted({topic for _, topic in doubtful}))
        sources.note_denial(
            KafkaPermission("Describe", "Group", groups, topics), "the lag of those groups on those topics is unknown"
        )


def _list_uncommitted_pairs(facts: GroupAnswers, consumed: Mapping[str, list[str]]) -> set[tuple[str, str]]:
    """Each group with each existing topic that it consumes, but for which Kafka returned no committed offset."""
    pairs = set()
    for group in consumed.keys() & facts.committed.keys():
        with_offsets = {place.topic for place in facts.committed[group]}
        for topic in consumed[group]:
            if topic in facts.topics and topic not in with_offsets:
                pairs.add((group, topic))
    return pairs


async def _read_next_records(
    sources: ListingSources,
    kafka: CombinedReader,
    permission: KafkaPermission,
    facts: GroupAnswers,
    groups: Mapping[str, Body | None],
    *,
    ages: bool,
) -> None:
    """Read the batch at each committed offset near a partition's end, and add it to ``facts.batches``.

    The few remaining offsets may all be transaction markers, which aren't lag. With ``ages``, the batches at all
    committed offsets are read, for the time of the next record. A *position* is a partition with an offset. Positions
    near an end that can't be read are noted in ``facts.unread``.
    """
    remaining = _count_remaining_offsets(facts, groups)
    near_end = {position for position, count in remaining.items() if count <= MARKS_PASSED}
    wanted = sorted(remaining if ages else near_end, key=lambda position: remaining[position])
    denied_topics: set[str] = set()  # filled by `_read_batches`

    async def read(admin: KafkaAdmin, topics: list[str]) -> None:
        own_topics = set(topics)
        positions = [(place, offset) for place, offset in wanted if place.topic in own_topics]
        batches = await _read_batches(admin, facts, positions[:MOST_BATCHES], denied_topics)
        if ages:
            batches = await _read_record_times(admin, facts, batches)
        facts.batches.update(batches)

    await kafka.ask(permission, {place.topic for place, _ in wanted}, read)
    denied_topics -= {place.topic for place, _ in facts.batches}  # a denial doesn't count if a User could read them
    facts.unread = _list_unread(facts, groups, near_end)
    _note_unread(sources, {place for place, _ in facts.unread}, denied_topics)


def _list_unread(facts: GroupAnswers, groups: Mapping[str, Body | None], near_end: set[Position]) -> set[Position]:
    """The committed positions near an end whose lag is unknown, because their batch wasn't read."""
    # Kafka counts the lag of share groups itself.
    counted_here = _list_committed(facts, groups.keys() - facts.share_lags)
    unread = (near_end & counted_here) - facts.batches.keys()
    return {(place, offset) for place, offset in unread if offset > 0}  # offset 0 is no marker


def _list_committed(facts: GroupAnswers, groups: Iterable[str]) -> set[Position]:
    positions: set[Position] = set()
    for name in groups:
        positions.update(facts.committed.get(name, {}).items())
    return positions


def _count_remaining_offsets(facts: GroupAnswers, groups: Mapping[str, Body | None]) -> dict[Position, int]:
    """For each position of the groups and of their dead letters that isn't at an end, the offsets that follow it."""
    positions = _list_committed(facts, groups)
    for body in groups.values():
        positions.update(find_letter_positions(body, facts).items())
    remaining = {}
    for place, offset in positions:
        if place not in facts.ends:
            continue
        ends = facts.ends[place]
        start = max(offset, ends.start)
        if start < ends.end:
            remaining[place, start] = ends.end - start
    return remaining


def _note_unread(sources: ListingSources, places: set[TopicPartition], denied_topics: set[str]) -> None:
    """Explain why the lag in these partitions is unknown."""
    doubt = f"at most {MARKS_PASSED} offsets remain, and they may all be transaction markers rather than records"
    denied = {place for place in places if place.topic in denied_topics}
    if denied:
        topics = sorted({place.topic for place in denied})
        partitions = name_items("partition", [str(place) for place in sorted(denied)])
        sources.note_denial(
            KafkaPermission("Read", "Topic", tuple(topics)), f"the lag in {partitions} is unknown: {doubt}"
        )
    if others := places - denied:
        partitions = name_items("partition", sorted(str(place) for place in others))
        sources.note_gap(
            f"the lag in {partitions} is unknown: {doubt}. Sluice couldn't read those offsets to "
            f"check, or had already reached its limit of {MOST_BATCHES} partitions"
        )


async def _read_positions(admin: KafkaAdmin, groups: Collection[str]) -> Positions:
    """The members and the committed offsets of groups. A group's protocol is unknown, so each is tried in turn."""
    facts = GroupAnswers()
    unknown = list(groups)
    errors: dict[str, KafkaError] = {}
    for protocol in (CLASSIC, CONSUMER, SHARE):
        if unknown:
            answers = await admin.each_membership(unknown, protocol)
            facts.memberships |= answers.found
            errors |= answers.errors
            unknown = [name for name in unknown if name not in facts.memberships and name not in errors]
    facts.memberships |= dict.fromkeys(unknown, DEAD)

    # Share groups have a request of their own, which also returns their lag. None asks for all partitions.
    share_groups = {name for name, membership in facts.memberships.items() if membership.protocol == SHARE}
    commits = await admin.each_group_offsets({name: None for name in facts.memberships if name not in share_groups})
    shares = await admin.each_share_offsets(sorted(share_groups))
    facts.committed = commits.found
    for name, offsets in shares.found.items():
        facts.committed[name] = {place: offset.start for place, offset in offsets.items()}
        facts.share_lags[name] = {place: offset.lag for place, offset in offsets.items()}
    return facts, errors | commits.errors | shares.errors


async def _read_batches(
    admin: KafkaAdmin, facts: GroupAnswers, left: list[Position], denied: set[str]
) -> dict[Position, BatchTime]:
    """The first batch at each position. Adds the topics that the User may not read to ``denied``."""
    batches: dict[Position, BatchTime] = {}
    while left:
        turn = dict(left)  # one position of each partition
        left = [(place, offset) for place, offset in left if turn[place] != offset]
        answers = await admin.each_batch_time(turn, facts.topics)
        batches |= {(place, turn[place]): batch for place, batch in answers.found.items()}
        denied.update(place.topic for place, error in answers.errors.items() if is_denied(error))
    return batches


async def _read_record_times(
    admin: KafkaAdmin, facts: GroupAnswers, batches: dict[Position, BatchTime]
) -> dict[Position, BatchTime]:
    """Return the batches, with the timestamp of the next record for each position in the middle of a batch.

    The batch's first record may be far older. A position is a pair of a partition and an offset.
    """
    from sluice.kafka.records.batch import split_batches
    from sluice.kafka.records.records import each_record

    def read_time(at: Position, data: bytes | None) -> int:
        with suppress(CorruptBatchError):
            for batch in split_batches(memoryview(bytearray(data or b"")), str(at[0])):
                return next((record.timestamp for record in each_record(batch) if record.offset >= at[1]), _NO_TIME)
        return _NO_TIME

    within = [at for at, batch in batches.items() if batch.first < at[1] and not batch.control]
    times = [_NO_TIME] * len(within)
    with suppress(KafkaError):  # then these ages are unknown
        times = await admin.read_at(within, read_time, topics=facts.topics)
    return batches | {at: replace(batches[at], timestamp_ms=time) for at, time in zip(within, times, strict=True)}
