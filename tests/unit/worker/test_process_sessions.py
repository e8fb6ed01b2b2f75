"""The sessions that a worker starts after a failure, and what they pass on to each other."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from harness.simulation.kafka import NewRecord
from sluice.kafka.record_errors import DeniedError, DoubtError, FencedError
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker import archive_source, process
from sluice.worker.assignment import ArchiveReading, KafkaAccess, StandbyCopy, WorkerLimits
from sluice.worker.errors import DamagedError, GaveUpError, UnreachableError
from sluice.worker.selection.record_rules import RecordRules
from tests.unit.worker.copying import SOURCE
from tests.unit.worker.target_kafka import ADDRESS, END, reach_target_kafka
from tests.unit.worker.virtual_time import in_virtual_time, start_stopwatch

COUNTS = Counts(records=7)


@pytest.fixture
def target(tmp_path, monkeypatch):
    monkeypatch.setattr(process, "gc", SimpleNamespace(freeze=lambda: None))
    monkeypatch.setattr(process, "Pipes", lambda: None)
    with reach_target_kafka(tmp_path) as target:
        target.kafka.produce(SOURCE, 0, *[NewRecord("key", "value", timestamp=1)] * END)
        yield target


def play_sessions(monkeypatch, outcomes):
    """Let each session return or raise the next outcome."""
    make = Mock(return_value=Mock(run=AsyncMock(side_effect=outcomes), counts=COUNTS))
    monkeypatch.setattr(process, "Session", make)
    return make


@pytest.mark.parametrize("version", [1, 2])
@in_virtual_time
async def test_a_worker_does_not_fence_one_that_took_over_between_two_sessions(target, tmp_path, version):
    def take_over(call):
        if call.api == "Produce":
            target.kafka.before_request = None
            target.kafka.begin("job-0")
            raise ConnectionResetError

    target.use_version(version)
    target.kafka.before_request = take_over
    with pytest.raises(FencedError):
        await process.Worker(target.plan((0,)), tmp_path, 0).run()
    assert target.count_records(0) == [0]


@in_virtual_time
async def test_a_worker_deduplicates_and_traces_its_transactions(target, tmp_path, monkeypatch):
    monkeypatch.setattr(process, "TransactionSpans", spans := Mock())
    counts = await process.Worker(target.plan((0,), rules=RecordRules(latest_per_key=True)), tmp_path, 0).run()
    assert (counts.records, target.count_records(0)) == (1, [1])
    spans.return_value.send_commit.assert_called_once()


@in_virtual_time
async def test_sessions_follow_each_other_with_pauses_until_one_completes(target, tmp_path, monkeypatch):
    play_sessions(monkeypatch, [DoubtError(), DeniedError(), False, True])
    elapsed = start_stopwatch()
    assert await process.Worker(target.plan(), tmp_path, 0).run() == COUNTS
    assert 0.25 < elapsed() < 0.5
    assert asyncio.all_tasks() == {asyncio.current_task()}


@in_virtual_time
async def test_a_worker_that_is_stopped_returns_without_a_pause(target, tmp_path):
    worker = process.Worker(target.plan(), tmp_path, 0)
    asyncio.get_running_loop().call_later(0.7, worker.stop)
    elapsed = start_stopwatch()
    assert (await worker.run(), elapsed(), target.position().offset) == (None, 0.7, END)


@in_virtual_time
async def test_a_worker_gives_up_if_no_session_makes_progress(target, tmp_path, monkeypatch):
    play_sessions(monkeypatch, [DoubtError()] * 50)
    with pytest.raises(UnreachableError):
        await process.Worker(target.plan(limits=WorkerLimits(stall_seconds=5)), tmp_path, 0).run()


@in_virtual_time
async def test_a_standbys_worker_without_partitions_only_waits(target, tmp_path):
    plan = target.plan(standby=StandbyCopy(timeline=1, map_topic_id="map", commits=(1, 1)))
    worker = process.Worker(plan, tmp_path, 1, restored=Mock())
    asyncio.get_running_loop().call_later(30, worker.stop)
    assert (await worker.run(), target.requests) == (None, [])


@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.parametrize("error", [DoubtError, DamagedError])
@in_virtual_time
async def test_batches_are_read_into_memory_after_the_target_has_found_one_damaged(
    target, tmp_path, monkeypatch, error, tls
):
    pipes = SimpleNamespace(usable=True)
    monkeypatch.setattr(process, "Pipes", lambda: pipes)
    monkeypatch.setattr(process, "KafkaSource", source := Mock())
    play_sessions(monkeypatch, [error(), True])
    plan = replace(target.plan(), source=KafkaAccess((ADDRESS,), tls=tls))
    assert await process.Worker(plan, tmp_path, 0).run() == COUNTS
    assert (pipes.usable, source.call_args.args[1]) == (tls or error is DoubtError, None if tls else pipes)


@pytest.mark.parametrize("waits_for", [None, "", "a grant"])
@in_virtual_time
async def test_a_worker_that_gives_up_reports_what_its_archive_waits_for(target, tmp_path, monkeypatch, waits_for):
    monkeypatch.setattr(archive_source, "ArchiveSource", lambda *_: SimpleNamespace(waits_for=waits_for))
    play_sessions(monkeypatch, [GaveUpError("the session's reason"), True])
    plan = target.plan(archive=None if waits_for is None else ArchiveReading("archive"))
    with pytest.raises(GaveUpError, match=f"300 s: {waits_for}" if waits_for else "the session's reason"):
        await process.Worker(plan, tmp_path, 0, grant=tmp_path, reader=AsyncMock()).run()
