"""Redrives in all formats, to their origins and to other topics, with any partitions and partitioners."""

import itertools
import json
from collections import defaultdict
from typing import NamedTuple

from harness.replay_checks.dead_letters import KINDS, write_dead_letter
from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import HASHES, list_records
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.replays.episodes import DEATHS, KEEP, apply_topic, run_replay
from sluice.api.objects import Key

_KNOWN = ("Murmur2", "CRC32", "FNV1a")
_PARTITIONS = {"origin": None, "alike": 3, "wider": 7, "narrower": 2}
_COUNT = "sluice-replay-count"
_PLACED = "a Redrive puts each record into the partition that the manual names"


class Layout(NamedTuple):
    """A topic. Writers that declare no partitioner use librdkafka's."""

    name: str
    partitions: int
    declared: str | None

    def place(self, key):
        return HASHES[self.declared or "CRC32"](key) % self.partitions

    def to_spec(self):
        return {"partitions": self.partitions} | ({"partitioner": self.declared} if self.declared else {})


def _is_alike(origin, target):
    return origin.partitions == target.partitions and len({origin.declared, target.declared} - {None}) < 2


def _choose_partition(origin, target, previous, key, plan):
    """The partition of a dead letter by the manual's table; None if it is unroutable.

    An undeclared partitioner is that of the origin, from whose few keys the ``plan`` may or may not have inferred it.
    """
    is_inferred = target.declared is None and plan["destinations"][0].get("byKey")
    if key is None or (_is_alike(origin, target) and target.declared not in _KNOWN and not is_inferred):
        return previous % target.partitions
    partitioner = target.declared or origin.declared or "CRC32"
    return None if target.declared == "Custom" else HASHES[partitioner](key) % target.partitions


def _build_redrive(source, redrive):
    source |= {"range": {"from": {"at": "Waiting"}}}
    return {
        "mode": "Redrive",
        "source": source,
        "redrive": redrive,
        "provenance": "Headers",
        "ordering": "AcceptReordering",
    }


class RedriveRoutes(Subject):
    name = "routes"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(
        5,
        always=True,
        kind=KINDS,
        of_origin=(None, *HASHES),
        grows=(False, False, True),
        to=_PARTITIONS,
        of_target=(None, *HASHES),
        max_replays=(None, 1, 5),
        stray=(None, "Skip", "Skip", "Fail"),
        by_group=(False, True),
        dies_after=DEATHS,
    )
    def redrive(
        self, kind, of_origin, to, of_target, grows=False, max_replays=None, stray=None, by_group=False, dies_after=None
    ):
        """``stray``: the last dead letter is of another origin, and this is ``onUnroutable``."""
        simulation, name = self.simulation, f"orders-{next(self._numbers)}"
        origin, letters = Layout(name, 3, of_origin), f"{name}-dlq"
        apply_topic(simulation, name, origin.to_spec())
        failed = self._fail_records(kind, origin, letters, has_stray=stray is not None)
        if grows:
            origin = origin._replace(partitions=4)
            apply_topic(simulation, name, origin.to_spec() | {"allowPartitions": 4})
        target = origin if to == "origin" else Layout(f"{name}-retry", _PARTITIONS[to], of_target)
        if target != origin:
            apply_topic(simulation, target.name, target.to_spec())
        redrive = {
            "format": KINDS[kind],
            "topics": [{"origin": name} | ({} if target == origin else {"target": target.name})],
        }
        redrive |= ({"maxReplays": max_replays} if max_replays else {}) | ({"onUnroutable": stray} if stray else {})
        if by_group:
            group = {
                "clusterRef": CLUSTER_REF,
                "topics": [name],
                "deadLetters": {"topic": letters, "format": KINDS[kind]},
            }
            simulation.apply("ConsumerGroup", "shop", name, group)
        has_other_reader = of_origin == "Murmur2"  # any of the drawn cases will do
        for reader in (name, f"{name}-audit") if has_other_reader else (name,):
            simulation.kafka.commit(reader, {(target.name, 0): 0})
        spec = _build_redrive({"deadLettersOf": name} if by_group else {"topic": letters}, redrive)
        plan = self._plan(name, spec, origin, target, grows)
        if plan is None:  # the user follows the refusal's advice
            target = target._replace(declared="CRC32")
            apply_topic(simulation, target.name, target.to_spec())
            plan = self._plan(f"{name}-declared", spec, origin, target, grows)
        expected, unroutable = {}, int(stray is not None)
        for previous, record in failed:
            if int(dict(record.headers).get(_COUNT, 0)) < (max_replays or 3):
                expected[record.value] = _choose_partition(origin, target, previous, record.key, plan)
                unroutable += expected[record.value] is None
        ends_as = "Failed" if unroutable and stray != "Skip" else "Completed"
        attempt = run_replay(simulation, name, spec, dies_after, ends_as)
        self._check_records(attempt, target, failed, expected)
        if (target != origin) != bool(list_warned(attempt.status, "SentElsewhere")):
            simulation.violate("a Redrive to another topic says that its dead letters stop waiting", attempt.words)
        if has_other_reader and not list_warned(attempt.status, "OtherGroupsReceive"):
            simulation.violate("a Redrive warns if other groups get its records too", attempt.words)
        if attempt.phase == "Completed":
            self._check_counts(attempt, exhausted=len(failed) - len(expected), unroutable=unroutable)
            if target != origin and target.declared in _KNOWN:
                self._check_keys_fit(target)
        if by_group and not unroutable:
            self._give_up_exhausted(name, len(failed) - len(expected))
            self._check_none_waits(name, target)
        if by_group:
            simulation.delete(Key("ConsumerGroup", "shop", name))

    def _plan(self, name, spec, origin, target, has_grown):
        """The plan of a dry run, or None if Sluice rightly asks for the target's partitioner."""
        simulation = self.simulation
        attempt = simulation.workers.create(f"{name}-trial", spec | {"dryRun": True})
        for _ in range(15):
            if attempt.phase is None:
                simulation.wait(2)
        status, phase, words = attempt.status, attempt.phase, attempt.words
        simulation.workers.remove(attempt)
        if phase != "Refused":
            return status["plan"]
        is_unknown = origin.declared == "Custom" or (origin.declared is None and has_grown)
        if target.declared or _is_alike(origin, target) or not is_unknown or "spec.partitioner" not in words:
            simulation.violate("a Redrive is refused only if no record shows where its keys belong", words)
        return None

    def _fail_records(self, kind, origin, letters, *, has_stray):
        """Write records and their dead letters; returns each record after its partition."""
        kafka, failed = self.simulation.kafka, []
        kafka.create_topic(letters, 2, KEEP)
        for number in range(10):
            key = b"customer-%d" % (number % 7) if number % 5 else None
            headers = ((_COUNT, b"%d" % (number - 5)),) if number in (6, 8) else ()
            partition = origin.place(key) if key else 2 - number // 5
            (record,) = kafka.produce(origin.name, partition, NewRecord(key, b"%d" % number, headers))
            kafka.produce(letters, partition % 2, NewRecord(*write_dead_letter(kind, origin.name, partition, record)))
            failed.append((partition, record))
        if has_stray:
            kafka.produce(letters, 0, NewRecord(*write_dead_letter(kind, "other", 0, failed[0][1])))
        return failed

    def _check_records(self, attempt, target, failed, expected):
        violate, sent, order = self.simulation.violate, {}, defaultdict(list)
        originals = {record.value: (previous, record) for previous, record in failed}
        for partition, record in list_records(self.simulation.kafka, target.name):
            if "sluice-replay-job" not in dict(record.headers):
                continue
            previous, original = originals[record.value]
            if record.value in sent or record.value not in expected or record.key != original.key:
                violate("a Redrive sends each record that it selects once", f"{record}: {attempt.words}")
            sent[record.value] = partition
            order[previous, partition].append(original.offset)
            if partition != expected.get(record.value):
                violate(
                    _PLACED,
                    f"{record.key} of {previous} is in {partition} of {target}, not in {expected.get(record.value)}",
                )
            has_writers = target.declared or not target.name.endswith("-retry")
            is_misplaced = record.key and has_writers and partition != target.place(record.key)
            if is_misplaced and not list_warned(attempt.status, "PartitionNumbersKept"):
                violate(
                    "a key is where its topic's writers put it, or the plan has warned", f"{record}: {attempt.words}"
                )
        if any(offsets != sorted(offsets) for offsets in order.values()):
            violate("records with the same source and target partition stay in order", dict(order))
        missing = [value for value, partition in expected.items() if partition is not None and value not in sent]
        if missing and attempt.phase == "Completed":
            violate("a Redrive sends each record that it selects once", f"{missing} are missing: {attempt.words}")

    def _check_counts(self, attempt, **expected):
        progress = attempt.status["progress"]
        if {name: progress.get(name, 0) for name in expected} != expected:
            self.simulation.violate("a replay counts what it leaves out", f"not {expected}: {progress}")

    def _check_keys_fit(self, target):
        self.simulation.skip(900, looks=1)
        if (condition := self.simulation.get_condition(Key("Topic", "shop", target.name), "KeysFit")).get(
            "status"
        ) != "True":
            self.simulation.violate("the keys that Sluice has placed fit the declared partitioner", condition)

    def _give_up_exhausted(self, group, count):
        if not count:
            return
        result = self.simulation.command("group", "dismiss", group, "--yes", "-n", "shop", ctrl_c=60)
        if result.exit_code or f"up to {count} dead letter" not in result.stdout:
            self.simulation.violate("a dead letter that wasn't sent goes on waiting", f"not {count}: {result.output}")

    def _check_none_waits(self, group, target):
        result = self.simulation.command(
            "group", "redrive", group, "--accept-reordering", "--yes", "-n", "shop", ctrl_c=60
        )
        if result.exit_code or not all(text in result.stdout for text in (f"ReplayJob shop/{group},", target.name)):
            self.simulation.violate("if no dead letter is waiting, the Redrive that took them is named", result.output)

    @action(2, always=True, partitions=(3, 7), partitioner=_KNOWN, dies_after=DEATHS)
    def move_and_send_on(self, partitions, partitioner, dies_after=None):
        """A copy by key leaves invalid records out. They follow when the target's schema is corrected."""
        simulation, name = self.simulation, f"customers-{next(self._numbers)}"
        kafka, target, letters = simulation.kafka, Layout(f"{name}-v2", partitions, partitioner), f"{name}-invalid"
        for topic in (name, letters):
            kafka.create_topic(topic, 3, KEEP)
        for number in range(12):
            key = b"customer-%d" % (number % 6)
            kafka.produce(name, HASHES["Murmur2"](key) % 3, NewRecord(key, b"%d" % number))

        def allow_up_to(highest):
            schema = {"format": "JSONSchema", "definition": json.dumps({"maximum": highest})}
            apply_topic(simulation, target.name, target.to_spec() | {"schema": schema})

        allow_up_to(5)
        copy = {"source": {"topic": name}, "target": {"topic": target.name, "partitioning": "ByKey"}}
        run_replay(simulation, name, copy | {"validation": {"onInvalid": "DeadLetter", "deadLetterTopic": letters}})
        allow_up_to(10)
        spec = _build_redrive(
            {"topic": letters}, {"format": "Sluice", "topics": [{"origin": name, "target": target.name}]}
        )
        attempt = run_replay(simulation, f"{name}-on", spec | {"validation": {"onInvalid": "Skip"}}, dies_after)
        records = list_records(kafka, target.name)
        if sorted(int(record.value) for _, record in records) != list(range(11)):
            simulation.violate("a Redrive sends each record that it selects once", f"{records}: {attempt.words}")
        if misplaced := [(record.key, at) for at, record in records if at != target.place(record.key)]:
            simulation.violate(_PLACED, f"{misplaced} in {target}")
        self._check_counts(attempt, invalid=1)
        self._check_keys_fit(target)
