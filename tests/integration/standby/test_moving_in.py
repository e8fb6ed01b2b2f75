"""Moving in from a Kafka cluster that Sluice doesn't run.

The first test follows ``docs/guides/move-in.md`` for a cluster without Strimzi, with both clusters in one namespace and
under one operator. Its old cluster has an authorizer, and Sluice's user there has only the ACLs that the manual lists.
"""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import yaml

from harness.integration.regions import AUTHORIZER, Region, Regions, begin_transaction, open_regions
from harness.integration.replay import wait_for_leaders
from harness.integration.world import CLUSTER
from harness.manual import guides
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import kafka as clients
from harness.scenarios.cluster import numbered
from harness.servers.kafka import JAVA_OPTIONS, KafkaCluster, start_cluster
from harness.servers.object_store import S3Server
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, key_of
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding, NewTopic

pytestmark = pytest.mark.timeout(1400)

OLD, APP, TOPIC, PASSWORD = "old", "billing", "billing.Invoices", "secret"
"""`APP` is the name of the application's user, group and transactional id."""
QUIET = "shop-quiet"
"""The topic, group and transactional id in the cluster without ACLs."""
RETENTION = ("retention.ms", "123456789")
QUOTAS = {"producer_byte_rate": 1e6}
_OWN_TOPIC = ("Create", "Describe", "DescribeConfigs", "Read", "Write", "AlterConfigs")
PERMISSIONS = {
    ("sluice", "Cluster", "kafka-cluster", "Literal"): ("Describe", "DescribeConfigs", "Alter"),
    ("sluice", "Topic", "*", "Literal"): ("Describe", "DescribeConfigs", "Read"),
    ("sluice", "Topic", "sluice-replay-ledger", "Literal"): _OWN_TOPIC,
    ("sluice", "Topic", "sluice-replay-audit", "Literal"): _OWN_TOPIC,
    ("sluice", "Group", "*", "Literal"): ("Describe",),
    ("sluice", "Group", "sluice-replay-", "Prefixed"): ("Read",),
    ("sluice", "Group", "sluice-archive.", "Prefixed"): ("Read",),
    ("sluice", "TransactionalId", "*", "Literal"): ("Describe", "Write"),
    (APP, "Topic", APP, "Prefixed"): ("Read", "Write"),
    (APP, "Group", APP, "Literal"): ("Read",),
    (APP, "TransactionalId", APP, "Literal"): ("Write",),
}


@pytest.fixture
async def old(tmp_path: Path) -> AsyncIterator[KafkaCluster]:
    passwords = dict.fromkeys(("sluice", APP), PASSWORD)
    with await asyncio.to_thread(start_cluster, tmp_path / OLD, config=AUTHORIZER, tls=True, scram=passwords) as kafka:
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(kafka.bootstrap,)))
        try:
            await admin.create_acls(
                [
                    AclBinding(resource, name, pattern, f"User:{user}", "*", operation, "Allow")
                    for (user, resource, name, pattern), operations in PERMISSIONS.items()
                    for operation in operations
                ]
            )
            await admin.alter_user_quotas(APP, QUOTAS)
            await admin.create_topics([NewTopic(TOPIC, 2, 1, (RETENTION,))])
            await wait_for_leaders(admin, {TOPIC: 2})
        finally:
            await admin.close()
        yield kafka


@pytest.fixture
async def regions(kubeconfig: Path, s3: S3Server, tmp_path: Path) -> AsyncIterator[Regions]:
    made = Regions(kubeconfig, s3, tmp_path, quick=True, jvm=JAVA_OPTIONS)
    made.bucket = await asyncio.to_thread(s3.create_bucket)
    try:
        yield made
    finally:
        await made.close()


def log_in(kafka: KafkaCluster) -> clients.Config:
    """The application's configuration. It has the same password in both clusters."""
    assert kafka.ca is not None
    return {
        "bootstrap.servers": kafka.bootstrap_of("SCRAM"),
        "security.protocol": "SASL_SSL",
        "ssl.ca.pem": kafka.ca.ca_pem,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": APP,
        "sasl.password": PASSWORD,
        "log_level": 0,
    }


async def write(kafka: KafkaCluster, numbers: range) -> None:
    await asyncio.to_thread(clients.produce, log_in(kafka), TOPIC, numbered(len(numbers), start=numbers.start))


async def list_principals(kafka: KafkaCluster) -> set[str]:
    """The users that have an ACL or a password."""
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(kafka.bootstrap,)))
    try:
        with_acls = {acl.principal.removeprefix("User:") for acl in await admin.describe_acls()}
        return with_acls.union(await admin.all_passwords())
    finally:
        await admin.close()


async def consume(kafka: KafkaCluster, count: int) -> None:
    config = log_in(kafka) | {"auto.offset.reset": "earliest"}
    assert await asyncio.to_thread(clients.consume_as_group, config, APP, TOPIC, count) == count


async def read(kafka: KafkaCluster) -> tuple[list[clients.Read], list[clients.Read]]:
    """All records, and those that the group hasn't consumed yet."""
    super_user: clients.Config = {"bootstrap.servers": kafka.bootstrap}
    records = await asyncio.to_thread(clients.read_topic, super_user, TOPIC)
    offsets = await asyncio.to_thread(clients.committed_offsets, super_user, APP)
    return records, [record for record in records if record.offset >= offsets.get((TOPIC, record.partition), 0)]


async def wait_for_reason(regions: Regions, keys: list[Key], reason: str) -> None:
    found: dict[Key, object] = {}

    async def have_reason() -> bool:
        found.clear()
        for key in keys:
            conditions = (await regions.standby.world.status(key)).get("conditions", ())
            if not any((each["type"], each["reason"]) == ("Ready", reason) for each in conditions):
                found[key] = conditions
        return not found

    await regions.wait(have_reason, lambda: f"the reason {reason}, instead of {found}")


async def add_password_listener(new: Region) -> None:
    body = await new.world.body(new.world.cluster)
    listener = {"name": "passwords", "port": 9094, "authentication": "SCRAM-SHA-512"}
    await new.patch_cluster({"listeners": [*body["spec"]["listeners"], listener]})
    address = {"name": "passwords", "bootstrapServers": new.kafka.bootstrap_of("SCRAM")}
    status = {"status": {"listeners": [*body["status"]["listeners"], address]}}
    await new.world.as_user.patch(
        API_VERSION, "MessagingCluster", new.world.namespace, CLUSTER, status, subresource="status"
    )


async def archive_old_cluster(old: KafkaCluster, new: Region) -> list[Key]:
    """Apply the guide's manifests with this test's addresses. Returns the Archive and the MessagingCluster."""
    assert old.ca is not None
    login = {"username": "sluice", "password": PASSWORD, "ca.crt": old.ca.ca_pem}
    await new.world.make_secret("old-kafka-credentials", login)
    replaced = {
        "namespace: kafka": f"namespace: {new.world.namespace}",
        "kafka-0.example.com:9094, kafka-1.example.com:9094": old.bootstrap_of("SCRAM"),
        "tls: {}": "tls: {caSecretRef: {name: old-kafka-credentials, key: ca.crt}}",
    }
    bodies, shared = guides.manifests("move-in.md", replaced), (await new.world.body(new.archive))["spec"]
    bodies[f"MessagingCluster/{OLD}"]["spec"] |= guides.find_spec("move-in.md", replaced, "old-kafka-credentials")
    bodies[f"Archive/{OLD}"]["spec"] |= {field: shared[field] for field in ("storage", "encryption")}
    return [key_of(await new.world.as_user.create(bodies[f"{kind}/{OLD}"])) for kind in ("Archive", "MessagingCluster")]


async def import_objects(new: Region) -> list[Key]:
    """Generate the manifests, edit them as the guide says, and apply them."""
    folder = new.folder / "manifests"
    await new.run_command("import", OLD, "--to", str(folder))
    await new.world.make_secret(APP, {"password": PASSWORD})
    bodies = [body for file in sorted(folder.iterdir()) for body in yaml.safe_load_all(file.read_text())]
    assert [body["kind"] for body in bodies] == ["ConsumerGroup", "Topic", "User"]
    for body in bodies:
        body["spec"]["clusterRef"] = {"name": CLUSTER}
        if body["kind"] == "User":
            body["spec"] |= {"authentication": "SCRAM-SHA-512", "passwordSecretRef": {"name": APP, "key": "password"}}
    return [key_of(await new.world.as_user.create(body)) for body in bodies]


async def test_an_application_moves_with_its_records_offsets_and_password(old: KafkaCluster, regions: Regions) -> None:
    aborted = await asyncio.to_thread(begin_transaction, log_in(old), TOPIC, APP)
    await asyncio.to_thread(aborted.abort_transaction, PATIENCE)  # so that offsets differ
    await write(old, range(100))
    await consume(old, 30)

    # Steps 3 and 4. The operator sees both at once, so the standby has to wait for the archive.
    new = regions.standby = await regions.start_region(follows=True)
    world = new.world
    new.kill_operator()
    await add_password_listener(new)
    retired = await archive_old_cluster(old, new)
    new.start_operator()
    await regions.wait_for_state("Following")
    await regions.allow_standby(world, Key("Archive", world.namespace, OLD))

    imported = await import_objects(new)
    await wait_for_reason(regions, imported, "Standby")
    await regions.wait(lambda: world.secret(f"{APP}-kafka"), "the User has its Secret")

    # Step 5
    await regions.wait_for_standby(lambda status: not status.get("switchoverBlockers"), "nothing blocks a switchover")
    assert "--clients-stopped" not in await new.run_command("standby", "show", CLUSTER)
    await write(old, range(100, 200))
    await consume(old, 120)
    await asyncio.to_thread(begin_transaction, log_in(old), TOPIC, APP)
    assert "the previous primary is closed" in await new.run_command("standby", "switchover", CLUSTER)
    await wait_for_reason(regions, imported, "Ready")
    regions.primary = new
    for copied, original, count in zip(await read(new.kafka), await read(old), (200, 50), strict=True):
        assert len(copied) == count
        check(by_partition(copied), by_partition(original), "a move")
    await write(new.kafka, range(200, 210))
    await consume(new.kafka, 60)
    assert await world.admin.describe_user_quotas([APP]) == {APP: QUOTAS}
    config = (await world.admin.describe_topic_configs({TOPIC: None}))[TOPIC]
    assert [(key, setting.value) for key, setting in config.items() if setting.overridden] == [RETENTION]

    # Step 7
    await regions.wait_for_standby(lambda status: status.get("hasRestorePoint"), "the new cluster is archived")
    await wait_for_reason(regions, retired, "Demoted")
    await regions.wait_for_standby(lambda status: "strandedOffsets" in status["previousPrimary"], "offsets are counted")
    assert "has all of this cluster's records" in await new.run_command("standby", "show", OLD)
    assert "has a restore point" in await new.run_command("standby", "show", CLUSTER)
    for key in retired:
        await world.delete(key)

    async def are_gone() -> bool:
        return not any([await world.as_user.get(API_VERSION, key.kind, key.namespace, key.name) for key in retired])

    await regions.wait(are_gone, "the old Archive and MessagingCluster are gone")
    with pytest.raises(clients.ProduceError, match=r"(?i)authorization"):
        await write(old, range(1))
    assert len((await read(old))[0]) == 200
    assert await list_principals(old) == {"sluice", APP, "*"}
    await asyncio.to_thread(old.stop)
    await new.patch_cluster({"restoreFrom": None})

    await write(new.kafka, range(210, 220))
    await regions.wait_for_restore_point()
    await wait_for_reason(regions, [world.cluster, new.archive, *imported], "Ready")
    assert [len(records) for records in await read(new.kafka)] == [220, 10]


async def test_moving_in_from_a_kafka_cluster_without_acls_waits_for_stopped_clients_and_open_transactions(
    kubeconfig: Path, s3: S3Server, tmp_path: Path
) -> None:
    async with open_regions(kubeconfig, s3, tmp_path, external=True) as regions:
        old = regions.primary
        await old.create_topic(QUIET)
        await old.write(QUIET, range(100))
        await regions.start_standby()
        new = regions.standby
        status = await regions.wait_for_standby(lambda now: now.get("stopClientsBecause"), "clients have to be stopped")
        assert "authorizer" in status["stopClientsBecause"]

        async def is_refused() -> bool:
            message = (await new.world.status(new.world.cluster))["restore"]["message"]
            return "clientsStopped" in message and (await new.world.condition(new.world.cluster))[1] == "RestoreBlocked"

        await regions.request_promotion("Switchover")
        await regions.wait(is_refused, "the switchover requires clientsStopped")

        async def waits_for_transaction() -> bool:
            return "transaction" in (await regions.wait_for_handover(old, stage="Closing"))["message"]

        await old.write(QUIET, range(100, 120))
        await old.commit(QUIET, QUIET, 110)
        forgotten = await asyncio.to_thread(begin_transaction, old.super_user, QUIET, QUIET)
        await regions.request_promotion("Switchover", clientsStopped=True)
        await regions.wait(waits_for_transaction, "the primary reports the open transaction")
        await asyncio.to_thread(forgotten.commit_transaction, PATIENCE)
        await regions.finish_promotion()
        check(by_partition(await new.read(QUIET)), by_partition(await old.read(QUIET)), "moved from an open cluster")
        assert await new.read_next(QUIET, QUIET) == b"110"

        await old.write(QUIET, range(120, 125))
        await regions.wait_for_previous_primary(state="MayBeOpen", strandedOffsets=5)
