"""A ConsumerGroup that takes over from a deleted one."""

from harness.simulated_engine.world import World
from sluice.engine.runtime.errors import ChangedError
from tests.unit.engine.group.groups import put_group


async def test_a_successor_gets_the_status_of_a_group_that_is_deleted_during_its_reconciliation(world: World) -> None:
    old = put_group(world)
    await world.settle(old)
    new = put_group(world, "renamed", groupId="g")

    def delete_old(_: object) -> None:
        world.kubernetes.after_write = None
        world.delete(old)

    world.kubernetes.after_write = delete_old
    assert isinstance(await world.try_reconcile(new), ChangedError)
    await world.settle(new)
    await world.settle(old)
    assert not world.exists(old)
    assert "TakenOver" in world.reasons
    assert world.status(new)["origin"] == "Created"
