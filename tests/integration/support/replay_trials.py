"""Many parallel replays on one Kafka cluster, which Sluice plans and copies, checked against the rules."""

import asyncio
import gc
import random
import time
import uuid
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from harness.replay_checks.checker import differences
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import ReplayJob, parse
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.assignment import build_assignment, shard_starts
from sluice.engine.replay.clusters import ReplayClusters, worker_clusters
from sluice.engine.replay.identity import positions_of, run_name_of
from sluice.engine.replay.planning.observation import observe_replay
from sluice.engine.replay.target_settings import batch_limit
from sluice.engine.workers.listener_choice import AccessRoute, AccessRoutes
from sluice.journal.replay_positions import commit_starts
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.replay.planning.delivery import DeclaredDelivery
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.key_placement import SampledKeys, place_keys
from sluice.plan.replay.planning.topics import written_topics
from sluice.worker.assignment import Assignment, KafkaAccess
from sluice.worker.process import Worker
from tests.integration.support.replay_cases import Case, Era, code, manifest, simpler
from tests.integration.support.replay_rules import Source, Written, destination, expected, unfair
from tests.integration.support.replay_writing import Writer, open_since, source_of, target_of

_AT_ONCE = 32


@dataclass
class Outcome:
    """What became of a case; ``trouble`` says what is wrong with it."""

    case: Case
    trouble: list[str] = field(default_factory=list)
    plan: ReplayPlan | None = None
    records: int = 0
    """Records that had to be copied."""

    @property
    def unread(self) -> dict[int, int]:
        """Offsets by partition from which the plan says that nothing is read."""
        partitions = self.plan.partitions if self.plan else []
        return {one.partition: one.unread_from for one in partitions if one.unread_from is not None}

    def __str__(self) -> str:
        warnings = self.plan.warnings if self.plan else []
        return "\n  ".join([code(self.case), *self.trouble, *(f"warning of the plan: {said}" for said in warnings)])


class Trials:
    """Runs cases on a Kafka."""

    def __init__(self, kafka: KafkaCluster, folder: Path) -> None:
        self._kafka = kafka
        self._folder = folder
        self._writer = Writer(kafka)

    def run(self, cases: Sequence[Case]) -> list[Outcome]:
        """Write the sources of all cases, replay them, and compare."""
        named = {f"exact-{uuid.uuid4().hex[:10]}": case for case in cases}
        now = int(time.time()) * 1000
        years_ago = int(datetime.fromisoformat(Era.YEARS_AGO.value).timestamp()) * 1000
        times = {Era.YEARS_AGO: years_ago, Era.HOURS_AGO: now - 6 * 3_600_000, Era.NOW: now}
        eras = {name: times[case.era] for name, case in named.items()}
        return asyncio.run(self._run(named, eras))

    async def _run(self, named: Mapping[str, Case], eras: Mapping[str, int]) -> list[Outcome]:
        writer = self._writer
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(self._kafka.bootstrap.split(","))))
        try:
            writer.create(named)
            written = await writer.write(admin, named, eras)
            compacted = [name for name, case in named.items() if case.compacted]
            first = writer.settle(named, written)
            writer.compact(compacted)
            left = writer.read([source_of(name) for name in compacted])
            for name in compacted:
                written[name] = _left(written[name], left[source_of(name)])
            outcomes = {name: Outcome(case) for name, case in named.items()}
            await self._replay(admin, outcomes, eras)
            gc.unfreeze()  # what workers have frozen, each as if the process were its own
            copies = writer.read_copies(list(named))
            for name, outcome in outcomes.items():
                source = Source(source_of(name), written[name], first[name], eras[name])
                _judge(outcome, name, source, copies[name])
            await writer.forget(admin, named)
        finally:
            await admin.close()
        return list(outcomes.values())

    def close(self) -> None:
        """Let go of the Kafka, which may end then."""
        self._writer.close()

    async def _replay(self, admin: KafkaAdmin, outcomes: Mapping[str, Outcome], eras: Mapping[str, int]) -> None:
        turns = asyncio.Semaphore(_AT_ONCE)

        now = datetime.now(UTC)
        jobs = {
            name: parse(manifest(outcome.case, name, source_of(name), target_of(name), eras[name], now))
            for name, outcome in outcomes.items()
        }

        async def one(name: str, step: Callable[[KafkaAdmin, ReplayJob, Outcome], Awaitable[None]]) -> None:
            async with turns:
                try:
                    await step(admin, jobs[name], outcomes[name])
                except (ReplayError, AssertionError) as error:
                    outcomes[name].trouble.append(f"it ended with {type(error).__name__}: {error}")

        await asyncio.gather(*(one(name, partial(self._plan, now=now)) for name in outcomes))
        # The cases share their open transactions, and workers wait for these.
        await self._writer.end_open(admin, commit=True)
        await asyncio.gather(*(one(name, self._run_plan) for name in outcomes))

    async def copy(
        self,
        admin: KafkaAdmin,
        job: ReplayJob,
        outcome: Outcome,
        now: datetime,
        declared: DeclaredDelivery | None = None,
    ) -> None:
        """As the operator does it: look, plan, commit where workers begin, and run these."""
        await self._plan(admin, job, outcome, now, declared)
        await self._run_plan(admin, job, outcome)

    async def _plan(
        self,
        admin: KafkaAdmin,
        job: ReplayJob,
        outcome: Outcome,
        now: datetime,
        declared: DeclaredDelivery | None = None,
    ) -> None:
        async def source() -> KafkaAdmin:
            return admin

        observed = await _patiently(partial(observe_replay, ReplayClusters(admin, source), job, (), now, {}))
        observed = replace(observed, declared=declared or DeclaredDelivery())
        planned = plan_replay(job.spec, [observed], now)
        if planned.plan is None:
            outcome.trouble.append(f"refused: {planned.refusal}")
            return
        # Without samples of keys, the plan follows the declarations, and warns where they aren't enough.
        plan = place_keys(job.spec, planned.plan, [observed], [SampledKeys(None, dict.fromkeys(job.spec.targets))])
        # What workers are told comes out of the ledger.
        outcome.plan = ReplayPlan.model_validate(plan.manifest())

    async def _run_plan(self, admin: KafkaAdmin, job: ReplayJob, outcome: Outcome) -> None:
        case, plan = outcome.case, outcome.plan
        if plan is None:
            return
        await _patiently(partial(commit_starts, admin, lambda: None, run_name_of(job), shard_starts(job, plan)))
        limits = {topic: await batch_limit(admin, topic) for topic in written_topics(job.spec)}
        route = AccessRoute(access=KafkaAccess(tuple(self._kafka.bootstrap.split(","))), own=True)
        told = Assignment.from_json(
            build_assignment(
                job, plan, AccessRoutes([(side, route) for side in worker_clusters(job)]), limits
            ).to_json()
        )
        await asyncio.gather(*(self._work(told, shard, case.interrupted) for shard in {s.shard for s in told.slices}))
        # When the last commit is seen, which is a moment later.
        positions = await _patiently(partial(positions_of, admin, job, require_stable=True))
        for partition in plan.partitions:
            at = positions[partition.place].offset
            if at != partition.end:
                outcome.trouble.append(f"partition {partition.partition} is at {at}, and ends at {partition.end}")

    async def _work(self, told: Assignment, shard: int, deaths: int) -> None:
        """A worker to its end, after others that died at some time."""
        for _ in range(deaths):
            dying = asyncio.create_task(Worker(told, self._folder, shard).run())
            await asyncio.wait([dying], timeout=random.uniform(0.02, 0.3))  # noqa: S311
            dying.cancel()
            await asyncio.gather(dying, return_exceptions=True)
        assert await Worker(told, self._folder, shard).run() is not None


async def _patiently[T](act: Callable[[], Awaitable[T]]) -> T:
    """Again while Kafka can't be reached, as the operator does."""
    async with asyncio.timeout(PATIENCE):
        while True:
            try:
                return await act()
            except KafkaUnreachableError:
                await asyncio.sleep(0.1)


def _left(written: Sequence[Written], left: Mapping[int, Sequence[tuple[int, Content]]]) -> list[Written]:
    """Records that compaction has left, and those that no consumer could read: aborted ones, or held back ones."""
    there = {(number, offset) for number, of in left.items() for offset, _ in of}
    stable = open_since(written)
    there |= {(one.partition, one.offset) for one in written if one.offset >= stable.get(one.partition, one.offset + 1)}
    return [one for one in written if not one.committed or (one.partition, one.offset) in there]


def _judge(outcome: Outcome, name: str, source: Source, copies: dict[int, list[Content]]) -> None:
    case = outcome.case
    if outcome.trouble:
        return
    outcome.trouble += unfair(case, source, outcome.unread)
    wanted = expected(case, source, {} if outcome.trouble else outcome.unread, name)
    outcome.records = sum(map(len, wanted.values()))
    if case.partitioning == "Preserve":
        outcome.trouble += differences(copies, {number: of for number, of in wanted.items() if of})
        return
    # Order is kept from each source partition into each of the target's.
    there: dict[int, list[Content]] = defaultdict(list)
    for number, of in sorted(wanted.items()):
        for record in of:
            there[destination(case, number, record[0])].append(record)
    came_from = {repr(record): number for number, of in wanted.items() for record in of}
    sorted_by_source = {
        number: sorted(of, key=lambda record: came_from.get(repr(record), -1)) for number, of in copies.items()
    }
    outcome.trouble += differences(sorted_by_source, dict(there))


def smallest(trials: Trials, failed: Outcome, seconds: float = 240) -> Outcome:
    """The simplest case found that fails, too: all that are simpler by one step are tried side by side."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        fewer = list({code(case): case for case in simpler(failed.case) if case.valid}.values())[:60]
        still = [outcome for outcome in trials.run(fewer) if outcome.trouble] if fewer else []
        if not still:
            break
        failed = min(still, key=lambda outcome: (len(code(outcome.case)), outcome.records))
    return failed
