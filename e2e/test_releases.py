"""Kafka and the workers keep running during an upgrade from each earlier release.

Only a rollback to the previous release is supported, so only its scenarios also roll back and upgrade again.
"""

import base64
import hashlib
import json
import secrets
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
)

from harness.integration.holds import tried
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import archives, kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import SYSTEM_NAMESPACE, Environment, run
from harness.scenarios.kubectl import SCRIPTS, Body, Kubectl, condition
from harness.scenarios.object_store import DeployedS3
from harness.scenarios.releases import FIRST, FOURTH, PREVIOUS, SECOND, THIRD, Release, load_release
from harness.scenarios.replays import completed, copied, workers
from harness.waiting import PATIENCE, wait_until
from sluice import __version__
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.cluster.config.broker_config import DATA_FOLDER

pytestmark = pytest.mark.alone

OWN: Final = {"name": "shop"}
RECORDS: Final = 6_000
"""A millisecond apart."""
SLOWLY: Final = {"original": {"factor": 0.01}}
"""In the rhythm of the source, which takes ten minutes."""
PAYMENTS: Final = 100
"""Records that a standby copies from each release."""
START: Final = 1_357_000_000_000
KINDS: Final = {
    "MessagingCluster": ("shop",),
    "Topic": ("orders", "copies"),
    "User": ("clerk", "teller"),
    "ConsumerGroup": ("readers",),
}
EVERYTHING: Final = AclBindingFilter(
    ResourceType.ANY, None, ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY
)


@pytest.fixture(scope="module")
def releases(environment: Environment) -> dict[str, Release]:
    """The three releases that share a broker image, by commit. They are built while other scenarios still run."""
    return {commit: load_release(commit) for commit in (FIRST, SECOND, THIRD)}


@pytest.fixture(scope="module")
def fourth_release(environment: Environment) -> Release:
    """Release 0.4.0, which has its own broker image, so that its scenario needs no other release."""
    return load_release(FOURTH)


@pytest.fixture(scope="module")
def previous_release(environment: Environment) -> Release:
    """The release before today's, which also has its own broker image."""
    return load_release(PREVIOUS)


@pytest.fixture
def operator(environment: Environment) -> Iterator[Environment]:
    """The installation, which is put back to today's release with everything in its sight."""
    yield environment
    environment.install()


def chart_values(space: Kubectl) -> dict[str, Any]:
    """Objects of other scenarios are left alone meanwhile."""
    return {"watchNamespaces": [space.namespace], "replays": {"credentialsSeconds": 3600}}


def create_shop(
    environment: Environment, space: Kubectl, earlier: Release, pace: Body = SLOWLY, **spec: Any
) -> KafkaCluster:
    """Install an earlier release, and create a cluster with everything in it, and a replay that copies slowly."""
    environment.install({**chart_values(space), **earlier.values}, chart=earlier.chart)
    space.apply(
        [
            objects.cluster("shop", host=environment.node_address, **spec),
            objects.topic("orders", OWN, partitions=2, config={"segment.bytes": "1048576"}),
            objects.topic("copies", OWN, partitions=2),
            objects.user("clerk", OWN),
            objects.user("teller", OWN, authentication="SCRAM-SHA-512"),
            objects.group("readers", OWN, ["orders"]),
        ]
    )
    _wait_ready(space)
    cluster = KafkaCluster(space, "shop", "clerk")
    cluster.produce("orders", numbered(RECORDS, timestamp=START))
    assert kafka.consume_as_group(cluster.client(), "readers", "orders", 50) == 50
    space.apply(objects.replay("again", OWN, "orders", "copies", pace=pace))
    space.wait("replayjob", "again", lambda body: copied(body) > 0)
    return cluster


def list_pods(space: Kubectl) -> dict[str, tuple[str, int]]:
    """UID and restarts of the pods of Kafka, and of the replay's worker."""
    assert workers(space, "again")
    return {
        pod["metadata"]["name"]: (pod["metadata"]["uid"], count_restarts(pod))
        for selector in ({"app.kubernetes.io/name": "kafka"}, {"sluice.dev/replayjob": "again"})
        for pod in space.list("pods", labels=selector)
    }


def count_restarts(pod: Body) -> int:
    return sum(one["restartCount"] for one in pod["status"]["containerStatuses"])


def list_tags(pod: Body) -> set[str]:
    """The versions of Sluice in the tags of a pod's images."""
    return {one["image"].rpartition(":")[2].partition("-kafka-")[0] for one in pod["spec"]["containers"]}


def is_added_by_upgrade(acl: AclBinding) -> bool:
    """Whether this is the archive writer's ACL for transactional ids, which releases before 0.5.0 don't grant."""
    return acl.restype is ResourceType.TRANSACTIONAL_ID and "sluice-archive-" in acl.principal


def describe_kafka(client: kafka.Config) -> dict[str, Any]:
    """What Kafka has beside records: topics with their configurations, permissions, and positions of the group."""
    admin = AdminClient(client)
    topics = admin.list_topics(timeout=30).topics
    resources = [ConfigResource(ConfigResource.Type.TOPIC, name) for name in topics]
    configs = {
        resource.name: {name: entry.value for name, entry in answer.result(30).items() if not entry.is_default}
        for resource, answer in admin.describe_configs(resources).items()
    }
    acls = admin.describe_acls(EVERYTHING).result(30)
    return {
        "partitions": {name: len(found.partitions) for name, found in topics.items()},
        "configs": configs,
        "rights": sorted(str(acl) for acl in acls if not is_added_by_upgrade(acl)),
        "positions": kafka.committed_offsets(client, "readers"),
    }


def wait_for_operator(environment: Environment, space: Kubectl, clients: Sequence[kafka.Config]) -> None:
    """Wait until the operator that runs now has seen all of it, and insist that it goes on."""
    wait_until(lambda: len(environment.operators()) == 1, "the former operator is gone", every=1)
    for kind in (*KINDS, "ReplayJob"):
        labels = {"kind": kind, "outcome": "success"}
        environment.wait_for_metric("sluice_reconciles_total", labels, lambda count: count > 0)
    _wait_ready(space)
    now = copied(space.get("replayjob", "again"))
    space.wait("replayjob", "again", lambda body: copied(body) > now)
    for client in clients:
        assert len(kafka.read_topic(client, "orders")) == RECORDS


def _wait_ready(space: Kubectl) -> None:
    for kind, names in KINDS.items():
        for name in names:
            space.wait_ready(f"{kind.lower()}.sluice.dev", name)


def change_releases(
    operator: Environment,
    shop: KafkaCluster,
    clients: Sequence[kafka.Config],
    *,
    rolls_back: bool,
    after_each: Callable[[], None] = lambda: None,
) -> None:
    """Upgrade the operator. With ``rolls_back``, then roll it back and upgrade it again.

    No pod restarts, Kafka stays as it is, and the replay copies each record once.
    """
    space = shop.space
    pods, in_kafka = list_pods(space), describe_kafka(clients[0])
    [broker_tags] = [list_tags(pod) for pod in shop.pods()]
    assert __version__ not in broker_tags

    upgrade = partial(operator.install, chart_values(space))
    changes = (upgrade, operator.roll_back, upgrade) if rolls_back else (upgrade,)
    for change in changes:
        change()
        wait_for_operator(operator, space, clients)
        after_each()
        assert list_pods(space) == pods
        assert describe_kafka(clients[0]) == in_kafka

    # The operator has a new image for the broker, and waits for somebody to choose a time.
    space.wait("messagingcluster", "shop", lambda body: "upgrade roll" in condition(body, "Ready").get("message", ""))
    assert list_pods(space) == pods
    assert [list_tags(pod) for pod in shop.pods()] == [broker_tags]

    space.run("patch", "replayjob", "again", "--type=merge", "--patch", json.dumps({"spec": {"pace": None}}))
    assert copied(completed(space, "again")) == RECORDS
    found, expected = by_partition(shop.read("copies")), by_partition(shop.read("orders"))
    check(found, expected, "the operator's release was changed during the replay")


def test_a_replay_continues_and_nothing_restarts_during_an_upgrade_from_release_0_1(
    releases: dict[str, Release], space: Kubectl, operator: Environment
) -> None:
    shop = create_shop(operator, space, releases[FIRST])
    change_releases(operator, shop, [shop.client(), shop.client("teller", listener="password")], rolls_back=False)


def check_logins_and_retention(operator: Environment, space: Kubectl, earlier: Release, *, rolls_back: bool) -> None:
    """A snapshot, two logins, a hold, a deletion window and an Erasure of the earlier release keep working."""
    config = {**objects.CALM, "log.cleaner.backoff.ms": "1000"}
    shop = create_shop(operator, space, earlier, keys={}, config=config)
    topics = {
        "evidence": {},
        "receipts": {"deletionPolicy": "Delete", "deletionWindow": "1h"},
        "customers": {"config": {"cleanup.policy": "compact"}},
    }
    space.apply([objects.topic(name, OWN, **spec) for name, spec in topics.items()])
    for name in topics:
        space.wait_ready("topic", name)
        shop.produce(name, [kafka.Write(key, b"address") for key in (b"ann", b"bob")])

    positions = kafka.committed_offsets(shop.client(), "readers")
    snapshot = space.run("sluice", "group", "snapshot", "readers", timeout=PATIENCE).split()[-1]
    assert kafka.consume_as_group(shop.client(), "readers", "orders", 50) == 50
    previous_login = shop.client("teller", listener="password")
    space.run("sluice", "rotate", "user", "teller", timeout=PATIENCE)
    space.run("sluice", "topic", "erase", "customers", "--name=ann", "--key-file=-", stdin="ann", timeout=PATIENCE)
    erased = space.wait("erasure", "ann", lambda body: "result" in (body or {}).get("status", {}))
    space.delete("topic", "receipts")
    [window] = space.list("deletedtopics")
    space.wait_condition("deletedtopic", window["metadata"]["name"], "Ready", "True", reason="Enforced")
    hold = {"clusterRef": OWN, "topics": ["evidence"], "reason": "case 4711"}
    space.apply({"apiVersion": objects.API, "kind": "RetentionHold", "metadata": {"name": "case"}, "spec": hold})
    admin = AdminClient(shop.client())
    delete_evidence = partial(admin.delete_records, [TopicPartition("evidence", 0, 2)])
    try:
        space.wait_condition("retentionhold", "case", "Ready", "True", reason="Enforced")
        logins = [shop.client(), previous_login, shop.client("teller", listener="password")]
        change_releases(operator, shop, logins, rolls_back=rolls_back)
        assert not tried(delete_evidence)
    finally:
        space.run("annotate", "retentionhold", "case", "sluice.dev/release=case closed")
    wait_until(lambda: tried(delete_evidence), "the hold's ACLs are removed", every=0.5)

    space.run("sluice", "topic", "restore", "receipts", timeout=PATIENCE)
    assert len(shop.read("receipts")) == 2
    space.run("sluice", "replay", "create", "back", "--cluster=shop", "--rewind=readers", f"--to={snapshot}")
    assert "Completed" in space.run("sluice", "replay", "watch", "back", timeout=PATIENCE)
    assert kafka.committed_offsets(shop.client(), "readers") == positions
    assert space.get("erasure", "ann")["status"]["result"] == erased["status"]["result"]
    wait_until(
        lambda: space.attempt("delete", "namespace", space.namespace, "--dry-run=server").returncode == 0, "free"
    )


@pytest.mark.timeout(1500)
def test_snapshot_logins_hold_deletion_window_and_erasure_of_release_0_2_survive_an_upgrade(
    releases: dict[str, Release], space: Kubectl, operator: Environment
) -> None:
    check_logins_and_retention(operator, space, releases[SECOND], rolls_back=False)


@pytest.mark.timeout(1500)
def test_snapshot_logins_hold_deletion_window_and_erasure_survive_a_rollback(
    previous_release: Release, space: Kubectl, operator: Environment
) -> None:
    check_logins_and_retention(operator, space, previous_release, rolls_back=True)


def create_archive(space: Kubectl, s3: DeployedS3, key_file: Path, topics: Body) -> str:
    """Archive the shop's ``topics`` into a new bucket, with a new root key in ``key_file``; return its URL."""
    root_key, url = secrets.token_bytes(32), f"s3://{s3.create_bucket()}/main"
    key_file.write_bytes(base64.b64encode(root_key))
    space.run("create", "secret", "generic", "archive-root", f"--from-file=root.key={key_file}")
    keys = (f"AWS_ACCESS_KEY_ID={s3.access_key}", f"AWS_SECRET_ACCESS_KEY={s3.secret_key}")
    space.run("create", "secret", "generic", "bucket", *(f"--from-literal={key}" for key in keys))
    spec = {
        "clusterRef": OWN,
        "topics": topics,
        "storage": {"url": url, "endpoint": s3.pod_endpoint, "region": s3.region, "secretName": "bucket"},
        "encryption": {"secretName": "archive-root", "confirmedCopy": hashlib.sha256(root_key).hexdigest()[:16]},
        "keep": "400d",
    }
    space.apply({"apiVersion": objects.API, "kind": "Archive", "metadata": {"name": "main"}, "spec": spec})
    space.wait_ready(archives.KIND, "main")
    return url


@contextmanager
def refuse_second_restore_worker(space: Kubectl) -> Iterator[None]:
    """A restore has no pace. With two workers, it stays half done for as long as the second one's pod is refused."""
    labels = {"app.kubernetes.io/name": "sluice-restore", "batch.kubernetes.io/job-completion-index": "1"}
    pods = {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": space.namespace}},
        "objectSelector": {"matchLabels": labels},
        "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
    }
    specs = {
        "ValidatingAdmissionPolicy": {"matchConstraints": pods, "validations": [{"expression": "false"}]},
        "ValidatingAdmissionPolicyBinding": {"policyName": space.namespace, "validationActions": ["Deny"]},
    }
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": space.namespace}}
    space.apply([{**common, "kind": kind, "spec": spec} for kind, spec in specs.items()])
    try:
        yield
    finally:
        space.delete(",".join(specs), space.namespace)


def get_restore(cluster: Body | None) -> Body:
    return (cluster or {}).get("status", {}).get("restore", {})


def check_archive_and_restore(
    operator: Environment, space: Kubectl, earlier: Release, s3: DeployedS3, tmp_path: Path, *, rolls_back: bool
) -> None:
    """The earlier release's archive continues, and the restore that it has started completes."""
    shop, spare = create_shop(operator, space, earlier), KafkaCluster(space, "spare", "inspector")
    with refuse_second_restore_worker(space):
        url = create_archive(space, s3, tmp_path / "root.key", {"names": ["orders"]})
        archives.wait_for_restore_point(operator, space, "main")
        source = {"archive": {"name": "main"}, "parallelism": 2}
        space.apply(objects.cluster("spare", host=operator.node_address, restoreFrom=source))
        space.apply(objects.user("inspector", {"name": "spare"}))
        space.wait("messagingcluster", "spare", lambda body: get_restore(body).get("records", 0) > 0)
        pods, before = list_pods(space), space.wait_ready(archives.KIND, "main")["status"]

        change_releases(operator, shop, [shop.client()], rolls_back=rolls_back)
        assert get_restore(spare.body())["phase"] == "Running"
        assert 0 < get_restore(spare.body())["records"] < RECORDS

    orders = shop.read("orders")
    shop.produce("orders", numbered(100, start=RECORDS, timestamp=START))
    archives.wait_for_restore_point(operator, space, "main")
    after = space.wait_ready(archives.KIND, "main")["status"]
    assert (after["archiveId"], after["timeline"]) == (before["archiveId"], before["timeline"])
    writers = space.list("pods", labels={"app.kubernetes.io/name": "sluice-archive"})
    assert [list_tags(pod) for pod in writers if "deletionTimestamp" not in pod["metadata"]] == [{__version__}]
    assert "main is intact" in space.run("sluice", "archive", "verify", "main", timeout=PATIENCE)
    bucket = (url, f"--endpoint={s3.endpoint}", f"--region={s3.region}", f"--root-key={tmp_path / 'root.key'}")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_ACCESS_KEY_ID", s3.access_key)
        patch.setenv("AWS_SECRET_ACCESS_KEY", s3.secret_key)
        lines = run([str(SCRIPTS / "sluice"), "archive", "read", *bucket, "--topic=orders", "--json"]).splitlines()
    assert sorted(int(json.loads(line)["value"]) for line in lines) == list(range(RECORDS + 100))

    restore = get_restore(spare.wait_ready())
    assert (restore["phase"], restore["records"]) == ("Completed", RECORDS)
    space.wait_ready("user.sluice.dev", "inspector")
    check(by_partition(spare.read("orders")), by_partition(orders), "the operator was upgraded during the restore")
    assert kafka.committed_offsets(spare.client(), "readers") == kafka.committed_offsets(shop.client(), "readers")
    for pod in (*shop.pods(), *spare.pods()):
        assert (pod["metadata"]["uid"], count_restarts(pod)) == pods[pod["metadata"]["name"]]


@pytest.mark.timeout(1500)
def test_the_archive_and_a_running_restore_of_release_0_3_survive_an_upgrade(
    releases: dict[str, Release], s3: DeployedS3, space: Kubectl, operator: Environment, tmp_path: Path
) -> None:
    check_archive_and_restore(operator, space, releases[THIRD], s3, tmp_path, rolls_back=False)


@pytest.mark.timeout(1500)
def test_the_archive_and_a_running_restore_survive_a_rollback(
    previous_release: Release, s3: DeployedS3, space: Kubectl, operator: Environment, tmp_path: Path
) -> None:
    check_archive_and_restore(operator, space, previous_release, s3, tmp_path, rolls_back=True)


def get_standby(cluster: Body | None) -> Body:
    return get_restore(cluster).get("standby", {})


def is_following(cluster: Body | None) -> bool:
    return get_standby(cluster).get("state") == "Following"


def create_standby(environment: Environment, space: Kubectl) -> KafkaCluster:
    """Create a cluster that follows the Archive ``main``, through an Archive of its own on the same bucket."""
    spare = KafkaCluster(space, "spare", "inspector")
    spec = space.get(archives.KIND, "main")["spec"] | {"clusterRef": {"name": spare.name}}
    source = {"archive": {"name": "copy"}, "follow": True}
    space.apply(
        [
            {"apiVersion": objects.API, "kind": "Archive", "metadata": {"name": "copy"}, "spec": spec},
            objects.cluster(spare.name, host=environment.node_address, restoreFrom=source),
            objects.user(spare.user, {"name": spare.name}),
        ]
    )
    space.wait("messagingcluster", spare.name, is_following)
    return spare


def follow_new_payments(environment: Environment, shop: KafkaCluster, spare: KafkaCluster) -> None:
    """Produce payments, and wait until workers of the release that is installed have copied them to the standby."""
    space = spare.space
    [name] = environment.operators()
    installed = list_tags(environment.kubectl.within(SYSTEM_NAMESPACE).get("pod", name))

    def has_only_new_workers() -> bool:
        pods = space.list("pods", labels={"app.kubernetes.io/name": "sluice-restore"})
        return bool(pods) and all(list_tags(pod) == installed for pod in pods)

    wait_until(has_only_new_workers, f"the standby's workers run {installed}", every=1)
    count = kafka.end_offsets(shop.client(), "payments")[0]
    shop.produce("payments", numbered(PAYMENTS, start=count))
    produced_at = time.time()
    labels = {"namespace": space.namespace, "cluster": spare.name}
    environment.wait_for_metric("sluice_standby_complete_until_timestamp_seconds", labels, lambda at: at > produced_at)
    space.wait("messagingcluster", spare.name, is_following)


def identify_standby(spare: KafkaCluster) -> dict[str, str]:
    """The values that change if a standby starts again, loses its record or its offset map, or fills a topic again.

    No User has ACLs on a standby, so the topics' ids are read from the broker's disk.
    """
    restore = get_restore(spare.body())
    found = {"id": restore["standby"]["id"], "startTime": restore["startTime"]}
    [pod] = spare.pods()
    for topic in ("orders", "copies", "payments", RECORD_TOPIC, OFFSET_MAP_TOPIC):
        file = f"{DATA_FOLDER}/{topic}-0/partition.metadata"
        found[topic] = spare.space.run("exec", pod["metadata"]["name"], "--container=kafka", "--", "cat", file)
        assert "topic_id" in found[topic]
    return found


def check_standby(
    operator: Environment, space: Kubectl, earlier: Release, s3: DeployedS3, tmp_path: Path, *, rolls_back: bool
) -> None:
    """The earlier release's standby keeps following without being filled again, and can then be promoted."""
    # The replay has to outlast the standby's start and its waits for restore points.
    shop = create_shop(operator, space, earlier, pace={"recordsPerSecond": 2})
    space.apply(objects.topic("payments", OWN))
    space.wait_ready("topic", "payments")
    shop.produce("payments", numbered(PAYMENTS))
    create_archive(space, s3, tmp_path / "root.key", {"all": True})
    archives.wait_for_restore_point(operator, space, "main")
    spare = create_standby(operator, space)
    follow_new_payments(operator, shop, spare)
    identity = identify_standby(spare)

    def check_following() -> None:
        follow_new_payments(operator, shop, spare)
        assert identify_standby(spare) == identity

    change_releases(operator, shop, [shop.client()], rolls_back=rolls_back, after_each=check_following)

    # The group stops among the payments that the earlier release copied, so only its part of the map has the offset.
    consumed = PAYMENTS + PAYMENTS // 2
    from_start = shop.client() | {"auto.offset.reset": "earliest"}
    assert kafka.consume_as_group(from_start, "payers", "payments", consumed) == consumed
    expected = {topic: by_partition(shop.read(topic)) for topic in ("orders", "copies", "payments")}
    changes = 3 if rolls_back else 1
    assert len(expected["payments"][0]) == (2 + changes) * PAYMENTS
    space.wait(
        "messagingcluster", "spare", lambda body: is_following(body) and not get_standby(body).get("switchoverBlockers")
    )
    assert identify_standby(spare) == identity
    # The standby has kept its id, and can give the proof of the root key, even if release 0.4.0 has started it.
    space.run("patch", archives.KIND, "main", "--type=merge", "-p", f'{{"spec":{{"standbys":["{identity["id"]}"]}}}}')
    space.run("sluice", "standby", "switchover", "spare")

    space.wait_ready("user.sluice.dev", "inspector")
    for topic, records in expected.items():
        check(by_partition(spare.read(topic)), records, "the operator was upgraded while the standby followed")
    next_offset = spare.read("payments")[consumed].offset
    assert next_offset > consumed, "the workers' transaction markers make the two clusters' offsets differ"
    assert kafka.committed_offsets(spare.client(), "payers") == {("payments", 0): next_offset}


@pytest.mark.timeout(2400)
def test_a_standby_of_release_0_4_survives_an_upgrade_and_can_be_promoted(
    fourth_release: Release, s3: DeployedS3, space: Kubectl, operator: Environment, tmp_path: Path
) -> None:
    check_standby(operator, space, fourth_release, s3, tmp_path, rolls_back=False)


@pytest.mark.timeout(2400)
def test_a_standby_survives_a_rollback_and_can_be_promoted(
    previous_release: Release, s3: DeployedS3, space: Kubectl, operator: Environment, tmp_path: Path
) -> None:
    check_standby(operator, space, previous_release, s3, tmp_path, rolls_back=True)
