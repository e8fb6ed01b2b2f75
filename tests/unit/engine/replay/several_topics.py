"""The topics of a shop, and the spec of a replay that copies several of them."""

from typing import Any

from harness.simulated_engine.world import World
from tests.unit.engine.replay.replays import add_source, add_targets

SHOP: dict[str, Any] = {
    "source": {"topics": [{"topic": "orders"}, {"topic": "payments"}]},
    "target": {"topics": [{"source": "orders", "topic": "orders-2"}, {"source": "payments", "topic": "payments-2"}]},
}


def add_shop(world: World) -> None:
    for name in ("orders", "payments", "customers"):
        add_source(world, name)
        add_targets(world, f"{name}-2")
