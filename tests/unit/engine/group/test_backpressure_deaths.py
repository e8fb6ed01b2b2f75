"""The operator dies at any write, people act while it is away, and no step is too large and no limit stays."""

import asyncio
from collections.abc import Callable
from itertools import count, pairwise
from math import inf
from typing import Any, Final

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from harness.simulated_engine.world import KilledError, World
from sluice.api.objects import Key
from sluice.plan.backpressure.user_quota import STEP
from tests.unit.engine.group.traffic import (
    MINIMUM_QUOTA,
    PAUSED,
    find_quota,
    is_slowed,
    make_traffic_world,
    put_consumer,
    put_producer,
    restart_operator,
    run_for,
)

SHOP: Final = Key("User", "ns", "shop")
OWN: Final = {"producerByteRate": 100_000}


def _delete(world: World, name: str) -> None:
    if world.exists(key := Key("ConsumerGroup", "ns", name)):
        world.delete(key)


ACTS: Final[dict[str, Callable[[World], object]]] = {
    "wait": lambda _: None,
    "stall": lambda world: put_consumer(world, capacity=0),
    "stall another": lambda world: put_consumer(world, "shipping", capacity=0),
    "recover": lambda world: world.traffic.capacity.update(billing=100_000, shipping=100_000),
    "delete": lambda world: _delete(world, "billing"),
    "pause group": lambda world: put_consumer(world, annotations=PAUSED),
    "pause user": lambda world: put_producer(world, quotas=OWN, annotations=PAUSED),
    "break user": lambda world: put_producer(world, quotas=OWN, listener="missing"),
    "repair user": lambda world: put_producer(world, quotas=OWN),
}


async def make_mortal_world(fatal: set[int]) -> World:
    """A User that is ready, and a group that consumes nothing.

    From then on the operator dies at the ``fatal`` points, of which there is one before and one after each write.
    """
    world, points = make_traffic_world(), count()
    put_producer(world, quotas=OWN)
    await run_for(world)
    put_consumer(world, capacity=0)

    def guard(write: Any) -> Any:
        async def write_or_die(*args: Any, **kwargs: Any) -> Any:
            if next(points) in fatal:
                raise KilledError
            answer = await write(*args, **kwargs)
            if next(points) in fatal:
                raise KilledError
            return answer

        return write_or_die

    admin = await world.admin()
    admin.alter_user_quotas = guard(admin.alter_user_quotas)
    world.context.kube.patch = guard(world.context.kube.patch)
    return world


async def dies_within(world: World, seconds: int) -> bool:
    """Run until the time is over or the operator is dead; whether it is."""
    try:
        await run_for(world, seconds)
    except KilledError:
        return True
    return False


def check_steps(world: World) -> None:
    """No step was too large or too early, and nothing is left."""
    limit = inf  # a rate is a mean over the recent past, so it may include the time of the last limit
    for _, _, rate, quota in world.traffic.steps:
        assert quota >= max(MINIMUM_QUOTA, min(rate, limit) / 2), world.traffic.steps
        limit = quota
    for earlier, later in pairwise(world.traffic.steps):
        assert later[0] - earlier[0] >= STEP or later[3] >= earlier[3], world.traffic.steps
    assert find_quota(world) == OWN["producerByteRate"]
    assert not is_slowed(world, SHOP)


@pytest.mark.parametrize("meanwhile", ["delete", "pause group", "pause user", "recover"])
async def test_nothing_is_left_wherever_the_operator_dies(meanwhile: str) -> None:
    for point in count():
        fatal = {point}
        world = await make_mortal_world(fatal)
        died = await dies_within(world, 60)
        if not died:
            ACTS[meanwhile](world)
            died = await dies_within(world, 210 if meanwhile == "recover" else 0)
        ACTS[meanwhile](world)
        restart_operator(world)
        fatal.clear()
        await run_for(world, 210 if meanwhile == "recover" else 0)
        check_steps(world)
        if not died:
            assert len(world.traffic.steps) == 2
            return


@settings(max_examples=20)
@example(story=[("delete", 0), ("pause user", 0), ("stall", 0), ("repair user", 15)], deaths=[])
@given(
    story=st.lists(st.tuples(st.sampled_from(sorted(ACTS)), st.sampled_from([0, 15, 60])), max_size=8),
    deaths=st.lists(st.integers(0, 60), max_size=6),
)
def test_any_story_with_any_deaths_keeps_the_rules(story: list[tuple[str, int]], deaths: list[int]) -> None:
    async def play() -> None:
        world = await make_mortal_world(set(deaths))
        for act, seconds in [("wait", 45), *story]:
            ACTS[act](world)
            if await dies_within(world, seconds):
                restart_operator(world)
        for name in ("billing", "shipping"):
            _delete(world, name)
        while await dies_within(world, 0):
            restart_operator(world)
        check_steps(world)

    asyncio.run(play())
