"""Drawn Redrives on one Kafka. librdkafka writes and reads the records, and its partitioners say where keys belong."""

import asyncio
import gc
import random
import uuid
from collections import defaultdict
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import NamedTuple

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from harness.integration.replay import JANUARY_2013, wait_for_leaders
from harness.integration.waiting import eventually
from harness.replay_checks.checker import differences
from harness.replay_checks.dead_letters import KINDS, write_dead_letter
from harness.waiting import PATIENCE
from sluice.api.choices import Partitioner
from sluice.api.objects import parse
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.replay.planning.delivery import DeclaredDelivery
from sluice.plan.warnings.warning_codes import WarningCode
from tests.integration.support.replay_cases import Case
from tests.integration.support.replay_trials import Outcome, Trials
from tests.integration.support.replay_writing import ANY_TIME, Writer
from tests.support.plan_warnings import warnings_of

_IN_LIBRDKAFKA = {"Murmur2": "murmur2", "CRC32": "consistent", "FNV1a": "fnv1a"}
"""The variants that hash empty keys too."""
_COUNT = "sluice-replay-count"
_MAX_REPLAYS = 3
_AT_ONCE = 16


@dataclass(frozen=True)
class Layout:
    """A topic: the partitioner that its writers use, and the one that its Topic declares."""

    partitions: int
    writers: str
    declared: str | None


@dataclass(frozen=True)
class Route:
    """An origin, which gets ``added`` partitions after its records have failed; no ``target`` is the origin itself."""

    origin: Layout
    added: int
    is_deleted: bool
    target: Layout | None
    records: int


@dataclass(frozen=True)
class RedriveCase:
    number: int
    kind: str
    routes: tuple[Route, ...]
    letter_partitions: int
    workers: int
    deaths: int


def draw_case(number):
    chance = random.Random(f"redrive {number}")  # noqa: S311 - it has to be repeatable
    kind = chance.choice(list(KINDS))

    def draw_layout(*counts):
        writers = chance.choice(list(_IN_LIBRDKAFKA))
        return Layout(chance.choice(counts), writers, chance.choice([writers, writers, None, None, "Custom"]))

    def draw_route():
        origin, added = draw_layout(1, 2, 3, 6), chance.choice([0, 0, 1, 3])
        target = draw_layout(1, 2, 5, 12, *[origin.partitions + added] * 3) if chance.random() < 0.75 else None
        is_deleted = target is not None and KINDS[kind] != "ShareGroup" and chance.random() < 0.15
        return Route(origin, added, is_deleted, target, chance.randint(10, 60))

    routes = tuple(draw_route() for _ in range(chance.choice([1, 1, 2])))
    return RedriveCase(number, kind, routes, chance.randint(1, 3), chance.randint(1, 2), chance.choice([0, 0, 1, 2]))


class _Failure(NamedTuple):
    """A record that has failed, and the partition of its dead letter."""

    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: tuple
    letter_partition: int


class _RouteRun:
    """The topics and records of one route."""

    def __init__(self, case, route, origin):
        self.case, self.route, self.origin = case, route, origin
        self.goal = f"{origin}-target" if route.target else origin
        self.layout = route.target or Layout(
            route.origin.partitions + route.added, route.origin.writers, route.origin.declared
        )
        self.failures = []

    def choose_partitioner(self):
        """The manual's rule: the partitioner that places keys, or None if records keep their partition numbers."""
        route, target = self.route, self.layout
        if target.declared in _IN_LIBRDKAFKA:
            return target.declared
        is_alike = (
            not route.is_deleted
            and route.origin.partitions + route.added == target.partitions
            and (None in (route.origin.declared, target.declared) or route.origin.declared == target.declared)
        )
        return None if is_alike else "Custom" if target.declared and target.partitions > 1 else "Murmur2"


class RedriveTrials:
    def __init__(self, kafka, folder):
        self._kafka, self._config = kafka, {"bootstrap.servers": kafka.bootstrap, "log_level": 0}
        self._trials, self._reader = Trials(kafka, folder), Writer(kafka)
        self._admin = AdminClient(self._config)

    def close(self):
        self._trials.close()
        self._reader.close()
        del self._admin

    def run(self, cases):
        """The `Outcome` of each case."""
        return asyncio.run(self._run({f"redrive-{uuid.uuid4().hex[:10]}": case for case in cases}))

    async def _run(self, cases):
        runs = {
            name: [_RouteRun(case, route, f"{name}.{place}") for place, route in enumerate(case.routes)]
            for name, case in cases.items()
        }
        every = [run for some in runs.values() for run in some]
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(self._kafka.bootstrap.split(","))))
        try:
            topics = {name: case.letter_partitions for name, case in cases.items()}
            topics |= {run.goal: run.layout.partitions for run in every}
            topics |= {run.origin: run.route.origin.partitions for run in every}
            _finish(
                self._admin.create_topics([NewTopic(name, count, 1, config=ANY_TIME) for name, count in topics.items()])
            )
            await wait_for_leaders(admin, topics)
            self._fail_records(runs)
            await self._change_origins(admin, every, topics)
            turns = asyncio.Semaphore(_AT_ONCE)
            outcomes = await asyncio.gather(*(self._redrive(admin, name, runs[name], turns) for name in cases))
            gc.unfreeze()  # what workers have frozen, each as if the process were its own
            places = self._ask_partitioners(every)
            found = self._reader.read_settled([run.goal for run in every])
            for outcome, some in zip(outcomes, runs.values(), strict=True):
                if outcome.trouble:
                    continue
                for run in some:
                    _judge(outcome, run, found[run.goal], places)
            _finish(self._admin.delete_topics(list(topics)))
        finally:
            await admin.close()
        return outcomes

    def _produce(self, partitioner, records):
        """Write records, each as the arguments of ``produce``; returns their partitions and offsets."""
        producer = Producer(self._config | {"partitioner": _IN_LIBRDKAFKA[partitioner], "max.in.flight": 1})
        answers = [None] * len(records)
        for index, record in enumerate(records):

            def note(error, message, index=index):
                answers[index] = error or (message.partition(), message.offset())

            producer.produce(**record, on_delivery=note)
        assert producer.flush(PATIENCE) == 0
        assert all(isinstance(answer, tuple) for answer in answers), answers
        return answers

    def _fail_records(self, runs):
        letters = []
        for partitioner in _IN_LIBRDKAFKA:
            drawn = [
                (name, run, record)
                for name, some in runs.items()
                for run in some
                if run.route.origin.writers == partitioner
                for record in _draw_records(run)
            ]
            places = self._produce(partitioner, [record for *_, record in drawn])
            for (name, run, record), (partition, offset) in zip(drawn, places, strict=True):
                content = record["key"], record["value"], record["timestamp"], tuple(record["headers"])
                failure = _Failure(partition, offset, *content, (partition + offset) % run.case.letter_partitions)
                run.failures.append(failure)
                key, value, headers, timestamp = write_dead_letter(run.case.kind, run.origin, partition, failure)
                letter = {"key": key, "value": value, "headers": list(headers), "timestamp": timestamp or 0}
                letters.append({"topic": name, "partition": failure.letter_partition, **letter})
        self._produce("Murmur2", letters)

    async def _change_origins(self, admin, every, topics):
        grown = {run.origin: topics[run.origin] + run.route.added for run in every if run.route.added}
        if grown:
            _finish(self._admin.create_partitions([NewPartitions(*pair) for pair in grown.items()]))
        topics |= grown
        if deleted := [run.origin for run in every if run.route.is_deleted]:
            _finish(self._admin.delete_topics(deleted))
        for name in deleted:
            del topics[name]

        async def is_changed():
            described = await admin.describe_topics([*topics, *deleted])
            return {name: len(topic.partitions) for name, topic in described.items()} == topics

        await eventually(is_changed, "the broker knows the changed origins")
        await wait_for_leaders(admin, topics)

    async def _redrive(self, admin, name, runs, turns):
        case = runs[0].case
        routes = [{"origin": run.origin, "target": run.goal} for run in runs]
        spec = {
            "clusterRef": {"name": "demo"},
            "mode": "Redrive",
            "source": {"topic": name},
            "redrive": {"format": KINDS[case.kind], "topics": routes, "onUnroutable": "Skip"},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
            "parallelism": case.workers,
        }
        metadata = {
            "namespace": "ns",
            "name": name,
            "uid": str(uuid.uuid4()),
            "creationTimestamp": "2026-01-01T00:00:00Z",
        }
        job = parse({"apiVersion": "sluice.dev/v1alpha1", "kind": "ReplayJob", "metadata": metadata, "spec": spec})
        declared = DeclaredDelivery(
            partitioners={run.goal: Partitioner(run.layout.declared) for run in runs if run.layout.declared},
            of_sources={
                run.origin: Partitioner(run.route.origin.declared) for run in runs if run.route.origin.declared
            },
            grown=[run.origin for run in runs if run.route.added],
        )
        outcome = Outcome(Case((), interrupted=case.deaths))
        async with turns:
            try:
                await self._trials.copy(admin, job, outcome, datetime.now(UTC), declared)
            except (ReplayError, AssertionError) as error:
                outcome.trouble.append(f"it ended with {type(error).__name__}: {error}")
        return outcome

    def _ask_partitioners(self, every):
        """Write each key to its target with each partitioner; the partitions by topic, partitioner and key."""
        keys = list({(run.goal, one.key) for run in every for one in run.failures if one.key is not None})
        places = {}
        for partitioner in _IN_LIBRDKAFKA:
            answers = self._produce(partitioner, [{"topic": topic, "key": key} for topic, key in keys])
            places |= {(topic, partitioner, key): at for (topic, key), (at, _) in zip(keys, answers, strict=True)}
        return places


def _finish(futures):
    for future in futures.values():
        future.result(PATIENCE)


def _draw_records(run):
    chance = random.Random(f"records {run.case.number} {run.route}")  # noqa: S311 - it has to be repeatable
    keys = [None, b"", chance.randbytes(300), "grün".encode(), *(chance.randbytes(size) for size in range(1, 14))]
    for number in range(run.route.records):
        key, replays = chance.choice(keys), chance.choice([0] * 8 + [1, _MAX_REPLAYS])
        yield {
            "topic": run.origin,
            "key": key,
            "value": None if key and chance.random() < 0.15 else b"value %d" % number,
            "timestamp": JANUARY_2013 + number,
            "headers": [("number", b"%d" % number), *([(_COUNT, b"%d" % replays)] if replays else [])],
            **({"partition": chance.randrange(run.route.origin.partitions)} if key is None else {}),
        }


def _judge(outcome, run, found, places):
    """Compare a target with the rule. Records stay in order from each partition of dead letters to each of its own."""
    partitioner, expected, is_split = run.choose_partitioner(), defaultdict(list), False
    for one in run.failures:
        replays = int(dict(one.headers).get(_COUNT, 0))
        if replays >= _MAX_REPLAYS or (partitioner == "Custom" and one.key is not None):
            continue
        by_number = partitioner is None or one.key is None
        partition = one.partition % run.layout.partitions if by_number else places[run.goal, partitioner, one.key]
        timestamp = None if run.case.kind == "SmallRye" else one.timestamp
        expected[partition, one.letter_partition].append(
            (one.key, one.value, timestamp, one.headers[0][1], replays + 1)
        )
        is_split |= one.key is not None and partition != places[run.goal, run.layout.writers, one.key]
    sent = defaultdict(list)
    for partition, records in found.items():
        for _, (key, value, timestamp, headers) in records:
            if (source := (named := dict(headers)).get("sluice-replay-source")) is not None:
                kept = None if run.case.kind == "SmallRye" else timestamp
                sent[partition, int(source.split(b"/")[-2])].append(
                    (key, value, kept, named["number"], int(named[_COUNT]))
                )
    outcome.records += sum(map(len, expected.values()))
    outcome.trouble += [f"{run.goal}, {text}" for text in differences(sent, expected)]
    names = f"of {run.origin} ", f"topic {run.goal} "
    codes = {warning.code for warning in warnings_of(outcome.plan) if any(name in warning.text for name in names)}
    if is_split and codes.isdisjoint({WarningCode.KEYS_SPLIT, WarningCode.PARTITION_NUMBERS_KEPT}):
        outcome.trouble.append(f"keys aren't where the writers of {run.goal} put them, and the plan doesn't warn")
    if partitioner == "Custom" and WarningCode.KEYS_UNROUTABLE not in codes:
        outcome.trouble.append(f"keys for {run.goal} are unroutable, and the plan doesn't warn")
