"""Which changes of a cluster have its Users looked at: each look reads a Secret, and there may be thousands."""

from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from tests.unit.handlers.watch_events import Send, body

SPEC = {"version": "4.4.0", "listeners": [{"name": "tls", "port": 9093}]}
READY = {"conditions": [{"type": "Ready", "status": "True"}]}


def status(*nodes: bool, reason: str = "Ready", **more: Any) -> dict[str, Any]:
    return {
        "conditions": [{"type": "Ready", "status": str(reason == "Ready"), "reason": reason}],
        "nodes": [{"name": f"demo-{number}", "ready": ready} for number, ready in enumerate(nodes)],
        **more,
    }


async def add_users(send: Send, spec: dict[str, Any] = SPEC) -> None:
    await send("ADDED", body("MessagingCluster", "demo", spec=spec, status=status(True, True)))
    await send("ADDED", body("Topic", "topic"))
    await send("ADDED", body("User", "settled", status=READY))
    await send("ADDED", body("User", "waiting"))
    await send("ADDED", body("User", "rotating", status={**READY, "formerLogins": [{"name": "rotating~1"}]}))


async def woken(send: Send, version: int, new: dict[str, Any], spec: dict[str, Any] = SPEC) -> set[str]:
    looks = await send("MODIFIED", body("MessagingCluster", "demo", version, spec=spec, status=new))
    return {key.name for key in looks}


async def test_a_roll_wakes_only_the_users_that_wait_for_brokers(send: Send) -> None:
    await add_users(send)
    roll = [status(*nodes, reason="Rolling") for nodes in ((False, True), (True, True), (True, False))]
    for version, step in enumerate([*roll, status(True, True)], 2):
        assert await woken(send, version, step) == {"topic", "waiting", "rotating"}


@pytest.mark.parametrize(
    "changed",
    [
        status(False, False, reason="WaitingForNodes"),
        status(True, True, reason="KafkaUnreachable"),
        status(True, True, listeners=[{"name": "tls", "bootstrapServers": "elsewhere:9093"}]),
        status(True, True, logins=True),
        status(True, True, keys={"ca": {"signsAt": "2026-12-01T00:00:00Z"}}),
        status(True, True, keys={"clientsCa": {"formerTrustedUntil": "2026-12-01T00:00:00Z"}}),
    ],
    ids=["no node runs", "no answer", "addresses", "logins", "a new CA will sign", "a former CA will end"],
)
async def test_what_changes_the_access_of_all_wakes_all_and_so_does_its_end(
    send: Send, changed: dict[str, Any]
) -> None:
    await add_users(send)
    assert "settled" in await woken(send, 2, changed)
    assert "settled" in await woken(send, 3, status(True, True))


async def test_another_authentication_of_a_listener_wakes_all_users(send: Send) -> None:
    spec = {**SPEC, "listeners": [{"name": "tls", "port": 9093, "authentication": "SCRAM-SHA-512"}]}
    await add_users(send)
    assert "settled" in await woken(send, 2, status(True, True), spec)


async def test_an_external_cluster_that_is_not_ready_wakes_all_users(send: Send) -> None:
    spec = {"external": {"bootstrapServers": ["k:9092"]}}
    await add_users(send, spec)
    assert "settled" in await woken(send, 2, status(True, True, reason="ClusterNotReady"), spec)


@pytest.mark.parametrize(
    ("type_", "secret", "wakes"),
    [
        ("MODIFIED", "demo-ca-cert", True),
        ("ADDED", "demo-clients-issuer", True),
        ("MODIFIED", "demo-operator", False),
        (None, "demo-ca-cert", True),
    ],
)
async def test_another_ca_reaches_the_secrets_of_users(
    world: World, edge: Dispatcher, send: Send, type_: str | None, secret: str, wakes: bool
) -> None:
    await add_users(send)
    world.woken.clear()
    metadata = {"namespace": "ns", "name": secret, "labels": {"sluice.dev/cluster": "demo"}}
    await edge.on_owned_event({"type": type_, "object": {"kind": "Secret", "metadata": metadata}})
    assert ("settled" in {key.name for key in world.woken}) == wakes
