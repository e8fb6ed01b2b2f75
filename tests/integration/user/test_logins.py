"""Rotation and revocation of Users' credentials on two real brokers with Sluice's classes, seen by librdkafka."""

import asyncio
import logging
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import KafkaError, Message, Producer

from harness.chart.helm import Helm
from harness.integration.admission import admission, people
from harness.integration.replica import running_replica
from harness.integration.users import POOL, admin_as, config_in, dies_at, own_cluster, produce
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.local_kubernetes.embedded import binaries
from harness.processes.lifecycle import free_port
from harness.servers.kafka import KafkaCluster, has_java_compiler, start_cluster
from harness.servers.relay import Relay
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.engine.cluster.image_check import has_login_classes
from sluice.journal.audit import AuditLog
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, InvalidError
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.cluster.config.broker_config import LOGIN_CLASSES
from sluice.plan.kafka_types import AclBinding, NewTopic
from sluice.plan.user import old_login_removal
from tests.integration.support.leaks import Leaks, metrics_of
from tests.integration.support.logins import DENIED, SCRAM, Secret, run_key_command, secret_of
from tests.integration.support.mounted_clients import Mount, java_producers

WRITE = [{"resource": "Topic", "name": "bills", "pattern": "Prefixed", "operations": ["Write", "Create"]}]
both_ways = pytest.mark.parametrize("authentication", ["TLS", SCRAM])


@pytest.fixture(scope="module")
def brokers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    config = {
        **LOGIN_CLASSES,
        "super.users": "User:ANONYMOUS",
        "ssl.principal.mapping.rules": "RULE:^CN=([^,]+).*$/$1/",
    }
    with start_cluster(tmp_path_factory.mktemp("logins") / "cluster", brokers=2, config=config, tls=True) as cluster:
        yield cluster


@pytest.fixture
async def here(kubeconfig: Path, brokers: KafkaCluster, patient: None) -> AsyncIterator[World]:
    async with own_cluster(kubeconfig, brokers) as made:
        await made.admin.create_topics([NewTopic("bills", 2, 1)])  # a partition on each broker
        yield made


async def understand_logins(here: World) -> None:
    patch = {"status": {"logins": True}}
    await here.kube.patch(API_VERSION, "MessagingCluster", here.namespace, "demo", patch, subresource="status")


@dataclass
class Writer:
    """Answers to a client's records, by partition: when each was sent, and its error."""

    answers: list[tuple[float, int, str | None]] = field(default_factory=list)

    def since(self, start: float) -> set[tuple[int, str | None]]:
        return {(partition, error) for sent, partition, error in list(self.answers) if sent >= start}

    async def next_answers(self) -> set[str | None]:
        """What both brokers say to records that are sent from now on."""
        start = time.monotonic()

        async def answered() -> bool:
            return len({partition for partition, _ in self.since(start)}) == 2

        await eventually(answered)
        return {error for _, error in self.since(start)}


@contextmanager
def writing(secret: Secret) -> Iterator[Writer]:
    """A client that writes to both brokers all the time, on the connections that it has opened once."""
    writer, stop = Writer(), threading.Event()
    producer = Producer(config_in(secret, "librdkafka.json") | {"linger.ms": 0, "log_level": 0})

    def write() -> None:
        while not stop.wait(0.02):
            for partition in (0, 1):
                sent = time.monotonic()

                def note(error: KafkaError | None, _: Message | None, sent: float = sent, to: int = partition) -> None:
                    writer.answers.append((sent, to, error.name() if error else None))

                try:
                    producer.produce("bills", b"bill", partition=partition, on_delivery=note)
                except Exception as error:  # noqa: BLE001 - once it knows of a refusal, the client refuses by itself
                    note(error.args[0], None)
            producer.poll(0)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield writer
    finally:
        stop.set()
        thread.join()
        producer.purge()
        producer.close()


async def may_write(secret: Secret) -> bool:
    """Whether a new connection has the permission on the topic."""
    admin = admin_as(secret)
    try:
        return "bills" in await admin.describe_topics()
    finally:
        await admin.close()


async def facts(here: World, key: Key) -> list[dict[str, Any]]:
    found = await AuditLog(here.admin, lambda: None).read()
    return [fact for fact in found if fact["job"] == f"{key.namespace}/{key.name}"]


async def test_a_user_provided_password_works_under_the_users_name_is_updated_and_remains_revoked(here: World) -> None:
    async def write(password: str) -> None:
        metadata = {"namespace": here.namespace, "name": "vault"}
        await here.kube.ensure(
            {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encode_secret_data({"pw": password})}
        )

    async def is_refused() -> bool:
        return getattr((await here.reconcile(key))[key], "reason", None) == "PasswordRevoked"

    await understand_logins(here)
    await write('zoë, "the first"')
    spec = {"authentication": SCRAM, "acls": WRITE, "passwordSecretRef": {"name": "vault", "key": "pw"}}
    key = await here.apply("User", "chooser", spec)
    first = await secret_of(here, key)
    assert (first["username"], first["password"]) == ("chooser", 'zoë, "the first"')
    assert await asyncio.to_thread(produce, config_in(first, "librdkafka.json"), "bills") is None

    await write("second")
    second = await secret_of(here, key)
    assert (second["username"], second["password"]) == ("chooser", "second")
    with writing(second) as client:
        assert await client.next_answers() == {None}
        patch = {"metadata": {"annotations": {"sluice.dev/revoke": "1"}}}
        here.context.index.put(await here.kube.patch(API_VERSION, "User", here.namespace, key.name, patch))
        await eventually(is_refused)
        assert await client.next_answers() == {DENIED}
    assert len(await here.admin.describe_acls("RevokedPassword:chooser")) == 2
    await write(first["password"])
    assert await is_refused()

    await write("third")
    third = await secret_of(here, key)
    assert third["username"].startswith("chooser~")
    assert await may_write(third)
    assert await here.secret("vault") == {"pw": "third"}


@both_ways
async def test_a_rotation_does_not_disturb_a_client_and_the_old_login_is_removed_only_after_the_client_leaves(
    here: World, authentication: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "sluice")
    name = f"billing-{authentication[0].lower()}"
    key = await here.apply("User", name, {"authentication": authentication, "acls": WRITE})
    first = await secret_of(here, key)
    await understand_logins(here)
    assert await secret_of(here, key) == first, "credentials from before the cluster had keys stay"

    with writing(first) as old:
        assert await old.next_answers() == {None}
        second = await run_key_command(here, key, revoke=False, reason="drill")
        assert second.keys() == first.keys()
        assert second["username"].startswith(f"{name}~")
        assert await may_write(second)
        forwarding = admin_as(second)  # the controller, too, sees the principal and not the login
        assert await forwarding.create_topics([NewTopic(f"bills-{name}", 1, 1)]) == {f"bills-{name}": None}
        await forwarding.close()

        # A second client with the previous login, which comes from another address and leaves again.
        port = int(first["bootstrap.servers"].rpartition(":")[2])
        with Relay(free_port(), port, source="127.0.0.2") as relay:
            assert await may_write(first | {"bootstrap.servers": f"127.0.0.1:{relay.port}"})

        async def both_named() -> bool:
            await secret_of(here, key)
            return "was recently used by 127.0.0.1, 127.0.0.2 (" in (await here.status(key))["conditions"][0]["message"]

        await eventually(both_named)
        (previous,) = (await here.status(key))["formerLogins"]
        assert {one["address"] for one in previous["clients"]} == {"127.0.0.1", "127.0.0.2"}

        monkeypatch.setattr(old_login_removal, "UNUSED_FOR", "1s")
        here.now += timedelta(days=1, hours=1)
        await old.next_answers()
        await secret_of(here, key)
        status = await here.status(key)
        (previous,) = status["formerLogins"]
        assert (previous["name"], previous["inUse"], previous["lastClient"]) == (name, True, "127.0.0.1")
        assert "was recently used by 127.0.0.1" in status["conditions"][0]["message"]
        await old.next_answers()
        assert {error for _, error in old.since(0)} == {None}

    async def ended() -> bool:
        here.now += timedelta(minutes=2)
        await secret_of(here, key)
        return not (await here.status(key)).get("formerLogins")

    await eventually(ended)

    async def gone() -> bool:
        return not await here.admin.describe_scram([name]) if authentication == SCRAM else not await may_write(first)

    await eventually(gone)
    assert await may_write(second)
    told = await facts(here, key)
    assert [(fact["fact"], fact["login"]) for fact in told] == [
        ("LoginRotated", second["username"]),
        ("LoginEnded", name),
    ]
    await here.events.flush()
    said = f"{caplog.text}{told}{await here.body(key)}{await here.kube.list('v1', 'Event', here.namespace)}"
    for secret in (first, second):
        assert (secret.get("password") or secret["user.key"].splitlines()[1]) not in said


@both_ways
async def test_a_revocation_stops_open_connections_on_every_broker_and_the_new_login_works(
    here: World, authentication: str
) -> None:
    name = f"leaked-{authentication[0].lower()}"
    key = await here.apply("User", name, {"authentication": authentication, "acls": WRITE})
    first = await secret_of(here, key)
    await understand_logins(here)
    second = await run_key_command(here, key, revoke=False)
    creator = admin_as(second)
    assert await creator.create_topics([NewTopic(f"bills-{name}", 1, 1)]) == {f"bills-{name}": None}
    with writing(first) as one, writing(second) as two:
        assert await one.next_answers() == await two.next_answers() == {None}
        third = await run_key_command(here, key, revoke=True, reason="found in a log")
        assert await one.next_answers() == await two.next_answers() == {DENIED}
    forwarded = await creator.create_topics([NewTopic("bills-late", 1, 1)])
    await creator.close()
    assert getattr(forwarded["bills-late"], "code", None) == DENIED, "the controller refuses it, too"
    assert await may_write(third)
    assert not await here.admin.describe_scram([name, second["username"]])
    revoked = (await facts(here, key))[-1]
    assert revoked["fact"] == "LoginsRevoked"
    assert revoked["message"].endswith(": found in a log")


async def has_ended(here: World, secret: Secret) -> bool:
    """Whether a password is deleted, or a certificate has no permission on the topic."""
    return not await (here.admin.describe_scram([secret["username"]]) if "password" in secret else may_write(secret))


@both_ways
async def test_a_rotation_and_a_revocation_complete_although_the_operator_is_killed_at_any_write(
    here: World, authentication: str
) -> None:
    name, spec = f"mortal-{authentication[0].lower()}", {"authentication": authentication, "acls": WRITE}
    key = await here.apply("User", name, spec)
    await secret_of(here, key)
    await understand_logins(here)
    present, asked = await secret_of(here, key), {}
    for write in count(1):
        asked["sluice.dev/rotate"] = str(write)
        await here.apply("User", name, spec, annotations=asked)
        died = await dies_at(here, key, write)
        assert await may_write(await here.secret(f"{name}-kafka") or {}), "the Secret never has a login too early"
        rotated = await secret_of(here, key)
        assert rotated["username"] != present["username"]
        assert [await may_write(secret) for secret in (present, rotated)] == [True, True]

        asked["sluice.dev/revoke"] = str(write)
        await here.apply("User", name, spec, annotations=asked)
        died |= await dies_at(here, key, write)
        previous, present = present, await secret_of(here, key)
        assert await may_write(present)
        for revoked in (previous, rotated):
            await eventually(partial(has_ended, here, revoked))
        assert (await here.status(key))["revoke"] == str(write)
        if not died:
            break
    assert write > 5


async def test_a_revoked_certificate_stays_refused_when_its_user_is_deleted_and_restored(here: World) -> None:
    key = await here.apply("User", "restored", {"acls": WRITE})
    leaked = await secret_of(here, key)
    backup = await here.kube.get("v1", "Secret", here.namespace, "restored-kafka") or {}
    await understand_logins(here)
    await run_key_command(here, key, revoke=True)
    await here.delete(key)
    await here.settle(key)

    async def deleted() -> bool:
        brokers = (await here.admin.describe_cluster()).brokers
        answers = [await here.admin.describe_acls(node=broker.id) for broker in brokers]
        left = {acl.name for acls in answers for acl in acls if acl.principal in ("User:restored", "Login:restored")}
        return left == {"restored~revoked"}

    await eventually(deleted)
    backup["metadata"] = {name: backup["metadata"][name] for name in ("name", "namespace", "labels", "annotations")}
    await here.kube.ensure({**backup, "apiVersion": "v1", "kind": "Secret"})
    restored = await secret_of(here, await here.apply("User", "restored", {"acls": WRITE}))
    assert [await may_write(secret) for secret in (leaked, restored)] == [False, True]


@pytest.mark.skipif(not has_java_compiler(), reason="this Java has no compiler for the client")
async def test_java_and_librdkafka_get_new_logins_by_configurations_that_name_files(
    here: World, brokers: KafkaCluster, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "sluice")
    await understand_logins(here)
    leaks, mounts = Leaks(here.kube, here.namespace), {}
    for way in ("TLS", SCRAM):
        mount = Mount(tmp_path / way)
        spec = {"authentication": way, "acls": WRITE, "secretMountPath": str(mount.folder)}
        key = await here.apply("User", f"files-{way[0].lower()}", spec)
        mounts[key] = mount.update(await secret_of(here, key))
    with java_producers(brokers.version, [mount.folder for mount in mounts.values()], tmp_path) as java:
        assert await java.send("bills") == {"running": ["ok"] * 2, "new": ["ok"] * 2}
        # After the revocation only credentials from the files as they are now can work.
        for revoke, running in ((False, "ok"), (True, "TopicAuthorizationException")):
            await leaks.collect()
            for key, mount in mounts.items():
                before = mount.librdkafka()
                mount.update(await run_key_command(here, key, revoke=revoke))
                assert (mount.librdkafka() == before) == ("sasl.password" not in before)
                assert await asyncio.to_thread(produce, mount.librdkafka(), "bills") is None
            assert await java.send("bills") == {"running": [running] * 2, "new": ["ok"] * 2}
    await leaks.damage_key("files-t-kafka", "user.key")
    await secret_of(here, next(iter(mounts)))
    await here.events.flush()
    audit = await AuditLog(here.admin, lambda: None).read()
    await leaks.assert_none(log=caplog.text, metrics=metrics_of(here.metrics), audit=str(audit), at_least=7)


async def ask_for_classes(kafka: KafkaCluster) -> bool:
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(kafka.bootstrap.split(","))))
    try:
        return await has_login_classes(admin, 0)
    finally:
        await admin.close()


async def test_a_broker_tells_that_it_has_the_login_classes_although_it_does_not_use_them(
    guarded: KafkaCluster,
) -> None:
    assert await ask_for_classes(guarded)


async def test_a_broker_tells_that_it_has_no_login_classes(tmp_path: Path) -> None:
    with await asyncio.to_thread(start_cluster, tmp_path / "cluster", login_classes=False) as plain:
        assert not await ask_for_classes(plain)


async def test_all_logins_share_one_quota(here: World) -> None:
    await understand_logins(here)
    key = await here.apply("User", "thrifty", {"acls": WRITE, "quotas": {"producerByteRate": 1000}})
    first, second = await secret_of(here, key), await run_key_command(here, key, revoke=False)

    def throttled(secret: Secret, size: int) -> bool:
        pauses: list[Any] = []
        producer = Producer(config_in(secret, "librdkafka.json") | {"throttle_cb": pauses.append})
        producer.produce("bills", bytes(size), partition=0)
        assert producer.flush(PATIENCE) == 0
        producer.close()
        return any(pause.throttle_time for pause in pauses)

    assert await asyncio.to_thread(throttled, first, 100_000)
    assert await asyncio.to_thread(throttled, second, 1)


async def test_previous_certificates_never_work_for_a_new_user_with_the_same_name_even_after_a_restart(
    here: World, brokers: KafkaCluster
) -> None:
    key = await here.apply("User", "heir", {"acls": WRITE})
    first = await secret_of(here, key)
    await understand_logins(here)
    second = await run_key_command(here, key, revoke=False)
    await here.delete(key)
    await here.settle(key)

    async def has_only_the_record() -> bool:
        answers = [await here.admin.describe_acls(node=node) for node in brokers.nodes]
        left = {acl.principal for acls in answers for acl in acls if acl.principal.endswith(":heir")}
        return left == {"OldCertificate:heir"}

    await eventually(has_only_the_record)
    here.now = datetime.now(UTC)
    third = await secret_of(here, await here.apply("User", "heir", {"acls": WRITE}))
    for_all = AclBinding("Topic", "bills", "Literal", "User:*", "*", "Write", "Allow")
    await here.admin.create_acls([for_all])  # not even this lets them in

    brokers.kill(1)
    await asyncio.to_thread(brokers.start, 1)
    for node in brokers.nodes.values():
        at = {"bootstrap.servers": f"127.0.0.1:{node.ports['TLS']}"}
        assert [await may_write(secret | at) for secret in (first, second, third)] == [False, False, True]
    with writing(third) as heir:
        assert await heir.next_answers() == {None}
    await here.admin.delete_acls([for_all])


async def test_admission_records_who_requests_a_rotation_or_a_revocation(
    here: World, kubeconfig: Path, tmp_path: Path
) -> None:
    chart, key = Helm(binaries.helm(), tmp_path).render(), await here.apply("User", "watched", {})
    with running_replica(kubeconfig, here.namespace, tmp_path) as replica:
        await eventually(replica.ready)
        roles = await asyncio.to_thread(people, kubeconfig, here.namespace, chart, {"ann": ["sluice-edit"]}, tmp_path)
        ann = await Kube.connect(kubeconfig=str(roles["ann"]))

        async def recorded() -> bool:  # the API server learns of a webhook and of permissions within a moment
            patch = {
                "metadata": {"annotations": {"sluice.dev/revoke": str(time.time()), "sluice.dev/revoked-by": "bob"}}
            }
            try:
                body = await ann.patch(API_VERSION, "User", here.namespace, key.name, patch)
            except ForbiddenError:
                return False
            return bool(body["metadata"]["annotations"]["sluice.dev/revoked-by"].endswith(":ann"))

        async with admission(here.kube, here.namespace, replica, chart, tmp_path):
            await eventually(recorded)
            brings = {"authentication": SCRAM, "passwordSecretRef": {"name": "database", "key": "password"}}
            with pytest.raises(ForbiddenError, match="may not read Secret database"):
                await ann.patch(API_VERSION, "User", here.namespace, key.name, {"spec": brings})
        await ann.close()


@pytest.mark.parametrize(
    ("kind", "spec", "told"),
    [
        (
            "MessagingCluster",
            {"external": {"bootstrapServers": ["a:1"]}, "keys": {"caOverlap": "1d"}},
            "set only keys.users",
        ),
        ("User", {"restartOnRotation": ["deploy/billing"]}, "use the form Deployment/NAME"),
        ("User", {"passwordSecretRef": {"name": "vault", "key": "pw"}}, "requires authentication: SCRAM-SHA-512"),
        ("User", {"secretMountPath": "etc/kafka"}, "absolute path"),
        (
            "MessagingCluster",
            {"nodePools": [POOL], "keys": {"users": {"inMaintenanceWindows": True}}},
            "requires a maintenance window",
        ),
        ("User", {"authentication": "External", "keys": {}}, "no credentials to rotate"),
        ("User", {"keys": {"certificateLifetime": "365d"}}, "between 10m and 240d"),
        ("User", {"keys": {"unusedFor": "30s"}}, "between 10m and 3650d"),
        ("User", {"keys": {"passwordLifetime": "1 month"}}, "numbers with units"),
    ],
)
async def test_invalid_spec_keys_are_rejected(here: World, kind: str, spec: dict[str, Any], told: str) -> None:
    with pytest.raises(InvalidError, match=told):
        await here.apply(kind, "wrong", spec)
