"""A worker's shard of a replay: builds its partitions from the assignment and the committed positions."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from sluice.api.choices import Partitioner
from sluice.kafka.record_errors import PositionLostError
from sluice.kafka.records.leader_epochs import UNKNOWN, LeaderEpochs
from sluice.kafka.replay_positions import Position
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.offset_ranges import NO_OFFSETS
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.replay.position.handled_offsets import resume_handled, share_ranges
from sluice.plan.replay.position.source_target_offset_mapping import MOST_BOOKMARKS
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Assignment, Slice
from sluice.worker.errors import BadPlanError
from sluice.worker.pace.original_timing import EventClock
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.partition import BatchDestination, DeadLetterOutbox, PartitionCopy
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.recording_limit import RecordingLimit
from sluice.worker.selection.target_partition_choice import KeyRouting, Routing

if TYPE_CHECKING:
    from sluice.worker.deduplication_state import SeenKeys

_NO_END: Final = 2**63 - 1


class Shard:
    """Makes the partitions that one worker copies."""

    def __init__(
        self,
        assignment: Assignment,
        number: int,
        seen_keys: SeenKeys | None,
        grain_ms: Callable[[], int | None],
        rejections: int = 0,
    ) -> None:
        """``grain_ms``: how far apart the timestamps of records may be that go together; None: as far as they are."""
        self._assignment = assignment
        self._number = number
        self._seen_keys = seen_keys
        self._grain_ms = grain_ms
        self._rejections = rejections
        self._dead_letters = assignment.rules.values.dead_letters if assignment.rules.values else None
        self._destinations: dict[BatchDestination, BatchDestination] = {}
        """One object for each, since with routing by key every source partition lists every target partition."""
        self._slices = [s for s in assignment.slices if s.shard == number]
        self._offsets = sum(s.end - s.start for s in assignment.slices)
        # Plans of earlier releases have no epochs.
        self._epochs = dict(zip(assignment.slices, assignment.leader_epochs, strict=False))
        self._bookmarks = dict(zip(assignment.slices, assignment.bookmarks, strict=False))

    @property
    def committed_as(self) -> list[TopicPartition]:
        """The topic partitions under which the group's offsets store this shard's positions."""
        return [TopicPartition(self._assignment.routes[s.topic].positions, s.partition) for s in self._slices]

    @property
    def target_topics(self) -> list[tuple[str, str]]:
        """Names and ids of the topics that records go to, or are read from since dead letters point there."""
        if (redrive := self._assignment.redrive) is not None:
            topics = [(way.origin, way.origin_id) for way in redrive.ways if way.origin_id is not None]
            topics += [(way.target, way.target_id) for way in redrive.ways]
        else:
            topics = [(route.target, route.target_id) for route in self._assignment.routes]
        if (standby := self._assignment.standby) is not None:
            topics.append((OFFSET_MAP_TOPIC, standby.map_topic_id))
        return topics if (dead := self._dead_letters) is None else [*topics, (dead.topic, dead.topic_id)]

    def partitions(
        self, committed: Mapping[TopicPartition, Position], maximum_rate: MaximumRate | None = None
    ) -> list[PartitionCopy]:
        """Build the state of each of the shard's partitions, starting at its ``committed`` position.

        Raises:
            PositionLostError: a position lies outside of the replay's range.
            FencedError: a partition is another worker's by now.
            DoubtError: a partition isn't handed over to this worker yet.
        """
        return [
            self._partition(s, place, committed[place], maximum_rate)
            for s, place in zip(self._slices, self.committed_as, strict=True)
        ]

    def _partition(
        self, slice_: Slice, committed_as: TopicPartition, position: Position, maximum_rate: MaximumRate | None
    ) -> PartitionCopy:
        """Build the state for copying one slice, starting at its committed ``position``.

        Raises:
            PositionLostError: the position is outside the slice.
            BadPlanError: the slice has too many bookmarks, or has bookmarks and several target partitions.
        """
        route = self._assignment.routes[slice_.topic]
        is_standby = self._assignment.standby is not None
        # A standby keeps following the archive after the end of its slice.
        end = _NO_END if is_standby else slice_.end
        if not slice_.start <= position.offset <= end:
            raise PositionLostError(
                f"the committed offset of group {self._assignment.group} in {committed_as} is {position.offset}, "
                f"which is outside the replay's range from {slice_.start} to {slice_.end}, "
                "so someone must have changed it",
                advice="Check which records the target contains, delete this ReplayJob, and apply it with another "
                "spec.runId and a range that starts after those records",
            )
        owner = self._assignment.owner(self._number)
        if position.offset < end:
            position.require(owner, committed_as)
        source = TopicPartition(route.source, slice_.partition)
        rules = self._assignment.rules_of(slice_)
        deduplicator = (
            self._seen_keys.of(source, rules, self._assignment.redrive) if self._seen_keys is not None else None
        )
        if deduplicator is not None and deduplicator.needs_own:
            deduplicator.own |= position.producers
        # Slices that write to the same destination share one object for it.
        destinations = [
            self._destinations.setdefault(destination, destination)
            for destination in find_destinations(self._assignment, slice_)
        ]
        codecs = self._assignment.codecs
        # Bookmarks are source offsets whose places in the target are committed with the position.
        bookmarks = self._bookmarks.get(slice_, ())
        if bookmarks and (len(destinations) > 1 or len(bookmarks) > MOST_BOOKMARKS):
            raise BadPlanError(
                f"{source} can have at most {MOST_BOOKMARKS} bookmarks, and only with one target partition"
            )
        handled = resume_handled(position.handled, slice_.start, position.offset) if self._assignment.redrive else None
        most_ranges = share_ranges(slice_.end - slice_.start, self._offsets, len(self._assignment.slices))
        return PartitionCopy(
            route=route,
            source=source,
            destinations=destinations,
            committed_as=committed_as,
            selection=PartitionSelection(
                end=end,
                from_ms=self._assignment.from_ms if slice_.from_ms is None else slice_.from_ms,
                to_ms=self._assignment.to_ms if slice_.to_ms is None else slice_.to_ms,
                max_batch_bytes=route.max_batch_bytes,
                where=str(source),
                rules=rules,
                source=f"{source.topic}/{source.partition}",
                deduplicator=deduplicator,
                routing=choose_routing(self._assignment, slice_),
                grain_ms=self._grain_ms,
                epochs=LeaderEpochs(position.offset, position.leader_epoch, self._epochs.get(slice_, UNKNOWN)),
                codecs=[codecs.get(destination.place.topic) for destination in destinations] if codecs else (),
                maximum_rate=maximum_rate,
                lists_offsets=is_standby,
                gaps=self._assignment.gaps.get(slice_.partition, NO_OFFSETS),
                lists_passed_over=handled is not None,
            ),
            position=position.offset,
            counts=position.counts,
            pause=position.pause,
            clock=EventClock(position.event),
            committed=position.offset,
            fetch_offset=position.offset,
            deduplicator=deduplicator,
            dead=self._dead_letter_outbox(source),
            owner=owner,
            bookmarks=bookmarks,
            in_target=position.bookmarks,
            note=position.note,
            reported_note=position.note,
            handled=handled,
            recording=None if handled is None else RecordingLimit(handled, most_ranges, self._rejections),
        )

    def _dead_letter_outbox(self, source: TopicPartition) -> DeadLetterOutbox | None:
        """Dead letters go to the partition with the same number."""
        if (dead := self._dead_letters) is None:
            return None
        destination = BatchDestination(TopicPartition(dead.topic, source.partition), dead.topic_id)
        return DeadLetterOutbox(source=source, destinations=[destination])


def find_destinations(assignment: Assignment, s: Slice) -> list[BatchDestination]:
    """Target partitions of a slice's records. Of several, a record's routing chooses one by its index."""
    if (redrive := assignment.redrive) is not None:
        places = [(way, number) for way in redrive.ways for number in range(way.partitions)]
        return [BatchDestination(TopicPartition(way.target, number), way.target_id) for way, number in places]
    route, partitioning = assignment.routes[s.topic], assignment.partitioning_of(s)
    if partitioning is None:
        numbers = [s.partition]
    elif partitioning.by_key is not None:
        numbers = list(range(partitioning.by_key))
    else:
        numbers = [dict(partitioning.fixed)[s.partition]]
    return [BatchDestination(TopicPartition(route.target, number), route.target_id) for number in numbers]


def choose_routing(assignment: Assignment, s: Slice) -> Routing | None:
    """Routing of a slice's records; None if they all go to the slice's single target partition."""
    if assignment.redrive is not None:
        from sluice.worker.selection.redrive_routing import RedriveRouting

        where = f"{assignment.routes[s.topic].source}-{s.partition}"
        return RedriveRouting(assignment.redrive, where, assignment.rules.values)
    partitioning = assignment.partitioning_of(s)
    if partitioning is None or partitioning.by_key is None:
        return None
    declared = assignment.routes[s.topic].partitioner
    return KeyRouting(KeyPlacement(partitioning.by_key, Partitioner(declared) if declared else None), s.partition)
