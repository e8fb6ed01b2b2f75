"""A cluster that has been restored or promoted, compared with the old one before any client has used it.

Each method whose name starts with ``find`` yields pairs of a broken promise and its details.
"""

import json
import math
import re
from itertools import pairwise

from harness.simulation.subjects.applications.clients import find_offset, read_number
from harness.simulation.subjects.applications.sites import (
    BILLING,
    CHANGELOG,
    CLICKS,
    COUNTER,
    CUSTOMERS,
    MAILER,
    PARALLEL,
    PAYMENTS,
    PRICER,
    REPARTITION,
    ROWS,
    STATE_TOPICS,
    TOPICS,
)
from harness.simulation.subjects.archives.model import list_values_between
from harness.simulation.subjects.standby.comparison import is_present
from harness.simulation.subjects.standby.following import read_time

_READ_TOPICS = {
    COUNTER: (CLICKS, REPARTITION),
    PRICER: (CLICKS,),
    PARALLEL: (CLICKS, ROWS),
    MAILER: (CUSTOMERS,),
    BILLING: (PAYMENTS,),
}
_POINT_SECONDS = 1
"""The parts of a restore point are read within this time. The status also rounds its time down to a second."""
_LONGEST_COMMIT_SECONDS = 20
_EARLIER_POINT_SECONDS = 30
"""Groups that have to go back get their offsets from at most so long before the transaction began."""
_NEW_APPLICATION_SECONDS = 20
"""The first restore point with a new group comes within this time, even if a purge spoils one."""


class _Partition:
    """``originals`` and ``copies`` have the committed `WrittenRecord` objects of the two clusters, by number."""

    def __init__(self, old, new, index, works):
        self.name = f"{old.name}-{index}"
        self.place = (old.name, index)
        self.old = old
        written = {read_number(one.record): one for one in old.written.get(index, ())}
        self.originals = {number: one for number, one in written.items() if works[number].is_committed}
        self.copied = new.list_committed(index)
        self.copies = {read_number(one.record): one for one in self.copied}

    def has(self, number):
        """The new cluster's own cleaner may already have run."""
        copy = self.copies.get(number)
        return copy is not None and (is_present(copy) or copy.cause == "compaction")

    def list_offsets(self, group, first, last):
        return [offset or 0 for offset in list_values_between(self.old.offsets[group, self.place[1]], first, last)]


class RecoveryComparison:
    """The moment of the restore point explains some differences. A switchover has no such moment.

    Attributes:
        complete_until: what was committed before this time must have survived.
        repeats_from: only work that ended from this time on may be done again.
        state_until: work that began after this time can't be part of the new cluster's state.
        has_gone_back: whether a fault has forced the groups back to earlier offsets, and the result warns of that.
    """

    def __init__(self, simulation, *, is_exact):
        sites = simulation.sites
        self._old = sites.primary
        self._new = sites.standby
        self._works = simulation.workload.works
        self._partitions = []
        for name in TOPICS.keys() & self._new.kafka.topics.keys():
            old = sites.history.find(self._old.kafka, name)
            new = sites.history.find(self._new.kafka, name)
            self._partitions += [_Partition(old, new, log.index, self._works) for log in old.topic.partitions]
        self._partitions.sort(key=lambda partition: partition.place)
        self.point_time = math.inf if is_exact else read_time(self._new.restore["pointTime"])
        self.complete_until = self.point_time
        ahead = self._list_state_ahead()
        self.repeats_from = max(self.point_time, self._find_newest_state({*STATE_TOPICS} - ahead)) - _POINT_SECONDS
        self.state_until = max(self.repeats_from + 3 * _POINT_SECONDS, self._find_newest_state(ahead))
        self.has_gone_back = False
        transactions = simulation.workload.transactions
        is_stuck = any(self._is_stuck(work, simulation.now) for work in transactions)
        if not is_exact and (is_stuck or simulation.outages.coordinators_hidden_until >= self.point_time):
            self._allow_going_back(transactions)

    def _is_stuck(self, work, now):
        """Whether a commit's markers took longer than a restore point can wait for them."""
        return work.ended >= self.point_time and min(work.ended, now) - work.decided > _LONGEST_COMMIT_SECONDS

    def _list_state_ahead(self):
        """The topics whose state may be newer than the restore point, and so doesn't show that point's moment.

        The manual: a standby recognizes an application's topics only after a restore point has its group. Until then,
        it copies all their records, and a failover has to warn of that and list the topics as incomplete.
        """
        commits = [
            time
            for partition in self._partitions
            for time, offset in partition.old.offsets.get((COUNTER, partition.place[1]), ())
            if offset is not None
        ]
        if min(commits, default=0.0) < self.point_time - _NEW_APPLICATION_SECONDS:
            return set()
        result = self._new.restore
        warnings = " ".join(warning for warning in result.get("warnings", ()) if "state that is newer" in warning)
        incomplete = result.get("standby", {}).get("incomplete", ())
        return {name for name in (REPARTITION, CHANGELOG) if name in incomplete and _mentions(warnings, name)}

    def _find_newest_state(self, names):
        """The reported time alone can't excuse repeated work: state that was written later shows a later moment."""
        times = [
            one.record.appended
            for partition in self._partitions
            if partition.place[0] in names
            for number, one in partition.originals.items()
            if number in partition.copies
        ]
        return max(times, default=0.0)

    def _allow_going_back(self, transactions):
        last = self.repeats_from + 2 * _POINT_SECONDS
        began = [work.began for work in transactions if work.began <= last and work.ended >= self.point_time]
        if began and any("before an open transaction" in warning for warning in self._new.restore.get("warnings", ())):
            self.has_gone_back = True
            self.complete_until = min(began) - _EARLIER_POINT_SECONDS
            self.repeats_from = self.complete_until

    def find_differences(self):
        yield from self._find_wrong_topics()
        for partition in self._partitions:
            yield from self._find_wrong_copies(partition)
            yield from self._find_lost_records(partition)
            for group, names in _READ_TOPICS.items():
                if partition.place[0] in names:
                    yield from self._find_wrong_offset(partition, group)
        yield from self._find_wrong_metadata()

    def find_uncopied(self, stable_ends):
        """The records below these offsets were archived, whether or not a restore point includes them."""
        for partition in self._partitions:
            if partition.place[0] not in STATE_TOPICS:
                end = stable_ends.get(partition.place, 0)
                due = [number for number, one in partition.originals.items() if one.record.offset < end]
                for one in self._list_missing(partition, due)[:1]:
                    yield "a failover has every archived record, except of state", f"{partition.name} is missing {one}"

    def list_clicks_in_tail(self):
        """The numbers of the copied clicks behind a transaction that was open at the restore point."""
        numbers = []
        for partition in self._partitions:
            if partition.place[0] == CLICKS:
                written = partition.old.written.get(partition.place[1], ())
                undecided = (one for one in written if one.batch.transactional and one.decided >= self.point_time)
                start = min((one.record.offset for one in undecided), default=math.inf)
                behind = [number for number, one in partition.originals.items() if one.record.offset > start]
                numbers += filter(partition.has, behind)
        return numbers

    def _find_wrong_topics(self):
        for name in TOPICS:
            old = self._old.kafka.topics[name]
            new = self._new.kafka.topics.get(name)
            if new is None:
                yield "the new cluster has all archived topics", name
            elif old.setting("cleanup.policy") != new.setting("cleanup.policy") or _retention(new) < _retention(old):
                settings = [(topic.setting("cleanup.policy"), _retention(topic)) for topic in (old, new)]
                yield "other defaults of the brokers delete nothing", f"{name} went from {settings[0]} to {settings[1]}"

    def _find_wrong_copies(self, partition):
        check = "the new cluster has only committed records, once and in order"
        originals = [partition.originals.get(read_number(copy.record)) for copy in partition.copied]
        if None in originals:
            yield check, f"{partition.name} has {partition.copied[originals.index(None)]}"
            return
        for first, second in pairwise(originals):
            if first.record.offset >= second.record.offset:
                yield check, f"{partition.name} has {second} after {first}"

    def _find_lost_records(self, partition):
        for one in self._list_missing(partition, self._list_due(partition))[:1]:
            yield "all that was committed before the restore point survives", f"{partition.name} is missing {one}"

    def _list_due(self, partition):
        return [number for number in partition.originals if self._works[number].ended < self.complete_until]

    def _list_missing(self, partition, numbers):
        """Compaction may drop a record in favour of a later one with its key."""
        is_compacted = "compact" in partition.old.topic.setting("cleanup.policy")
        last = {copy.record.key: number for number, copy in partition.copies.items() if partition.has(number)}
        missing = []
        for number in numbers:
            one = partition.originals[number]
            is_superseded = is_compacted and last.get(one.record.key, 0) > number
            if is_present(one) and not partition.has(number) and not is_superseded:
                missing.append(one)
        return missing

    def _find_wrong_offset(self, partition, group):
        offsets = partition.list_offsets(group, self.repeats_from, self.point_time + 2 * _POINT_SECONDS)
        after = find_offset(self._new.kafka, group, partition.place) or 0
        details = f"{group} in {partition.name} had {offsets[0]} to {offsets[-1]}, and has {after}"
        for number in self._list_due(partition):
            one = partition.originals[number]
            is_unread = is_present(one) and one.record.offset >= offsets[-1]
            if is_unread and not (partition.has(number) and partition.copies[number].record.offset >= after):
                yield "a group skips no record that it hasn't read", f"{details}: {one}"
                break
        for number, one in partition.originals.items():
            was_read = one.record.offset < offsets[0]
            if was_read and partition.has(number) and partition.copies[number].record.offset >= after:
                yield "a group goes back no further than the restore point", f"{details}: {one}"
                break

    def _find_wrong_metadata(self):
        result = json.dumps(self._new.restore)
        group = self._new.kafka.groups.get(PARALLEL)
        if kept := [commit for commit in group.commits.values() if commit.metadata] if group else ():
            yield "metadata that may contain offsets is dropped", kept
        if group and not self.has_gone_back and not _mentions(result, PARALLEL):
            yield "the result lists the groups whose metadata was dropped", result
        steps = self._new.restore.get("applications", ())
        listed = [name for step in steps if step["type"] == "KafkaStreams" for name in step.get("names", ())]
        if sorted(listed) != [name for name in (COUNTER, PRICER) if name in self._new.kafka.groups]:
            yield "the result lists the Kafka Streams applications", listed


def _retention(topic):
    retention = topic.number("retention.ms")
    return math.inf if retention < 0 or "delete" not in topic.setting("cleanup.policy") else retention


def _mentions(text, group):
    """Whether a text has the group's id, and not just a topic whose name starts with it."""
    return re.search(rf"{group}(?![-\w])", text) is not None
