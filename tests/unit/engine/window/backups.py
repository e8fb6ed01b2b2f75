"""Topic objects as a backup tool restores them."""

from collections.abc import Callable

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.engine.runtime.index import Index
from tests.unit.engine.window.windows import DAY, create_copy, restart_and_relist

WEEK = {"retention.ms": str(7 * DAY)}


def from_backup(world: World, window: Key) -> None:
    """Most tools restore objects without their status."""
    backup = world.get(window)
    world.delete(window, force=True)
    create_copy(world, {**backup, "status": {}})
    restart_and_relist(world)


def back_up(world: World) -> Callable[[], None]:
    """Take a backup of etcd; the function restores it."""
    snapshot = world.kubernetes.snapshot()

    def restore() -> None:
        world.kubernetes.restore(snapshot)
        world.context.index = world.context.clusters._index = Index()
        world.relist("MessagingCluster")
        restart_and_relist(world)

    return restore
