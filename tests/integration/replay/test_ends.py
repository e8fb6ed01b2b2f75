"""ReplayJobs that fail, and what they leave behind, on a real API server and a real Kafka."""

import asyncio
import contextlib
import json
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import KafkaException

from harness.integration.groups import delete_group
from harness.integration.replay import fill, make_replay, producer, read_back
from harness.integration.replay_world import acls, apply, job_of, reach_phase, run_of, started, topics
from harness.integration.waiting import eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.ledger import Ledger, LedgerState
from sluice.journal.replay_positions import commit_starts, read_positions, recommit_positions
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.replay_positions import ShardTransactions, transactional_id
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition


async def fail_job(here: World, key: Key, code: str, sentence: str) -> None:
    """Kubernetes gives up: as the Job controller and the kubelet would show it."""
    name, job = await job_of(here, key)
    assert job is not None
    now = "2026-11-24T00:00:00Z"
    # Written by controllers that this API server hasn't; only what is read matters.
    body = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": f"{name}-0-x",
            "namespace": here.namespace,
            "labels": {"batch.kubernetes.io/job-name": name},
        },
        "spec": {"containers": [{"name": "worker", "image": "none"}], "automountServiceAccountToken": False},
    }
    await here.kube.create(body)
    ended = {
        "exitCode": 12,
        "finishedAt": now,
        "message": json.dumps({"result": "failed", "code": code, "error": sentence}),
    }
    container = {
        "name": "worker",
        "image": "none",
        "imageID": "",
        "ready": False,
        "restartCount": 0,
        "state": {"terminated": ended},
    }
    await here.kube.patch(
        "v1",
        "Pod",
        here.namespace,
        f"{name}-0-x",
        {"status": {"phase": "Failed", "containerStatuses": [container]}},
        subresource="status",
    )
    conditions = [
        {"type": type_, "status": "True", "reason": "PodFailurePolicy", "message": "…", "lastTransitionTime": now}
        for type_ in ("FailureTarget", "Failed")
    ]
    await here.kube.patch(
        "batch/v1",
        "Job",
        here.namespace,
        name,
        {"status": {"startTime": now, "conditions": conditions}},
        subresource="status",
    )


@pytest.mark.parametrize(("code", "reason"), [("RANGE_LOST", "RangeLost"), ("REFUSED", "WorkerFailed")])
async def test_the_workers_termination_message_becomes_the_condition(
    here: World, guarded: KafkaCluster, code: str, reason: str
) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 10)
    key = await apply(here, source, target)
    await started(here, key)
    _, name = run_of(here, key)
    await fail_job(here, key, code, "offsets 0 to 9 are gone")
    status = await reach_phase(here, key, "Failed")
    assert await here.condition(key, "Stalled") == ("True", reason)
    assert "offsets 0 to 9 are gone" in next(c["message"] for c in status["conditions"] if c["type"] == "Failed")
    await here.settle(key)
    await eventually_equals(lambda: acls(here.admin, name), set())
    entry = await Ledger(here.admin, lambda: None).read(run_of(here, key)[0])
    assert entry is not None
    assert entry.state is LedgerState.STARTED


async def test_a_replay_that_loses_its_position_fails_and_never_starts_over(
    outside: World, kafka: KafkaCluster
) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    key = await apply(outside, source, target)
    await started(outside, key)
    await delete_group(outside.admin, run_of(outside, key)[1])
    outside.restart_reconcilers("ReplayJob")
    await reach_phase(outside, key, "Failed")
    assert await outside.condition(key, "Failed") == ("True", "PositionLost")


async def test_start_positions_from_a_delayed_previous_leader_do_not_overwrite_a_workers_progress(
    outside: World, kafka: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A previous leader is held up for as long as it takes, between any two of its requests."""
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 100)
    place = TopicPartition(source, 0)
    for number, step in enumerate(("start", "commit_positions", "end")):
        run = f"late-{number}-{outside.namespace}"

        original = getattr(ShardTransactions, step)

        async def held_up(self: ShardTransactions, *args: Any, original: Any = original, run: str = run) -> Any:
            monkeypatch.undo()
            await commit_starts(outside.admin, lambda: None, run, {0: {place: 0}})
            replay = await asyncio.to_thread(make_replay, kafka, tmp_path / run, source, target, run=run)
            assert (await asyncio.to_thread(replay.run))[0] == 0
            return await original(self, *args)

        monkeypatch.setattr(ShardTransactions, step, held_up)
        with contextlib.suppress(KafkaUnreachableError):
            await commit_starts(outside.admin, lambda: None, run, {0: {place: 0}})
        position = (await read_positions(outside.admin, run))[place]
        assert (position.offset, position.counts.records) == (100, 100), step


async def test_start_positions_are_readable_as_soon_as_they_are_committed(outside: World, kafka: KafkaCluster) -> None:
    source, _ = await topics(outside, 4)
    run, places = f"starts-{outside.namespace}", [TopicPartition(source, number) for number in range(4)]
    await recommit_positions(
        outside.admin, run, {places[1]: CommittedPosition(offset=77, counts=Counts(records=7, bytes=700))}
    )
    shards = {0: {places[0]: 5, places[1]: 5}, 1: {places[2]: 6, places[3]: 0}}
    await commit_starts(outside.admin, lambda: None, run, shards)
    found = await read_positions(outside.admin, run)
    assert found == {
        places[0]: CommittedPosition(offset=5),
        places[1]: CommittedPosition(offset=77, counts=Counts(records=7, bytes=700)),
        places[2]: CommittedPosition(offset=6),
        places[3]: CommittedPosition(offset=0),
    }
    await commit_starts(outside.admin, lambda: None, run, shards)
    assert await read_positions(outside.admin, run) == found


@pytest.mark.parametrize("how", ["deadline", "deleted"])
async def test_a_transaction_that_a_worker_leaves_open_blocks_no_consumer(
    outside: World, kafka: KafkaCluster, how: str
) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    key = await apply(outside, source, target, activeDeadlineSeconds=60)
    await started(outside, key)
    worker = producer(kafka, **{"transactional.id": transactional_id(run_of(outside, key)[1], 0)})
    await asyncio.to_thread(worker.init_transactions, 30)
    worker.begin_transaction()
    worker.produce(target, value=b"half", partition=0)
    await asyncio.to_thread(worker.flush, PATIENCE)
    place = TopicPartition(target, 0)
    assert await outside.admin.stable_offsets([place]) == {place: 0}
    if how == "deadline":
        outside.now += timedelta(seconds=61)
        await reach_phase(outside, key, "Failed")
    else:
        await outside.delete(key)
    await outside.settle(key)
    assert await outside.admin.stable_offsets([place]) == await outside.admin.latest_offsets([place])
    with pytest.raises(KafkaException):
        await asyncio.to_thread(worker.commit_transaction, 30)
    assert await asyncio.to_thread(read_back, kafka, target) == {}


async def test_a_replay_fails_at_its_deadline_and_is_deleted_after_its_time_to_live(
    outside: World, kafka: KafkaCluster
) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    key = await apply(outside, source, target, activeDeadlineSeconds=60, ttlSecondsAfterFinished=5)
    await started(outside, key)
    outside.now += timedelta(seconds=61)
    await reach_phase(outside, key, "Failed")
    assert await outside.condition(key, "Failed") == ("True", "DeadlineExceeded")
    await outside.settle(key)
    outside.now += timedelta(seconds=6)
    outcome = (await outside.reconcile(key))[key]
    assert isinstance(outcome, Outcome)
    await outside.watch()
    assert outside.index.get(key) is None
