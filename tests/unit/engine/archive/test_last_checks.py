"""Changes that arrive while Sluice is about to let the old records of an archive expire."""

from datetime import timedelta
from functools import partial

from harness.simulated_engine.archive_aging import ARCHIVE, commit, go_on, put_hold, read_values, start_archive
from tests.unit.engine.archive.expiry import archive_old_records
from tests.unit.engine.last_checks import DestructiveAct, change_after_each_request, list_unnoticed, reconcile_once


def count_amendments(world):
    return sum(name.startswith("amendments") for name in world.bucket().objects)


async def let_keep_pass():
    world = await start_archive(keep_days=2)
    (world.orders,), _ = await archive_old_records(world, "orders")
    await go_on(world, days=1)
    world.now += timedelta(days=3)
    await commit(world)
    world.amendments = count_amendments(world)
    return world


EXPIRY = DestructiveAct(
    prepare=let_keep_pass,
    run=partial(reconcile_once, ARCHIVE),
    is_done=lambda world: count_amendments(world) > world.amendments,
)


async def test_a_longer_keep_saves_old_records_until_the_archive_object_is_read_again():
    unnoticed = await list_unnoticed(EXPIRY, lambda world: world.kubernetes.merge(*ARCHIVE, {"spec": {"keep": "30d"}}))
    assert unnoticed == ["get Archive", "DescribeAcls"]


async def test_a_hold_saves_old_records_until_the_last_request_to_kafka_is_answered():
    without_hold = await EXPIRY.prepare()
    await EXPIRY.run(without_hold)
    assert await read_values(without_hold, without_hold.orders) == []
    async for request, world in change_after_each_request(EXPIRY, partial(put_hold, topic="orders")):
        assert await read_values(world, world.orders) == [b"old"], request
