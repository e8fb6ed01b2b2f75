"""Consumers that write dead letters as Spring and share groups do, and users who send these back, week after week."""

import itertools
import random
import struct
from collections import Counter

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.workers import ENDED

FORMATS = {"spring": "Spring", "pointers": "ShareGroup", "copies": "ShareGroup"}
_HEADERS = (("tenant", b"acme"), ("traceparent", b"00-trace-span-01"))


def write_letter(kind, topic, record):
    """The dead letter of a record of partition 0. Its timestamp is the time of the failure."""
    if kind == "spring":
        origin = {
            "topic": topic.encode(),
            "partition": struct.pack(">i", 0),
            "offset": struct.pack(">q", record.offset),
            "timestamp": struct.pack(">q", record.timestamp),
        }
        headers = (*record.headers, *((f"kafka_dlt-original-{name}", value) for name, value in origin.items()))
        return NewRecord(record.key, record.value, headers)
    origin = {"topic": topic, "partition": 0, "offset": record.offset, "group": "workers"}
    headers = tuple((f"__dlq.errors.{name}", str(value).encode()) for name, value in origin.items())
    return NewRecord(record.key, record.value, headers) if kind == "copies" else NewRecord(None, None, headers)


def _list_kinds(redrives):
    """One kind in each history, so that its few Redrives meet."""
    return [random.Random(f"letters {redrives.simulation.seed}").choice(list(FORMATS))]  # noqa: S311 - repeatable


class Redrives(Subject):
    """Each kind of dead letters has a topic of tasks and a dead-letter topic. A record's value is its number."""

    name = "redrives"

    def prepare(self):
        self._numbers = itertools.count(1)
        self._attempts = {kind: [] for kind in FORMATS}
        self._originals, self._failed_at = {}, {}
        for kind in FORMATS:
            for topic in (f"tasks-{kind}", f"tasks-{kind}-dlq"):
                self.simulation.kafka.create_topic(topic, 1, {"retention.ms": "-1"})

    def begin(self):
        for kind in FORMATS:
            self.fail(kind=kind, key="a", then=0.01)

    @action(8, always=True, kind=_list_kinds, key=("a", "b"))
    def fail(self, kind, key):
        kafka, topic = self.simulation.kafka, f"tasks-{kind}"
        new = NewRecord(key.encode(), str(next(self._numbers)).encode(), _HEADERS, int(self.simulation.now - 60) * 1000)
        (record,) = kafka.produce(topic, 0, new)
        kafka.produce(f"{topic}-dlq", 0, write_letter(kind, topic, record))
        self._originals[kind, record.value], self._failed_at[kind, record.value] = record, self.simulation.now

    @action(2.5, kind=_list_kinds, which=("all", "waiting", "waiting", "key a"))
    def redrive(self, kind, which):
        workers, attempts, topic = self.simulation.workers, self._attempts[kind], f"tasks-{kind}"
        if not all(workers.remove(attempt) for attempt in attempts[-2:]):
            return
        spec = {
            "mode": "Redrive",
            "source": {"topic": f"{topic}-dlq", "range": {"from": {"at": "Waiting"}} if which == "waiting" else {}},
            "redrive": {"format": FORMATS[kind], "topics": [{"origin": topic}]},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
            **({"select": {"key": {"exact": ["a"]}}} if which == "key a" else {}),
        }
        if attempt := workers.create(f"{kind}-{len(attempts)}", spec):
            attempts.append(attempt)
            self.simulation.wait(4)

    @action(1.5, kind=_list_kinds, when=lambda redrives, kind: kind == "spring")
    def redrive_side_by_side(self, kind):
        """Two people on call send back what waits for a ConsumerGroup; the first one's is suspended meanwhile."""
        simulation, attempts, topic = self.simulation, self._attempts[kind], f"tasks-{kind}"
        if not all(simulation.workers.remove(attempt) for attempt in attempts[-2:]):
            return
        self._apply_group(kind)
        for key in "abab":
            self.fail(kind=kind, key=key, then=0.5)
        spec = {
            "mode": "Redrive",
            "source": {"deadLettersOf": "workers", "range": {"from": {"at": "Waiting"}}},
            "redrive": {"format": FORMATS[kind], "topics": [{"origin": topic}]},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
        }
        if not (first := simulation.workers.create(f"{kind}-{len(attempts)}", spec)):
            return
        attempts.append(first)
        for _ in range(20):
            if not first.has_begun:
                simulation.wait(0.2)
        arguments = first.key.name, "-n", first.key.namespace
        simulation.command("replay", "suspend", *arguments)
        if second := simulation.workers.create(f"{kind}-{len(attempts)}", spec):
            attempts.append(second)
        simulation.wait(5)
        simulation.command("replay", "resume", *arguments)
        simulation.wait(5)

    @action(1.5, kind=_list_kinds, when=lambda redrives, kind: kind == "spring")
    def redrive_by_command(self, kind):
        simulation, attempts = self.simulation, self._attempts[kind]
        if not all(simulation.workers.remove(attempt) for attempt in attempts[-2:]):
            return
        self._apply_group(kind)
        name, spec = f"{kind}-{len(attempts)}", {"source": {"range": {"from": {"at": "Waiting"}}}}
        arguments = "group", "redrive", "workers", "--name", name, "--accept-reordering", "--yes", "-n", "shop"
        result, attempt = simulation.workers.create_by_command(name, spec, *arguments)
        if attempt:
            attempts.append(attempt)
        times = Counter(one.value for one in simulation.kafka.topics[f"tasks-{kind}"].partitions[0].records())
        if result.exit_code == 0 and min(times.values()) < 2:
            simulation.violate("group redrive has exit code 0 only if no dead letter is left waiting", result.output)

    def _apply_group(self, kind):
        letters = {"topic": f"tasks-{kind}-dlq", "format": FORMATS[kind]}
        group = {"clusterRef": CLUSTER_REF, "topics": [f"tasks-{kind}"], "deadLetters": letters}
        self.simulation.apply("ConsumerGroup", "shop", "workers", group)

    def check(self):
        for kind, attempts in self._attempts.items():
            if any(self.simulation.get(one.key) and one.phase not in ENDED for one in attempts[-2:]):
                continue
            if attempts and (attempt := attempts[-1]).phase == "Completed" and not attempt.is_judged:
                attempt.is_judged = True
                self._check_redrive(kind, attempt)

    def _check_redrive(self, kind, attempt):
        violate = self.simulation.violate
        records = self.simulation.kafka.topics[f"tasks-{kind}"].partitions[0].records()
        back = [one for one in records if one.offset != self._originals[kind, one.value].offset]
        sent = Counter(one.value for one in back if one.appended >= attempt.applied)
        before = {one.value for one in back if one.appended < attempt.applied}
        for one in back:
            original = self._originals[kind, one.value]
            headers = tuple(header for header in one.headers if not header[0].startswith("sluice-replay-"))
            if (one.key, headers, one.timestamp) != (original.key, _HEADERS, original.timestamp):
                violate("a record comes back with its key, headers and timestamp", f"{original} became {one}")
        for (its_kind, value), original in self._originals.items():
            is_selected = its_kind == kind and ("select" not in attempt.spec or original.key == b"a")
            is_due = is_selected and self._failed_at[kind, value] < attempt.applied and value not in before
            if (is_due and not sent[value]) or sent[value] > is_selected:
                violate("a Redrive sends each record that it selects once", f"{original}: {attempt.words}")
        if before & set(sent):
            violate("Redrives send no dead letter twice, whatever their range", attempt.words)
