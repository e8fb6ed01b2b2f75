"""Create and release a RetentionHold on a topic that has a deletion window."""

import json

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.plan.hold.release import RELEASED_BY


def hold(world: World) -> Key:
    return world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "case 4711"}, namespace="other")


def release(world: World, key: Key) -> None:
    record = {"user": "ann", "reason": "closed", "at": "2026-11-24T00:00:00Z"}
    world.kubernetes.merge(*key, {"metadata": {"annotations": {RELEASED_BY: json.dumps(record)}}})
