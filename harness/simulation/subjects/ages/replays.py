"""Reads each archived topic with ``archive read`` or a ReplayJob, and compares it with the records that Kafka had."""

import itertools
import math

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.traffic import CUSTOMERS
from harness.simulation.subjects.archives.model import read_content
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

_INCOMPLETE = 3


def read_entry(entry):
    """A line of ``archive read --json``, as `read_content` gives a record."""
    value = None if entry["value"] is None else entry["value"].encode()
    headers = tuple((one["name"].encode(), str(one["value"]).encode()) for one in entry["headers"])
    return entry["key"].encode(), value, headers, entry["timestamp"]


class AgedReplays(Subject):
    name = "replays"

    def prepare(self):
        self._numbers, self._held = itertools.count(1), set()
        self._incomplete = set()

    def compare(self):
        """Read each topic. Around the offsets of a lost pack, a user has to read in pieces."""
        simulation, held = self.simulation, set()
        self._incomplete.clear()
        for name in simulation.traffic.names:
            result, entries = simulation.archive.read("--topic", name)
            is_damaged = result.exit_code == 1 and simulation.losses.is_named_in(result.stderr)
            if result.exit_code not in (0, _INCOMPLETE) and not is_damaged:
                simulation.violate("the bucket and the root key open all of the archive", result.stderr)
                continue
            if result.exit_code:
                self._incomplete.add(name)
            for partition in simulation.kafka.topics[name].partitions:
                own = [entry for entry in entries if entry["partition"] == partition.index]
                contents = map(read_entry, self._read_around_losses(partition) if is_damaged else own)
                copied = self._compare_partition("archive read", partition.place, contents, is_told=result.exit_code)
                held.update(copied if name == simulation.erasures.held else ())
        self._held = held

    def replay(self, name):
        """Copy a topic by a ReplayJob, just after `compare`."""
        simulation, kafka = self.simulation, self.simulation.kafka
        key = Key("ReplayJob", ARCHIVE.namespace, f"copy-{next(self._numbers)}")
        target = kafka.create_topic(key.name, len(kafka.topics[name].partitions), {"retention.ms": "-1"})
        source = {"topic": name, "archive": {"name": ARCHIVE.name}}
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, "source": source, "target": {"topic": key.name}})
        if not simulation.archive.wait_until(lambda: simulation.get_status(key).get("phase") in ENDED, 120):
            simulation.violate("a replay ends", simulation.get_condition(key))
        status = simulation.get_status(key)
        if status.get("phase") == "Completed":
            is_told = bool(list_warned(status, "TombstonesMayBeMissing"))
            for partition in target.partitions:
                contents = map(read_content, partition.records())
                self._compare_partition("a ReplayJob", (name, partition.index), contents, is_told=is_told)
        elif name not in self._incomplete:
            simulation.violate("a replay copies what archive read finds complete", simulation.get_condition(key))
        simulation.delete(key)
        del simulation.manifests[key]

    def _read_around_losses(self, partition):
        entries, start = [], 0
        for first, end in [*sorted(self.simulation.losses.ranges[partition.place]), (partition.end, partition.end)]:
            if start < first:
                span = "--partition", str(partition.index), "--from", str(start), "--to", str(first)
                result, found = self.simulation.archive.read("--topic", partition.topic.name, *span)
                if result.exit_code not in (0, _INCOMPLETE):
                    self.simulation.violate("a user can read around damaged offsets", f"{span}: {result.stderr}")
                entries += found
            start = max(start, end)
        return entries

    def _compare_partition(self, reader, place, contents, *, is_told):
        """``is_told``: the reader has said that it lacks something. Returns the `WrittenRecord` of each copy."""
        simulation, traffic = self.simulation, self.simulation.traffic
        what, written = f"{reader} of {place[0]}-{place[1]}", traffic.list_written(*place)
        copied, lost = traffic.identify(what, place, contents), simulation.losses.ranges[place]
        archived = [one for one in written if one.archived < math.inf]
        duties = {
            "a record stays in the archive for keep": [
                one for one in archived if simulation.locks.is_within_keep(one.record.appended)
            ],
            "the archive has the values that Kafka has": [
                one for one in archived if one.removed == math.inf and one.record.value is not None
            ],
            "a hold stops expiry": [
                one for one in archived if one in self._held and place[0] == simulation.erasures.held
            ],
        }
        if place[0] == CUSTOMERS and (is_told or lost):
            del duties["a hold stops expiry"]  # a newer base may stand in for one that the hold keeps all the same
        if place[0] != CUSTOMERS and copied and not is_told:
            duties["a replay tells what it has left out"] = written[written.index(copied[0]) :]
        for promise, due in duties.items():
            if lack := traffic.find_lack(due, copied, lost):
                simulation.violate(promise, f"{what} lacks {lack}")
        if place[0] == CUSTOMERS and not is_told:
            in_copy = {one.record.key for one in copied}
            known = [one for one in written if one.record.key in in_copy]
            if wrong := traffic.find_wrong_key(known, copied, lost):
                simulation.violate("a replay ends each key as Kafka does, or warns", f"{what} {wrong}")
        return copied
