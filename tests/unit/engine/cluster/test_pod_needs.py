"""What isn't there is named once, and what can't be looked at is taken to be there."""

from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.engine.cluster.pod_templates import explain_missing_needs, find_missing_needs

TEMPLATE = {
    "serviceAccountName": "kafka",
    "volumes": [
        {"name": "ca", "configMap": {"name": "ca", "items": [{"key": "ca.crt", "path": "a"}]}},
        {"name": "login", "secret": {"secretName": "login", "items": [{"key": "password", "path": "b"}]}},
    ],
}
BODY = {"spec": {"template": {"spec": TEMPLATE}}}
THERE = {
    ("ServiceAccount", "kafka"): {},
    ("ConfigMap", "ca"): {"binaryData": {"ca.crt": ""}},
    ("Secret", "login"): {"data": {"password": ""}},
}


async def find_missing(world: World, objects: dict[tuple[str, str], Any]) -> Any:
    for (kind, name), content in objects.items():
        if content is not None:
            world.kubernetes.put({"kind": kind, "metadata": {"namespace": "ns", "name": name}, **content})
    return await find_missing_needs(world.context.kube, "ns", [BODY])


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({}, ""),
        ({("ServiceAccount", "kafka"): None}, "refers to ServiceAccount kafka, which doesn't exist"),
        ({("Secret", "login"): None}, "refers to Secret login, which doesn't exist"),
        (
            {("Secret", "login"): {"data": {"user": ""}}},
            "refers to Secret login with the key password, which doesn't exist",
        ),
        (
            {("Secret", "login"): None, ("ConfigMap", "ca"): {}},
            "refers to ConfigMap ca with the key ca.crt, Secret login",
        ),
    ],
)
async def test_what_a_pod_would_wait_for_is_named(
    world: World, changes: dict[tuple[str, str], Any], words: str
) -> None:
    told = explain_missing_needs(BODY, await find_missing(world, THERE | changes))
    assert words in told
    assert bool(words) == bool(told)


async def test_what_the_operator_may_not_look_at_holds_nothing_up(world: World) -> None:
    world.kubernetes.allows = lambda _, asked: asked["resource"] != "serviceaccounts"
    assert await find_missing(world, {**THERE, ("ServiceAccount", "kafka"): None}) == set()
