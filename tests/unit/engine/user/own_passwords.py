"""A User that brings its own password, on each kind of cluster."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from tests.unit.engine.user.users import (
    lets_in,
    make_external_world,
    make_login_world,
    put_external_cluster,
    put_own_cluster,
)

SOURCE = {"passwordSecretRef": {"name": "vault", "key": "password"}}
WITH_KEYS = ["own", "external"]
with_keys = pytest.mark.parametrize("where", WITH_KEYS)
everywhere = pytest.mark.parametrize("where", [*WITH_KEYS, "own without keys", "external without keys"])


def set_up(where: str) -> World:
    world = make_external_world() if where.startswith("external") else make_login_world()
    if where == "own":
        put_own_cluster(world, keys={})
    elif where == "external":
        put_external_cluster(world)
        world.kafka.unsupported.add("DescribeQuorum")  # as with ZooKeeper, which stores fewer names
    return world


def write(world: World, password: str) -> None:
    world.put_secret("ns", "vault", {"password": password})


def list_logins(world: World, password: str) -> list[str]:
    return [login for login in world.kafka.credentials if world.kafka.accepts(login, password)]


def works(world: World, secret: dict[str, str]) -> bool:
    return lets_in(world, secret, secret["username"] if "external" in world.get(CLUSTER)["spec"] else "billing")
