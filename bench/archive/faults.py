"""The part ``faults``: faults while a writer follows mixed traffic, and then while its restore points are restored.

Workers reach broker and bucket through relays. A fault counts only if it has met a worker, and the next one waits until
work has gone on.

The part has its own broker and a versioned bucket. A librdkafka client writes plain records and transactions, aborts
three out of ten transactions, and commits offsets for three consumer groups.

Workers are killed, sometimes while they are starting, or are frozen and resumed after their replacements have started.
The relays drop responses from Kafka and from the bucket, and make the bucket hang or break its connections. The broker
is also frozen and killed. Workers commit at least five times per second, so that many faults coincide with a commit. A
restore worker reads far ahead, so each bucket fault starts together with a new worker.

Every archive commit is compared with the source, and the archive is verified. The newest restore point is restored, and
then earlier ones until all faults have been injected. librdkafka reads each restored record, and each group's
translated offset must point to the same record as before.
"""

import asyncio
import os
import random
import signal
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from bench.archive.fault_checks import (
    CommittedReads,
    check_commits,
    check_restore,
    list_group_offsets,
    read_committed,
)
from bench.archive.faulty_relay import FaultyRelay
from bench.archive.programs import PATIENCE_SECONDS, MeasuredProgram
from bench.archive.scene import ArchiveServers, BenchArchive, BenchRestore
from bench.archive.traffic import MixedTraffic
from bench.common import until
from harness.processes.lifecycle import free_port
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.object_store import S3Access
from harness.simulation.bucket import make_root_key
from harness.simulation.filled_archive import replace_file
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import open_store, read_clock_ms
from sluice.archive.upkeep.verify import verify_archive
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.archive.commits import ArchiveCommit
from sluice.worker.assignment import WorkerLimits
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates

_PARTITIONS: Final = (3, 2)
_COMMIT_SECONDS: Final = 0.2
_LIMITS: Final = WorkerLimits(transaction_ms=150)


class ArchiveFault(StrEnum):
    """The kinds of faults."""

    KILL = "worker killed"
    KILL_AT_START = "worker killed as it starts"
    ZOMBIE = "worker frozen, and woken beside its successor"
    KAFKA_ANSWER = "answer of Kafka lost"
    BUCKET_ANSWER = "answer of the bucket lost"
    BUCKET_REFUSES = "bucket breaks all connections"
    BUCKET_SILENT = "bucket silent"
    BROKER_FROZEN = "broker frozen"
    BROKER_KILLED = "broker killed"


USUAL_MIX: Final = {
    ArchiveFault.KILL: 24,
    ArchiveFault.KILL_AT_START: 14,
    ArchiveFault.ZOMBIE: 20,
    ArchiveFault.KAFKA_ANSWER: 40,
    ArchiveFault.BUCKET_ANSWER: 22,
    ArchiveFault.BUCKET_REFUSES: 10,
    ArchiveFault.BUCKET_SILENT: 8,
    ArchiveFault.BROKER_FROZEN: 10,
    ArchiveFault.BROKER_KILLED: 2,
}
"""The number of faults of each kind while archiving, and again while restoring."""


@dataclass
class FaultsResult:
    """The faults by kind, what was compared, and a sentence for each violation."""

    seed: int
    while_archiving: Counter[ArchiveFault] = field(default_factory=Counter)
    while_restoring: Counter[ArchiveFault] = field(default_factory=Counter)
    compared: Counter[str] = field(default_factory=Counter)
    violations: list[str] = field(default_factory=list)


@dataclass
class TroubledWorkers:
    """The processes of one writer or restore, of which Kubernetes would keep one running.

    ``read_progress`` returns a number that grows as they work, or None once they are done. ``loads_ahead``: a worker
    reads the bucket mostly as it starts, so faults of the bucket begin with a new one.
    """

    start: Callable[[], MeasuredProgram]
    read_progress: Callable[[], Awaitable[int | None]]
    violations: list[str]
    loads_ahead: bool = False
    running: list[MeasuredProgram] = field(default_factory=list)

    def __enter__(self) -> TroubledWorkers:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> bool:
        """Kill all, and return whether one ran."""
        self._collect_ended()
        killed, self.running = self.running, []
        for worker in killed:
            worker.kill()
        return bool(killed)

    def add(self) -> MeasuredProgram:
        """Start another."""
        self.running.append(self.start())
        return self.running[-1]

    async def keep_running_until(self, condition: Callable[[int], object]) -> bool:
        """Wait until ``condition`` holds, which gets the progress since this call. False if they are done before."""
        before = None
        async with asyncio.timeout(PATIENCE_SECONDS):
            while True:
                self._collect_ended()
                with suppress(KafkaUnreachableError):  # the broker is starting
                    if (progress := await self.read_progress()) is None:
                        return False
                    before = progress if before is None else before
                    if condition(progress - before):
                        return True
                if not self.running:
                    self.add()
                await asyncio.sleep(0.03)

    async def await_progress(self) -> bool:
        """Wait until they have committed more. False if they are done."""
        return await self.keep_running_until(lambda progress: progress > 0)

    def _collect_ended(self) -> None:
        """A worker may be fenced by a request of a killed one, which arrives late."""
        for worker in [one for one in self.running if one.poll() is not None]:
            self.running.remove(worker)
            if worker.poll() not in (ExitCode.DONE, ExitCode.FENCED):
                self.violations.append(worker.explain_exit())


@dataclass
class FaultMaker:
    """Makes faults, one at a time."""

    kafka: KafkaCluster
    to_kafka: FaultyRelay
    to_bucket: FaultyRelay
    chance: random.Random

    async def make_faults(
        self,
        workers: TroubledWorkers,
        left: list[ArchiveFault],
    ) -> Counter[ArchiveFault]:
        """Make faults and take them from ``left``, until there are none, or the workers are done."""
        made: Counter[ArchiveFault] = Counter()
        while left and await workers.await_progress():
            await asyncio.sleep(self.chance.uniform(0, _COMMIT_SECONDS))
            if await self._make_fault(left[-1], workers):
                made[left.pop()] += 1
        return made

    async def _make_fault(self, fault: ArchiveFault, workers: TroubledWorkers) -> bool:
        """Return whether the fault has affected a worker."""
        match fault:
            case ArchiveFault.KILL:
                return workers.kill()
            case ArchiveFault.KILL_AT_START:
                workers.kill()
                connections = self.to_kafka.connections
                await workers.keep_running_until(lambda _: self.to_kafka.connections > connections)
                await asyncio.sleep(self.chance.uniform(0, 0.15))
                return workers.kill()
            case ArchiveFault.ZOMBIE:
                return await self._make_zombie(workers)
            case ArchiveFault.KAFKA_ANSWER:
                self.to_kafka.lose_answer(b"", self.chance.randrange(12))
                return await self._await_hit(self.to_kafka, workers)
            case ArchiveFault.BROKER_FROZEN | ArchiveFault.BROKER_KILLED:
                await self._stop_broker(kills=fault is ArchiveFault.BROKER_KILLED)
                return bool(workers.running)
            case _:
                return await self._disturb_bucket(fault, workers)

    async def _make_zombie(self, workers: TroubledWorkers) -> bool:
        frozen = [worker for worker in workers.running if worker.poll() is None]
        for worker in frozen:
            worker.send_signal(signal.SIGSTOP)
        await asyncio.sleep(0.05)  # a commit that is on its way isn't the successor's
        workers.add()
        await workers.await_progress()
        for worker in frozen:
            worker.send_signal(signal.SIGCONT)
        await workers.keep_running_until(lambda _: len(workers.running) <= 1)
        return bool(frozen)

    async def _disturb_bucket(self, fault: ArchiveFault, workers: TroubledWorkers) -> bool:
        if workers.loads_ahead:
            workers.kill()
        if fault is ArchiveFault.BUCKET_ANSWER:
            writes = rb"PUT \S+/commits/", rb"PUT \S+/packs/"
            self.to_bucket.lose_answer(b"GET " if workers.loads_ahead else self.chance.choice(writes))
            return await self._await_hit(self.to_bucket, workers)
        if fault is ArchiveFault.BUCKET_REFUSES:
            self.to_bucket.refuses = True
        else:
            self.to_bucket.cut()
        return await self._await_hit(self.to_bucket, workers, self.chance.uniform(0.2, 1.5))

    async def _await_hit(self, relay: FaultyRelay, workers: TroubledWorkers, lasting: float = 0) -> bool:
        has_hit = await workers.keep_running_until(lambda _: relay.has_hit)
        await asyncio.sleep(lasting)
        relay.end_faults()
        return has_hit

    async def _stop_broker(self, *, kills: bool) -> None:
        if kills:
            self.kafka.kill(0)
            await asyncio.to_thread(self.kafka.start, 0)
        elif (process := self.kafka.nodes[0].process) is not None:
            os.kill(process.pid, signal.SIGSTOP)
            await asyncio.sleep(self.chance.uniform(0.2, 1))
            os.kill(process.pid, signal.SIGCONT)


@dataclass
class FaultyCampaign:
    """One archive under faults, and its restores. ``restore_seconds`` is the pace of each restore without faults."""

    servers: ArchiveServers
    maker: FaultMaker
    mix: Mapping[ArchiveFault, int]
    restore_seconds: float
    result: FaultsResult

    async def run(self) -> None:
        """Archive and restore, and note all in ``result``."""
        servers, result, chance = self.servers, self.result, self.maker.chance
        bucket, endpoint = servers.s3.create_bucket(locked=True), f"http://127.0.0.1:{self.maker.to_bucket.port}"
        async with servers.make_topics(*_PARTITIONS) as topics:
            archive = await BenchArchive.create(
                servers, bucket, topics, endpoint=endpoint, commit_seconds=_COMMIT_SECONDS
            )
            shape = {topic.name: len(topic.partitions) for topic in topics}
            traffic = MixedTraffic(servers.plain.bootstrap, shape, random.Random(chance.random()))  # noqa: S311
            await self._archive(archive, traffic)
            source = read_committed(servers.plain.bootstrap, list(shape))
        result.violations += check_commits(archive.commits, source, traffic)
        repository = await ArchiveRepository.open(open_store(servers.locate(bucket, endpoint)), make_root_key())
        result.violations += map(str, (await verify_archive(repository)).findings)
        points = [commit for commit in archive.commits if commit.point]
        result.compared.update(points=len(points), transactions=traffic.commits, aborts=traffic.aborts)
        left = self._shuffle_faults()
        await self._restore(archive, points[-1], left, source, traffic, is_newest=True)
        while left:
            await self._restore(archive, chance.choice(points[len(points) // 2 :]), left, source, traffic)

    def _shuffle_faults(self) -> list[ArchiveFault]:
        faults = list(Counter(self.mix).elements())
        self.maker.chance.shuffle(faults)
        return faults

    async def _archive(self, archive: BenchArchive, traffic: MixedTraffic) -> None:
        """Make all faults, stop the traffic, and wait for a point after that."""

        async def count_commits() -> int:
            await archive.read_new_commits()
            return sum(bool(commit.chunks or commit.point) for commit in archive.commits)

        writing = asyncio.create_task(asyncio.to_thread(traffic.run))
        with TroubledWorkers(archive.start_writer, count_commits, self.result.violations) as writers:
            try:
                self.result.while_archiving += await self.maker.make_faults(writers, self._shuffle_faults())
            finally:
                traffic.stop.set()
                await writing
            ended_ms = read_clock_ms()
            await writers.keep_running_until(
                lambda _: any(commit.point and commit.point.time_ms > ended_ms for commit in archive.commits)
            )

    async def _restore(
        self,
        archive: BenchArchive,
        commit: ArchiveCommit,
        faults: list[ArchiveFault],
        source: CommittedReads,
        traffic: MixedTraffic,
        *,
        is_newest: bool = False,
    ) -> None:
        """Restore a point under some of ``faults``, and compare. The newest has to have all that Kafka has."""
        servers, result, point = self.servers, self.result, commit.point
        assert point is not None
        rates = Rates(records=max(1, sum(map(len, source.values())) / self.restore_seconds))
        async with servers.make_topics(*(len(topic.ends) for topic in point.topics)) as new, servers.connect() as admin:
            targets = {topic.topic_id: target for topic, target in zip(point.topics, new, strict=True)}
            restore = await BenchRestore.plan(servers, archive, commit, targets, _LIMITS, rates)
            progress = partial(_read_restored, admin, restore)
            with TroubledWorkers(restore.start_worker, progress, result.violations, loads_ahead=True) as workers:
                result.while_restoring += await self.maker.make_faults(workers, faults)
                replace_file(restore.folder / "pace.json", Rates().to_json().encode())
                await workers.keep_running_until(lambda _: False)
            await until(partial(_has_ended_transactions, admin, restore))
            positions = await read_positions(admin, restore.assignment.group)
            target = read_committed(servers.plain.bootstrap, [topic.name for topic in new])
        offsets = list_group_offsets(point, traffic.groups)
        result.violations += check_restore(restore, offsets, positions, source, target)
        restored = sum(map(len, target.values()))
        if is_newest and (restored, offsets) != (sum(map(len, source.values())), traffic.last_offsets):
            result.violations.append("the last restore point lacks records, or has other offsets than the groups")
        result.compared.update(restores=1, records=restored, group_offsets=len(offsets))


async def _read_restored(admin: KafkaAdmin, restore: BenchRestore) -> int | None:
    """The sum of a restore's positions, or None if all are at their ends."""
    done = sum(position.offset for position in (await read_positions(admin, restore.assignment.group)).values())
    return None if done == sum(one.end for one in restore.assignment.slices) else done


async def _has_ended_transactions(admin: KafkaAdmin, restore: BenchRestore) -> bool:
    places = list(restore.slices)
    return await admin.stable_offsets(places) == await admin.latest_offsets(places)


def run_faults(
    folder: Path, s3: S3Access, seed: int, mix: Mapping[ArchiveFault, int], restore_seconds: float = 40
) -> FaultsResult:
    """Start a broker in ``folder``, and make the faults of ``mix`` in an order that ``seed`` decides."""
    port, result = free_port(), FaultsResult(seed)
    config = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}
    with (
        start_cluster(folder / "kafka", config=config, tls=True, advertised={"TLS": port}) as kafka,
        FaultyRelay(port, kafka.nodes[0].ports["TLS"]) as to_kafka,
        FaultyRelay(free_port(), urlsplit(s3.endpoint).port or 80) as to_bucket,
    ):
        servers = ArchiveServers.describe(folder, kafka, s3)
        servers = replace(servers, tls=replace(servers.tls, bootstrap=f"127.0.0.1:{port}"))
        maker = FaultMaker(kafka, to_kafka, to_bucket, random.Random(seed))  # noqa: S311 - it has to be repeatable
        asyncio.run(FaultyCampaign(servers, maker, mix, restore_seconds, result).run())
    return result
