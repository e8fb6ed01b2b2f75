"""A Kafka that Sluice doesn't run, reached with tokens: a broker of Sluice's own image, at its listener for tokens."""

import asyncio
import json
import sys
import time
from asyncio.subprocess import PIPE
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from confluent_kafka import Producer
from kafka.protocol.metadata import MetadataRequest

from harness.integration.configured_kafka import RunningCluster, lay_out, running_cluster
from harness.integration.replay import outcome, smaller, write_secret
from harness.integration.replay_world import POOL, apply, job_of, pod, started, topics
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.replay_checks.checker import check
from harness.scenarios.kafka import read_topic
from harness.waiting import PATIENCE
from sluice.api.objects import Key, parse
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ClusterNotReadyError, WaitingError
from sluice.engine.workers.credentials import CHECK_EVERY
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.tokens import Token
from sluice.kafka.wire.connection import Connection
from sluice.kube.errors import InvalidError
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.cluster.listeners.token_listeners import broker_settings, keys_file
from sluice.plan.kafka_types import AclBinding
from sluice.plan.token_realms import realm_of
from sluice.plan.user.tokens import subject_owner_acl
from sluice.versions import KAFKA_VERSIONS
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from tests.integration.support.tokens import AUDIENCE, SECRET, Issuer, running_issuer

CLIENT = "sluice"
SHORT_LIFE = 12
COUNT = 20_000


@dataclass
class TokenKafka:
    """A broker, the issuer that it trusts, and an API server."""

    brokers: RunningCluster
    issuer: Issuer
    kubeconfig: Path

    def address(self, listener: str = "COMPANY") -> str:
        return f"127.0.0.1:{self.brokers.nodes[0].ports[listener]}"

    def build_spec(self, **authentication: Any) -> dict[str, Any]:
        login = {"type": "OAUTHBEARER", "secretName": "login", **authentication}
        tls = {"caSecretRef": {"name": "trust", "key": "kafka"}}
        return {"external": {"bootstrapServers": [self.address()], "tls": tls, "authentication": login}}

    @property
    def checker(self) -> dict[str, Any]:
        """Configuration of librdkafka, with a certificate."""
        pair = self.brokers.user(CLIENT)
        return {
            "bootstrap.servers": self.address("TLS"),
            "security.protocol": "SSL",
            "ssl.ca.pem": self.brokers.cluster_ca.cert_pem,
            "ssl.certificate.pem": pair.cert_pem,
            "ssl.key.pem": pair.key_pem,
        }

    @asynccontextmanager
    async def open_world(self, login: dict[str, str], **authentication: Any) -> AsyncIterator[World]:
        self.issuer.down, self.issuer.life = False, 900
        unused: Any = SimpleNamespace(bootstrap=self.address())
        async with open_world(self.kubeconfig, unused, self.build_spec(**authentication), connects=True) as here:
            here.admin = self.brokers.operator()
            try:
                trust = {"kafka": self.brokers.cluster_ca.cert_pem, "issuer": self.issuer.authority.ca_pem}
                await here.make_secret("trust", trust)
                await here.make_secret("login", login)
                yield here
            finally:
                await here.admin.close()


async def admit(admin: KafkaAdmin, subject: str) -> None:
    resources = {"Cluster": "kafka-cluster", "Topic": "*", "Group": "*", "TransactionalId": "*"}
    permissions = [
        AclBinding(kind, name, "Literal", f"User:{CLIENT}", "*", "All", "Allow") for kind, name in resources.items()
    ]
    try:
        await admin.create_acls([subject_owner_acl(subject, CLIENT), *permissions])
        await eventually(lambda: admin.describe_acls(f"User:{CLIENT}"))
    finally:
        await admin.close()


@pytest.fixture(scope="module")
def site(kubeconfig: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[TokenKafka]:
    with running_issuer(tmp_path_factory.mktemp("issuer")) as issuer:
        oidc = {"issuer": issuer.url, "audience": AUDIENCE, "subjectClaim": "client_id"}
        listeners = [{"name": "company", "port": 9095, "authentication": "OIDC", "oidc": oidc}]
        metadata = {"name": "demo", "namespace": "here", "uid": "1", "resourceVersion": "1"}
        metadata["creationTimestamp"] = "2026-01-01T00:00:00Z"
        spec = {"nodePools": [POOL], "listeners": listeners}
        cluster: Any = parse({"kind": "MessagingCluster", "metadata": metadata, "spec": spec})
        listener, mount = cluster.spec.listeners[0], tmp_path_factory.mktemp("mount")
        (mount / keys_file(listener)).write_text(json.dumps(issuer.pages()["/apps/keys"]))
        settings = broker_settings(cluster, {}, str(mount))
        config = {"transaction.state.log.num.partitions": "2"}
        brokers = lay_out(tmp_path_factory.mktemp("broker"), max(KAFKA_VERSIONS), config, combined=1, tokens=settings)
        with running_cluster(brokers):
            asyncio.run(admit(brokers.operator(), f"{realm_of(listener)}/{CLIENT}"))
            yield TokenKafka(brokers, issuer, kubeconfig)


@pytest.fixture
async def by_oauth(site: TokenKafka, patient: None) -> AsyncIterator[World]:
    endpoint = {"tokenUrl": f"{site.issuer.url}/token", "caSecretRef": {"name": "trust", "key": "issuer"}}
    login = {"clientId": CLIENT, "clientSecret": SECRET}
    async with site.open_world(login, clientCredentials=endpoint, extensions={"logicalCluster": "lkc-1"}) as here:
        yield here


def cluster_of(here: World) -> Key:
    return Key("MessagingCluster", here.namespace, CLUSTER)


async def put_login(here: World, **values: str) -> None:
    await here.kube.patch("v1", "Secret", here.namespace, "login", {"data": encode_secret_data(values)})
    here.clusters.invalidate(cluster_of(here))


async def read_message(here: World) -> str:
    """What the cluster's condition says after one more look."""
    try:
        await here.reconcile(cluster_of(here))
    except WaitingError as error:
        return f"{error.reason}: {error.message}"
    return next(one["message"] for one in (await here.status(cluster_of(here)))["conditions"] if one["type"] == "Ready")


async def reconcile_until_message(here: World, words: str) -> str:
    async def said() -> str:
        await asyncio.sleep(0.2)
        return message if words in (message := await read_message(here)) else ""

    return await eventually(said)


async def test_a_token_from_a_secret_is_accepted_and_a_wrong_or_expired_token_is_reported(site: TokenKafka) -> None:
    expired = site.issuer.token(CLIENT, exp=1_700_000_000)
    async with site.open_world({"token": expired}) as here:
        with pytest.raises(ClusterNotReadyError, match="token in Secret login expired at 2023-11-14T22:13:20Z"):
            await here.reconcile(cluster_of(here))
        await put_login(here, token=(for_others := site.issuer.token(CLIENT, aud="payroll")))
        message = await reconcile_until_message(here, "the token is not accepted")
        assert message.startswith(Reason.KAFKA_UNREACHABLE)
        assert for_others not in message
        await put_login(here, token=f"Bearer {site.issuer.token(CLIENT)}\n")
        await reconcile_until_message(here, "1 broker")
        topic = await here.apply("Topic", here.namespace, {"partitions": 1, "replicas": 1})
        await here.settle(topic)
        assert await here.condition(topic) == ("True", "Ready")


async def test_a_failing_issuer_causes_a_warning_until_the_token_expires_and_then_the_cluster_waits(
    site: TokenKafka, by_oauth: World, caplog: pytest.LogCaptureFixture
) -> None:
    here, issuer = by_oauth, site.issuer
    await put_login(here, clientSecret="mistyped")
    assert "status 401 (invalid_client): correct the client's ID and secret" in await read_message(here)
    issuer.life = 2 * SHORT_LIFE
    await put_login(here, clientSecret=SECRET)
    await reconcile_until_message(here, "1 broker")
    issuer.down = True
    warning = await reconcile_until_message(here, "token for this cluster can't be renewed")
    assert await here.condition(cluster_of(here)) == ("True", "Ready")
    failure = await reconcile_until_message(here, Reason.CLUSTER_NOT_READY)
    assert f"{issuer.url}/token returned status 503" in failure
    issuer.down = False
    assert "renewed" not in await reconcile_until_message(here, "1 broker")
    assert not [one for one in ("mistyped", SECRET, *issuer.issued) if one in warning + failure + caplog.text]


async def test_open_connections_of_both_clients_outlive_their_token(site: TokenKafka, by_oauth: World) -> None:
    site.issuer.life = SHORT_LIFE
    await by_oauth.watch()
    admin = await by_oauth.clusters.admin_of(cluster_of(by_oauth))
    await admin.describe_cluster()
    manager, (host, port) = admin._manager, site.address().split(":")
    connection, of_library = await Connection.open(host, int(port), lambda: admin.settings), manager._conns[0]
    second = Token.parse(site.issuer.token(CLIENT, exp=int(time.time()) + 2 * SHORT_LIFE), "")

    async def outlived() -> bool:
        assert (await connection.call(MetadataRequest(topics=[]))).brokers
        assert (await admin.describe_cluster()).brokers
        await asyncio.sleep(0.3)
        return second.expired

    await eventually(outlived)
    connection.close()
    assert manager._conns[0] is of_library
    by_oauth.clusters.invalidate(cluster_of(by_oauth))
    assert await by_oauth.clusters.admin_of(cluster_of(by_oauth)) is admin


def fill(config: dict[str, Any], topic: str) -> None:
    producer = Producer({**config, "batch.num.messages": 50, "max.in.flight.requests.per.connection": 1})
    for number in range(COUNT):
        producer.produce(topic, str(number).encode(), partition=0)
    assert producer.flush(PATIENCE) == 0


async def test_a_replay_outlives_its_tokens_waits_for_a_late_one_and_copies_each_record_once(
    site: TokenKafka, by_oauth: World, tmp_path: Path
) -> None:
    here, site.issuer.life = by_oauth, SHORT_LIFE
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, site.checker, source)
    await here.settle(cluster_of(here))
    key = await apply(here, source, target)
    assert "valid for less than 3 minutes" in str((await started(here, key))["plan"]["warnings"])
    unused: Any = None
    replay, name = await pod(here, key, tmp_path, unused), (await job_of(here, key))[0]
    smaller(replay, transaction_bytes=2_000, buffer_bytes=4_000, fetch_bytes=2_000)
    replay.limit(Rates(records=50))
    files = await here.secret(name) or {}
    assert files.keys() == {"ca.crt", "token", "token.json"}

    async def play_operator_and_kubelet() -> int:
        """Returns the committed position."""
        await asyncio.sleep(0.5)
        assert worker.poll() is None, worker.communicate()
        here.now += CHECK_EVERY
        await here.settle(key)
        write_secret(tmp_path, (await here.kube.get("v1", "Secret", here.namespace, name) or {})["data"])
        return sum(at.offset for at in (await read_positions(here.admin, replay.plan.group)).values())

    async def outlive(token: Token) -> None:
        async def expired() -> bool:
            return bool(await play_operator_and_kubelet()) and token.expired

        await eventually(expired)
        before = await play_operator_and_kubelet()

        async def moved() -> bool:
            return await play_operator_and_kubelet() > before

        await eventually(moved)

    worker = replay.start()
    log: list[str] = []

    def read_until_expired() -> None:
        for line in worker.stderr or ():
            log.append(line)
            if "the token expired at" in line:
                return
        raise AssertionError(f"the worker ended: {log}")

    try:
        await outlive(Token.parse(files["token"], ""))
        await asyncio.to_thread(read_until_expired)  # the kubelet brings nothing meanwhile
        site.issuer.life = 900
        await outlive(Token.parse(site.issuer.issued[-1], ""))
        replay.limit(Rates())
        code, summary = await asyncio.to_thread(outcome, worker)
    finally:
        worker.kill()
    assert (code, summary["records"]) == (ExitCode.DONE, COUNT), summary
    copied, original = [[one.content for one in read_topic(site.checker, topic)] for topic in (target, source)]
    check({0: copied}, {0: original}, "tokens expired")
    shown = "".join(log) + json.dumps(await here.body(key))
    assert not [token for token in site.issuer.issued if token in shown]

    (tmp_path / "issuer.pem").write_text(site.issuer.authority.ca_pem)
    client = {"client.id": CLIENT, "client.secret": SECRET, "token.endpoint.url": f"{site.issuer.url}/token"}
    for login in (client, {"token.endpoint.url": (tmp_path / "token").as_uri()}):
        assert "Started" in await read_audit(site, tmp_path, login)


async def read_audit(site: TokenKafka, folder: Path, login: dict[str, str]) -> str:
    """The output of ``sluice audit``."""
    config = {
        "bootstrap.servers": site.address(),
        "security.protocol": "SASL_SSL",
        "ssl.ca.pem": site.brokers.cluster_ca.cert_pem,
        "sasl.mechanism": "OAUTHBEARER",
        "https.ca.location": str(folder / "issuer.pem"),
    } | {f"sasl.oauthbearer.{name}": value for name, value in login.items()}
    (folder / "auditor.json").write_text(json.dumps(config))
    program = Path(sys.executable).with_name("sluice")
    command = await asyncio.create_subprocess_exec(
        program, "audit", "--config", folder / "auditor.json", "--json", stdout=PIPE, stderr=PIPE
    )
    output, errors = await command.communicate()
    assert command.returncode == 0, errors
    return output.decode()


@pytest.mark.parametrize(
    ("change", "refusal"),
    [
        ({"secretName": None}, "secretName is required"),
        ({"type": "PLAIN", "extensions": {"a": "b"}}, "apply only to type OAUTHBEARER"),
        ({"region": "eu-central-1"}, "region applies only to type AWS_MSK_IAM"),
        ({"type": "AWS_MSK_IAM", "region": "Frankfurt"}, "must be an AWS region code"),
        ({"extensions": {"logical_cluster": "b"}}, "may contain only letters"),
        ({"clientCredentials": {"tokenUrl": "http://127.0.0.1/token"}}, "must start with https://"),
        ({}, "sent unencrypted"),
    ],
)
async def test_invalid_authentication_settings_are_rejected_at_admission(
    site: TokenKafka, by_oauth: World, change: dict[str, Any], refusal: str
) -> None:
    external = site.build_spec(**change)["external"]
    external["authentication"] = {name: value for name, value in external["authentication"].items() if value}
    if not change:
        del external["tls"]
    with pytest.raises(InvalidError, match=refusal):
        await by_oauth.apply("MessagingCluster", "other", {"external": external})
