"""Two topics whose records aren't in order of time, and which Kafka deletes after a week."""

import itertools
from collections import defaultdict

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.starts.rules import LogEntry, PartitionLog

EVENTS, VISITS = "events", "visits"
PLACES = ((EVENTS, 0), (EVENTS, 1), (EVENTS, 2), (VISITS, 0))
_NOW, _OLD, _AHEAD = 0, 3 * 86_400, -3000
_BATCHES = {
    "live": [[_NOW, _NOW], [_NOW]],
    "backfill": [[_OLD] * 12],
    "live among a backfill": [[_NOW], [_OLD] * 12, [_NOW], [_OLD] * 12, [_NOW]],
    "dated ahead": [[_AHEAD], [_NOW, _NOW]],
    "undated": [[None, None], [None]],
    "partly undated": [[_NOW, None], [None, _NOW]],
}
"""The ages of records in seconds, batch by batch."""
AGES = ("10m", "10m", "2h", "1d", "5d", "10d", "-1m", "-1m")
"""How long ago the times are at which groups start."""


class MixedRecords(Subject):
    """Producers, the passing of time, and an operator that is killed."""

    name = "records"

    def prepare(self):
        self._entries = defaultdict(list)
        self._numbers = itertools.count(1)
        for name, partitions in ((EVENTS, 3), (VISITS, 1)):
            self.simulation.kafka.create_topic(name, partitions, {"retention.ms": "604800000"})
        self._write_batches(PLACES, "live")

    @action(8, always=True, kind=_BATCHES, first=range(4), end=(None, None, None, "commit", "abort"))
    def write(self, kind, first=0, end=None):
        """To two partitions; in a transaction, if that has an ``end``."""
        self._write_batches((PLACES * 2)[first : first + 2], kind, end)

    @action(4, always=True, time=("30m", "3h", "3h", "2d", "5d"))
    def pass_time(self, time):
        self.simulation.skip(to_seconds(time), looks=1)

    @action(1, place=PLACES, left=(0, 2))
    def delete_beginning(self, place, left):
        log = self.simulation.kafka.find_partition(*place)
        self.simulation.kafka.delete_records(*place, max(log.start, log.end - left))

    @action(1.5, writes=range(1, 12))
    def kill_operator_after(self, writes):
        self.simulation.operator.writes_left = writes

    def heal(self):
        self.simulation.operator.writes_left = None

    def _write_batches(self, places, kind, end=None):
        kafka = self.simulation.kafka
        transaction = kafka.begin(f"producer-{next(self._numbers)}") if end else None
        for place, ages in itertools.product(places, _BATCHES[kind]):
            times = [NO_TIMESTAMP if age is None else kafka.now_ms() - age * 1000 for age in ages]
            written = kafka.produce(*place, *(NewRecord(timestamp=time) for time in times), transaction=transaction)
            self._entries[place] += [LogEntry(record.offset, record.timestamp) for record in written]
        if end:
            (kafka.commit if end == "commit" else kafka.abort)(transaction)
            for place in places:
                self._entries[place].append(LogEntry(len(self._entries[place]), kafka.now_ms(), is_marker=True))

    def read_logs(self):
        """By place, the `PartitionLog` as it is now."""
        self.simulation.kafka.clean()
        starts = {place: self.simulation.kafka.find_partition(*place).start for place in PLACES}
        return {place: PartitionLog("{}-{}".format(*place), [*self._entries[place]], starts[place]) for place in PLACES}

    def name_new_group(self):
        return f"group-{next(self._numbers)}"

    def get_offsets(self, name):
        group = self.simulation.kafka.groups.get(name)
        return dict(group.offsets) if group else {}

    def find_time(self, age):
        """The time that long ago, as a manifest has it, and in milliseconds."""
        seconds = int(self.simulation.now - to_seconds(age))
        return self.simulation.write_date(seconds), seconds * 1000

    def wait_until(self, is_done):
        """Give the operator a minute, which is also enough to start again."""
        for seconds in (1, 2, 6, 10, 20, 21):
            if is_done():
                return True
            self.simulation.wait(seconds)
        return bool(is_done())
