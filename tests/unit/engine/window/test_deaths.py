"""The operator dies before and after each write of a window, and the next one goes on to the same end."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from itertools import count
from typing import Any

import pytest

from sluice.plan.window.keeping import stop_rule
from tests.unit.engine.window.window_fakes import ORDERS, Shop

Run = Callable[[float], Awaitable[None]]
Story = Callable[[Shop, Run], Awaitable[None]]


class Killed(BaseException):
    """The operator's process ends here."""


class Mortal:
    """An operator that dies right before or after its nth write, and writes nothing more until it is restarted."""

    def __init__(self, shop: Shop, write: int, *, before: bool) -> None:
        self._shop, self._write, self._before = shop, write, before
        self._writes = count()
        self._dead = self.died = False
        effects = (
            (shop.kafka, ("create_acls", "delete_acls", "alter_topic_configs", "alter_group_offsets", "delete_topics")),
            (shop.kube, ("create", "patch", "delete")),
            (shop.journal, ("write", "put")),
        )
        for target, names in effects:
            for name in names:
                setattr(target, name, self._guarded(getattr(target, name)))

    def _guarded(self, call: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
        async def run(*args: Any, **kwargs: Any) -> Any:
            fatal = not self._dead and next(self._writes) == self._write
            if not (self._dead or (fatal and self._before)):
                answer = await call(*args, **kwargs)
                if not fatal:
                    return answer
            self._dead = self.died = True
            raise Killed

        return run

    async def run(self, days: float) -> None:
        try:
            await self._shop.run(days=days)
        except Killed:
            others = asyncio.all_tasks() - {asyncio.current_task()}
            await asyncio.gather(*others, return_exceptions=True)
            self._dead = False
            self._shop.restart()
            await self._shop.run()


async def opened(shop: Shop, run: Run) -> None:
    shop.delete(next(key for key in shop.kube.objects if key.kind == "Topic"))
    await run(0)
    assert (shop.kafka.acls, shop.kafka.configs["orders"]["retention.ms"]) == ({stop_rule("orders")}, "-1")
    assert (len(shop.windows()), len(shop.windows("ns")), len(shop.journal.ledger)) == (1, 1, 1)


async def to_its_end(shop: Shop, run: Run) -> None:
    await opened(shop, run)
    await run(29)
    assert shop.kafka.deleted == []
    await run(1)
    assert (shop.kafka.deleted, await shop.journal.values()) == (["orders"], {})
    assert shop.said() == ["WindowOpened", "TopicDeleted"]


async def restored(shop: Shop, run: Run) -> None:
    before = dict(shop.kafka.configs["orders"])
    await opened(shop, run)
    await run(20)
    shop.kafka.offsets.clear()
    key = shop.restore(shop.windows()[0])
    await run(0)
    assert (shop.days(), shop.kafka.acls, shop.kafka.offsets) == (7 + 20 + 7, set(), {"billing": {ORDERS: 40}})
    await run(20)
    assert (shop.kafka.configs["orders"], shop.status(key)["origin"]) == (before, "Created")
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
        assert (shop.kafka.acls, shop.windows(), shop.windows("ns")) == (set(), [], []), f"write {write}"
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
        assert (shop.kafka.acls, shop.kafka.configs["orders"]["retention.ms"]) == ({stop_rule("orders")}, "-1"), write
        await shop.run(days=30)
        assert (shop.kafka.deleted, shop.kafka.acls, shop.windows()) == (["orders"], set(), []), write
    assert write > 5
