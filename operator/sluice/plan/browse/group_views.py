"""Groups with their lag, from Kafka's answers and from their ConsumerGroups."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from sluice.api.body import Body, status_of
from sluice.api.group_dead_letters import DeadLettersStatus
from sluice.api.group_lag import LagReport, MembershipStatus
from sluice.api.objects import ConsumerGroup, parse
from sluice.api.reading import read_what_is_known
from sluice.api.topic_names import RESERVED_TOPICS
from sluice.plan.browse.object_views import JsonView, ObjectSummary, SourcedView, summarise_object
from sluice.plan.group.dead_letters import measure_waiting
from sluice.plan.group.lag import UNKNOWN, BatchTime, Lag, PartitionEnds, count_deleted, lag_report
from sluice.plan.group.members import CLASSIC, CONSUMER, Membership, membership_status
from sluice.plan.group.repartition_lag import list_repartition_topics
from sluice.plan.group.waiting_offsets import find_passed_offsets
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import OffsetRanges


@dataclass(frozen=True)
class TopicLag(JsonView):
    """A group's lag in one topic. ``lag`` is None if any partition's is unknown; ``known_lag`` sums up the others."""

    topic: str
    lag: int | None
    known_lag: int


@dataclass(frozen=True)
class LetterCount(JsonView):
    """A group's dead-letter topic, and the number of offsets in it that no Redrive has handled and nobody gave up."""

    topic: str
    waiting: int | None


@dataclass(frozen=True)
class PassedLetters(JsonView):
    """The offsets in a partition of a dead-letter topic that aren't waiting.

    Attributes:
        ranges: pairs of a first offset and the offset after the last.
        is_complete: False if the status has no room for all ranges, so that other offsets may not be waiting either.
    """

    partition: int
    ranges: tuple[tuple[int, int], ...]
    is_complete: bool

    @property
    def offsets(self) -> OffsetRanges:
        """The ranges as a set."""
        return OffsetRanges.of(self.ranges)


@dataclass(frozen=True, kw_only=True)
class GroupRow(JsonView):
    """A group. ``name`` is its id in Kafka, and its ``state`` is ``Dead`` if Kafka has no such group."""

    name: str
    object: ObjectSummary | None
    internal: bool
    """Whether Sluice keeps positions of its own in it, such as a replay's. Its lag means nothing then."""
    state: str | None
    protocol: str | None
    members: int | None
    lag: int | None
    known_lag: int
    topics: tuple[TopicLag, ...]
    dead_letters: LetterCount | None


@dataclass(frozen=True)
class GroupListing(SourcedView):
    """The groups of a cluster, by their ids."""

    groups: tuple[GroupRow, ...]


@dataclass(frozen=True, kw_only=True)
class GroupDetails(SourcedView):
    """A group with its members and partitions, in the forms of a ConsumerGroup's status."""

    group_id: str
    membership: MembershipStatus | None
    lag_report: LagReport | None
    waiting_letters: int | None
    resource: ConsumerGroup | None
    passed_letters: tuple[PassedLetters, ...] = ()
    """The offsets that ``waiting_letters`` leaves out."""

    def as_json(self) -> dict[str, Any]:
        """The status of the ConsumerGroup, if there is one, with the other fields in place of its own."""
        fields = super().as_json()
        del fields["resource"], fields["passedLetters"]
        if self.resource:
            return self.resource.status.manifest() | fields
        return fields


@dataclass(kw_only=True)
class GroupAnswers:
    """Kafka's answers about some groups. Each lacks what Kafka didn't tell.

    Attributes:
        share_lags: the lag of share groups as Kafka counts it, without records that were finished out of order.
        batches: the first batch with records at some positions.
        unread: positions so near the end that only commit markers may follow, where no batch could be read.
        hidden: groups with a topic in which no User was allowed to see their offsets.
    """

    memberships: dict[str, Membership] = field(default_factory=dict)
    committed: dict[str, dict[TopicPartition, int]] = field(default_factory=dict)
    share_lags: dict[str, dict[TopicPartition, int | None]] = field(default_factory=dict)
    topics: Mapping[str, TopicDescription] = field(default_factory=dict)
    ends: dict[TopicPartition, PartitionEnds] = field(default_factory=dict)
    batches: dict[tuple[TopicPartition, int], BatchTime] = field(default_factory=dict)
    unread: set[tuple[TopicPartition, int]] = field(default_factory=set)
    hidden: set[tuple[str, str]] = field(default_factory=set)

    def list_partitions(self, topic: str) -> list[TopicPartition]:
        """The partitions of a topic; none if Kafka didn't describe it."""
        described = self.topics.get(topic)
        return [TopicPartition(topic, part.id) for part in described.partitions] if described else []


def is_internal_group(name: str, body: Body | None) -> bool:
    """Whether Sluice keeps positions of its own in the group with this id and this ConsumerGroup."""
    return body is None and name.startswith("sluice-")


def list_group_topics(name: str, body: Body | None, facts: GroupAnswers) -> list[str]:
    """A group's assigned, listed and repartition topics; without a ConsumerGroup, all topics with its offsets."""
    members = facts.memberships[name].members if name in facts.memberships else ()
    named = body["spec"]["topics"] if body else [place.topic for place in facts.committed.get(name, ())]
    repartitions = list_repartition_topics(name, named, facts.committed.get(name, ()))
    return sorted({*named, *repartitions, *(place.topic for member in members for place in member.partitions)})


def list_unlisted_topics(name: str, body: Body, facts: GroupAnswers) -> list[str]:
    """The topics in which a group has offsets, but which `list_group_topics` leaves out."""
    with_offsets = {place.topic for place in facts.committed.get(name, ())}
    unlisted = with_offsets.difference(list_group_topics(name, body, facts))
    # A Rewind commits its mark in one of Sluice's own topics.
    return sorted(topic for topic in unlisted if not topic.startswith(tuple(RESERVED_TOPICS)))


def find_passed_letters(body: Body | None, facts: GroupAnswers) -> dict[TopicPartition, PassedLetters]:
    """In each partition of a group's dead-letter topic, the offsets that its status lists as no longer waiting."""
    topic = name_letter_topic(body)
    if body is None or topic is None or topic not in facts.topics:
        return {}
    topic_id = facts.topics[topic].id
    status = read_what_is_known(DeadLettersStatus, status_of(body).get("deadLetters") or {})
    if status is None or status.topic_id != topic_id:
        status = DeadLettersStatus(topic_id=topic_id)
    passed = {}
    for place in facts.list_partitions(topic):
        is_complete = place.partition not in (status.unlisted_partitions or ())
        passed[place] = PassedLetters(place.partition, tuple(find_passed_offsets(status, place.partition)), is_complete)
    return passed


def find_letter_positions(body: Body | None, facts: GroupAnswers) -> dict[TopicPartition, int]:
    """In each partition of a group's dead-letter topic, the first offset that may be waiting."""
    return {place: _find_first_waiting(place, one, facts) for place, one in find_passed_letters(body, facts).items()}


def _find_first_waiting(place: TopicPartition, passed: PassedLetters, facts: GroupAnswers) -> int:
    ends = facts.ends.get(place)
    return passed.offsets.skip(0 if ends is None else ends.start)


def name_letter_topic(body: Body | None) -> str | None:
    """The dead-letter topic of a ConsumerGroup, if it has one."""
    return None if body is None else (body["spec"].get("deadLetters") or {}).get("topic")


def measure_lag(place: TopicPartition, position: int | None, facts: GroupAnswers, now: datetime) -> Lag:
    """The lag at a position. It is unknown beyond the end, and without a position unless the partition is empty."""
    ends = facts.ends.get(place)
    if ends is None or (ends.start < ends.end if position is None else position > ends.end):
        return UNKNOWN
    start = max(ends.start, position or 0)
    batch = facts.batches.get((place, start))
    lag = measure_waiting(PartitionEnds(start, ends.end), batch, now.timestamp())
    return lag._replace(seconds=None) if lag.records and batch and batch.timestamp_ms < 0 else lag


def _measure_topic(name: str, topic: str, facts: GroupAnswers, now: datetime) -> dict[TopicPartition, Lag]:
    """Return the lag of the group ``name`` in each partition of a topic. Share groups use Kafka's own count."""
    places = [] if (name, topic) in facts.hidden else facts.list_partitions(topic)
    if (committed := facts.committed.get(name)) is None:
        return dict.fromkeys(places, UNKNOWN)
    lags = {
        at: UNKNOWN if (at, committed.get(at)) in facts.unread else measure_lag(at, committed.get(at), facts, now)
        for at in places
    }
    counted = {at: lag for at, lag in facts.share_lags.get(name, {}).items() if at in lags}
    return lags | {at: Lag(lag, 0.0 if lag == 0 else lags[at].seconds) for at, lag in counted.items()}


def _add_up(counts: list[int | None]) -> int | None:
    return None if not counts or None in counts else sum(filter(None, counts))


def summarise_group(name: str, body: Body | None, facts: GroupAnswers, now: datetime) -> GroupRow:
    """A group's row. Where Kafka didn't tell state and members, they are as the operator last recorded them."""
    topics = []
    for topic in list_group_topics(name, body, facts):
        counts = [lag.records for lag in _measure_topic(name, topic, facts, now).values()]
        topics.append(TopicLag(topic, _add_up(counts), sum(filter(None, counts))))
    state, protocol, members = _read_membership(name, body, facts)
    return GroupRow(
        name=name,
        object=None if body is None else summarise_object(body, now),
        internal=is_internal_group(name, body),
        state=state,
        protocol=protocol,
        members=members,
        lag=_add_up([topic.lag for topic in topics]),
        known_lag=sum(topic.known_lag for topic in topics),
        topics=tuple(topics),
        dead_letters=_count_waiting_letters(body, facts, now),
    )


def _read_membership(name: str, body: Body | None, facts: GroupAnswers) -> tuple[str | None, str | None, int | None]:
    """A group's state, protocol and number of members, from Kafka or else from the ConsumerGroup's status."""
    live = facts.memberships.get(name)
    if live is None:
        status = status_of(body or {})
        recorded = status.get("membership") or {}
        return recorded.get("state"), recorded.get("protocol"), recorded.get("count")
    is_count_known = live.members or live.empty or live.protocol in (CLASSIC, CONSUMER)
    return live.state, live.protocol or None, len(live.members) if is_count_known else None


def _count_waiting_letters(body: Body | None, facts: GroupAnswers, now: datetime) -> LetterCount | None:
    topic = name_letter_topic(body)
    if topic is None:
        return None
    passed = find_passed_letters(body, facts)
    return LetterCount(topic, _add_up([_count_in_partition(place, one, facts, now) for place, one in passed.items()]))


def _count_in_partition(place: TopicPartition, passed: PassedLetters, facts: GroupAnswers, now: datetime) -> int | None:
    remaining = measure_lag(place, _find_first_waiting(place, passed, facts), facts, now).records
    if not remaining:
        return remaining
    if not passed.is_complete:
        return None
    end = facts.ends[place].end
    return remaining - passed.offsets.within(end - remaining, end).count


def detail_group(name: str, body: Body | None, facts: GroupAnswers, now: datetime) -> GroupDetails:
    """Members and partitions of a group. If Kafka didn't tell them, it has the members that the operator recorded."""
    resource: ConsumerGroup | None = None if body is None else parse(body, to_act=False, to_stop=True)
    if (membership := facts.memberships.get(name)) is None:
        return GroupDetails(
            group_id=name,
            membership=resource.status.membership if resource else None,
            lag_report=None,
            waiting_letters=None,
            resource=resource,
        )
    topics, row = list_group_topics(name, body, facts), summarise_group(name, body, facts, now)
    lags = {at: lag for topic in topics for at, lag in _measure_topic(name, topic, facts, now).items()}
    report = lag_report("", now, lags, facts.committed.get(name, {}), facts.ends, membership.members)
    report = report.model_copy(update={"records": row.lag})  # None if a whole topic is hidden
    if name in facts.share_lags:  # its start offset stays behind finished records, so only the lag shows unread ones
        unread = {at: facts.ends[at].end - (lag.records or 0) for at, lag in lags.items() if at in facts.ends}
        report = report.model_copy(update={"deleted": count_deleted(unread, facts.ends)})
    waiting = row.dead_letters.waiting if row.dead_letters else None
    passed = tuple(find_passed_letters(body, facts).values())
    return GroupDetails(
        group_id=name,
        membership=membership_status(membership, now),
        lag_report=report,
        waiting_letters=waiting,
        resource=resource,
        passed_letters=passed,
    )
