"""Suspended replays whose positions expire or are reset, and the operator's refresh that prevents the expiry.

Nothing waits for `offsets.retention.minutes`: positions are committed again, as they are, by the request of clients of
before Kafka 2.1, which says how long they are to be kept. Kafka removes them as it does all others.
"""

import asyncio
import subprocess
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path

import pytest

from harness.integration.replay import outcome
from harness.integration.replay_world import apply, pod, reach_phase, run_of, started
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, java
from sluice.api.objects import Key
from sluice.journal.replay_positions import read_offsets
from tests.integration.support.expiry import expire, gone
from tests.integration.support.replay_midway import COUNT, annotate, begun, in_the_middle, stopped, whole


@pytest.fixture
async def there(kubeconfig: Path, forgetful: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with that cluster."""
    async with open_world(kubeconfig, forgetful) as made:
        yield made


async def suspended(here: World, kafka: KafkaCluster, folder: Path) -> tuple[Key, str, str]:
    """A replay that was suspended in the middle, whose worker has stopped."""
    key, replay, source, target = await begun(here, kafka, folder)
    worker = await in_the_middle(replay)
    await annotate(here, key, "suspend", "one")
    await here.settle(key)
    worker.terminate()
    await asyncio.to_thread(outcome, worker)
    await reach_phase(here, key, "Suspended")
    await here.settle(key)
    return key, source, target


async def test_a_replay_fails_if_its_positions_expire_and_the_documented_steps_copy_the_rest(
    there: World, forgetful: KafkaCluster, tmp_path: Path
) -> None:
    """See "PositionLost" in docs/troubleshooting/replays.md."""
    key, source, target = await suspended(there, forgetful, tmp_path / "one")
    copied, (_, group) = await whole(forgetful, target), run_of(there, key)
    assert 0 < len(copied) < COUNT
    await expire(there.admin, group, await read_offsets(there.admin, group), 1)
    await gone(there.admin, group)
    await annotate(there, key, "resume", "two")
    status = await reach_phase(there, key, "Failed", restart=True)
    assert await there.condition(key, "Failed") == ("True", "PositionLost")
    assert "partition 0 no longer exists: it expired, or someone reset" in status["conditions"][0]["message"]
    assert await stopped(there, key)
    await there.delete(key)
    await there.settle(key)
    again = await apply(there, source, target)
    await reach_phase(there, again, "Failed", restart=True)
    assert await there.condition(again, "Failed") == ("True", "PositionLost")
    assert await whole(forgetful, target) == copied
    (frozen,), (reached,) = status["plan"]["partitions"], status["progress"]["positions"]
    left = {"partition": 0, "from": {"offset": reached}, "to": {"offset": frozen["end"]}}
    await there.delete(again)
    await there.settle(again)
    remaining = {"topic": source, "range": {"partitions": [0], "overrides": [left]}}
    rest = await there.apply(
        "ReplayJob", again.name, {"runId": "rest", "source": remaining, "target": {"topic": target}}
    )
    await started(there, rest)
    code, summary = await asyncio.to_thread((await pod(there, rest, tmp_path / "two", forgetful)).run)
    assert (code, summary["records"]) == (0, COUNT - len(copied)), summary
    await reach_phase(there, rest, "Completed")
    assert await whole(forgetful, target) == await whole(forgetful, source)


async def test_a_replay_fails_instead_of_skipping_records_when_all_groups_offsets_are_reset(
    there: World, forgetful: KafkaCluster, tmp_path: Path
) -> None:
    key, _, target = await suspended(there, forgetful, tmp_path / "one")
    copied, reached = await whole(forgetful, target), (await there.status(key))["progress"]["positions"]
    tool = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
    reset = ["--reset-offsets", "--all-groups", "--all-topics", "--to-latest", "--execute"]
    command = [*java(forgetful.version), tool, "--bootstrap-server", forgetful.bootstrap, *reset]
    done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)
    assert run_of(there, key)[1] in done.stdout, done
    await annotate(there, key, "resume", "two")
    status = await reach_phase(there, key, "Failed")
    assert await there.condition(key, "Failed") == ("True", "PositionLost")
    assert status["progress"]["positions"] == reached
    assert await whole(forgetful, target) == copied


async def test_a_running_operator_keeps_the_positions_of_a_suspended_replay_from_expiring(
    there: World, forgetful: KafkaCluster, tmp_path: Path
) -> None:
    key, source, target = await suspended(there, forgetful, tmp_path / "one")
    _, group = run_of(there, key)
    copied = await read_offsets(there.admin, group)
    for name in (group, other := f"{group}-other"):
        await expire(there.admin, name, copied, 10_000)
    places = await read_offsets(there.admin, group)  # without the leader's epoch, which the old request doesn't know
    there.now += timedelta(minutes=11)
    await there.settle(key)
    await gone(there.admin, other)  # which was committed later
    assert await read_offsets(there.admin, group) == places
    await annotate(there, key, "resume", "two")
    await reach_phase(there, key, "Running")
    code, summary = await asyncio.to_thread((await pod(there, key, tmp_path / "two", forgetful)).run)
    assert (code, summary["records"]) == (0, COUNT), summary
    await reach_phase(there, key, "Completed")
    assert await whole(forgetful, target) == await whole(forgetful, source)
