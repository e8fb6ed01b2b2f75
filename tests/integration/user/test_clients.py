"""Rotation on an external Kafka, restarts of clients, and the search for keys and passwords outside of Secrets."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer

from harness.chart.helm import Helm
from harness.integration.admission import admission, people
from harness.integration.replica import running_replica
from harness.integration.users import config_in, logs_in, produce
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.local_kubernetes.embedded import binaries
from harness.servers.kafka import KafkaCluster
from harness.tls.company_pki import authority, leaf
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, parse
from sluice.cli.user_rotate_and_revoke import request_new_keys
from sluice.engine.user.secret import new_password
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.kafka_types import AclBinding, NewTopic
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)
from tests.integration.support.company_broker import HOST, ONE_NODE, listeners, provide
from tests.integration.support.leaks import Leaks, metrics_of
from tests.integration.support.logins import DENIED, SCRAM, run_key_command, secret_of

WORKLOADS = ["Deployment/shop", "StatefulSet/shop", "DaemonSet/shop"]


@asynccontextmanager
async def external(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    """A namespace whose cluster is external and has ``keys``. Sluice's principal has the namespace's name."""
    assert kafka.ca is not None
    where = {
        "bootstrapServers": [kafka.bootstrap_of("SCRAM")],
        "tls": {"caSecretRef": {"name": "own", "key": "ca.crt"}},
        "authentication": {"type": SCRAM, "secretName": "own"},
    }
    spec = {"external": where, "keys": {}, "probe": {"enabled": False}}
    async with open_world(kubeconfig, kafka, spec, connects=True) as here:
        own = {"username": here.namespace, "password": new_password(), "ca.crt": kafka.ca.ca_pem}
        await here.make_secret("own", own)
        await here.admin.upsert_scram(here.namespace, own["password"])
        await eventually(lambda: logs_in({**own, "bootstrap.servers": kafka.bootstrap_of("SCRAM")}))
        try:
            yield here
        finally:
            await here.admin.delete_scram(here.namespace, [SCRAM])


@pytest.fixture
async def here(kubeconfig: Path, guarded: KafkaCluster, patient: None) -> AsyncIterator[World]:
    async with external(kubeconfig, guarded) as made:
        resources = {"Cluster": "kafka-cluster", "Topic": "*", "Group": "*"}
        own = f"User:{made.namespace}"
        await made.admin.create_acls(
            [AclBinding(kind, name, "Literal", own, "*", "All", "Allow") for kind, name in resources.items()]
        )
        await eventually(lambda: made.admin.describe_acls(own))
        yield made
        await made.admin.delete_acls_of(own)


async def test_on_an_external_kafka_two_principals_have_equal_acls_until_a_revocation(here: World) -> None:
    name = f"shop-{here.namespace}"
    await here.admin.create_topics([NewTopic(name, 1, 1)])
    acls = [{"resource": kind, "name": name, "operations": ["All"]} for kind in ("Topic", "Group")]
    key = await here.apply("User", name, {"authentication": SCRAM, "acls": acls, "quotas": {"producerByteRate": 10**6}})
    first = await secret_of(here, key)
    by_client = {"batch": {"consumer_byte_rate": 5e6}, None: {"request_percentage": 200.0}}
    await here.admin.alter_client_quotas(first["username"], by_client)
    await here.admin.alter_user_quotas(first["username"], {"controller_mutation_rate": 7})
    assert await asyncio.to_thread(produce, config_in(first, "librdkafka.json"), name) is None
    consumer = Consumer(config_in(first, "librdkafka.json") | {"group.id": name, "auto.offset.reset": "earliest"})
    consumer.subscribe([name])

    async def heard() -> str | None:
        message = await asyncio.to_thread(consumer.poll, 0.2)
        return None if message is None else error.name() if (error := message.error()) else "record"

    try:
        assert await eventually(heard) == "record"
        second = await run_key_command(here, key, revoke=False)
        old, new = first["username"], second["username"]
        assert await asyncio.to_thread(produce, config_in(second, "librdkafka.json"), name) is None
        assert await eventually(heard) == "record", "the former principal goes on"
        quotas = {"producer_byte_rate": 1e6, "controller_mutation_rate": 7.0}
        assert await here.admin.describe_user_quotas([old, new]) == {old: quotas, new: quotas}
        assert await here.admin.describe_client_quotas(new) == by_client
        status = await here.status(key)
        assert status["principals"] == [f"User:{new}", f"User:{old}"]
        assert f"a member of group {name} at 127.0.0.1" in status["conditions"][0]["message"]
        assert await request_new_keys(here.kube, parse(await here.body(key)), "", 1, revoke=False) == 1

        third = await run_key_command(here, key, revoke=True)
        assert await eventually(heard) in (DENIED, "GROUP_AUTHORIZATION_FAILED"), "on its open connection"
    finally:
        consumer.close()
    assert await here.admin.describe_scram([old, new]) == {}
    assert await asyncio.to_thread(produce, config_in(third, "librdkafka.json"), name) is None
    await here.delete(key)
    await here.settle(key)

    async def nothing_left() -> bool:
        names = [one["username"] for one in (first, second, third)]
        left = [await here.admin.describe_scram_of(name), await here.admin.describe_user_quotas(names)]
        left += [await here.admin.describe_client_quotas(one) for one in names]
        return not any(left) and not any(f"User:{name}" in acl.principal for acl in await here.admin.describe_acls())

    await eventually(nothing_left)


async def test_a_password_that_an_external_kafka_no_longer_has_is_noticed_after_a_restart(here: World) -> None:
    key = await here.apply("User", f"outdated-{here.namespace}", {"authentication": SCRAM})
    later = {**await secret_of(here, key), "password": new_password()}
    await here.admin.upsert_scram(later["username"], later["password"])
    await eventually(lambda: logs_in(later))
    here.restart_reconcilers()

    async def is_noticed() -> bool:
        await here.reconcile(key)
        return await here.condition(key) == ("False", "PasswordRefused")

    await eventually(is_noticed)
    await run_key_command(here, key, revoke=True)
    assert await here.condition(key) == ("True", "Ready")
    await here.delete(key)
    await here.settle(key)


async def is_refused(secret: dict[str, str]) -> bool:
    return not await logs_in(secret)


async def test_without_keys_a_password_is_revoked_for_good_and_a_deleted_folder_ends_the_others(here: World) -> None:
    await here.kube.patch(API_VERSION, *here.cluster, {"spec": {"keys": None}})
    spec = {"authentication": SCRAM}
    shop, till = [await here.apply("User", f"{name}-{here.namespace}", spec) for name in ("leaky", "till")]
    leaked, other = await secret_of(here, shop), await secret_of(here, till)
    backup = await here.kube.get("v1", "Secret", here.namespace, f"{shop.name}-kafka")
    assert backup is not None

    await run_key_command(here, shop, revoke=True)
    await eventually(lambda: is_refused(leaked))
    assert await secret_of(here, till) == other
    assert other["username"] == till.name

    await here.delete(shop)
    await reconcile_until_gone(here, shop)
    kept = {field: backup["metadata"][field] for field in ("name", "namespace", "labels", "annotations")}
    await here.kube.create({"apiVersion": "v1", "kind": "Secret", "metadata": kept, "data": backup["data"]})
    restored = await secret_of(here, await here.apply("User", shop.name, spec))
    await eventually(lambda: logs_in(restored))
    assert restored["password"] != leaked["password"]
    assert await is_refused(leaked)

    await here.settle(here.cluster)
    await here.kube.delete("v1", "Secret", here.namespace, "own")
    await here.delete(here.cluster)
    await here.reconcile(here.cluster)
    here.context.clusters.invalidate(here.cluster)  # as the watch does
    for key in (shop, till):
        await here.delete(key)
        await reconcile_until_gone(here, key)
    await reconcile_until_gone(here, here.cluster)
    await eventually(lambda: is_refused(restored))
    await eventually(lambda: is_refused(other))


async def reconcile_until_gone(here: World, key: Key) -> None:
    async def is_gone() -> bool:
        await here.reconcile(key)
        return await here.kube.get(API_VERSION, *key) is None

    await eventually(is_gone)


def workload(namespace: str, kind: str) -> dict[str, Any]:
    labels = {"app": kind}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop", "image": "shop"}]}}
    spec = {
        "selector": {"matchLabels": labels},
        "template": pod,
        **({"serviceName": "a"} if kind == "StatefulSet" else {}),
    }
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "shop", "namespace": namespace}, "spec": spec}


async def restarts_one_by_one(here: World, key: Key, generation: int) -> None:
    """Play the workloads' controllers, and see that the next is restarted only when the one before is rolled out."""
    kinds = [name.partition("/")[0] for name in WORKLOADS]

    async def generations() -> list[int]:
        bodies = [await here.kube.get("apps/v1", kind, here.namespace, "shop") or {} for kind in kinds]
        return [body["metadata"]["generation"] for body in bodies]

    for number, kind in enumerate(kinds):

        async def its_turn(number: int = number) -> bool:
            return bool((await here.status(key))["restarts"][number]["state"] == "RollingOut")

        await eventually(its_turn)
        assert await generations() == [generation - (other > number) for other in range(3)]
        counts = ["replicas", "updatedReplicas", "readyReplicas", "availableReplicas"]
        if kind == "DaemonSet":
            counts = [f"{one}NumberScheduled" for one in ("desired", "current", "updated")]
            counts += ["numberReady", "numberAvailable"]
        status = {"status": {"observedGeneration": generation, **dict.fromkeys(counts, 1)}}
        await here.kube.patch("apps/v1", kind, here.namespace, "shop", status, subresource="status")
        look = {"metadata": {"labels": {"look": f"{generation}-{number}"}}}  # sooner than in five seconds
        await here.kube.patch(API_VERSION, "User", here.namespace, key.name, look)
    await wait_for_reason(here, key, "UpToDate", "ClientsRestarted")
    assert await generations() == [generation] * 3


async def wait_for_reason(here: World, key: Key, reason: str, type_: str = "Ready") -> None:
    async def said() -> bool:
        conditions = (await here.status(key)).get("conditions", ())
        return any((one["type"], one["reason"]) == (type_, reason) for one in conditions)

    await eventually(said)


async def test_clients_are_restarted_only_for_authorized_requesters_and_no_password_is_exposed(
    kubeconfig: Path, kafka_tls: KafkaCluster, tmp_path: Path
) -> None:
    chart, module = Helm(binaries.helm(), tmp_path).render(), ("harness.integration.sluice_command", "operator")
    async with external(kubeconfig, kafka_tls) as here:
        name, leaks = f"shop-{here.namespace}", Leaks(here.kube, here.namespace)
        with running_replica(
            kubeconfig, here.namespace, tmp_path, lease_seconds=30, module=module, SLUICE_LOG_LEVEL="DEBUG"
        ) as replica:
            for one in WORKLOADS:
                await here.kube.apply(workload(here.namespace, one.partition("/")[0]))
            await here.admin.create_topics([NewTopic(name, 1, 1), NewTopic(f"{name}-again", 1, 1)])
            await asyncio.to_thread(produce, {"bootstrap.servers": kafka_tls.bootstrap}, name)
            roles = {"ann": ["sluice-edit"]}
            ann = (await asyncio.to_thread(people, kubeconfig, here.namespace, chart, roles, tmp_path))["ann"]
            await eventually(replica.ready)
            key = await here.apply("User", name, {"authentication": SCRAM, "restartOnRotation": WORKLOADS})
            await here.apply("ReplayJob", "again", {"source": {"topic": name}, "target": {"topic": f"{name}-again"}})
            await wait_for_reason(here, key, "UpToDate", "ClientsRestarted")
            await eventually(lambda: here.kube.list("batch/v1", "Job", here.namespace))
            await leaks.collect()

            async with admission(here.kube, here.namespace, replica, chart, tmp_path):
                as_ann = await Kube.connect(kubeconfig=str(ann))
                await refused_to_add(as_ann, key)
                assert await request_new_keys(here.kube, parse(await here.body(key)), "", PATIENCE, revoke=False) == 0
                await restarts_one_by_one(here, key, 2)
                await leaks.collect()
                assert await request_new_keys(as_ann, parse(await here.body(key)), "", PATIENCE, revoke=True) == 0
                assert await here.condition(key, "ClientsRestarted") == ("False", "ManualRestartNeeded")
                await as_ann.close()

            refused = {"authentication": SCRAM, "acls": [{"resource": "Topic", "name": name, "operations": ["Read"]}]}
            await wait_for_reason(here, await here.apply("User", f"{name}-acls", refused), "KafkaRefused")
            await leaks.collect()
            wrong = {"data": encode_secret_data({"password": new_password()})}
            await here.kube.patch("v1", "Secret", here.namespace, "own", wrong)
            demo = await here.body(Key("MessagingCluster", here.namespace, "demo"))
            await wait_for_reason(here, await here.apply("MessagingCluster", "wrong", demo["spec"]), "KafkaUnreachable")
            process = Path(f"/proc/{replica.process.pid}")
            await leaks.assert_none(
                log=(tmp_path / "one.log").read_text(),
                metrics=(await replica.get("/metrics"))[1],
                command_line=(process / "cmdline").read_text(),
                environment=(process / "environ").read_text(),
                at_least=6,
            )


async def test_private_keys_of_nodes_and_cas_are_stored_only_in_secrets(
    kubeconfig: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "sluice")
    async with open_world(kubeconfig) as here:
        leaks = Leaks(here.as_user, here.namespace)
        await apply_cluster(here)
        await settle_cluster(here)
        await leaks.collect()
        here.now += timedelta(days=300)  # certificates are renewed
        await settle_cluster(here)
        await leaks.damage_key("demo-clients-issuer", "ca.key")
        await leaks.damage_key("demo-cluster-ca", "ca.key")
        try:
            await reconcile_cluster(here)
        except Exception:
            logging.getLogger("sluice").exception("as the engine logs it")
        await here.events.flush()
        await leaks.assert_none(log=caplog.text, metrics=metrics_of(here.metrics), at_least=6)


async def test_reloaded_and_company_provided_private_keys_are_stored_only_in_secrets(
    kubeconfig: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "sluice")
    root = authority("Company root")
    async with open_world(kubeconfig) as here:
        leaks, given = Leaks(here.as_user, here.namespace), leaf(root, [HOST]).files()
        await provide(here, "kafka-tls", given)
        await provide(here, "clients", authority("Kafka clients", root, days=500).files())
        keys = {"clientsCa": {"secretName": "clients"}, "certificateLifetime": "1d"}
        await apply_cluster(here, **ONE_NODE, keys=keys, listeners=listeners({"secretName": "kafka-tls"}))
        await settle_cluster(here)
        await leaks.collect()
        here.now += timedelta(hours=20)  # certificates are renewed
        await provide(here, "kafka-tls", given | {"tls.crt": given["tls.key"], "tls.key": given["tls.crt"]})
        for name, key in (("clients", "tls.key"), ("demo-cluster-ca", "ca.key"), ("demo-quorum-ca", "ca.key")):
            await leaks.damage_key(name, key)
        await reconcile_cluster(here)
        assert "Secret kafka-tls" in (await ready_condition(here))["message"]
        await here.events.flush()
        await leaks.assert_none(log=caplog.text or "empty", metrics=metrics_of(here.metrics), at_least=8)


async def refused_to_add(kube: Kube, key: Key) -> None:
    """Ann may edit Users and no workloads. The API server learns of webhooks and permissions within a moment."""
    spec = {"clusterRef": {"name": "demo"}, "restartOnRotation": WORKLOADS[:1]}
    body = {"apiVersion": API_VERSION, "kind": "User", "metadata": {"name": "a", "namespace": key.namespace}}

    async def refused() -> bool:
        try:
            await kube.create({**body, "spec": spec}, dry_run=True)
        except ForbiddenError as error:
            return "may not patch Deployment/shop" in str(error)
        return False

    await eventually(refused)
    with pytest.raises(ForbiddenError, match="may not patch"):
        await kube.patch(API_VERSION, "User", key.namespace, key.name, {"spec": {"keys": {"passwordLifetime": "10m"}}})


async def test_a_client_keeps_working_while_its_user_is_renamed(here: World) -> None:
    name = f"billing-{here.namespace}"
    await here.admin.create_topics([NewTopic(name, 1, 1)])
    spec = {"authentication": SCRAM, "acls": [{"resource": "Topic", "name": name, "operations": ["Write"]}]}
    old = await here.apply("User", name, spec)
    secret = await secret_of(here, old)
    config = config_in(secret, "librdkafka.json")
    outcomes: list[str | None] = []
    is_over = asyncio.Event()

    async def keep_producing() -> None:
        while not is_over.is_set():  # each record needs a new login
            outcomes.append(await asyncio.to_thread(produce, config, name))

    async def wait_for_another_record() -> None:
        count = len(outcomes)

        async def has_arrived() -> bool:
            return len(outcomes) > count + 1

        await eventually(has_arrived)

    producing = asyncio.create_task(keep_producing())
    try:
        new = await here.apply("User", "renamed", {**spec, "userName": name})
        assert (await here.reconcile(new))[new].reason == "Conflict"
        await here.delete(old)
        assert (await here.reconcile(old))[old].reason == "Progressing"
        await wait_for_another_record()
        await here.settle(new)
        await here.settle(old)
        await wait_for_another_record()
    finally:
        is_over.set()
        await producing
    assert set(outcomes) == {None}
    assert await here.kube.get(API_VERSION, *old) is None
    assert await here.secret(f"{name}-kafka") == secret

    await here.delete(new)
    await here.settle(new)
    assert await here.secret(f"{name}-kafka") is None

    async def is_refused() -> bool:
        return not await logs_in(secret)

    await eventually(is_refused)
