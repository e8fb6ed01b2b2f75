"""The operator dies before and after each write of a window, and the next one goes on to the same end."""

from collections.abc import Awaitable, Callable
from itertools import count

import pytest

from harness.simulated_engine.world import KilledError, World
from sluice.plan.window.write_block_and_settings import deny_write_acl
from tests.unit.engine.window.windows import (
    ORDERS,
    list_offsets,
    list_windows,
    make_window_world,
    open_window,
    put_used_topic,
    read_config,
    read_retention_days,
    restart_and_relist,
    restore_topic,
    settle_all,
)

Run = Callable[[float], Awaitable[None]]
Story = Callable[[World, Run], Awaitable[None]]


class MortalOperator:
    """An operator that dies right before or after its nth write."""

    def __init__(self, world: World, write: int, *, before: bool) -> None:
        self._world, self._write, self._before = world, write, before
        self._writes = count()
        self._fatal = self.died = False
        world.around_writes(self._begin_write, self._end_write)

    def _begin_write(self) -> None:
        self._fatal = next(self._writes) == self._write
        if self._fatal and self._before:
            self._die()

    def _end_write(self) -> None:
        if self._fatal:
            self._die()

    def _die(self) -> None:
        self.died = True
        raise KilledError

    async def run(self, days: float) -> None:
        try:
            await self._world.run_as_process(settle_all(self._world, days=days))
        except KilledError:
            restart_and_relist(self._world)
            await settle_all(self._world)


async def opened(world: World, run: Run) -> None:
    world.delete(*world.find_keys("Topic"))
    await run(0)
    assert (world.acls, read_config(world)["retention.ms"]) == ({deny_write_acl("orders")}, "-1")
    assert (len(list_windows(world)), len(list_windows(world, "ns")), len(world.read_ledger())) == (1, 1, 1)


async def to_its_end(world: World, run: Run) -> None:
    await opened(world, run)
    await run(29)
    assert world.deleted_topics == []
    await run(1)
    assert (world.deleted_topics, world.read_ledger()) == (["orders"], {})
    assert world.facts == ["WindowOpened", "TopicDeleted"]


async def restored(world: World, run: Run) -> None:
    before = dict(read_config(world))
    await opened(world, run)
    await run(20)
    world.kafka.delete_group("billing", "expiry")
    key = restore_topic(world, list_windows(world)[0])
    await run(0)
    assert (read_retention_days(world), world.acls, list_offsets(world)) == (
        7 + 20 + 7,
        set(),
        {"billing": {ORDERS: 40}},
    )
    await run(20)
    assert (read_config(world), world.status(key)["origin"]) == (before, "Created")
    assert world.facts == ["WindowOpened", "TopicRestored"]


async def cancelled(world: World, run: Run) -> None:
    await opened(world, run)
    world.delete(list_windows(world)[0])
    await run(31)
    assert (read_retention_days(world), world.facts) == (7, ["WindowOpened", "WindowCancelled"])


@pytest.mark.parametrize("story", [to_its_end, restored, cancelled])
@pytest.mark.parametrize("before", [True, False], ids=["before", "after"])
async def test_killed_at_any_write_it_goes_on_and_leaves_nothing_behind(story: Story, before: bool) -> None:
    for write in count():
        world = make_window_world()
        await put_used_topic(world)
        operator = MortalOperator(world, write, before=before)
        await story(world, operator.run)
        assert (world.acls, list_windows(world), list_windows(world, "ns")) == (set(), [], []), f"write {write}"
        if not operator.died:
            break
    assert write > 12


async def test_a_topic_that_is_deleted_at_any_step_of_its_restore_is_in_a_window_again() -> None:
    for write in count():
        world = make_window_world()
        key = restore_topic(world, await open_window(world))
        operator = MortalOperator(world, write, before=True)
        restart = world.restart

        def delete_and_restart(world: World = world, restart: Callable[[], None] = restart) -> None:
            world.delete(key)  # noqa: B023 - it is the same each time
            restart()

        world.restart = delete_and_restart  # type: ignore[method-assign]
        await operator.run(1)
        if not operator.died:
            break
        assert (world.acls, read_config(world)["retention.ms"]) == ({deny_write_acl("orders")}, "-1"), write
        await settle_all(world, days=30)
        assert (world.deleted_topics, world.acls, list_windows(world)) == (["orders"], set(), []), write
    assert write > 5
