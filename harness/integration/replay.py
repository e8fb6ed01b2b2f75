"""Replays on a real Kafka: topics with every kind of batch, workers as processes, and an independent checker."""

import asyncio
import base64
import json
import random
import subprocess
import sys
import time
import uuid
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from harness.integration.kafka_state import wait_on_every_broker
from harness.integration.waiting import eventually
from harness.replay_checks.checker import check
from harness.scenarios.kafka import Content, read_topic
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.journal.replay_positions import commit_positions, read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.plan.replay.progress import CommittedPosition
from sluice.worker.assignment import Assignment, KafkaAccess, Slice, TopicRoute, WorkerLimits
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.record_rules import NO_RULES, RecordRules

JANUARY_2013 = 1_357_000_000_000
KEEP = (("retention.ms", "-1"),)


def on_kafka(kafka: KafkaCluster, act: Callable[[KafkaAdmin], Any]) -> Any:
    """Run something with an admin client."""

    async def run() -> Any:
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(kafka.bootstrap.split(","))))
        try:
            return await act(admin)
        finally:
            await admin.close()

    return asyncio.run(run())


def make_topic(kafka: KafkaCluster, partitions: int = 1, config: Iterable[tuple[str, str]] = ()) -> str:
    """A topic of its own name."""
    name = f"t-{uuid.uuid4().hex[:8]}"

    async def act(admin: KafkaAdmin) -> None:
        replicas = min(3, len(kafka.nodes))
        result = await admin.create_topics([NewTopic(name, partitions, replicas, (*KEEP, *config))])
        assert result[name] is None, result
        await eventually(lambda: admin.describe_topics([name]), f"a broker knows topic {name}")

    on_kafka(kafka, act)
    if len(kafka.nodes) > 1:
        wait_on_every_broker(kafka, name)
    on_kafka(kafka, lambda admin: wait_for_leaders(admin, {name: partitions}))
    return name


async def wait_for_leaders(admin: KafkaAdmin, partitions: Mapping[str, int]) -> None:
    """Wait until new topics are served. A broker lists them earlier, and batches that it refuses lose their order."""
    places = [TopicPartition(topic, number) for topic, count in partitions.items() for number in range(count)]
    await eventually(lambda: admin.stable_offsets(places), "leaders know the topics", despite=KafkaUnreachableError)


def producer(kafka: KafkaCluster, **config: Any) -> Producer:
    """A producer that makes batches of some size."""
    return Producer({"bootstrap.servers": kafka.bootstrap, "linger.ms": 20, **config})


def fill(
    kafka: KafkaCluster, topic: str, records: int, partitions: int = 1, codec: str = "lz4", start: int = 0
) -> None:
    """Records from number ``start`` on: keyed, with headers, a millisecond apart; some keys and values are null."""
    # One request at a time: a batch that is sent again (a new topic's leader is not known at once) keeps its place. An
    # idempotent producer would keep it as well, but would be seen in a target as one that writes.
    in_order = {"max.in.flight.requests.per.connection": 1}
    # Full batches on a busy machine, too; flushing doesn't wait for it.
    client = producer(kafka, **{"compression.type": codec, "batch.num.messages": 500, "linger.ms": 1000, **in_order})
    for number in range(start, start + records):
        client.produce(
            topic,
            key=None if number % 97 == 0 else f"key-{number % 50}".encode(),
            value=None if number % 101 == 0 else f"value {number} ".encode() * (1 + number % 5),
            partition=number % partitions,
            timestamp=JANUARY_2013 + number,
            headers=[("n", str(number).encode()), ("none", None)] if number % 3 == 0 else [],
        )
        client.poll(0)
    assert client.flush(PATIENCE) == 0


def transaction(kafka: KafkaCluster, topic: str, numbers: Iterable[int], *, commit: bool) -> None:
    """One transaction of records, ended one way or the other."""
    client = producer(kafka, **{"transactional.id": f"other-{uuid.uuid4().hex[:6]}"})
    client.init_transactions(30)
    client.begin_transaction()
    for number in numbers:
        client.produce(topic, key=b"in-transaction", value=str(number).encode(), partition=0, timestamp=JANUARY_2013)
    client.flush(PATIENCE)
    if commit:
        client.commit_transaction(30)
    else:
        client.abort_transaction(30)


def read_back(kafka: KafkaCluster, topic: str) -> dict[int, list[tuple[int, Content]]]:
    """Every record that a read_committed consumer sees, with its offset, in order, by partition."""
    found: dict[int, list[tuple[int, Content]]] = defaultdict(list)
    for read in read_topic({"bootstrap.servers": kafka.bootstrap}, topic):
        found[read.partition].append((read.offset, read.content))
    return dict(found)


def records(found: Mapping[int, Sequence[tuple[int, Content]]]) -> dict[int, list[Content]]:
    """Without offsets, which differ in a copy."""
    return {partition: [seen for _, seen in of] for partition, of in found.items()}


def arrived(kafka: KafkaCluster, source: str, target: str, faults: str = "") -> None:
    """Insist that the target has what the source has, whatever was done to the replay (``faults``, for the report)."""
    check(records(read_back(kafka, target)), records(read_back(kafka, source)), faults)


@dataclass
class Replay:
    """A replay without an operator: a plan in a file, start positions committed, and workers on demand."""

    kafka: KafkaCluster
    folder: Path
    plan: Assignment

    def save(self) -> None:
        """Write the plan where workers find it."""
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / "plan.json").write_text(self.plan.to_json())

    def limit(self, rates: Rates) -> None:
        """Tell workers, also running ones, how fast they may be: whole or not at all, as the kubelet does."""
        written = self.folder / "pace.new"
        written.write_text(rates.to_json())
        written.rename(self.folder / "pace.json")

    def start(self, shard: int = 0) -> subprocess.Popen[str]:
        """A worker as a process."""
        command = [
            sys.executable,
            "-c",
            "import sys; from pathlib import Path; from sluice.worker.process import main;"
            " sys.exit(main(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), Path(sys.argv[2]) / 'pace.json',"
            " grant=Path(sys.argv[2]) / 'grant', archive=Path(sys.argv[2]) / 'archive' if sys.argv[4:] else None))",
            str(self.folder / "plan.json"),
            str(self.folder),
            str(shard),
            *(["restore"] if (self.folder / "archive").is_dir() else []),
        ]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def run(self, shard: int = 0, timeout: float = PATIENCE) -> tuple[int, dict[str, Any]]:
        """A worker to its end: exit code and summary."""
        return outcome(self.start(shard), timeout)

    def positions(self) -> dict[TopicPartition, CommittedPosition]:
        """Committed positions."""
        found: dict[TopicPartition, CommittedPosition] = on_kafka(
            self.kafka, lambda admin: read_positions(admin, self.plan.group)
        )
        return found


def moved(replay: Replay) -> int:
    """How far all positions are, together."""
    return sum(position.offset for position in replay.positions().values())


def until_moved(replay: Replay, beyond: int, worker: subprocess.Popen[str] | None = None) -> None:
    """Wait until all positions, together, are ``beyond`` this, or the ``worker`` has ended.

    All looks go over one connection: making one for each takes the processor from the worker that is waited for.
    """

    async def look(admin: KafkaAdmin) -> None:
        async def gone_on() -> bool:
            if worker is not None and worker.poll() is not None:
                return True
            return (
                sum(position.offset for position in (await read_positions(admin, replay.plan.group)).values()) > beyond
            )

        await eventually(gone_on, f"positions beyond {beyond}, together")

    on_kafka(replay.kafka, look)


def killed_midway(replay: Replay, times: int, *, shards: int = 1, later: Callable[[], float] = lambda: 0.0) -> int:
    """Kill workers, one after the other, each after a commit of its own; how many of them left something to be done.

    They live on for so many seconds more as ``later`` says each time. All ``shards`` start and die together, since a
    worker with a pace waits for a transaction that another one has left open.
    A replay without a pace has one meanwhile: on a fast machine the first workers would leave nothing to the others.
    """
    end, left = sum(part.end for part in replay.plan.slices), 0
    pace = replay.folder / "pace.json"
    if is_unpaced := not pace.exists():
        replay.limit(Rates(records=end / 5))
    for _ in range(times):
        if (before := moved(replay)) == end:
            break
        workers = [replay.start(shard) for shard in range(shards)]
        until_moved(replay, before, workers[0])  # one whose shard is at its end has ended
        for worker in workers:
            assert worker.poll() in (None, 0), outcome(worker)
        time.sleep(later())
        for worker in workers:
            worker.kill()
            worker.communicate()
        left += before < moved(replay) < end
    if is_unpaced:
        pace.unlink()
    return left


def killed_while_starting(replay: Replay, times: int, chance: random.Random) -> None:
    """Kill workers while they start: as they connect, fence others, read positions and begin their first transaction.

    That takes as long as the first of them shows, which may commit.
    """
    before, begun = moved(replay), time.monotonic()
    worker = replay.start()
    until_moved(replay, before)
    took = time.monotonic() - begun
    worker.kill()
    worker.communicate()
    for _ in range(times):
        worker = replay.start()
        time.sleep(took * chance.uniform(0.3, 1))  # before that Python has yet to load the program
        assert worker.poll() in (None, 0), outcome(worker)
        worker.kill()
        worker.communicate()


def outcome(process: subprocess.Popen[str], timeout: float = PATIENCE) -> tuple[int, dict[str, Any]]:
    """Exit code and summary of a worker."""
    try:
        out, err = process.communicate(timeout=timeout)
    except subprocess.TimeoutExpired:
        process.kill()
        out, err = process.communicate()
        raise AssertionError(f"the worker didn't end:\n{out}\n{err}") from None
    lines = out.strip().splitlines()
    return process.returncode, json.loads(lines[-1]) if lines else {"error": err}


def make_replay(
    kafka: KafkaCluster,
    folder: Path,
    source: str,
    target: str,
    *,
    ranges: Mapping[int, tuple[int, int]] | None = None,
    shards: int = 1,
    from_ms: int | None = None,
    to_ms: int | None = None,
    max_batch_bytes: int = 1_048_588,
    limits: WorkerLimits | None = None,
    access: KafkaAccess | None = None,
    run: str | None = None,
    rules: RecordRules = NO_RULES,
    compacted: tuple[str, ...] = (),
) -> Replay:
    """A replay of whole partitions, or of the given ranges, ready to be run; ``run`` has its positions already."""

    async def act(admin: KafkaAdmin) -> Assignment:
        topics = await admin.describe_topics([source, target])
        places = [TopicPartition(source, partition.id) for partition in topics[source].partitions]
        ends = await admin.stable_offsets(places)
        bounds = ranges or {place.partition: (0, ends[place]) for place in places}
        name = run or f"replay-{uuid.uuid4().hex[:8]}"
        route = TopicRoute(
            source=source,
            source_id=topics[source].id,
            target=target,
            target_id=topics[target].id,
            positions=source,
            max_batch_bytes=max_batch_bytes,
        )
        plan = Assignment(
            name=name,
            source=access or KafkaAccess(tuple(kafka.bootstrap.split(","))),
            target=access or KafkaAccess(tuple(kafka.bootstrap.split(","))),
            group=name,
            transactional_id_prefix=name,
            routes=(route,),
            slices=tuple(
                Slice(topic=0, partition=number, start=start, end=end, shard=number % shards)
                for number, (start, end) in sorted(bounds.items())
            ),
            from_ms=from_ms,
            to_ms=to_ms,
            limits=limits or WorkerLimits(stall_seconds=30),
            rules=rules,
            compacted=compacted,
        )
        if run:
            return plan
        starts = {TopicPartition(source, number): start for number, (start, _) in bounds.items()}
        deadline = time.monotonic() + PATIENCE
        while True:  # the group's coordinator may just be made
            try:
                await commit_positions(admin, name, starts)
            except KafkaUnreachableError:
                assert time.monotonic() < deadline
                await asyncio.sleep(0.2)
            else:
                return plan

    made = Replay(kafka, folder, on_kafka(kafka, act))
    made.save()
    return made


def smaller(replay: Replay, **limits: Any) -> None:
    """Change the limits of a replay's plan."""
    replay.plan = replace(replay.plan, limits=replace(replay.plan.limits, **limits))
    replay.save()


def write_secret(folder: Path, data: Mapping[str, str]) -> None:
    """Files of a Kubernetes Secret, as a pod sees them: none is ever half written."""
    folder.mkdir(parents=True, exist_ok=True)
    for name, value in data.items():
        (folder / f"{name}.new").write_bytes(base64.b64decode(value))
        (folder / f"{name}.new").rename(folder / name)
