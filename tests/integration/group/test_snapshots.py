"""Snapshots on a real Kafka and API server: taking them, rewinding to them, restoring offsets, and deletion."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from harness.integration.groups import commit, committed, delete_group, member, produce, topic
from harness.integration.replay_world import reach_phase
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.manual.guides import manifests
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key, parse
from sluice.api.reasons import Reason
from sluice.cli.group_snapshots import print_snapshots, request_snapshot
from sluice.cli.replay.create import ReplayFlags, replay_manifest
from sluice.engine.replay.rewind import steps as rewinds
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.group_snapshots import SnapshotTopic
from sluice.journal.rewind_positions import move_positions
from sluice.kafka.admin.group_offsets import OffsetAndMetadata
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube.errors import KubeError
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.warnings.warning_codes import WarningCode
from tests.integration.support.expiry import expire, gone
from tests.support.plan_warnings import texts_of


@pytest.fixture
async def here(kubeconfig: Path, forgetful: KafkaCluster) -> AsyncIterator[World]:
    """A namespace, and a topic of its name with five records, of which a group of that name has consumed two."""
    async with open_world(kubeconfig, forgetful) as made:
        made.now = made.now.replace(minute=10, second=0, microsecond=0) - timedelta(hours=3)
        await topic(made, made.namespace)
        await asyncio.to_thread(produce, forgetful, made.namespace, 5, 1357002000000)
        await consume(made, 2)
        yield made


def at(here: World, offset: int) -> dict[TopicPartition, int]:
    return {TopicPartition(here.namespace, 0): offset, TopicPartition(here.namespace, 1): 0}


async def consume(here: World, offset: int) -> None:
    await commit(here, here.namespace, at(here, offset))


async def guarded(here: World, **more: Any) -> Key:
    """The ConsumerGroup of the guide, with its first snapshot. Its start position would skip all records."""
    spec = manifests("group-snapshots.md", {"[orders]": f"[{here.namespace}]"})["ConsumerGroup/billing"]["spec"]
    key = await here.apply("ConsumerGroup", here.namespace, {**spec, "startPosition": {"from": "Latest"}, **more})
    await scanned(here, key)
    return key


async def scanned(here: World, key: Key, **later: float) -> None:
    """Scan so much later, until no snapshot is due."""
    here.now += timedelta(**later)

    async def taken() -> bool:
        try:
            await here.settle(key)
        except KafkaUnreachableError:  # the engine retries, too
            return False
        return await here.condition(key, "SnapshotsTaken") == ("True", "Ready")

    await eventually(taken)


async def stored(here: World) -> dict[str, Snapshot]:
    return await SnapshotTopic(here.admin, lambda: None).read(here.namespace, (), [here.namespace])


async def replay(here: World, name: str, **flags: Any) -> Key:
    """The ReplayJob that ``kubectl sluice replay create`` makes of these flags."""
    fields = {"source": None, "target": None, "start": None, "end": None, **flags}
    return await here.apply(
        "ReplayJob", name, replay_manifest(ReplayFlags(name=name, cluster="demo", now=here.now, **fields))["spec"]
    )


async def test_snapshots_are_taken_listed_and_used_for_rewinds_by_time_and_by_name(
    here: World, capsys: pytest.CaptureFixture[str]
) -> None:
    name, key = here.namespace, await guarded(here, snapshots={"every": "1h", "keep": 2})
    for offset in (3, 4):
        await consume(here, offset)
        await scanned(here, key, hours=1)
    await consume(here, 5)
    here.now += timedelta(minutes=1)
    asking = asyncio.create_task(request_snapshot(here.kube, parse(await here.body(key)), PATIENCE))
    while not asking.done():
        await here.settle(key)
    assert asking.result() == 0
    kept = (await here.status(key))["snapshots"]["kept"]
    assert {one: snapshot.positions for one, snapshot in (await stored(here)).items()} == {
        one: at(here, offset) for one, offset in zip(kept, (3, 4, 5), strict=True)
    }

    await here.delete(key)  # and with it all that Kubernetes knows
    here.restart_reconcilers()
    await guarded(here)
    assert (await here.status(key))["snapshots"]["kept"] == kept

    back = await reach_phase(here, await replay(here, "back", rewind=name, end="snapshot:@30m"), "Completed")
    assert await committed(here, name) == at(here, 3)
    (chosen,) = texts_of(back, WarningCode.SNAPSHOT_CHOSEN)
    assert f"{kept[0]} is used for the offsets of group {name}" in chosen
    assert chosen.endswith("it was taken 31 minutes earlier")
    await topic(here, f"{name}-again")
    ends = {"start": f"snapshot:{name}@30m", "end": f"snapshot:{kept[2]}"}
    copy = await replay(here, "copy", source=name, target=f"{name}-again", dry_run=True, **ends)
    plan = (await reach_phase(here, copy, "Planned"))["plan"]
    assert [(one["start"], one["end"]) for one in plan["partitions"]] == [(3, 5), (0, 0)]
    await print_snapshots(here.kube, parse(await here.body(key)), here.now)
    printed = capsys.readouterr().out
    assert f"saved the group's offsets as snapshot:{kept[2]}" in printed
    assert [line.split()[-1] for line in printed.splitlines()[2:]] == ["schedule", "schedule", "Rewind", "manual"]


async def test_expired_offsets_are_restored_and_a_deleted_group_is_not(here: World) -> None:
    name, key = here.namespace, await guarded(here)
    await expire(here.admin, name, {place: OffsetAndMetadata(offset) for place, offset in at(here, 2).items()}, 1)
    await gone(here.admin, name)

    async def dead() -> bool:
        return (await here.admin.describe_groups([name]))[name].state == "Dead"

    await eventually(dead)
    await scanned(here, key, seconds=15)
    assert await committed(here, name) == at(here, 2)
    assert "is restoring them" in (await here.status(key))["snapshots"]["lastLoss"]
    await delete_group(here.admin, name)
    await scanned(here, key, seconds=15)
    assert await committed(here, name) == at(here, 5)
    assert "Kafka keeps offsets for 7 days" in (await here.status(key))["snapshots"]["lastLoss"]


async def test_offsets_that_expire_after_a_forward_rewind_are_restored_to_the_rewinds_target(here: World) -> None:
    name, key = here.namespace, await guarded(here)
    here.now += timedelta(minutes=1)
    await reach_phase(here, await replay(here, "ahead", rewind=name, end="+2"), "Completed")
    await expire(here.admin, name, {place: OffsetAndMetadata(offset) for place, offset in at(here, 4).items()}, 1)
    await gone(here.admin, name)
    await scanned(here, key, seconds=15)
    assert await committed(here, name) == at(here, 4)


async def test_a_rewind_waits_for_a_member_that_joins_just_before_the_offsets_are_committed(
    here: World, forgetful: KafkaCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    name, group = here.namespace, await guarded(here)
    (snapshot,) = (await here.status(group))["snapshots"]["kept"]
    await consume(here, 4)
    with ExitStack() as members:

        async def joined_first(*args: Any) -> None:
            monkeypatch.setattr(rewinds, "move_positions", move_positions)
            await asyncio.to_thread(members.enter_context, member(forgetful, name, name))
            await move_positions(*args)

        monkeypatch.setattr(rewinds, "move_positions", joined_first)
        key = await replay(here, "back", rewind=name, end=f"snapshot:{snapshot}", wait_seconds=600)
        await reach_phase(here, key, "Pending")
        assert await committed(here, name) == at(here, 4)
    await reach_phase(here, key, "Completed")
    assert await committed(here, name) == at(here, 2)


async def test_with_confirmation_the_group_is_deleted_with_its_object_once_its_members_have_left(
    here: World, forgetful: KafkaCluster
) -> None:
    name = here.namespace
    key = await guarded(here, deletionPolicy="Delete", allowRemovalOf=name)
    assert (await here.status(key))["origin"] == "Adopted"
    with member(forgetful, name, name):
        await here.delete(key)
        waiting = (await here.reconcile(key))[key]
        assert isinstance(waiting, WaitingError)
        assert waiting.reason is Reason.GROUP_ACTIVE

    async def left() -> bool:  # a client that closes waits only five seconds for its coordinator
        return (await here.admin.describe_groups([name]))[name].empty

    await eventually(left)
    await here.settle(key)
    assert (await committed(here, name), await stored(here)) == ({}, {})
    assert await here.kube.list("sluice.dev/v1alpha1", "ConsumerGroup", name) == []
    with pytest.raises(KubeError, match="every must be between 1m and 1d"):
        await here.apply("ConsumerGroup", name, {"topics": [name], "snapshots": {"every": "7d"}})


async def test_losing_a_broker_during_a_snapshot_leaves_only_complete_snapshots(
    here: World, forgetful: KafkaCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    key, write = await guarded(here), SnapshotTopic.write
    await consume(here, 4)

    async def lost_first(*args: Any) -> None:
        monkeypatch.setattr(SnapshotTopic, "write", write)
        forgetful.kill(0)
        await write(*args)

    monkeypatch.setattr(SnapshotTopic, "write", lost_first)
    here.now += timedelta(hours=1)
    try:
        await here.settle(key)
        assert await here.condition(key, "SnapshotsTaken") == ("False", "KafkaUnreachable")
        assert len((await here.status(key))["snapshots"]["kept"]) == 1
    finally:
        forgetful.nodes[0].launch()
    await scanned(here, key, seconds=15)  # through the broker's start, while its coordinator loads
    status = (await here.status(key))["snapshots"]
    assert [(await stored(here))[name].positions for name in status["kept"]] == [at(here, 2), at(here, 4)]
    assert "lastLoss" not in status
