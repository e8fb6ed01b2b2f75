"""Several topics in one ReplayJob with a changing number of workers, on a broker that enforces ACLs."""

import asyncio
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest

from harness.integration.replay import Replay, fill, moved, outcome, read_back, records, smaller, until_moved
from harness.integration.replay_world import (
    Deaths,
    acls,
    apply,
    job_of,
    pod,
    reach_phase,
    run_of,
    started,
    topics,
)
from harness.integration.waiting import eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from tests.integration.support.replay_midway import in_the_middle

COUNT = 10_000
"""Records of each source."""


async def shop(here: World, guarded: KafkaCluster, **spec: Any) -> tuple[Key, dict[str, str]]:
    """A replay of two topics of two partitions, and where each of them goes."""
    made = [await topics(here, 2, prefix=prefix) for prefix in ("orders", "payments")]
    for source, _ in made:
        await asyncio.to_thread(fill, guarded, source, COUNT, 2)
    pairs = dict(made)
    key = await here.apply(
        "ReplayJob",
        "shop",
        {
            "source": {"topics": [{"topic": source} for source in pairs]},
            "target": {"topics": [{"source": source, "topic": target} for source, target in pairs.items()]},
            **spec,
        },
    )
    return key, pairs


async def same(guarded: KafkaCluster, pairs: dict[str, str]) -> None:
    """Each target has what its source has, in its order, and nothing else."""
    for source, target in pairs.items():
        read, copied = [records(await asyncio.to_thread(read_back, guarded, topic)) for topic in (source, target)]
        assert sum(map(len, read.values())) == COUNT
        assert copied == read


async def test_all_topics_are_copied_once_by_workers_that_have_acls_for_only_those_topics(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    key, pairs = await shop(here, guarded, parallelism=2)
    status = await started(here, key, restart=True)
    assert [(t["source"], t["target"], t["offsets"]) for t in status["plan"]["topics"]] == [
        (source, target, COUNT) for source, target in pairs.items()
    ]

    async def list_permissions() -> set[tuple[str, str]]:
        found = await acls(here.admin, run_of(here, key)[1])
        return {(acl.name, acl.operation) for acl in found if acl.resource == "Topic"}

    allowed = {
        *((source, operation) for source in pairs for operation in ("Read", "Describe")),
        *((target, operation) for target in pairs.values() for operation in ("Write", "Describe")),
    }
    await eventually_equals(list_permissions, allowed)
    replay: Replay = await pod(here, key, tmp_path, guarded)
    smaller(replay, transaction_bytes=20_000, buffer_bytes=30_000, fetch_bytes=20_000)
    killed = await in_the_middle(replay)
    killed.kill()
    await asyncio.to_thread(killed.communicate)
    smaller(replay, transaction_bytes=2**20, buffer_bytes=2**20, fetch_bytes=2**20)
    workers = [replay.start(shard) for shard in (0, 1)]
    for worker in workers:
        code, summary = await asyncio.to_thread(outcome, worker)
        assert code == ExitCode.DONE, summary
    status = await reach_phase(here, key, "Completed", restart=True)
    assert status["progress"]["records"] == 2 * COUNT
    await same(guarded, pairs)


async def test_the_number_of_workers_can_change_midway_even_across_operator_restarts(
    here: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def begin(workers: int, rates: Rates) -> list[tuple[Replay, subprocess.Popen[str]]]:
        """All workers, of which one has committed something."""
        replay = await pod(here, key, tmp_path / str(workers), guarded)
        replay.limit(rates)
        before = await asyncio.to_thread(moved, replay)
        begun = [(replay, replay.start(shard)) for shard in range(workers)]
        await asyncio.to_thread(until_moved, replay, before)
        return begun

    key, pairs = await shop(here, guarded)
    await started(here, key)
    spec = (await here.body(key))["spec"]
    slow = Rates(records=100)  # so that all are in the middle, however long operators take
    previous = await begin(1, slow)
    deaths = Deaths(here, key, monkeypatch)
    for workers, rates in ((3, slow), (2, Rates())):
        await here.apply("ReplayJob", key.name, {**spec, "parallelism": workers})

        async def changed(_: dict[str, Any], wanted: int = workers) -> bool:
            job = (await job_of(here, key))[1]
            return job is not None and bool(job["spec"]["completions"] == wanted)

        assert await deaths.go_on(changed) >= 5  # the ledger, two deletions, the handing over, and what is made anew
        previous[0][0].limit(Rates())  # whoever may write now finds that it may not
        for _, worker in previous:
            assert (await asyncio.to_thread(outcome, worker))[0] == ExitCode.FENCED
        # So is who comes back later with what it was told then.
        assert (await asyncio.to_thread(previous[0][0].run))[0] == ExitCode.FENCED
        previous = await begin(workers, rates)
    for _, worker in previous:
        code, summary = await asyncio.to_thread(outcome, worker)
        assert code == ExitCode.DONE, summary
    status = await reach_phase(here, key, "Completed", restart=True)
    assert status["progress"]["records"] == 2 * COUNT
    assert status["plan"]["sharing"]["epoch"] == 2
    await same(guarded, pairs)


async def test_one_worker_with_little_memory_copies_a_thousand_partitions(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1000)
    await asyncio.to_thread(fill, guarded, source, COUNT, 1000)
    key = await apply(here, source, target)
    assert len((await started(here, key))["plan"]["partitions"]) == 1000
    worker = (await pod(here, key, tmp_path, guarded)).start()
    most = await asyncio.to_thread(peak, worker)
    code, summary = await asyncio.to_thread(outcome, worker)
    assert (code, summary["records"]) == (ExitCode.DONE, COUNT), summary
    assert most < 200 * 2**20
    assert (await reach_phase(here, key, "Completed"))["progress"]["records"] == COUNT
    read, copied = [records(await asyncio.to_thread(read_back, guarded, topic)) for topic in (target, source)]
    assert copied == read


async def test_all_records_are_readable_in_the_target_as_soon_as_the_replay_is_completed(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    """Readers learn of a commit one partition after the other, and of positions at any time among them."""
    for number in range(3):
        source, target = await topics(here, 100, prefix=f"{number}-")
        await asyncio.to_thread(fill, guarded, source, 1000, 100)
        read = records(await asyncio.to_thread(read_back, guarded, source))
        key = await apply(here, source, target, name=f"replay-{number}")
        await started(here, key)
        worker = (await pod(here, key, tmp_path / str(number), guarded)).start()
        async with asyncio.timeout(PATIENCE):
            while (await here.status(key))["phase"] != "Completed":
                await here.settle(key)
        assert records(await asyncio.to_thread(read_back, guarded, target)) == read
        assert (await asyncio.to_thread(outcome, worker))[0] == ExitCode.DONE


def peak(worker: subprocess.Popen[str]) -> int:
    """The most memory that a process has, in bytes, until it ends."""
    most = 0
    while worker.poll() is None:
        status = Path(f"/proc/{worker.pid}/status").read_text()
        most = max([most, *(int(line.split()[1]) * 1024 for line in status.splitlines() if line.startswith("VmHWM"))])
        time.sleep(0.05)
    return most
