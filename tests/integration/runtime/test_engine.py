"""The engine on a real API server: its writes, watches, leader election and admission."""

import asyncio
import base64
import signal
import ssl
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from harness.integration.replica import Replica, running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, Key
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.resync import Resync
from sluice.tls_trust import create_client_context

MANY = 200


RunOperator = Callable[..., AbstractContextManager[Replica]]


@pytest.fixture
def operator(world: World, tmp_path: Path) -> RunOperator:
    """Starts a replica that looks after the world's namespace."""
    return partial(running_replica, world.kubeconfig, world.namespace, tmp_path)


async def apply_topics(world: World, *names: str) -> None:
    """Apply Topics as a user does."""
    limit = asyncio.Semaphore(20)

    async def one(name: str) -> None:
        async with limit:
            await world.as_user.apply(world.manifest("Topic", name, {}))

    await asyncio.gather(*map(one, names))


async def topic_versions(world: World) -> dict[str, str]:
    """Resource version of each Topic, by name."""
    listed = await world.list("Topic", API_VERSION)
    return {body["metadata"]["name"]: body["metadata"]["resourceVersion"] for body in listed}


async def count_ready(world: World) -> int:
    """Number of Topics that are Ready."""
    ready = 0
    for body in await world.list("Topic", API_VERSION):
        conditions = body.get("status", {}).get("conditions", [])
        ready += any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)
    return ready


async def maker_of(world: World, name: str) -> str | None:
    """Which replica made the ConfigMap of a Topic; None if there is none."""
    found = await world.kube.get("v1", "ConfigMap", world.namespace, name)
    return found["data"]["madeBy"] if found else None


async def test_unchanged_manifests_and_restarts_write_nothing(world: World, operator: RunOperator) -> None:
    names = [f"{'abcd'[n % 4]}-{n}" for n in range(MANY)]
    with operator() as replica:
        await eventually(replica.ready, "the operator is ready")
        await apply_topics(world, *names)

        async def all_done() -> bool:
            done = await replica.metric("sluice_reconciles_total", kind="Topic", outcome="success")
            return done >= MANY and await count_ready(world) == MANY

        await eventually(all_done, "all topics are Ready")
        versions, writes = await topic_versions(world), await replica.writes()
        await apply_topics(world, *names)
        await asyncio.sleep(2)
        assert await topic_versions(world) == versions
        assert await replica.writes() == writes
    assert replica.process.returncode == 0

    with operator() as restarted:
        await eventually(restarted.ready, "the operator is ready again")

        async def all_seen() -> bool:
            return await restarted.metric("sluice_reconciles_total", kind="Topic", outcome="success") >= MANY

        await eventually(all_seen, "all topics are looked at again")
        assert await restarted.writes() == 0
        assert await topic_versions(world) == versions


async def test_a_deletion_while_no_operator_runs_is_noticed(world: World, operator: RunOperator) -> None:
    with operator() as replica:
        await eventually(replica.ready, "the operator is ready")
        await apply_topics(world, "kept", "gone")

        async def both_ready() -> bool:
            return await count_ready(world) == 2

        await eventually(both_ready, "both are Ready")
    await world.delete(Key("Topic", world.namespace, "gone"))
    assert set(await topic_versions(world)) == {"kept", "gone"}, "the finalizer waits for the operator"
    with operator() as replica:

        async def undone() -> bool:
            return set(await topic_versions(world)) == {"kept"} and await maker_of(world, "gone") is None

        await eventually(undone, "what was made is undone")
        assert await maker_of(world, "kept") == "one"


async def test_the_resync_finds_a_deletion_whose_watch_event_was_missed(world: World) -> None:
    await apply_topics(world, "kept", "gone")
    index, workers = Index(), ReconcileLoop(concurrency=1, queue_limit=10)
    resync = Resync(world.kube, index, workers, namespaces=[world.namespace], interval=600)
    await resync.fill_index()
    assert {key.name for key in index.keys("Topic")} == {"kept", "gone"}
    await world.delete(Key("Topic", world.namespace, "gone"))
    assert await resync.compare_now() == 1
    assert {key.name for key in index.keys("Topic")} == {"kept"}


async def test_only_the_leader_reconciles_and_another_replica_takes_over_when_it_is_killed(
    world: World, operator: RunOperator
) -> None:
    with operator("one") as one, operator("two") as two:
        for replica in (one, two):
            await eventually(replica.ready, "both replicas are ready")

        async def somebody_leads() -> bool:
            return await one.leads() or await two.leads()

        await eventually(somebody_leads, "somebody leads")
        leader, follower = (one, two) if await one.leads() else (two, one)
        name = "one" if leader is one else "two"
        assert not await follower.leads()
        await apply_topics(world, *(f"a-{n}" for n in range(10)))

        async def all_ready() -> bool:
            return await count_ready(world) == 10

        await eventually(all_ready, "all topics are Ready")
        assert {await maker_of(world, f"a-{n}") for n in range(10)} == {name}
        assert await follower.writes() == 0 or await follower.metric(
            "sluice_kubernetes_requests_total", verb="POST", kind="Secret"
        )

        leader.process.kill()
        leader.process.wait()
        await apply_topics(world, "b-after")

        async def taken_over() -> str | None:
            return await maker_of(world, "b-after")

        actor = await eventually(taken_over, "the other replica acts")
        assert actor == ("two" if name == "one" else "one")


async def test_a_leader_that_stops_hands_over_immediately(world: World, operator: RunOperator) -> None:
    with operator("one", lease_seconds=30) as one:
        await eventually(one.leads, "the first replica leads")
        with operator("two", lease_seconds=30) as two:
            await eventually(two.ready, "the second one is ready")
            one.process.send_signal(signal.SIGTERM)
            assert one.process.wait(PATIENCE) == 0
            (lease,) = await world.kube.list("coordination.k8s.io/v1", "Lease", world.namespace)
            assert lease["spec"].get("holderIdentity") != "one", "nobody has to wait until its Lease expires"
            await eventually(two.leads, "the second one leads")


async def test_a_conflict_is_tried_again(world: World, operator: RunOperator) -> None:
    with operator() as replica:
        await apply_topics(world, "quarrel")

        async def ready() -> bool:
            return await count_ready(world) == 1

        await eventually(ready, "it is Ready in the end")
        assert await replica.metric("sluice_reconciles_total", kind="Topic", outcome="error") == 2


async def test_every_replica_serves_admission_and_explains_its_rejections(world: World, operator: RunOperator) -> None:
    with operator("one") as one, operator("two") as two:
        for replica in (one, two):
            await eventually(replica.ready, "both replicas are ready")
        await apply_topics(world, "orders.eu")
        secret = await world.kube.get("v1", "Secret", world.namespace, "sluice-webhook")
        assert secret is not None
        trust = create_client_context(base64.b64decode(secret["data"]["ca.crt"]).decode())
        for replica in (one, two):

            async def collision(at: Replica = replica) -> str | None:
                answer = await review(at, world, trust, "validate-topics", topic(world, "orders_eu"))
                return None if answer["allowed"] else answer["status"]["message"]

            message = await eventually(collision, "the index knows the first topic")
            assert "orders_eu collides with orders.eu" in message
            allowed = await review(replica, world, trust, "validate-topics", topic(world, "other"))
            assert allowed["allowed"] is True
            forged = topic(world, "again", kind="ReplayJob")
            forged["metadata"]["annotations"] = {"sluice.dev/requested-by": "somebody-else"}
            answer = await review(replica, world, trust, "mutate-replayjobs", forged)
            assert b"jane" in base64.b64decode(answer["patch"])


def topic(world: World, name: str, kind: str = "Topic") -> dict[str, Any]:
    """An object as a webhook sees it at CREATE."""
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {
            "name": name,
            "namespace": world.namespace,
            "uid": f"uid-{name}",
            "creationTimestamp": "2099-01-01T00:00:00Z",
        },
        "spec": {"clusterRef": {"name": "demo"}},
    }


async def review(
    replica: Replica, world: World, trust: ssl.SSLContext, handler: str, body: dict[str, Any]
) -> dict[str, Any]:
    """Ask a replica's webhook as the API server does."""
    group, version = API_VERSION.split("/")
    request = {
        "uid": "r",
        "operation": "CREATE",
        "userInfo": {"username": "jane", "groups": []},
        "resource": {"group": group, "version": version, "resource": KINDS[body["kind"]].plural},
        "namespace": world.namespace,
        "name": body["metadata"]["name"],
        "object": body,
        "oldObject": None,
        "dryRun": False,
    }
    envelope = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}
    url = f"https://127.0.0.1:{replica.webhook_port}/{handler}"
    host = f"sluice-webhook.{world.namespace}.svc"
    async with (
        aiohttp.ClientSession() as session,
        session.post(url, json=envelope, ssl=trust, server_hostname=host) as response,
    ):
        assert response.status == 200, await response.text()
        answer: dict[str, Any] = (await response.json())["response"]
        return answer
