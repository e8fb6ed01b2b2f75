"""What the operator checks and remembers when it prepares the workers of a replay."""

from datetime import timedelta

import pytest

from sluice.engine.replay.assignment import shard_starts
from sluice.engine.runtime.errors import WaitingError
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.replay.replays import JOB, LOGIN, put_cluster, start_replay, write_records


def list_worker_uids(world):
    return [world.get(key)["metadata"]["uid"] for key in world.job.workers()]


async def reconcile_after(world, *pauses):
    for seconds in pauses:
        world.now += timedelta(seconds=seconds)
        await world.job.reconcile()
    return world.condition(JOB)[1]


async def test_each_worker_starts_its_own_partitions_at_their_own_offsets(world):
    write_records(world, 300, partitions=[1])
    for number in range(3):
        world.kafka.find_partition("source", number).move_start(10 * number, "retention")
    await start_replay(world, parallelism=2)
    job = world.resource(JOB)
    first, second, third = (TopicPartition("source", number) for number in range(3))
    assert shard_starts(job, job.status.plan) == {0: {second: 10}, 1: {first: 0, third: 20}}


async def test_a_change_that_is_withdrawn_at_the_last_moment_leaves_the_workers_alone(world):
    await start_replay(world)
    workers = list_worker_uids(world)
    world.traces.did.clear()
    world.job.edit(parallelism=3)
    world.kafka.before_request = lambda _: world.kubernetes.merge(*JOB, {"spec": {"parallelism": 1}})
    await world.job.try_reconcile()
    assert (world.traces.did, list_worker_uids(world)) == ([], workers)


async def test_new_workers_are_not_blamed_for_the_missing_pods_of_their_predecessors(world):
    await start_replay(world)
    assert await reconcile_after(world, 0, 61) == "WorkersNotStarted"
    world.job.edit(parallelism=3)
    assert await reconcile_after(world, 2, 2) == "Running"


@pytest.mark.parametrize(("offset", "reason"), [(10, "WorkersNotStarted"), (20, "Running")])
async def test_a_missing_pod_is_reported_only_after_a_minute_without_progress(world, offset, reason):
    await start_replay(world)
    world.traces.at(10, 10, 10)
    await reconcile_after(world, 5)
    world.traces.at(offset, 10, 10)
    assert await reconcile_after(world, 40, 40) == reason


async def test_a_position_that_falls_below_one_that_was_never_reported_is_lost(world):
    await start_replay(world)
    world.traces.at(10, 10, 10)
    await reconcile_after(world, 5)
    world.traces.at(50, 10, 10)
    await reconcile_after(world, 0)
    assert world.job.status["progress"]["positions"] == [10, 10, 10]
    world.traces.at(30, 10, 10)
    assert await reconcile_after(world, 0) == "PositionLost"


async def test_an_unchanged_pace_is_not_announced_and_prepares_no_workers_again(world):
    put_cluster(world, LOGIN)
    await start_replay(world, pace={"bytesPerSecond": 100_000})
    world.traces.at(100, 10, 10)
    world.traces.did.clear()
    await reconcile_after(world, *[60] * 5)
    await world.context.events.flush()
    assert not [write for write in world.writes if write.key.kind == "Event" and "pace" in write.body["note"]]
    assert world.traces.did == []


@pytest.mark.parametrize(("phase", "waits"), [("Running", True), ("Failed", False)])
async def test_workers_get_another_route_only_after_all_of_their_old_pods_have_ended(world, phase, waits):
    put_cluster(world, LOGIN)
    await start_replay(world)
    world.job.put_pod("ended", {"phase": "Failed"})
    world.job.put_pod("other", {"phase": phase})
    pods = [world.get(key) for key in world.job.list_keys("Pod")]
    world.delete(world.job.workers()[0])
    for pod in pods:  # they outlive their Job
        del pod["metadata"]["ownerReferences"]
        world.kubernetes.put(pod)
    put_cluster(world, {})
    await world.context.clusters.close()
    world.restart()

    result = await world.job.try_reconcile()

    assert (isinstance(result, WaitingError), bool(world.job.secret())) == (waits, waits)
    assert world.job.plan_of_workers().target.sasl_mechanism == ("SCRAM-SHA-512" if waits else None)
