"""An application that behaves like Kafka Streams with ``exactly_once_v2``, and starts without a state directory.

It sends each click through a repartition topic, and adds it to a window in its changelog. It writes one result for
each click, and a final result for each window that has closed. Only the metadata of its committed offsets records
which windows have closed.
"""

import base64
import json
import struct
from typing import NamedTuple

from harness.simulation.kafka import Commit
from harness.simulation.subjects.applications.clients import find_offset, read_number
from harness.simulation.subjects.applications.sites import CHANGELOG, CLICKS, COUNTER, PRICER, REPARTITION, RESULTS

_WINDOW_MS = 10_000
_PURGE_SECONDS = 25
_SLOW_MARKER_SECONDS = (0, 0, 0, 0, 0, 3, 7, 15)
_EMITTED = b"windows"
_METADATA = struct.Struct(f">bqii{len(_EMITTED)}sq")
"""A version, the stream time, and one entry of a processor."""


class StreamTime(NamedTuple):
    """The latest timestamp in a partition, and the last window whose final result was written."""

    time_ms: int = -1
    emitted: int = -1

    def encode(self):
        return base64.b64encode(_METADATA.pack(2, self.time_ms, 1, len(_EMITTED), _EMITTED, self.emitted)).decode()


def name_click(number):
    return f"click-{number}"


def name_window(partition, window):
    return f"window-{partition}-{window}"


def read_windows(kafka, partition):
    """The names of the clicks in each window, as a new instance restores them from the changelog."""
    latest = {record.key: record.value for record in kafka.find_partition(CHANGELOG, partition).records()}
    return {int(key): json.loads(value) for key, value in latest.items()}


def look_up_prices(workload, kafka):
    """A second application has only a global table, and so no internal topics by which to recognize it."""
    log = kafka.find_partition(CLICKS, 0)
    while True:
        workload.require("Read")
        kafka.commit(PRICER, {log.place: Commit(log.stable_end, StreamTime(kafka.now_ms()).encode())})
        yield


class WindowCounter:
    """``purged_at`` is the time of the last purge. With ``has_slow_markers``, a commit can take many seconds."""

    def __init__(self, workload):
        self._workload = workload
        self.purged_at = workload.simulation.now
        self.has_slow_markers = False
        self.is_idle = True

    def run(self, kafka):
        """Yield after each request, so that the archive writer can look at Kafka in between."""
        kafka.join(COUNTER, [CLICKS, REPARTITION], "member")
        while True:
            polled = self._poll(kafka) if self._workload.may("Write") else {}
            self.is_idle = not polled
            if chosen := self._choose_records(polled):
                yield from self._process(kafka, chosen)
            self._purge(kafka)
            yield

    def _poll(self, kafka):
        polled = {}
        for log in (*kafka.topics[CLICKS].partitions, *kafka.topics[REPARTITION].partitions):
            offset = find_offset(kafka, COUNTER, log.place) or 0
            records = log.list_visible(log.batches[log.index_of(offset) :], log.stable_end)
            if unread := [record for record in records if record.offset >= offset]:
                polled[log.place] = unread
        return polled

    def _choose_records(self, polled):
        """Under load, a record is always waiting in the repartition topic's first partition."""
        chosen = dict(polled)
        if self._workload.is_running and (REPARTITION, 0) in chosen:
            chosen[REPARTITION, 0] = chosen[REPARTITION, 0][:-1]
        return {place: records for place, records in chosen.items() if records}

    def _process(self, kafka, polled):
        work = self._workload.begin_transaction(f"{COUNTER}-1", timeout_seconds=60)
        offsets = {}
        for (name, partition), records in polled.items():
            if name == CLICKS:
                self._repartition(records, work)
                reached = StreamTime(records[-1].timestamp)
            else:
                reached = yield from self._count(kafka, partition, records, work)
            offsets[name, partition] = Commit(records[-1].offset + 1, reached.encode())
            yield
        self._workload.require("Read")
        kafka.commit(COUNTER, offsets, transaction=work.transaction)
        yield
        yield from self._commit(kafka, work)

    def _repartition(self, clicks, work):
        for click in clicks:
            number = read_number(click)
            work.handled.append(name_click(number))
            self._workload.write(REPARTITION, number % 2, name_click(number), work=work, timestamp=click.timestamp)

    def _count(self, kafka, partition, records, work):
        commit = kafka.groups[COUNTER].commits.get((REPARTITION, partition))
        before = _decode(commit.metadata if commit else "")
        time_ms = max(before.time_ms, *(record.timestamp for record in records))
        current = time_ms // _WINDOW_MS
        windows = read_windows(kafka, partition)
        clicks = [record.key.decode() for record in records]
        counted = json.dumps([*windows.get(current, ()), *clicks])
        closed = [name_window(partition, window) for window in windows if before.emitted < window < current]
        work.handled += [*clicks, *closed]
        self._workload.write(CHANGELOG, partition, str(current), value=counted, work=work)
        yield
        for result in (*clicks, *closed):
            self._workload.write(RESULTS, partition, result, work=work)
        return StreamTime(time_ms, current - 1)

    def _commit(self, kafka, work):
        chance = self._workload.chance
        participants = kafka.begin_commit(work.transaction)
        work.decided = kafka.now()
        chance.shuffle(participants)
        for participant in participants:
            due = kafka.now() + chance.choice(_SLOW_MARKER_SECONDS)
            yield
            while self.has_slow_markers and kafka.now() < due:
                yield
            kafka.write_marker(work.transaction, participant)
        work.ended = kafka.now()

    def _purge(self, kafka):
        """A purge that is due waits for the worst moment, at which the archive writer has just read the ends."""
        if kafka.now() < self.purged_at + _PURGE_SECONDS or self._workload.last_request != "ListOffsets":
            return
        self.purged_at = kafka.now()
        for log in kafka.topics[REPARTITION].partitions:
            kafka.delete_records(*log.place, find_offset(kafka, COUNTER, log.place) or 0)


def _decode(metadata):
    if not metadata:
        return StreamTime()
    _, time_ms, *_, emitted = _METADATA.unpack(base64.b64decode(metadata))
    return StreamTime(time_ms, emitted)
