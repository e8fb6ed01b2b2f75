"""``topic search``, ``tail``, ``get`` and ``produce``, and the replay that a search prints."""

import asyncio
import itertools
import json
import re
import shlex
import tempfile
import zlib
from collections import Counter
from types import SimpleNamespace
from unittest.mock import patch

from kafka.partitioner.default import murmur2

from harness.simulation.kafka import NewRecord
from harness.simulation.processes import CURRENT
from harness.simulation.simulation import INTERRUPTED
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.looking.person import MEANWHILE, read_value
from harness.simulation.subjects.looking.traffic import EVENTS
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.topics import NAMES
from sluice.cli.browse import record_produce

_HOUR_MS = 3_600_000
_LINES = 8
_CLIENTS = {"Java": lambda key: murmur2(key) & 0x7FFFFFFF, "librdkafka": zlib.crc32}


def _is_large(record):
    value = read_value(record)
    return value["n"] > 9 if isinstance(value, dict) else None


SELECTIONS = {
    "": lambda record: True,
    "--key 'key 1'": lambda record: record.key == b"key 1",
    "--header carrier=HA": lambda record: ("carrier", b"HA") in record.headers,
    "--text 1": lambda record: b"1" in (record.value or b""),
    "--where 'value.n > 9'": _is_large,
}
"""Flags, and whether they select a record; None if that can't be told."""
RANGES = {
    "": (None, None),
    "--from 1h": (1, None),
    "--from 100h --to 1h": (100, 1),
    "--to 1h --no-read-to-end": (None, 1),
    "--from offset:4": (None, None),
    "--from 0:4": (None, None),
    "--partition 0 --from 1h": (1, None),
}
"""Flags, and their times in hours ago."""


def _find_cause(partition, offset):
    """The words for an offset without a committed record."""
    if offset < partition.start:
        return "has deleted"
    if offset >= partition.end:
        return "hasn't been written"
    if offset >= partition.stable_end:
        return "is still open"
    if any(record.offset == offset for record in partition.records(committed=False)):
        return "aborted transaction"
    if any(batch.base == offset and batch.control for batch in partition.batches):
        return "marker"
    return "compaction"


class Records(Subject):
    name = "records"

    def prepare(self):
        self._numbers = itertools.count()
        at_once = SimpleNamespace(Thread=lambda target, **_: SimpleNamespace(start=target))
        # Lines come a few at a time, as from a pipe, and without a thread, whose pace no seed decides.
        self.simulation.keep(patch.multiple(record_produce, threading=at_once, _CHUNK_BYTES=150))

    @action(
        8,
        always=True,
        name=NAMES,
        selection=SELECTIONS,
        within=RANGES,
        and_then=("read", "stop at 2", "replay"),
        meanwhile=MEANWHILE,
    )
    def search(self, name, selection="", within="", and_then="read", meanwhile=None):
        simulation, violate = self.simulation, self.simulation.violate
        simulation.run(asyncio.sleep(1.1 - simulation.now % 1))  # so that the command counts from this second
        since, until = (hours and int(simulation.now) * 1000 - hours * _HOUR_MS for hours in RANGES[within])
        flags = shlex.split(f"{selection} {within}")
        if and_then == "stop at 2":
            flags += ["--limit", "2"]
        cuts = self._find_cuts(name, until) if "--no-read-to-end" in within else {}
        look = simulation.person.run(name, meanwhile, "topic", "search", name, *flags, "-o", "json")
        shown = simulation.person.read_records(look)

        first_offset = 4 if within.endswith(":4") else 0
        partitions = [0] if within.startswith(("--from 0:", "--partition 0")) else range(len(look.before.spans))
        if any(partition not in partitions for partition, _ in shown) and look.before.id == look.after.id:
            violate("a search shows only records of the chosen partitions", look)

        def judge(record):
            is_in_time = (not since or record.timestamp >= since) and (not until or record.timestamp < until)
            return is_in_time and record.offset >= first_offset and SELECTIONS[selection](record)

        if not all(map(judge, shown.values())):
            violate("a search shows only records that match", look)
        if not look.result.stderr.splitlines()[-1].startswith("found "):
            return
        is_start_deleted = any(look.before.spans[partition][0] > first_offset for partition in partitions)
        if look.is_still and first_offset and look.code != 3 and is_start_deleted:
            violate("a search whose range Kafka has deleted ends with 3", look)
        if not shown and within and look.is_still and not look.struck and "the topic has " not in look.result.stderr:
            violate("a search that finds nothing in its range says what the topic has", look)
        if look.code == 3 and not (look.is_still and "--limit" not in flags):
            return
        was_under_way = look.struck == "Fetch" and meanwhile[0] == "deletion" and not until
        there = look.before.readable if was_under_way else look.lasting
        there = {at: one for at, one in there.items() if at[0] in partitions}
        due = {at for at, one in there.items() if at[1] < cuts.get(at[0], at[1] + 1) and judge(one) is not False}
        matches = {at for at in due if judge(there[at])}
        if matches - shown.keys() or (look.code != 3 and (due != matches or look.code != (0 if shown else 1))):
            violate("a search finds each match, or says why not", f"{sorted(due - shown.keys())} in {look}")
        if look.code != 3 and look.is_still and not cuts and any(map(judge, look.before.list_hidden(partitions))):
            violate("a search that can't reach a committed match says so by its exit code", look)
        if shown and and_then == "replay":
            self._replay(name, look, shown)

    def _find_cuts(self, name, until):
        """By partition, the first record that is an hour later than the range: reading may end there."""
        return {
            partition.index: record.offset
            for partition in self.simulation.kafka.topics[name].partitions
            for record in reversed(partition.records(committed=False))
            if until and record.timestamp >= until + _HOUR_MS
        }

    def _replay(self, name, look, shown):
        """Run the command that a search has printed, and compare the copies with what the search has shown."""
        simulation, target = self.simulation, f"found-{next(self._numbers)}"
        if not simulation.person.is_calm():
            return
        simulation.kafka.create_topic(target, len(look.after.spans), {"retention.ms": "-1"}, replicas=1)
        line = next(line for line in look.result.stderr.splitlines() if line.startswith("  kubectl sluice "))
        words = [target if word in ("NAME", "TARGET") else word for word in shlex.split(line)[2:]]
        # The search has reported these gaps, and its user wants the records that it has found all the same.
        if "is deleted" in look.result.stderr and "--skip-expired" not in words:
            words.append("--skip-expired")
        if "have no timestamp" in look.result.stderr:
            words += ["--accept", "UndatedRecords"]
        result, attempt = simulation.workers.create_by_command(target, {}, *words)
        for _ in range(10):
            if attempt and attempt.phase not in ENDED:
                simulation.wait(2)
        now = simulation.person.read_log(name)
        is_still = look.is_still and now == look.after
        if attempt is None or (is_still and attempt.phase in ("Refused", "Failed")):
            details = attempt.words if attempt else result.output
            simulation.violate("the command that a search prints is accepted", f"{line}: {details}")
        if attempt.phase == "Completed" and now.id == look.before.id:
            copied = Counter(one[1:3] for one in simulation.person.read_log(target).readable.values())
            due = Counter(one[1:3] for at, one in shown.items() if at in now.readable)
            if due - copied or (is_still and copied != due):
                details = f"{line} lacks {due - copied}, and adds {copied - due}: {attempt.words}"
                simulation.violate("the command that a search prints replays exactly its records", details)
        simulation.workers.remove(attempt)

    @action(5, always=True, name=NAMES, last=(1, 3, 10), meanwhile=MEANWHILE)
    def tail(self, name, last, meanwhile=None):
        simulation = self.simulation
        look = simulation.person.run(name, meanwhile, "topic", "tail", name, "--last", str(last), "-o", "json")
        shown = simulation.person.read_records(look)
        if look.code not in (0, 3) or not look.is_still:
            return
        places = sorted(look.before.readable)
        ends = [at for _, own in itertools.groupby(places, key=lambda at: at[0]) for at in list(own)[-last:]]
        times = sorted(look.before.readable[at].timestamp for at in ends)[-last:]
        if shown.keys() - set(ends) or sorted(one.timestamp for one in shown.values()) != times:
            simulation.violate("tail shows the latest of each partition's last records", f"{ends} in {look}")
        if look.before.hidden and look.code == 0:
            simulation.violate("tail says by its exit code that an open transaction hides records", look)

    @action(3, always=True, name=NAMES, start=(0, 2, 5, 11), limit=(1, 2, 7), meanwhile=MEANWHILE)
    def read_from(self, name, start, limit, meanwhile=None):
        simulation = self.simulation
        flags = "--from", f"{name}/0:{start}", "--limit", str(limit), "-o", "json"
        look = simulation.person.run(name, meanwhile, "topic", "tail", name, *flags)
        shown = simulation.person.read_records(look)
        due = sorted(at for at in look.before.readable if at[0] == 0 and at[1] >= start)[:limit]
        if look.code in (0, 3) and look.is_still and list(shown) != due:
            simulation.violate("tail shows the first records from a partition and offset", f"{due} in {look}")

    @action(5, always=True, name=NAMES, percent=range(0, 120, 7), meanwhile=MEANWHILE)
    def get(self, name, percent, meanwhile=None):
        """``percent``: the offset, as a share of the first partition's end."""
        simulation = self.simulation
        partition = simulation.kafka.topics[name].partitions[0]
        offset = partition.end * percent // 100
        cause = _find_cause(partition, offset)
        look = simulation.person.run(name, meanwhile, "topic", "get", f"from={name}/0:{offset}", "-o", "json")
        shown = simulation.person.read_records(look)
        if list(shown) != ([(0, offset)] if look.code == 0 else []):
            simulation.violate("get shows the record at its offset, and never a neighbour", look)
        if not look.is_still or look.struck or not simulation.person.is_calm():
            return
        if (0, offset) in look.before.readable:
            if look.code != 0:
                simulation.violate("get shows each committed record", look)
        elif cause not in look.result.stderr:
            simulation.violate("get says why an offset has no record", f"{cause} in {look}")

    @action(2, name=NAMES, meanwhile=[(event, 12) for event in EVENTS])
    def follow(self, name, meanwhile):
        simulation = self.simulation
        arguments = "topic", "tail", name, "--from", "Earliest", "-f", "-o", "json"
        # Offsets come without a topic's id, so a new topic with the same ends is noticed only within ten seconds.
        seconds = 15 if meanwhile[0] == "new topic" else 4
        look = simulation.person.run(name, meanwhile, *arguments, follow_seconds=seconds)
        shown = simulation.person.read_records(look)
        recent = simulation.now - 2
        due = {
            at for at, one in look.after.readable.items() if at in look.lasting or look.began < one.appended < recent
        }
        if look.code == INTERRUPTED and simulation.person.is_calm() and due - shown.keys():
            simulation.violate("tail -f shows each record", f"{sorted(due - shown.keys())} in {look}")

    @action(4, always=True, name=NAMES, lost_answer=(None, None, 1, 3), meanwhile=MEANWHILE)
    def produce(self, name, lost_answer=None, meanwhile=None):
        """``lost_answer``: the number of the write whose answer doesn't arrive."""
        simulation, kafka, run = self.simulation, self.simulation.kafka, next(self._numbers)
        count = len(kafka.topics[name].partitions)
        # Traffic has the same keys in all partitions, so the lines have to name theirs.
        lines = [
            json.dumps({"key": f"key {line % 3}", "value": f"line {run}.{line}", "partition": line % 3 % count})
            for line in range(1, _LINES + 1)
        ]
        mark, writes, usual = len(kafka.journal), itertools.count(1), kafka.after_write

        def lose_answer(call):
            usual(call)
            if CURRENT.get() is None and call.api == "Produce" and next(writes) == lost_answer:
                raise ConnectionResetError("the connection was lost")

        with tempfile.NamedTemporaryFile("w") as file, patch.object(kafka, "after_write", lose_answer):
            print(*lines, sep="\n", file=file, flush=True)
            flags = "--file", file.name, "--input", "json", "--accept", "KeysSplit"
            look = simulation.person.run(name, meanwhile, "topic", "produce", name, *flags)
        written = [
            (change.subject[1], record.key, int(record.value.rpartition(b".")[2]))
            for change in kafka.journal[mark:]
            if change.kind == "append" and change.principal == simulation.person.principal
            for record in change.records
        ]
        self._check_written(look, written)

    def _check_written(self, look, written):
        """``written``: partition, key and line of each record, in the order of their writing."""
        violate, details = self.simulation.violate, f"{written} in {look}"
        acknowledged, in_doubt, first_missing = (
            int(found[1]) if (found := re.search(pattern, look.result.stderr)) else 0
            for pattern in (r"acknowledged (\d+) record", r"(\d+) more record", r"all before line (\d+)")
        )
        lines = [line for _, _, line in written]
        if not acknowledged <= len(lines) <= acknowledged + in_doubt or set(range(1, first_missing)) - set(lines):
            violate("produce says how many lines Kafka has", details)
        if look.code == 0 and acknowledged != _LINES:
            violate("produce succeeds only if Kafka has acknowledged each line", details)
        if any(a[0] == b[0] and a[2] >= b[2] for a, b in itertools.combinations(written, 2)):
            violate("produce writes each line once and in order", details)
        if any(at != line % 3 % len(look.before.spans) for at, _, line in written):
            violate("produce writes to the partition that it is given", details)

    @action(2, client=_CLIENTS, key=("customer 7", "customer 17", "customer 33"))
    def delete_key(self, client, key):
        """A tombstone for a topic that declares no partitioner."""
        simulation, name = self.simulation, f"customers-{next(self._numbers)}"
        if not simulation.person.is_calm():
            return
        simulation.kafka.create_topic(name, 6, {"retention.ms": "-1"}, replicas=1)
        for other in (f"customer {number}" for number in range(40)):
            simulation.kafka.produce(name, _CLIENTS[client](other.encode()) % 6, NewRecord(other, "{}"))
        with tempfile.NamedTemporaryFile("w") as file:
            print(json.dumps({"key": key, "value": None}), file=file, flush=True)
            look = simulation.person.run(name, None, "topic", "produce", name, "--file", file.name, "--input", "json")
        places = [at[0] for at, one in look.after.readable.items() if one.key == key.encode()]
        if look.code == 0 and places != places[:1] * 2:
            simulation.violate("produce puts a key where the topic's writers do", f"{places} in {look}")
