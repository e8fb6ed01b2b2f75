"""A dry run without an estimate says why it has none, and what to do."""

import asyncio
import sys
from pathlib import Path
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.engine.replay.planning import estimate
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.schema.child_process import CHILD_SLOT
from sluice.worker.dry_run import DryRunInput
from tests.support.plan_warnings import texts_of
from tests.unit.engine.replay.replays import make_replay_world

RETRY = "To estimate again, delete this ReplayJob and apply it again"


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    return make_replay_world(monkeypatch, judges_in_child=True)


async def warning(world: World) -> str:
    """The last one of a dry run that has a plan and no estimate."""
    world.job.apply(dryRun=True)
    await world.job.reconcile(2)
    assert (world.job.phase, "estimate" in world.job.status) == ("Planned", False)
    (found,) = texts_of(world.job.status, WarningCode.NO_ESTIMATE)
    assert found.endswith(RETRY)
    return str(found)


def judged_by(monkeypatch: pytest.MonkeyPatch, folder: Path, script: str) -> None:
    """Records are judged by a process that does this instead."""
    program = folder / "judge"
    program.write_text(f"#!{sys.executable}\n{script}\n")
    program.chmod(0o755)
    monkeypatch.setattr(sys, "executable", str(program))


async def test_that_judging_records_took_too_long(
    world: World, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    judged_by(monkeypatch, tmp_path, "import signal; signal.pause()")
    monkeypatch.setattr(estimate, "_SECONDS", 0.1)
    assert (
        "the trial run on a sample of the records took more than 0.1 s. Either the operator is short of CPU"
        in await warning(world)
    )
    assert [one.levelname for one in caplog.records if one.name == estimate.__name__] == ["WARNING"]


async def test_that_judging_records_failed_and_nothing_of_what_is_in_them(
    world: World, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    judged_by(monkeypatch, tmp_path, "raise SystemExit('can\\'t judge alice')")
    found = await warning(world)
    assert "the trial run on a sample of the records failed. See the operator's log" in found
    assert "alice" not in found


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the limit")
@pytest.mark.parametrize("allocation", ["bytes(300 << 20)", "mmap.mmap(-1, 300 << 20, mmap.MAP_PRIVATE)", "os.abort()"])
async def test_that_judging_records_reached_the_memory_limit(
    world: World, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, allocation: str
) -> None:
    script = f"import mmap, os; from sluice.worker import dry_run; dry_run.run_trial = lambda _: {allocation}"
    judged_by(monkeypatch, tmp_path, f"{script}; dry_run.main()")
    world.job.apply(dryRun=True)

    await world.job.reconcile(2)

    (found,) = texts_of(world.job.status, WarningCode.NO_ESTIMATE)
    assert "needed more than 256 MiB of memory" in found
    assert world.job.phase == "Planned"
    assert not CHILD_SLOT.locked()


async def test_trials_wait_for_a_compiler_and_for_each_other(monkeypatch: pytest.MonkeyPatch) -> None:
    steps = []

    async def run(_: DryRunInput) -> None:
        steps.append("start")
        await asyncio.sleep(0)
        steps.append("end")

    monkeypatch.setattr(estimate, "_run_trial_now", run)
    monkeypatch.setattr(estimate, "_SLOT_POLL_SECONDS", 0)

    with CHILD_SLOT:
        trials = asyncio.gather(*(estimate._run_trial_process(DryRunInput({}, ())) for _ in range(2)))
        await asyncio.sleep(0)
        steps.append("compiled")
    await trials

    assert steps == ["compiled", "start", "end", "start", "end"]


async def test_that_no_process_can_be_started(world: World, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(sys, "executable", str(tmp_path / "missing"))
    assert "the trial run on a sample of the records failed" in await warning(world)


async def test_that_the_source_refuses_to_be_read(world: World) -> None:
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    found = await warning(world)
    assert "the source's records can't be read: " in found
    assert "TOPIC_AUTHORIZATION_FAILED" in found


async def test_that_the_range_has_no_records_any_more(world: World) -> None:
    def delete_before_fetch(call: Any) -> None:
        if call.api != "Fetch":
            return
        for partition in range(3):
            world.kafka.delete_records("source", partition, -1)

    world.kafka.before_request = delete_before_fetch
    assert "no records were found in the range: " in await warning(world)
