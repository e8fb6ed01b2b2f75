"""The actions of the soak. Each act returns when it has taken effect, and raises an error otherwise."""

import asyncio
import base64
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

from bench.production.soak_namespace import POLL_SECONDS, retry, status_of
from bench.production.soak_scene import (
    CLUSTER,
    COMPANY_CLUSTER,
    FIRST_FIELDS,
    ORDERS,
    REFERENCE,
    SCHEMA_TOPICS,
    Scene,
    make_object,
    make_schema,
)
from bench.production.soak_servers import CLIENT_ID, TlsRelay
from harness.scenarios import kafka, objects, replays
from harness.scenarios.environment import METRICS_PORT, SYSTEM_NAMESPACE
from harness.scenarios.kubectl import Body, condition, summary
from harness.waiting import PATIENCE
from sluice.api.erasure import SECRET_KEY, SECRET_TYPE
from sluice.kube.port_forward import fetch_pod_page
from sluice.tls_trust import create_client_context

_FROZEN_SECONDS: Final = 40.0
"""Longer than the timeout of the operator's requests to Kafka."""
_AWAY_SECONDS: Final = 15.0
"""Time for which the bucket or the registry stays away after the operator has reported it."""


# Secrets


async def _expect_request(scene: Scene, relay: TlsRelay, text: str, then: Awaitable[None] | None = None) -> None:
    """Wait until the operator sends new credentials to a server. ``then`` causes that request."""
    try:
        async with asyncio.timeout(PATIENCE):
            await asyncio.gather(relay.wait_for_request(scene.operator_address, text), then or asyncio.sleep(0))
    except TimeoutError:
        raise TimeoutError(f"the operator didn't send the new credentials within {PATIENCE:g} s") from None


async def change_bucket_login(secret: str, scene: Scene, _: int) -> None:
    """The operator signs a request with the new access key."""
    key = await scene.renew_bucket_login(secret)
    await _expect_request(scene, scene.servers.bucket_relay, f"Credential={key}/")


async def change_vault_token(scene: Scene, _: int) -> None:
    """The operator sends the new token to Vault."""
    await _expect_request(scene, scene.servers.vault_relay, await scene.renew_vault_token())


async def change_registry_token(scene: Scene, _: int) -> None:
    """The operator sends the new token to the registry."""
    token = await scene.renew_token("registry")
    await _expect_request(scene, scene.servers.registry_relay, token, scene.space.touch("Topic", "orders"))


async def change_oauth_client(scene: Scene, number: int) -> None:
    """The operator gets a token with the new client secret, and Kafka accepts it."""
    login = base64.b64encode(f"{CLIENT_ID}:{await scene.renew_oauth_client()}".encode()).decode()
    await _expect_request(scene, scene.servers.issuer_relay, login, _reconnect(scene, "by-token", number))


async def change_prometheus_token(scene: Scene, _: int) -> None:
    """The operator sends the new token with a query of the upgrade's analysis."""
    await _expect_request(scene, scene.servers.prometheus_relay, await scene.renew_token("prometheus"))


async def change_aws_key(scene: Scene, number: int) -> None:
    """The operator logs in with a token that it has signed with the new access key."""
    key = await scene.renew_aws_key()
    await _reconnect(scene, "msk", number)
    async with asyncio.timeout(PATIENCE):
        await scene.servers.msk.wait_for_login(key)


async def change_company_ca(source: str, trusted_in: str, scene: Scene, _: int) -> None:
    """The operator checks the new CA in the Secret ``source``, and adds it to the CAs in the Secret ``trusted_in``."""
    pem = await scene.renew_company_ca(source)
    await scene.space.touch("MessagingCluster", COMPANY_CLUSTER)
    await scene.space.wait(
        "Secret", trusted_in, lambda body: any(pem in text for text in kafka.decoded(body).values()), "has the new CA"
    )


async def change_password(scene: Scene, number: int) -> None:
    """A User gets a new password, and the operator logs in with it at the external cluster: two Secrets."""
    password = await scene.renew_password()
    await scene.space.touch("User", "reader")
    await scene.space.wait(
        "Secret", "reader-kafka", lambda body: kafka.decoded(body).get("password") == password, "has the password"
    )
    await scene.renew_external_login(password)
    await _reconnect(scene, "external", number)


async def _reconnect(scene: Scene, cluster: str, number: int) -> None:
    """Change a cluster's spec, which makes the operator read its Secrets at once, and wait until Kafka answers."""
    team = f"team-{number}"
    sharing = {"allowedNamespaces": [team], "tenants": [{"namespace": team, "prefixes": [f"{team}."]}]}
    await scene.space.patch("MessagingCluster", cluster, {"spec": sharing})
    await scene.space.wait_ready("MessagingCluster", cluster)


async def change_listener_certificate(scene: Scene, _: int) -> None:
    """The broker presents the new certificate."""
    wanted = ssl.PEM_cert_to_DER_cert(await scene.renew_listener_certificate())
    await scene.space.touch("MessagingCluster", CLUSTER)
    cluster = await scene.space.get("MessagingCluster", CLUSTER) or {}
    host, port = kafka.bootstrap_servers(cluster, "password").rsplit(":", 1)
    tls = create_client_context(scene.servers.root.pem)
    async with asyncio.timeout(PATIENCE):
        while True:
            await asyncio.sleep(POLL_SECONDS)
            with suppress(OSError):  # Kafka is away at times
                connection = (await asyncio.open_connection(host, int(port), ssl=tls))[1]
                presented = connection.get_extra_info("ssl_object").getpeercert(binary_form=True)
                connection.close()
                if presented == wanted:
                    return


async def change_root_key(scene: Scene, _: int) -> None:
    """The archive's root key is rotated. While the key is to be wrong, the Archive names the new wrong key."""
    async with scene.root_key_lock:
        fingerprint = await scene.renew_root_key()
        if scene.has_wrong_key:
            await _wait_for_refusal(scene, fingerprint)
            return
        await scene.space.patch("Archive", "main", {"spec": {"encryption": {"confirmedCopy": fingerprint}}})
        await scene.space.wait(
            "Archive", "main", lambda body: status_of(body).get("rootKey") == fingerprint, "has the key"
        )
        scene.root_keys = {fingerprint: scene.root_keys[fingerprint]}


async def keep_wrong_key(seconds: float, scene: Scene, _: int) -> None:
    """The Archive reports a wrong root key for this long, and is ready again with the right one."""
    try:
        async with scene.root_key_lock:
            scene.has_wrong_key = True
            await _wait_for_refusal(scene, await scene.renew_root_key())
        await asyncio.sleep(seconds)
        await scene.space.wait_for_reason("Archive", "main", "KeyRefused")
    finally:
        async with scene.root_key_lock:
            scene.has_wrong_key = False
            await scene.space.put_secret("archive-root", scene.root_keys)
    await scene.space.wait_ready("Archive", "main")


async def _wait_for_refusal(scene: Scene, fingerprint: str) -> None:
    def names_key(body: Body) -> bool:
        ready = condition(body, "Ready")
        return ready.get("reason") == "KeyRefused" and fingerprint in ready["message"]

    await scene.space.wait("Archive", "main", names_key, "refuses the key")


# Replays and schemas


def _make_replay(name: str, target: str, number: int) -> Body:
    """In turn: a plain copy, one with an expression, a migration, and one from an archive."""
    job = objects.replay(name, REFERENCE, "orders", target)
    if number % 4 == 1:
        job["spec"]["select"] = {"value": {"cel": f"value.id > -{number}"}}
    elif number % 4 == 2:
        job["spec"]["target"]["schema"] = "Migrate"
    elif number % 4 == 3:
        # The key of `main` is wrong for ten minutes, in which its replays would only wait.
        job["spec"]["source"]["archive"] = {"name": "second"}
    return job


async def replay(scene: Scene, number: int) -> None:
    """All orders are copied to a new topic. Then the ReplayJob and the topic are deleted."""
    name = f"copy-{number}"
    await scene.space.apply(_make_target(name), _make_replay(name, name, number))
    try:
        body = await scene.space.wait("ReplayJob", name, replays.finished, "has ended")
        if status_of(body)["phase"] != "Completed" or replays.copied(body) != ORDERS:
            raise RuntimeError(f"ReplayJob {name} has copied {replays.copied(body)} of {ORDERS}: {summary(body)}")
    finally:
        await scene.space.delete("ReplayJob", name)
        await scene.space.delete("Topic", name)


async def dry_run(scene: Scene, number: int) -> None:
    """A dry run shows its estimate. Then it is deleted."""
    name = f"dry-run-{number}"
    job = _make_replay(name, name, number)
    job["spec"]["dryRun"] = True
    await scene.space.apply(_make_target(name), job)
    try:
        await scene.space.wait("ReplayJob", name, lambda body: status_of(body).get("estimate"), "has an estimate")
    finally:
        await scene.space.delete("ReplayJob", name)
        await scene.space.delete("Topic", name)


def _make_target(name: str) -> Body:
    schema = {"format": "Avro", "framing": "Confluent", "registry": "Follow", "subject": "orders-value"}
    return objects.topic(name, REFERENCE, schema=schema, deletionPolicy="Delete")


async def change_schema(scene: Scene, number: int) -> None:
    """A new version of an Avro, Protobuf or JSON schema is checked and registered."""
    format_, topic = list(SCHEMA_TOPICS.items())[number % len(SCHEMA_TOPICS)]

    def version_of(body: Body) -> int:
        return int(status_of(body).get("schema", {}).get("version", 0))

    before = version_of(await scene.space.get("Topic", topic) or {})
    await scene.space.patch("Topic", topic, {"spec": {"schema": make_schema(format_, FIRST_FIELDS + number + 1)}})
    await scene.space.wait("Topic", topic, lambda body: version_of(body) > before, "has a new version")


# Objects that come and go


async def visit_cluster(scene: Scene, number: int) -> None:
    """Another Kafka runs until a Topic, a User and a ConsumerGroup are ready on it. Then all are deleted."""
    name = f"visitor-{number}"
    reference = {"name": name}
    bodies = [
        objects.cluster(name, host=scene.environment.node_address, deletionPolicy="Delete"),
        objects.topic(name, reference, deletionPolicy="Delete"),
        objects.user(f"{name}-client", reference),
        objects.group(name, reference, [name]),
    ]
    await scene.space.apply(*bodies)
    try:
        for body in bodies:
            await scene.space.wait_ready(body["kind"], body["metadata"]["name"])
    finally:
        for body in reversed(bodies):
            await scene.space.delete(body["kind"], body["metadata"]["name"])


async def hold_and_delete_topic(scene: Scene, number: int) -> None:
    """A topic is held and released. Then its Topic is deleted, and a DeletedTopic keeps it for the rest of the run."""
    name = f"held-{number}"
    await scene.space.apply(objects.topic(name, REFERENCE, deletionPolicy="Delete", deletionWindow="2h"))
    await scene.space.wait_ready("Topic", name)
    await scene.space.apply(make_object("RetentionHold", name, clusterRef=REFERENCE, topics=[name], reason="a case"))
    await scene.space.wait_for_reason("RetentionHold", name, "Enforced")
    await scene.release_hold(name)
    await scene.space.delete("Topic", name)
    (window,) = [body for body in await scene.space.list("DeletedTopic") if body["spec"]["topicName"] == name]
    await scene.space.wait_for_reason("DeletedTopic", window["metadata"]["name"], "Enforced")


async def erase_key(scene: Scene, number: int) -> None:
    """Kafka removes the values of a key. Then the Erasure is deleted."""
    name = f"erasure-{number}"
    await scene.produce("customers", name)
    await scene.space.put_secret(name, {SECRET_KEY: name}, SECRET_TYPE)
    await scene.space.apply(make_object("Erasure", name, clusterRef=REFERENCE, topic="customers", secretName=name))
    try:
        await scene.space.wait(
            "Erasure", name, lambda body: status_of(body).get("phase") in ("ValuesErased", "Erased"), "has erased"
        )
    finally:
        await scene.space.delete("Erasure", name)


async def rewind_group(scene: Scene, number: int) -> None:
    """A group's position is moved. Then the ReplayJob is deleted."""
    name = f"rewind-{number}"
    rewind = {"group": "billing", "to": {"at": "Earliest" if number % 2 else "Latest"}}
    await scene.space.apply(make_object("ReplayJob", name, clusterRef=REFERENCE, mode="Rewind", rewind=rewind))
    try:
        await scene.space.wait(
            "ReplayJob", name, lambda body: status_of(body).get("phase") == "Completed", "is complete"
        )
    finally:
        await scene.space.delete("ReplayJob", name)


async def click(scene: Scene, number: int) -> None:
    """A record is written, so that archives and lag have something to do."""
    await scene.produce("clicks", str(number))


# Outages


async def freeze_kafka(scene: Scene, _: int) -> None:
    """The broker answers nothing, the operator's probe fails, and the cluster is ready again. No JVM has to start."""
    before = await _count_probe_errors(scene)
    try:
        await _signal_broker(scene, "STOP")
        await asyncio.sleep(_FROZEN_SECONDS)
        has_noticed = await _count_probe_errors(scene) > before
    finally:
        await _signal_broker(scene, "CONT")
    if not has_noticed:
        raise RuntimeError("the operator's probe didn't fail while the broker was frozen")
    await scene.produce("clicks", "after an outage")
    await scene.space.wait_ready("MessagingCluster", CLUSTER)


async def _signal_broker(scene: Scene, signal: str) -> None:
    kubectl = scene.environment.kubectl.within(scene.space.name)
    script = f'kill -{signal} "$(grep -lx java /proc/[0-9]*/comm 2>/dev/null | cut -d/ -f3)"'
    await asyncio.to_thread(kubectl.run, "exec", f"{CLUSTER}-nodes-0-0", "--", "sh", "-c", script, timeout=PATIENCE)


async def _count_probe_errors(scene: Scene) -> float:
    pod = scene.operator_pod["metadata"]["name"]
    page = await retry(lambda: fetch_pod_page(scene.space.kube, SYSTEM_NAMESPACE, pod, METRICS_PORT, "/metrics"))
    families = text_string_to_metric_families(page)
    return sum(
        sample.value
        for family in families
        for sample in family.samples
        if sample.name == "sluice_probe_errors_total" and sample.labels["cluster"] == CLUSTER
    )


async def cut_off_bucket(scene: Scene, _: int) -> None:
    """An Archive reports that its bucket doesn't answer, and is ready again afterwards."""
    reported = partial(scene.space.wait_for_reason, "Archive", "second", "BucketUnreachable")
    await _cut_off(scene.servers.bucket_relay, reported)
    await scene.space.wait_ready("Archive", "second")


async def cut_off_registry(scene: Scene, _: int) -> None:
    """A Topic reports that the registry doesn't answer, and has its schema again afterwards."""

    async def reported() -> Body:
        await scene.space.touch("Topic", "orders")
        return await scene.space.wait_for_reason("Topic", "orders", "RegistryUnreachable", "SchemaReady")

    await _cut_off(scene.servers.registry_relay, reported)
    await scene.space.wait(
        "Topic", "orders", lambda body: condition(body, "SchemaReady")["status"] == "True", "has its schema"
    )


async def _cut_off(relay: TlsRelay, wait_for_report: Callable[[], Awaitable[Body]]) -> None:
    relay.set_away(True)
    try:
        await wait_for_report()
        await asyncio.sleep(_AWAY_SECONDS)
    finally:
        relay.set_away(False)
