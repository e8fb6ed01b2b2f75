"""Two releases that watch the same namespace hear of each other."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.runtime.second_installation import RELEASE_ANNOTATION, OtherReleases


class Release:
    """One release of the operator, which leads."""

    def __init__(self, world: World, namespace: str) -> None:
        self._world, self.leads = world, True
        settings = replace(world.context.settings, namespace=namespace)
        self._marks = OtherReleases(replace(world.context, settings=settings), lambda: self.leads)

    async def check(self) -> None:
        self._world.deliver(CLUSTER)
        await self._marks.check_annotations()
        await self._world.context.events.flush()


@pytest.fixture
def world() -> World:
    made = World()
    made.write_events()
    return made


async def warnings(world: World) -> list[str]:
    return [event["note"] for event in await world.flush_events()]


async def test_the_first_of_two_releases_tells_of_the_second_one(world: World) -> None:
    first, second = Release(world, "a"), Release(world, "b")
    await first.check()
    await first.check()
    assert await warnings(world) == []
    for _ in range(3):
        await second.check()
        await first.check()
    [warning] = await warnings(world)
    assert "a/sluice-operator and b/sluice-operator" in warning
    assert world.get(CLUSTER)["metadata"]["annotations"] == {RELEASE_ANNOTATION: "b/sluice-operator"}
    assert len([one for one in world.writes if one.verb == "patch"]) == 2, "they don't fight over the mark, too"


async def test_a_release_that_takes_the_place_of_another_one_is_no_trouble(world: World) -> None:
    first, second = Release(world, "a"), Release(world, "b")
    await first.check()
    first.leads = False
    await second.check()
    await first.check()
    first.leads, second.leads = True, False
    await second.check()
    await first.check()
    assert await warnings(world) == []
