"""A User, and a principal of the same name that belongs to somebody else."""

import base64
from typing import Any

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.user.users import set_password

SCRAM = "SCRAM-SHA-512"
ALICE = AclBinding("Topic", "orders", "Literal", "User:alice", "*", "Read", "Allow")
SPEC = {"authentication": SCRAM, "acls": [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]}


def secret_of(world: World, namespace: str = "ns") -> dict[str, Any]:
    return world.get(Key("Secret", namespace, "alice-kafka"))


def password(world: World, namespace: str = "ns") -> str:
    return base64.b64decode(secret_of(world, namespace)["data"]["password"]).decode()


async def make_user(world: World, namespace: str = "ns") -> Key:
    key = world.put("User", "alice", SPEC, namespace=namespace)
    await world.settle(key)
    return key


def add_foreign_principal(world: World) -> None:
    set_password(world, "alice", "of a stranger")
    world.kafka.acls[:] = []
    world.add_acls({ALICE._replace(operation="Write")})


async def assert_untouched(world: World, key: Key) -> None:
    before = set(world.acls)
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError), result
    assert result.reason is Reason.CONFLICT
    assert world.kafka.accepts("alice", "of a stranger")
    assert world.acls == before
