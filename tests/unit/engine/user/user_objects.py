"""Create User objects, and read their passwords and conflicts."""

import base64
from typing import Any

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError

SCRAM = "SCRAM-SHA-512"


def user(world: World, name: str, namespace: str = "ns", day: int = 1, **spec: Any) -> Key:
    acls = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
    full = {"authentication": SCRAM, "acls": acls, **spec}
    return world.put("User", name, full, namespace=namespace, day=day)


def password(world: World, secret: str, namespace: str = "ns") -> str:
    data = world.get(Key("Secret", namespace, secret))["data"]
    return base64.b64decode(data["password"]).decode()


async def conflict(world: World, key: Key) -> str:
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError), result
    assert result.reason is Reason.CONFLICT
    return result.message
