"""Finds the offsets for ``--from`` and ``--to``, by the rules of a replay's plan."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Final, TypeVar

from pydantic import ValidationError

from sluice.api.base import problems
from sluice.api.replay_range import Range
from sluice.browse.session import BrowseError, KafkaSession
from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.range_end import EndCandidate, read_range_ends
from sluice.kafka.wire.brokers import BrokerConnections, raise_session_error
from sluice.kafka.wire.fetch_produce import FetchedPartition, WantedPartition
from sluice.kafka.wire.reading import OFFSET_OUT_OF_RANGE, fetch_partitions, offsets_for_time
from sluice.plan import bounds
from sluice.plan.browse.search_range import ResolvedRange, clamp_span
from sluice.plan.group.snapshot_choice import Snapshots
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition, kafka_uuid
from sluice.plan.replay.planning import range as planned
from sluice.plan.text import name_items
from sluice.plan.times import format_rfc3339, guess_time

_AT_ONCE: Final = 16
_WAIT_MS: Final = 2000
_Result = TypeVar("_Result")


class _OpenBrokers:
    """`BatchesAtOffsets` by the connections that are open: an admin client would delay the start of a search."""

    def __init__(self, brokers: BrokerConnections) -> None:
        self._brokers, self._fetching = brokers, asyncio.Semaphore(_AT_ONCE)

    async def read_at(
        self,
        places: Sequence[tuple[TopicPartition, int]],
        read: Callable[[tuple[TopicPartition, int], bytes | None], _Result],
        size: int = 1,
    ) -> list[_Result]:
        async def ask(place: TopicPartition, offset: int) -> _Result:
            wanted = [(kafka_uuid(self._brokers.ids[place.topic]), [WantedPartition(place.partition, offset, size)])]
            parts: list[FetchedPartition] = []
            async with self._fetching:
                while not parts:  # a broker that throttles answers without the partition
                    connection = await self._brokers.broker(self._brokers.leader(place), "scan")
                    parts = await fetch_partitions(connection, wanted, size, _WAIT_MS)
            if parts[0].error != OFFSET_OUT_OF_RANGE:
                raise_session_error(parts[0].error, f"fetching {place}")
            return read((place, offset), bytes(parts[0].records) or None)

        return list(await run_concurrently(*(ask(*at) for at in places)))


async def narrow_range(
    session: KafkaSession,
    brokers: BrokerConnections,
    topic: str,
    whole: ResolvedRange,
    typed: tuple[str | None, str | None],
    namespace: str | None,
    now: datetime,
) -> ResolvedRange:
    """The part of ``whole``, which is all that the topic has, between the ``typed`` bounds."""
    kept = {TopicPartition(topic, span.partition): span for span in whole.spans}
    now, highest = now.replace(microsecond=0), max(span.end for span in whole.spans)
    try:
        first = _parse("--from", typed[0], bounds.EARLIEST, now, highest)
        last = _parse("--to", typed[1], bounds.LATEST, now, highest)
        chosen = Range.model_validate({"from": first, "to": last, "partitions": [place.partition for place in kept]})
    except ValidationError as error:
        raise BrowseError(f"the range is invalid: {'; '.join(problems(error))}") from error
    except ValueError as error:
        raise BrowseError(str(error)) from error
    known = await _find_snapshots(session, chosen, namespace, now)
    partitions = tuple(PartitionDescription(number, None, -1, (), ()) for number in range(brokers.sizes[topic]))
    if refusal := planned.explain_refused_range(chosen, TopicDescription(topic, whole.topic_id, partitions), known):
        cause, _, remedy = refusal.rpartition(": ")
        raise BrowseError(f"{cause}: set a time or an offset instead" if "spec." in remedy else refusal)
    asked = {place: planned.resolve_range(chosen, place, now, known) for place in kept}
    since, until = next((each.from_time, each.to_time) for each in asked.values())
    if (since and until and since > until) or first.get("offset", 0) > last.get("offset", first.get("offset", 0)):
        raise BrowseError(f"the range ends before it starts: --to {typed[1]} is before --from {typed[0]}")
    from_ms, to_ms = (None if time is None else round(time.timestamp() * 1000) for time in (since, until))
    starts = {place: each.from_offset or 0 for place, each in asked.items()}
    if from_ms is not None:
        starts = {place: span.end for place, span in kept.items()} | await offsets_for_time(brokers, kept, from_ms)
    ends = {place: kept[place].end if each.to_offset is None else each.to_offset for place, each in asked.items()}
    unread: list[str] = []
    if to_ms is not None and not whole.read_to_end:
        late_ms = max(0, to_ms + chosen.lateness_seconds * 1000)
        candidates = {
            place: EndCandidate(begin, kept[place].end, to_ms, late_ms)
            for place, offset in (await offsets_for_time(brokers, kept, late_ms)).items()
            if (begin := max(offset, kept[place].start, asked[place].from_offset or 0)) < kept[place].end
        }
        for place, tail in (await read_range_ends(_OpenBrokers(brokers), candidates, 1)).items():
            ends[place] = tail.end
            unread += [str(place.partition)] if not tail.certain and tail.end < kept[place].end else []
    begins_earlier = [
        str(place.partition)
        for place, span in kept.items()
        if "at" not in first and span.start > 0 and starts[place] < span.start + (from_ms is not None)
    ]
    found = replace(
        whole,
        spans=tuple(clamp_span(p.partition, starts[p], ends[p], span.start, span.end) for p, span in kept.items()),
        from_ms=from_ms,
        to_ms=to_ms,
        start=_freeze(first, since),
        end=_freeze(last, until),
        grows=until > now if until else "at" in last or any(ends[place] > span.end for place, span in kept.items()),
        expired=bool(begins_earlier),
    )
    if begins_earlier:
        where = name_items("partition", begins_earlier)
        found = found.with_note(f"Kafka has deleted the oldest records of {where}, and some may have been in the range")
    if unread:
        found = found.with_note(
            "as in a replay, reading ends where records are an hour later than the range: --read-to-end also finds"
            " records that came later than that"
        )
    return found


def _parse(flag: str, text: str | None, named: str, now: datetime, highest: int) -> Mapping[str, Any]:
    number = bounds.parse_bare_number(text)
    if number is not None and number > highest and (time := guess_time(number)) is not None:
        raise ValueError(
            f"{flag} {text} may be an offset or the time {format_rfc3339(time)}: write offset:{text} or time:{text}"
        )
    return bounds.parse_copy_bound(flag, text or named, named, now)


def _freeze(bound: Mapping[str, Any], time: datetime | None) -> str | None:
    """A bound as it is typed, so that it means the same tomorrow; None for the edge of a partition."""
    if "offset" in bound:
        return f"{bounds.OFFSET if guess_time(bound['offset']) else ''}{bound['offset']}"
    if at := bound.get("snapshotAt"):
        return f"{bounds.SNAPSHOT}{at['group']}@{at['time']}"
    if "snapshot" in bound:
        return f"{bounds.SNAPSHOT}{bound['snapshot']}"
    return None if time is None else format_rfc3339(time)


async def _find_snapshots(session: KafkaSession, chosen: Range, namespace: str | None, now: datetime) -> Snapshots:
    if not (named := planned.range_snapshots(chosen)):
        return {}
    if namespace is None:
        raise BrowseError("a snapshot belongs to a namespace: name it with -n")
    from sluice.journal import group_snapshots, ledger
    from sluice.journal.rewind_ledger import RewindLedger
    from sluice.journal.snapshot_lookup import look_up_snapshots

    def refuse_writes() -> None:
        raise RuntimeError("looking for a snapshot writes nothing")

    rewinds = RewindLedger(ledger.Ledger(session.admin, refuse_writes))
    try:
        topic = group_snapshots.SnapshotTopic(session.admin, refuse_writes)
        return await look_up_snapshots(rewinds, topic, namespace, named, now)
    except KafkaRefusedError as error:
        raise BrowseError(
            f"{session.identity} can't read snapshots ({error.code}): choose a User with ACLs for Read and"
            f" DescribeConfigs on topics {group_snapshots.TOPIC} and {ledger.TOPIC}, or set a time instead"
        ) from error
