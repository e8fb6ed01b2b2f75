"""``kubectl sluice group snapshot`` succeeds only if offsets were kept."""

import asyncio

import pytest

from harness.simulated_engine.world import World
from sluice.api.group_snapshots import SNAPSHOT_ANNOTATION
from sluice.api.objects import Key, parse
from sluice.cli.group_snapshots import request_snapshot
from tests.unit.engine.group.groups import put_group


async def run_snapshot_command(world: World, key: Key) -> int:
    """The command's exit code, with an operator that runs meanwhile."""
    command = asyncio.create_task(request_snapshot(world.context.kube, parse(world.get(key)), 60))
    while not command.done():
        await asyncio.wait([command], timeout=0.05)
        world.deliver(key)
        await world.reconcile(key)
    return command.result()


@pytest.mark.parametrize(("start", "code"), [("Earliest", 0), ("Client", 1)])
async def test_a_snapshot_without_offsets_is_no_success(
    world: World, start: str, code: int, capsys: pytest.CaptureFixture[str]
) -> None:
    key = put_group(world, snapshots=None, startPosition={"from": start})
    assert await run_snapshot_command(world, key) == code
    assert ("has no committed offsets" in capsys.readouterr().err) == bool(code)


async def test_a_share_group_that_kafka_does_not_know_yet_gets_none(
    world: World, capsys: pytest.CaptureFixture[str]
) -> None:
    key = put_group(world, snapshots=None, type="Share", topics=["later"], annotations={SNAPSHOT_ANNOTATION: "now"})
    await world.reconcile(key)
    assert (world.snapshots.records, world.condition(key, "SnapshotsTaken")) == ([], ("False", "InvalidSpec"))
    assert await run_snapshot_command(world, key) == 1
    assert "share groups have no committed offsets" in capsys.readouterr().err
