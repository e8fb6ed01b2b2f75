"""Changes that arrive while an erasure is about to write its tombstones."""

from dataclasses import replace
from functools import partial

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from tests.unit.engine.erasure.erasures import TOPIC, find_tombstones, make_filled_world, put_erasure, run_round
from tests.unit.engine.last_checks import DestructiveAct, list_unnoticed, reconcile_once

ERASURE = Key("Erasure", "ns", "request")
READING_THE_TOPIC = ["DescribeCluster", "Metadata", "DescribeConfigs"]
CONNECTING = ["Metadata"]
"""The request that finds the leaders to which the tombstones are sent."""


async def request_erasure() -> World:
    world = await make_filled_world()
    put_erasure(world)
    return world


async def write_first_tombstones() -> World:
    world = await request_erasure()
    await run_round(world, ERASURE)
    assert find_tombstones(world) == [0, 2]
    return world


FIRST = DestructiveAct(
    prepare=request_erasure, run=partial(reconcile_once, ERASURE), is_done=lambda world: bool(find_tombstones(world))
)
SECOND = replace(FIRST, prepare=write_first_tombstones, is_done=lambda world: len(find_tombstones(world)) > 2)
both_tombstones = pytest.mark.parametrize("tombstones", [FIRST, SECOND], ids=["first", "second"])


@both_tombstones
async def test_a_hold_prevents_tombstones_until_sluice_connects_to_write_them(tombstones: DestructiveAct) -> None:
    def put_hold(world: World) -> None:
        world.put("RetentionHold", "case", {"topics": [TOPIC], "reason": "case 4711"}, namespace="other")

    assert await list_unnoticed(tombstones, put_hold) == CONNECTING


@both_tombstones
async def test_deleting_the_erasure_prevents_tombstones_until_it_is_read_again(tombstones: DestructiveAct) -> None:
    unnoticed = await list_unnoticed(tombstones, lambda world: world.kubernetes.delete(*ERASURE))
    assert unnoticed == ["get Erasure", *READING_THE_TOPIC, *CONNECTING]
