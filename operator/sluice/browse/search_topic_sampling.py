"""Samples a topic before a search to interpret the keys that the user typed, and after it to explain the result."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from sluice.browse.reading import resolve_range
from sluice.browse.sampling import sample_records
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kafka.errors import KafkaError
from sluice.kafka.record_errors import DoubtError, ReplayError
from sluice.kafka.wire.fetch_loop import list_offsets
from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.empty_search_hints import describe_extent, describe_sample
from sluice.plan.browse.search_keys import needs_sample, resolve_words
from sluice.plan.browse.search_progress import SearchProgress
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.kafka_types import TopicPartition

if TYPE_CHECKING:
    from sluice.browse.cluster_and_topic_lookup import TopicPlace
    from sluice.kube.client import Kube

_NEWEST: Final = -3
"""In place of a time, this asks Kafka for the record with the latest timestamp."""


@dataclass(frozen=True, kw_only=True)
class SearchContext:
    """A topic that is searched, and the range. Without Kubernetes, there is neither ``kube`` nor ``place``."""

    kube: Kube | None
    place: TopicPlace | None
    session: KafkaSession
    topic: str
    schemas: RecordSchemas
    within: ResolvedRange

    async def resolve_selection(self, typed: SearchSelection) -> SearchSelection:
        """The selection in the topic's bytes: see `resolve_words`. Raises `BrowseError`."""
        try:
            typed.check()
            if not needs_sample(typed, self.schemas):
                return typed
            within = self.within if self.within.offsets else await resolve_range(self.session, self.topic, None, None)
            return resolve_words(typed, self.schemas, await sample_records(self.session, self.topic, within))
        except ValueError as error:
            raise BrowseError(str(error)) from error

    async def explain_result(self, selection: SearchSelection, progress: SearchProgress) -> list[str]:
        """Return the notes for a finished search.

        If nothing has matched, they describe the topic's extent and some sample records, so that the person can correct
        the search. If Kafka has deleted records of the range, they mention an Archive that may contain them.
        """
        notes = progress.describe_mismatches()
        lacks_records = self.within.expired or bool(progress.deleted)
        if not progress.matches:
            try:
                whole = await resolve_range(self.session, self.topic, None, None, self.within.partitions)
                has_deleted_start = any(span.start for span in whole.spans)
                if self.within.start is None and has_deleted_start:
                    lacks_records = True
                has_bounds = self.within.start or self.within.end
                if has_bounds or not self.within.offsets:
                    notes.append(describe_extent(whole, await self._find_times(whole)))
                if progress.unevaluated is None and selection.list_flags():
                    sample = await sample_records(self.session, self.topic, self.within)
                    decoder = RecordDecoder(self.schemas)
                    notes += describe_sample(selection, [decoder.decode(record) for record in sample])
            except (BrowseError, KafkaError, DoubtError, ReplayError) as error:
                notes.append(
                    f"the search has finished, but Sluice couldn't read sample records to suggest corrections: {error}"
                )
        if lacks_records and self.kube is not None:
            from sluice.browse.archive_note import describe_archive  # late: it loads the models of all kinds

            notes += await describe_archive(self.kube, self.place, self.within.from_ms)
        return notes

    async def _find_times(self, whole: ResolvedRange) -> list[int]:
        """The timestamps of each partition's first and newest record."""
        starts = {
            TopicPartition(self.topic, span.partition): span.start for span in whole.spans if span.start < span.end
        }
        async with self.session.open_brokers() as brokers:
            await brokers.load([(self.topic, "")])
            answers = [await list_offsets(brokers, starts, time, stable=False) for time in (0, _NEWEST)]
        # Kafka also names a newest record that it has deleted.
        return [
            found.timestamp
            for answer in answers
            for place, found in answer.items()
            if found.offset >= starts[place] and found.timestamp >= 0
        ]
