"""The operator dies before and after each write of a window, and the next one goes on to the same end."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from itertools import count

import pytest

from sluice.plan.window.keeping import stop_rule
from tests.unit.engine.window.window_fakes import ORDERS, Shop
from tests.unit.engine.world import KilledError

Run = Callable[[float], Awaitable[None]]
Story = Callable[[Shop, Run], Awaitable[None]]


class Mortal:
    """An operator that dies right before or after its nth write."""

    def __init__(self, shop: Shop, write: int, *, before: bool) -> None:
        self._shop, self._write, self._before = shop, write, before
        self._writes = count()
        self._fatal = self.died = False
        shop.around_writes(self._begin_write, self._end_write)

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
            await self._shop.run_as_process(self._shop.run(days=days))
        except KilledError:
            self._shop.restart()
            await self._shop.run()


async def opened(shop: Shop, run: Run) -> None:
    shop.delete(*shop.find_keys("Topic"))
    await run(0)
    assert (shop.acls, shop.config["retention.ms"]) == ({stop_rule("orders")}, "-1")
    assert (len(shop.windows()), len(shop.windows("ns")), len(shop.read_ledger())) == (1, 1, 1)


async def to_its_end(shop: Shop, run: Run) -> None:
    await opened(shop, run)
    await run(29)
    assert shop.deleted_topics == []
    await run(1)
    assert (shop.deleted_topics, shop.read_ledger()) == (["orders"], {})
    assert shop.said() == ["WindowOpened", "TopicDeleted"]


async def restored(shop: Shop, run: Run) -> None:
    before = dict(shop.config)
    await opened(shop, run)
    await run(20)
    shop.kafka.delete_group("billing", "expiry")
    key = shop.restore(shop.windows()[0])
    await run(0)
    assert (shop.days(), shop.acls, shop.offsets) == (7 + 20 + 7, set(), {"billing": {ORDERS: 40}})
    await run(20)
    assert (shop.config, shop.status(key)["origin"]) == (before, "Created")
    assert shop.said() == ["WindowOpened", "TopicRestored"]


async def cancelled(shop: Shop, run: Run) -> None:
    await opened(shop, run)
    shop.delete(shop.windows()[0])
    await run(31)
    assert (shop.days(), shop.said()) == (7, ["WindowOpened", "WindowCancelled"])


@pytest.mark.parametrize("story", [to_its_end, restored, cancelled])
@pytest.mark.parametrize("before", [True, False], ids=["before", "after"])
async def test_killed_at_any_write_it_goes_on_and_leaves_nothing_behind(story: Story, before: bool) -> None:
    for write in count():
        shop = Shop()
        await shop.in_use()
        operator = Mortal(shop, write, before=before)
        await story(shop, operator.run)
        assert (shop.acls, shop.windows(), shop.windows("ns")) == (set(), [], []), f"write {write}"
        if not operator.died:
            break
    assert write > 12


async def test_a_topic_that_is_deleted_at_any_step_of_its_restore_is_in_a_window_again() -> None:
    for write in count():
        shop = Shop()
        key = shop.restore(await shop.deleted())
        operator = Mortal(shop, write, before=True)
        restart = shop.restart

        def delete_and_restart(shop: Shop = shop, restart: Callable[[], None] = restart) -> None:
            shop.delete(key)  # noqa: B023 - it is the same each time
            restart()

        shop.restart = delete_and_restart  # type: ignore[method-assign]
        await operator.run(1)
        if not operator.died:
            break
        assert (shop.acls, shop.config["retention.ms"]) == ({stop_rule("orders")}, "-1"), write
        await shop.run(days=30)
        assert (shop.deleted_topics, shop.acls, shop.windows()) == (["orders"], set(), []), write
    assert write > 5
