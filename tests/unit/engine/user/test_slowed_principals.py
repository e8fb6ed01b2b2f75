"""Backpressure on a User that has two principals during a rotation on an external cluster."""

from datetime import timedelta

import pytest

from sluice.plan.times import format_time
from tests.unit.engine.user.users import (
    USER_KEY,
    annotate_and_reconcile,
    annotate_user,
    apply_before_keys,
    apply_user,
    make_external_world,
    reconcile_user,
)


@pytest.mark.parametrize("paused", [False, True])
async def test_both_principals_are_slowed_and_released(*, paused: bool) -> None:
    world = make_external_world()
    first = await apply_before_keys(world)
    wanted = {"users": [{"name": "billing"}], "minBytesPerSecond": 1024}
    await apply_user(world, acls=[], quotas={"producerByteRate": 8000})
    group = world.put("ConsumerGroup", "g", {"topics": ["bills"], "backpressure": wanted})
    limit = {"name": "billing", "namespace": "ns", "bytesPerSecond": 4000, "measuredBytesPerSecond": 8000}
    state = {"users": [limit], "cause": "Lag", "until": format_time(world.context.clock() + timedelta(minutes=10))}
    world.merge(group, {"status": {"backpressure": state}})
    await reconcile_user(world)
    second = await annotate_and_reconcile(world)

    def rates() -> list[float]:
        return [world.kafka.quotas[one["username"]]["producer_byte_rate"] for one in (first, second)]

    assert first["username"] != second["username"]
    assert rates() == [4000, 4000]
    if paused:
        annotate_user(world, "paused", "true")
    else:
        world.delete(group)
    await world.settle(USER_KEY)
    assert rates() == [8000, 8000]
