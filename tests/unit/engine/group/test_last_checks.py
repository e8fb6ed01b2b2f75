"""Changes that arrive while Sluice is about to delete a consumer group or to overwrite its offsets."""

from collections.abc import Awaitable, Callable
from datetime import timedelta
from functools import partial

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from tests.unit.engine.group.groups import A, commit, make_snapshot_world, put_group
from tests.unit.engine.group.stopped_groups import READ, put_expired_group
from tests.unit.engine.last_checks import DestructiveAct, list_unnoticed, reconcile_once

GROUP = Key("ConsumerGroup", "ns", "g")


async def delete_group_object() -> World:
    world = make_snapshot_world()
    await world.settle(put_group(world, deletionPolicy="Delete"))
    world.delete(GROUP)
    return world


DELETION = DestructiveAct(
    prepare=delete_group_object, run=partial(reconcile_once, GROUP), is_done=lambda world: "g" not in world.offsets
)


async def test_retain_saves_a_group_until_its_object_is_read_just_before_the_deletion() -> None:
    def retain(world: World) -> None:
        world.kubernetes.merge(*GROUP, {"spec": {"deletionPolicy": "Retain"}})

    assert await list_unnoticed(DELETION, retain) == ["get ConsumerGroup"]


async def test_a_consumer_that_joins_at_any_time_saves_its_group() -> None:
    assert await list_unnoticed(DELETION, lambda world: world.kafka.join("g", "a")) == []


async def apply_new_group() -> World:
    world = make_snapshot_world()
    put_group(world)
    return world


async def let_offsets_expire() -> World:
    world = make_snapshot_world()
    await put_expired_group(world)
    return world


async def delete_unread_records() -> World:
    world = make_snapshot_world()
    await world.settle(put_group(world, startPosition={"from": "Earliest"}, snapshots=None))
    world.kafka.delete_records(*A, 20)
    world.now += timedelta(minutes=5)
    return world


def make_commit_act(prepare: Callable[[], Awaitable[World]], offset: int) -> DestructiveAct:
    """A scan in which Sluice commits this offset in the first partition."""
    return DestructiveAct(
        prepare=prepare,
        run=partial(reconcile_once, GROUP),
        is_done=lambda world: world.offsets.get("g", {}).get(A) == offset,
    )


START = make_commit_act(apply_new_group, 100)
RESTORE = make_commit_act(let_offsets_expire, READ[A])
MOVE_INTO_RANGE = make_commit_act(delete_unread_records, 20)


@pytest.mark.parametrize(
    ("act", "too_late"),
    [(START, ["OffsetFetch"]), (RESTORE, ["OffsetFetch", "Metadata"]), (MOVE_INTO_RANGE, ["OffsetFetch"])],
    ids=["start position", "expired offsets", "offset out of range"],
)
async def test_the_commit_of_a_short_job_is_kept_until_the_offsets_are_read_again(
    act: DestructiveAct, too_late: list[str]
) -> None:
    assert await list_unnoticed(act, lambda world: commit(world, {A: 60})) == too_late
