"""Certificates and CAs from users' Secrets: on a real API server, and at the handshake of a real broker."""

from datetime import timedelta
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa

from harness.integration.world import Killed, World
from harness.tls.company_pki import authority, leaf
from sluice.kube.pki import KeyPair, certificates_in, key_pem_of
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)
from tests.integration.support.company_broker import (
    HOST,
    ONE_NODE,
    company_broker,
    listeners,
    provide,
    reconcile_until,
    values,
)

ROOT = authority("Company root")
ISSUING = authority("Company issuing", ROOT, days=1000)
FROM_SECRET: dict[str, Any] = {"secretName": "kafka-tls"}


async def apply(world: World, certificate: dict[str, Any] | None = FROM_SECRET, **changes: Any) -> None:
    await apply_cluster(
        world, **{**ONE_NODE, "keys": {"caOverlap": "7d"}, "listeners": listeners(certificate), **changes}
    )


async def in_keystore(world: World) -> str:
    return certificates_in((await values(world, "demo-nodes-0-listeners"))["keystore-tls.pem"])[0]


async def trusted(world: World) -> str:
    return (await values(world, "demo-ca-cert"))["ca.crt"]


async def ready_message(world: World) -> str:
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    return f"{ready['reason']}: {ready['message']}"


@pytest.mark.usefixtures("patient")
async def test_a_real_broker_presents_and_renews_the_companys_certificates(world: World, tmp_path: Path) -> None:
    first = leaf(ISSUING, [HOST], key=rsa.generate_private_key(65537, 2048))
    for_listeners = authority("Kafka listeners", ISSUING, days=500, key=rsa.generate_private_key(65537, 2048))
    for_clients = authority("Kafka clients", ISSUING, days=500)
    for name, issued in (("kafka-tls", first), ("listeners", for_listeners), ("clients", for_clients)):
        await provide(world, name, issued.files())
    await apply(world, keys={"ca": {"secretName": "listeners"}, "clientsCa": {"secretName": "clients"}})
    async with company_broker(world, tmp_path) as broker:
        pods = world.nodes.revisions()
        assert await broker.presented("TLS", HOST, ROOT.pem) == first.pem
        assert await broker.presented("SCRAM", f"demo-scram-0.{world.namespace}.svc", ROOT.pem)
        for signer, accepted in ((for_clients, True), (ISSUING, False), (ROOT, False), (for_listeners, False)):
            [shown] = await broker.handshakes(9093, KeyPair(signer.pem, key_pem_of(signer.key)))
            assert (shown.failure == "") is accepted
        [shown] = await broker.handshakes(9091, KeyPair(ROOT.pem, key_pem_of(ROOT.key)))
        assert shown.failure

        renewed = leaf(authority("Company issuing 2", ROOT, days=1000), [HOST, "other.example.com"])
        await provide(world, "kafka-tls", {name: text.replace("\n", "\r\n") for name, text in renewed.files().items()})

        async def presents_it() -> bool:
            return await broker.presented("TLS", HOST, await trusted(world)) == renewed.pem

        await reconcile_until(world, presents_it)
        assert (await settle_cluster(world))["status"]["keys"]["ca"]["expires"]
        assert world.nodes.revisions() == pods


async def test_an_invalid_certificate_is_reported_with_a_solution_and_the_current_one_remains_in_use(
    world: World,
) -> None:
    await apply(world)
    assert "CertificateRefused: listener tls: Secret kafka-tls doesn't exist" in await ready_message(world)
    assert await world.list("StatefulSet", "apps/v1") == []
    good = leaf(ISSUING, [HOST])
    await provide(world, "kafka-tls", good.files())
    await settle_cluster(world)
    for words, files in {
        "the key doesn't match": good.files() | {"tls.key": key_pem_of(leaf(ISSUING).key)},
        "the chain is incomplete": good.files() | {"ca.crt": ""},
        f"isn't valid for {HOST}": leaf(ISSUING, ["other.example.com"]).files(),
        "before the certificate does": leaf(ISSUING, [HOST], days=2000).files(),
        "there is no tls.key": {"tls.crt": good.pem},
    }.items():
        await provide(world, "kafka-tls", files)
        assert words in (message := await ready_message(world))
        assert "Brokers keep their current certificate" in message
        assert await in_keystore(world) == good.pem
    await apply(world, {"issuerRef": {"name": "vault"}})
    assert "cert-manager isn't installed" in await ready_message(world)
    assert await in_keystore(world) == good.pem

    await provide(world, "kafka-tls", good.files() | {"ca.crt": ""})
    await provide(world, "roots", {"all.pem": ROOT.pem})
    await apply(world, FROM_SECRET | {"caSecretRef": {"name": "roots", "key": "all.pem"}})
    await settle_cluster(world)
    await reconcile_cluster(world)
    written = world.fence.writes
    await reconcile_cluster(world)
    assert world.fence.writes == written

    world.now += timedelta(days=91)
    assert "expired at" in await ready_message(world)
    assert await in_keystore(world) != good.pem


async def test_clients_get_a_new_root_ca_first_although_the_operator_is_killed_at_any_step(world: World) -> None:
    await apply(world, None)
    await settle_cluster(world)
    pods, issued = world.nodes.revisions(), leaf(ISSUING, [HOST])
    await provide(world, "kafka-tls", issued.files())
    await apply(world, FROM_SECRET | {"switchAfter": "1h"})

    async def dying_looks(number: int) -> None:
        for _ in range(number):
            for allowed in count(1):
                world.restart_operator()
                world.fence.limit = world.fence.writes + allowed
                try:
                    await reconcile_cluster(world)
                    break
                except Killed:
                    assert await in_keystore(world) != issued.pem or ROOT.pem in await trusted(world)
        world.fence.limit = None

    await dying_looks(2)
    assert "Ready: " in (message := await ready_message(world))
    assert "its root CA CN=Company root is new" in message
    assert await in_keystore(world) != issued.pem
    bundle = await world.as_user.get("v1", "ConfigMap", world.namespace, "demo-ca-cert")
    assert bundle is not None
    assert ROOT.pem in bundle["data"]["ca.crt"] == await trusted(world)
    world.now += timedelta(hours=1)
    await dying_looks(1)
    assert await in_keystore(world) == issued.pem

    await world.as_user.delete("v1", "Secret", world.namespace, "demo-listener-certificates")
    await reconcile_cluster(world)
    assert await in_keystore(world) == issued.pem

    await world.as_user.delete("v1", "ConfigMap", world.namespace, "demo-ca-cert")
    await reconcile_cluster(world)
    assert ROOT.pem in await trusted(world)

    await apply(world, None)
    await settle_cluster(world)
    assert ROOT.pem in await trusted(world)
    world.now += timedelta(hours=1)
    await dying_looks(2)
    assert ROOT.pem not in await trusted(world)
    assert (await values(world, "demo-listener-certificates"), world.nodes.revisions()) == ({}, pods)


async def test_a_broker_is_added_only_when_the_certificate_includes_its_name(world: World) -> None:
    listener = {"name": "tls", "port": 9093, "certificate": FROM_SECRET}
    hosts = [f"demo-tls-{one}.{world.namespace}.svc" for one in ("bootstrap", 0)]
    await provide(world, "kafka-tls", leaf(ISSUING, hosts).files())
    await apply(world, listeners=[listener])
    await settle_cluster(world)
    more = {"name": "more", "roles": ["broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    await apply(world, listeners=[listener], nodePools=[*ONE_NODE["nodePools"], more])
    assert f"isn't valid for demo-tls-100.{world.namespace}.svc" in await ready_message(world)
    assert len(world.nodes.pods) == 1
    await provide(world, "kafka-tls", leaf(ISSUING, [f"*.{world.namespace}.svc"]).files())
    await reconcile_cluster(world)
    assert len(world.nodes.pods) == 2


async def test_a_running_cluster_changes_to_the_companys_ca_and_back(world: World) -> None:
    await apply(world, None)
    await settle_cluster(world)
    pods, own, company = world.nodes.revisions(), await trusted(world), authority("Kafka", ROOT, days=900)
    await provide(world, "ca", leaf(ROOT).files())
    await apply(world, None, keys={"ca": {"secretName": "ca"}, "clientsCa": {"secretName": "ca"}})
    assert "keys.ca: in Secret ca, certificate CN=kafka isn't a CA" in await ready_message(world)
    assert await trusted(world) == own

    await provide(world, "ca", company.files())
    assert "keys.clientsCa: in Secret ca, the listeners' CA and the clients' CA are the same" in await ready_message(
        world
    )
    assert set(certificates_in(await trusted(world))) == {own, company.pem, ROOT.pem}

    async def handed_over() -> set[str]:
        for _ in range(5):
            await reconcile_cluster(world)
            world.now += timedelta(days=4)
        return set(certificates_in(await trusted(world)))

    assert await handed_over() == {company.pem, ROOT.pem}
    await apply(world, None)
    await reconcile_cluster(world)
    assert {company.pem, ROOT.pem} < set(certificates_in(await trusted(world)))
    assert await handed_over() == {(await values(world, "demo-cluster-ca"))["ca.crt"]} != {company.pem}
    assert world.nodes.revisions() == pods
