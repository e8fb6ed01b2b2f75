"""Logins with tokens of a real API server and of an OIDC issuer, on brokers of the oldest and the newest Kafka."""

import asyncio
import itertools
import json
import os
import time
import warnings
from asyncio.subprocess import PIPE, STDOUT, Process
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.integration.configured_kafka import RunningCluster, lay_out, running_cluster
from harness.integration.served_crds import serve_crds
from harness.integration.users import POOL, config_in, dies_at
from harness.integration.waiting import eventually
from harness.integration.world import World, create_namespace
from harness.manual.docs import blocks
from harness.manual.guides import text_of
from harness.servers.kafka import image_folder, java
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Cluster, Key, key_of, parse
from sluice.cli.user_rotate_and_revoke import request_new_keys
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.token_keys import TokenKeys
from sluice.journal.audit import AuditLog
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube.errors import InvalidError
from sluice.manifests.tokens import token_file
from sluice.plan.cluster.listeners.token_listeners import KeyFiles, broker_settings
from sluice.plan.kafka_types import AclBinding, NewTopic
from sluice.plan.token_realms import realm_of
from sluice.plan.user.tokens import SubjectState, state_in
from sluice.versions import KAFKA_VERSIONS
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)
from tests.integration.support.tokens import Client, Issuer, running_issuer, token_of

GUIDE = text_of("tokens.md")
FOR_PODS, BILLING, POD, FOR_COMPANY, EXPORT = map(yaml.safe_load, blocks(GUIDE, "yaml"))
WRITE = BILLING["spec"]["acls"]
DENIED, UNKNOWN, REVOKED = "TOPIC_AUTHORIZATION_FAILED", "no User has the subject", "are revoked"
OLDEST, *_, NEWEST = sorted(KAFKA_VERSIONS)


@dataclass
class Site:
    """The namespace with the guide's cluster, and the folder that its brokers have in the place of the mount."""

    kubeconfig: Path
    namespace: str
    issuer: Issuer
    mount: Path
    brokers: RunningCluster | None = None

    @property
    def audience(self) -> str:
        (source,) = POD["spec"]["volumes"][0]["projected"]["sources"]
        return str(source["serviceAccountToken"]["audience"]).replace("shop", self.namespace)

    def spec(self, **oidc: Any) -> dict[str, Any]:
        company = FOR_COMPANY["spec"]["listeners"][1]
        company = company | {"oidc": company["oidc"] | {"issuer": self.issuer.url, **oidc}}
        listeners = [*FOR_PODS["spec"]["listeners"], company]
        return {"nodePools": [POOL], "listeners": listeners, "allowedNamespaces": ["*"]}

    @asynccontextmanager
    async def opened(self) -> AsyncIterator[World]:
        async with World(self.kubeconfig, self.namespace, "127.0.0.1:1") as here:
            if self.brokers is not None:
                here.admin = self.brokers.operator()
            yield here

    async def refresh_keys(self, here: World) -> KeyFiles:
        """The operator's step, and then the kubelet's."""
        objects, keys = ClusterObjects(here.kube, await cluster_of(here)), TokenKeys(here.context)
        await objects.load()
        await keys.ensure(objects)
        await asyncio.gather(*(reading.task for reading in keys._readings[objects.cluster.key].values()))
        files = await keys.ensure(objects)
        config_map = await here.kube.get("v1", "ConfigMap", self.namespace, "demo-token-keys") or {}
        for name, text in config_map["data"].items():
            (self.mount / name).write_text(text)
        return files


async def cluster_of(here: World) -> Cluster:
    return parse(await here.body(Key("MessagingCluster", here.namespace, "demo")))


@pytest.fixture(scope="module")
def site(kubeconfig: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """Brokers that start while the issuer is down, and before its keys were ever read."""

    async def create() -> dict[str, str]:
        async with made.opened() as here:
            await serve_crds(here.kube)
            await create_namespace(here.kube, made.namespace)
            await here.make_secret("company-ca", {"ca.crt": issuer.authority.ca_pem})
            await here.apply("MessagingCluster", "demo", made.spec())
            files = await made.refresh_keys(here)
            assert [problem.reason for problem in files.problems] == ["TokenKeysMissing"]
            return broker_settings(await cluster_of(here), files.data, str(made.mount))

    async def announce(brokers: RunningCluster) -> None:
        async with made.opened() as here:
            listeners = [
                {"name": name, "bootstrapServers": f"127.0.0.1:{brokers.nodes[0].ports[name.upper()]}"}
                for name in ("tls", "pods", "company")
            ]
            cluster_id = (await here.admin.describe_cluster()).cluster_id
            status = {"status": {"logins": True, "listeners": listeners, "clusterId": cluster_id}}
            await here.kube.patch(API_VERSION, "MessagingCluster", made.namespace, "demo", status, subresource="status")
            await here.make_secret("demo-ca-cert", {"ca.crt": brokers.cluster_ca.cert_pem})
            authority = {"ca.crt": brokers.clients_ca.cert_pem, "ca.key": brokers.clients_ca.key_pem}
            await here.make_secret("demo-clients-issuer", authority)
            await eventually(lambda: serve(here))
            await here.admin.create_topics([NewTopic(name, 2, 1) for name in ("bills", "secrets", "open")])
            await here.admin.create_acls([AclBinding("Topic", "open", "Literal", "User:*", "*", "Write", "Allow")])
            assert not (await made.refresh_keys(here)).problems

    async def serve(here: World) -> bool:
        return len([one for one in (await here.admin.describe_cluster()).brokers if not one.fenced]) == 2

    with running_issuer(tmp_path_factory.mktemp("issuer")) as issuer:
        made = Site(kubeconfig, f"tokens-{os.urandom(4).hex()}", issuer, tmp_path_factory.mktemp("mount"))
        issuer.down = True
        made.brokers = lay_out(tmp_path_factory.mktemp("tokens"), OLDEST, combined=2, tokens=asyncio.run(create()))
        made.brokers.nodes[1].image = image_folder(NEWEST)
        with running_cluster(made.brokers):
            issuer.down = False
            asyncio.run(announce(made.brokers))
            yield made


@pytest.fixture
async def here(site: Site, patient: None) -> AsyncIterator[World]:
    async with site.opened() as made:
        yield made


async def reconcile_users(here: World, *keys: Key) -> str:
    """Reconcile Users of any namespace until nothing waits for brokers; the reasons of those that are refused."""

    async def settled() -> list[str] | None:
        for kind, namespace in {("MessagingCluster", here.namespace), *(("User", key.namespace) for key in keys)}:
            here.index.replace(kind, await here.kube.list(API_VERSION, kind, namespace), [namespace])
        try:
            results = (await here.reconcilers["User"].reconcile(keys)).values()
        except KafkaUnreachableError:
            return None
        if any(isinstance(result, KafkaUnreachableError) for result in results):
            return None
        reasons = [
            str(getattr(result, "reason", result if isinstance(result, Exception) else "")) for result in results
        ]
        return None if {"Progressing", "KafkaUnreachable"} & set(reasons) else reasons

    return "".join(await eventually(settled))


async def user(here: World, name: str, **spec: Any) -> tuple[Key, dict[str, Any]]:
    """A User that is ready, and its configuration of librdkafka."""
    way = "OIDC" if "subject" in spec else "ServiceAccount" if "serviceAccountName" in spec else "TLS"
    key = await here.apply("User", name, {"authentication": way, "acls": WRITE, **spec})
    assert not await reconcile_users(here, key)
    return key, config_in(await here.secret(f"{name}-kafka"), "librdkafka.json")


async def attempt(config: dict[str, Any], token: str | None, topic: str = "bills") -> str:
    with await asyncio.to_thread(Client, config, token) as client:  # it takes a second to fetch its token
        return await client.write(topic)


async def wait_for_answer(answer: str, config: dict[str, Any], token: str) -> None:
    async def answered() -> bool:
        return answer in await attempt(config, token)

    await eventually(answered)


async def java_producer(folder: Path, properties: str, option: str, version: str, *more: str) -> Process:
    (folder / f"{version}.properties").write_text(properties)
    servers = properties.split("\n", 1)[0].partition("=")[2]
    command = [*java(version), "org.apache.kafka.tools.VerifiableProducer", "--bootstrap-server", servers]
    command += ["--command-config", str(folder / f"{version}.properties"), "--topic", "bills", *more]
    environment = {**os.environ, "JAVA_TOOL_OPTIONS": option}
    return await asyncio.create_subprocess_exec(*command, env=environment, stdout=PIPE, stderr=STDOUT)


async def java_writes(folder: Path, properties: str, option: str, version: str) -> None:
    output, _ = await (await java_producer(folder, properties, option, version, "--max-messages", "1")).communicate()
    assert b'"acked":1' in output, output.decode()


async def test_the_guides_pod_writes_with_java_and_librdkafka(site: Site, here: World, tmp_path: Path) -> None:
    key, _ = await user(here, "billing", **BILLING["spec"])
    assert (await here.status(key))["tokens"]["audience"] == site.audience
    secret = await here.secret(POD["spec"]["volumes"][1]["secret"]["secretName"]) or {}
    assert not secret.keys() & {"password", "user.key"}
    (tmp_path / "token").write_text(await token_of(here.kube, site.namespace, "billing", site.audience))
    (tmp_path / "librdkafka-producer.json").write_text(secret["librdkafka-producer.json"])
    (container,) = POD["spec"]["containers"]

    def mounted(text: str) -> str:
        for mount in container["volumeMounts"]:
            text = text.replace(mount["mountPath"], str(tmp_path))
        return text

    program: dict[str, Any] = {}
    exec(mounted(blocks(GUIDE, "python")[0]), program)  # noqa: S102 - the guide's own program
    assert await attempt(program["config"], None) == "ok"
    await java_writes(tmp_path, mounted(secret["client.properties"]), mounted(container["env"][0]["value"]), NEWEST)


async def test_the_guides_clients_fetch_tokens_from_the_companys_issuer(
    site: Site, here: World, tmp_path: Path
) -> None:
    _, config = await user(here, "export", **EXPORT["spec"])
    url = site.issuer.token_url
    for_java, for_librdkafka = blocks(
        GUIDE.replace("https://login.example.com/realms/apps/token", url), "properties", "json"
    )
    assert await attempt(config | json.loads(for_librdkafka), None) == "ok"
    properties = (await here.secret("export-kafka") or {})["client.properties"] + for_java
    await java_writes(tmp_path, properties, f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}", OLDEST)


async def test_a_token_gets_the_acls_of_its_user_and_no_others(site: Site, here: World) -> None:
    _, pods = await user(here, "till", serviceAccountName="cash")
    _, company = await user(here, "audit", subject="auditor")
    own, sign = await token_of(here.kube, site.namespace, "cash", site.audience), site.issuer.token
    subject = f"system:serviceaccount:{site.namespace}:cash"
    cases = [
        (pods, own, "open", "ok"),
        (pods, own, "secrets", DENIED),
        (pods, await token_of(here.kube, site.namespace, "till", site.audience), "open", UNKNOWN),
        (pods, await token_of(here.kube, site.namespace, "cash", f"{site.audience}2"), "bills", "invalid_token"),
        (
            pods,
            sign("", sub=subject, aud=site.audience, iss="https://kubernetes.default.svc"),
            "bills",
            "invalid_token",
        ),
        (company, own, "bills", "invalid_token"),
        (company, sign("auditor"), "bills", "ok"),
        (company, sign("auditor", aud="mail"), "bills", "invalid_token"),
        (company, sign("auditor", iss="https://other.example.com"), "bills", "invalid_token"),
        (company, sign("auditor", exp=int(time.time()) - 300), "bills", "invalid_token"),
        *((company, sign(name, sub="auditor"), "open", UNKNOWN) for name in (subject, "audit", "sluice-operator")),
    ]
    answers = await asyncio.gather(*(attempt(config, token, topic) for config, token, topic, _ in cases))
    assert [(case[3], answer) for case, answer in zip(cases, answers, strict=True) if case[3] not in answer] == []
    assert site.brokers is not None
    pair = site.brokers.user("till")
    by_certificate = {
        "bootstrap.servers": f"127.0.0.1:{site.brokers.nodes[0].ports['TLS']}",
        "security.protocol": "SSL",
        "ssl.ca.pem": pods["ssl.ca.pem"],
        "ssl.certificate.pem": pair.cert_pem,
        "ssl.key.pem": pair.key_pem,
    }
    assert await attempt(by_certificate, None) == DENIED, "of a former holder of the name"


async def test_java_and_librdkafka_keep_working_after_their_first_token_expires(
    site: Site, here: World, tmp_path: Path
) -> None:
    """Clients log in again in the last tenth of a token's life: a machine that stalls for longer needs longer ones."""
    _, config = await user(here, "lasting", subject="lasting")
    for lifetime in (8, 24):
        try:
            await outlive_tokens(site, here, config, tmp_path, lifetime)
        except ExceptionGroup as failures:
            warnings.warn(f"clients failed with tokens of {lifetime} s: {failures.exceptions!r}", stacklevel=1)
        else:
            return
    await outlive_tokens(site, here, config, tmp_path, 72)


async def outlive_tokens(site: Site, here: World, config: dict[str, Any], tmp_path: Path, lifetime: int) -> None:
    """Both renew early: Kafka refuses two logins of a connection within a second, as with a token about to end."""
    file, last_end = tmp_path / "token", 0

    def renew(seconds: int) -> int:
        end = int(time.time()) + seconds
        (tmp_path / "next").write_text(site.issuer.token("lasting", exp=end))
        (tmp_path / "next").replace(file)
        return end

    async def kubelet() -> None:
        """Short tokens until both clients have written, however long they take to start."""
        nonlocal last_end
        while not all(acknowledged.values()):
            last_end = renew(lifetime)
            await asyncio.sleep(0.2)
        renew(900)

    def outlived(client: str) -> bool:
        acknowledged[client] = time.time()
        return renewing.done() and acknowledged[client] > last_end + 1

    async def with_librdkafka() -> None:
        reading = {"oauth_cb": lambda _: (file.read_text(), time.time() + lifetime / 4)}
        with await asyncio.to_thread(Client, config | reading) as client:
            while (answer := await client.write()) == "ok" and not outlived("librdkafka"):  # noqa: ASYNC110 - its pace
                await asyncio.sleep(0.1)
        assert answer == "ok"

    async def with_java() -> None:
        properties = (await here.secret("lasting-kafka") or {})["client.properties"]
        properties = properties.replace(token_file("lasting"), str(file))
        properties += "sasl.login.refresh.window.factor=0.5\nretries=0\nenable.idempotence=false\n"
        option = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://{file}"
        process = await java_producer(tmp_path, properties, option, NEWEST, "--throughput", "5")
        assert process.stdout is not None
        try:
            async for line in process.stdout:
                assert b"producer_send_error" not in line
                if b"producer_send_success" in line and outlived("Java"):
                    return
            raise AssertionError("the producer has ended")
        finally:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()

    acknowledged = {"Java": 0.0, "librdkafka": 0.0}
    async with asyncio.timeout(PATIENCE), asyncio.TaskGroup() as tasks:
        renewing = tasks.create_task(kubelet())
        tasks.create_task(with_librdkafka())
        tasks.create_task(with_java())


async def test_revoked_tokens_stop_working_on_open_connections_and_newer_tokens_work(
    site: Site, here: World, capsys: pytest.CaptureFixture[str]
) -> None:
    key, config = await user(here, "leaky", serviceAccountName="leaky")
    leaked = await token_of(here.kube, site.namespace, "leaky", site.audience)
    assert await request_new_keys(here.kube, parse(await here.body(key)), "", PATIENCE, revoke=False) == 1
    assert "there is nothing to rotate" in capsys.readouterr().err
    with Client(config, leaked) as connected:
        assert await connected.write() == "ok"
        asking = asyncio.create_task(
            request_new_keys(here.kube, parse(await here.body(key)), "in a log", PATIENCE, revoke=True)
        )
        while not asking.done():
            here.now = datetime.now(UTC)
            await here.reconcile(key)
            await asyncio.wait([asking], timeout=0.1)
        assert (asking.result(), await connected.write()) == (0, DENIED)
    assert "tokens that were issued before" in capsys.readouterr().out
    newer = await token_of(here.kube, site.namespace, "leaky", site.audience)
    here.now += timedelta(minutes=1)
    assert not await reconcile_users(here, key)
    assert REVOKED in await attempt(config, leaked)
    assert await attempt(config, newer) == "ok"

    async def audited() -> bool:
        await reconcile_users(here, key)
        try:
            entries = await AuditLog(here.admin, lambda: None).read()
        except KafkaUnreachableError:  # its topic is new
            return False
        return "all tokens and logins of User:leaky were revoked" in str(entries)

    await eventually(audited)


async def test_a_subject_belongs_to_one_user_and_its_next_user_rejects_older_tokens(site: Site, here: World) -> None:
    old = site.issuer.token("shared", iat=int(time.time()) - 60)
    first, config = await user(here, "first", subject="shared")
    second = await here.apply("User", "second", {"authentication": "OIDC", "subject": "shared", "acls": WRITE})
    assert await reconcile_users(here, second) == "Conflict"
    with Client(config, old) as connected:
        assert await connected.write("open") == "ok", "a token from before a subject's first User"
        await here.delete(first)
        await reconcile_users(here, first)

        async def taken_over() -> bool:
            return not await reconcile_users(here, second)

        await eventually(taken_over)
        assert await connected.write("open") == DENIED
    assert REVOKED in await attempt(config, old)
    assert await attempt(config, site.issuer.token("shared")) == "ok"


async def test_another_namespace_can_use_only_the_subjects_that_it_is_granted_even_if_it_pauses_its_user(
    site: Site, here: World
) -> None:
    other = f"{site.namespace}-reports"
    await create_namespace(here.kube, other)
    spec = EXPORT["spec"] | {"clusterRef": {"name": "demo", "namespace": site.namespace}, "subject": "reports-1"}
    key = key_of(await here.kube.apply(EXPORT | {"metadata": {"name": "daily", "namespace": other}, "spec": spec}))
    assert await reconcile_users(here, key) == "OutsideTenant"
    await here.apply(
        "MessagingCluster", "demo", site.spec(namespaces=[{"namespace": other, "subjects": ["reports-*"]}])
    )
    assert not await reconcile_users(here, key)
    _, config = await user(here, "neighbour", subject="neighbour")
    assert await attempt(config, site.issuer.token("reports-1")) == "ok"

    paused = {"metadata": {"annotations": {"sluice.dev/paused": "true"}}}
    await here.kube.patch(API_VERSION, "User", other, "daily", paused)
    await here.apply("MessagingCluster", "demo", site.spec())
    await reconcile_users(here, key)
    await wait_for_answer(UNKNOWN, config, site.issuer.token("reports-1"))


async def test_a_certificate_still_works_after_the_switch_to_tokens_and_tokens_stop_after_the_switch_back(
    site: Site, here: World
) -> None:
    key, by_certificate = await user(here, "mover")
    _, by_token = await user(here, "mover", subject="mover")
    assert "user.key" not in (await here.secret("mover-kafka") or {})
    assert [await attempt(by_certificate, None), await attempt(by_token, site.issuer.token("mover"))] == ["ok", "ok"]
    await user(here, "mover")
    assert "tokens" not in await here.status(key)
    await wait_for_answer(UNKNOWN, by_token, site.issuer.token("mover"))


async def test_brokers_follow_the_issuers_key_and_keep_it_while_the_issuer_is_down(site: Site, here: World) -> None:
    _, config = await user(here, "steady", subject="steady")
    previous = site.issuer.token("steady")
    site.issuer.change_key()
    await site.refresh_keys(here)
    assert "invalid_token" in await attempt(config, previous)
    site.issuer.down = True
    files = await site.refresh_keys(here)
    site.issuer.down = False
    assert not files.problems
    assert "status 503" in files.notes[0]
    assert await attempt(config, site.issuer.token("steady")) == "ok"


async def test_a_switch_to_tokens_with_a_revocation_completes_although_the_operator_is_killed_at_any_write(
    site: Site, here: World
) -> None:
    key, config = await user(here, "mortal", subject="mortal-0")
    realm = realm_of((await cluster_of(here)).spec.listeners[-1])
    for writes in itertools.count(1):
        here.now = datetime.now(UTC).replace(microsecond=999_000)
        spec = {"authentication": "OIDC", "subject": f"mortal-{writes}", "acls": WRITE}
        await here.apply("User", "mortal", spec, annotations={"sluice.dev/revoke": str(writes)})
        died = await dies_at(here, key, writes)
        assert not await reconcile_users(here, key)
        status, issued = await here.status(key), int(here.now.timestamp())
        assert (status["revoke"], status["tokens"]["subject"]) == (str(writes), f"mortal-{writes}")
        previous, present = (f"{realm}/mortal-{number}" for number in (writes - 1, writes))
        acls = await here.admin.describe_acls()
        assert (state_in(previous, acls).holders, state_in(present, acls)) == (
            [],
            SubjectState(["mortal"], [issued + 1]),
        )
        if not died:
            break
    assert REVOKED in await attempt(config, site.issuer.token(f"mortal-{writes}", iat=issued))
    assert await attempt(config, site.issuer.token(f"mortal-{writes}", iat=issued + 1)) == "ok"
    assert writes > 8


async def test_invalid_token_settings_are_rejected_with_a_solution(site: Site, here: World) -> None:
    for kind, spec, remedy in (
        ("MessagingCluster", site.spec(issuer="http://login.example.com"), "begins with https://"),
        ("MessagingCluster", site.spec(audience="a,b"), "without spaces or commas"),
        ("User", {"authentication": "ServiceAccount"}, "serviceAccountName have to be used together"),
        ("User", {"authentication": "ServiceAccount", "serviceAccountName": "other:a"}, "own namespace"),
        ("User", {"subject": "a"}, "subject have to be used together"),
    ):
        with pytest.raises(InvalidError, match=remedy):
            await here.apply(kind, "refused", spec)


async def test_only_adding_or_removing_a_token_listener_restarts_nodes(world: World, tmp_path: Path) -> None:
    async def keys() -> str:
        return str(await world.as_user.get("v1", "ConfigMap", world.namespace, "demo-token-keys"))

    async def reconcile_until(text: str) -> None:
        async def said() -> bool:
            world.now += timedelta(seconds=31)
            await reconcile_cluster(world)
            return text in await keys() + (await ready_condition(world))["message"]

        await eventually(said)

    with running_issuer(tmp_path) as issuer:
        site = Site(Path(), world.namespace, issuer, tmp_path)
        await apply_cluster(world, listeners=site.spec()["listeners"])
        await reconcile_until("Secret company-ca is missing")
        revisions = world.nodes.revisions()
        metadata = {"name": "company-ca", "namespace": world.namespace}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}
        await world.as_user.create(secret | {"stringData": {"ca.crt": issuer.authority.ca_pem}})
        await reconcile_until(issuer.key_id)
        assert "demo-token-keys" in str((await world.list("Pod"))[0]["spec"]["volumes"])

        issuer.change_key()
        listeners = site.spec(jwksUri=f"{issuer.url}/keys", namespaces=[])["listeners"]
        await apply_cluster(world, listeners=listeners)
        await reconcile_until(issuer.key_id)
    world.restart_operator()
    await reconcile_until("Listener company continues to use the last known keys")
    await settle_cluster(world)
    assert (world.nodes.revisions(), issuer.key_id in await keys()) == (revisions, True)

    await apply_cluster(world, listeners=[{"name": "tls", "port": 9093}])
    await reconcile_cluster(world)
    assert issuer.key_id in await keys(), "a node that may be put back needs the file"
    await settle_cluster(world)
    await reconcile_until("None")
