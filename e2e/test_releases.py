"""Kafka, a replay's workers and a standby keep running during an upgrade from the previous release."""

import base64
import hashlib
import json
import secrets
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import pytest
from confluent_kafka.admin import (
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
)

from harness.replay_checks.checker import by_partition, check
from harness.scenarios import archives, kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import SYSTEM_NAMESPACE, Environment
from harness.scenarios.kubectl import Body, Kubectl, condition, is_ready
from harness.scenarios.object_store import DeployedS3
from harness.scenarios.releases import PREVIOUS, Release, load_release
from harness.scenarios.replays import completed, copied, workers
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.waiting import PATIENCE, wait_until
from sluice import __version__
from sluice.journal.group_snapshots import TOPIC as SNAPSHOTS
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.manifests.workers import WorkerObjects, worker_job
from sluice.plan.cluster.config.broker_config import DATA_FOLDER
from sluice.plan.old_pods import OLD_VERSIONS, PREVIOUS_RELEASE

pytestmark = pytest.mark.alone

OWN: Final = {"name": "shop"}
RECORDS: Final = 6_000
"""A millisecond apart."""
SLOWLY: Final = {"recordsPerSecond": 2}
"""The replay has to outlast the standby's start and its waits for restore points."""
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
def previous_release(environment: Environment) -> Release:
    """The release before today's. It is built while other scenarios still run."""
    return load_release(PREVIOUS)


@pytest.fixture
def operator(environment: Environment) -> Iterator[Environment]:
    """The installation, which is put back to today's release with everything in its sight."""
    yield environment
    environment.install()


def chart_values(space: Kubectl) -> dict[str, Any]:
    """Objects of other scenarios are left alone meanwhile."""
    return {"watchNamespaces": [space.namespace], "replays": {"credentialsSeconds": 3600}}


def create_shop(environment: Environment, space: Kubectl, earlier: Release) -> KafkaCluster:
    """Install an earlier release, and create a cluster with everything in it, and a replay that copies slowly."""
    environment.install({**chart_values(space), **earlier.values}, chart=earlier.chart)
    space.apply(
        [
            objects.cluster("shop", host=environment.node_address),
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
    space.apply(objects.replay("again", OWN, "orders", "copies", pace=SLOWLY))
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


def describe_kafka(client: kafka.Config) -> dict[str, Any]:
    """What Kafka has beside records: topics with their configurations, permissions, and positions of the group.

    The topic of the groups' snapshots is left out, because an earlier release creates it only on request.
    """
    admin = AdminClient(client)
    topics = {name: found for name, found in admin.list_topics(timeout=30).topics.items() if name != SNAPSHOTS}
    resources = [ConfigResource(ConfigResource.Type.TOPIC, name) for name in topics]
    configs = {
        resource.name: {name: entry.value for name, entry in answer.result(30).items() if not entry.is_default}
        for resource, answer in admin.describe_configs(resources).items()
    }
    acls = admin.describe_acls(EVERYTHING).result(30)
    return {
        "partitions": {name: len(found.partitions) for name, found in topics.items()},
        "configs": configs,
        "rights": sorted(str(acl) for acl in acls if acl.name != SNAPSHOTS),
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


def create_old_workers(space: Kubectl) -> str:
    """Create the Job of a suspended replay that an even older release started, and return its name."""
    owner = space.get("topic", "orders")
    reference = {"apiVersion": objects.API, "kind": "Topic", "name": "orders", "uid": owner["metadata"]["uid"]}
    names = WorkerObjects(
        kind="ReplayJob", noun="replay", name="old", namespace=space.namespace, uid="1", owner=reference
    )
    job = worker_job(names, f"localhost/sluice/operator:{OLD_VERSIONS[-1]}", 1, 0)
    job["spec"]["suspend"] = True
    space.apply(job)
    return names.job


def upgrade_beside_old_workers(operator: Environment, space: Kubectl) -> None:
    """The new operator lists the old Job and waits, the old operator keeps working, and deleting the Job ends that."""
    system, [previous] = operator.kubectl.within(SYSTEM_NAMESPACE), operator.operators()
    # Today's release has led here before this scenario, which it hasn't in a real installation of the previous one.
    system.run("annotate", "lease", "sluice-operator", "sluice.dev/release-")
    job = create_old_workers(space)

    def is_job_listed() -> bool:
        new_pods = set(operator.operators()) - {previous}
        return any(f"Job {space.namespace}/{job}" in system.attempt("logs", pod).stdout for pod in new_pods)

    with ThreadPoolExecutor() as threads:
        upgrade = threads.submit(operator.install, chart_values(space))
        try:
            wait_until(is_job_listed, "the new operator lists the old Job", every=1)
            reported = copied(space.get("replayjob", "again"))
            space.wait("replayjob", "again", lambda body: copied(body) > reported)
            ready = [name for name in operator.operators() if is_pod_ready(system.get("pod", name))]
            assert ready == [previous]
        finally:
            space.delete("job", job)
        upgrade.result()


def is_pod_ready(pod: Body | None) -> bool:
    return condition(pod, "Ready").get("status") == "True"


def upgrade_operator(operator: Environment, shop: KafkaCluster) -> None:
    """No pod restarts, Kafka stays as it is, and the replay copies each record once."""
    space, clients = shop.space, [shop.client(), shop.client("teller", listener="password")]
    pods, in_kafka = list_pods(space), describe_kafka(clients[0])
    [broker_tags] = [list_tags(pod) for pod in shop.pods()]
    assert broker_tags == {PREVIOUS_RELEASE}

    upgrade_beside_old_workers(operator, space)

    wait_for_operator(operator, space, clients)
    space.wait("consumergroup", "readers", lambda body: bool((body or {})["status"].get("snapshots", {}).get("kept")))
    assert describe_kafka(clients[0]) == in_kafka
    # The operator has a new image for the broker, and waits for somebody to choose a time.
    space.wait("messagingcluster", "shop", lambda body: "upgrade roll" in condition(body, "Ready").get("message", ""))
    assert list_pods(space) == pods
    assert [list_tags(pod) for pod in shop.pods()] == [broker_tags]

    space.run("patch", "replayjob", "again", "--type=merge", "--patch", json.dumps({"spec": {"pace": None}}))
    assert copied(completed(space, "again")) == RECORDS
    found, expected = by_partition(shop.read("copies")), by_partition(shop.read("orders"))
    check(found, expected, "the operator was upgraded during the replay")


def create_archive(space: Kubectl, s3: DeployedS3, key_file: Path) -> None:
    """Archive all of the shop's topics into a new bucket, with a new root key in ``key_file``."""
    root_key, url = secrets.token_bytes(32), f"s3://{s3.create_bucket()}/main"
    key_file.write_bytes(base64.b64encode(root_key))
    space.run("create", "secret", "generic", "archive-root", f"--from-file=root.key={key_file}")
    keys = (f"AWS_ACCESS_KEY_ID={s3.access_key}", f"AWS_SECRET_ACCESS_KEY={s3.secret_key}")
    space.run("create", "secret", "generic", "bucket", *(f"--from-literal={key}" for key in keys))
    spec = {
        "clusterRef": OWN,
        "topics": {"all": True},
        "storage": {"url": url, "endpoint": s3.pod_endpoint, "region": s3.region, "secretName": "bucket"},
        "encryption": {"secretName": "archive-root", "confirmedCopy": hashlib.sha256(root_key).hexdigest()[:16]},
        "keep": "400d",
    }
    space.apply({"apiVersion": objects.API, "kind": "Archive", "metadata": {"name": "main"}, "spec": spec})
    space.wait_ready(archives.KIND, "main")


def get_restore(cluster: Body | None) -> Body:
    return (cluster or {}).get("status", {}).get("restore", {})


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


def has_keys(cluster: Body | None) -> bool:
    """Whether both rounds of restarts are over."""
    keys = (cluster or {})["status"].get("keys")
    return bool(keys) and not any("underWay" in one for one in keys.values()) and is_ready(cluster)


def change_over_and_revoke(cluster: KafkaCluster) -> None:
    """A cluster from the previous release gets keys under a running client, whose certificate is then revoked."""
    space, from_before = cluster.space, cluster.client()
    assert "logins" not in cluster.body()["status"]
    cluster.patch({"upgrade": {"canary": {"soakSeconds": 0}, "soakSeconds": 0}})
    space.apply(objects.topic("entries", {"name": cluster.name}))
    space.wait_ready("topic", "entries")

    with Traffic(from_before, "entries", rate=10) as traffic:
        wait_until(lambda: bool(traffic.acknowledged), "the client writes", every=1)
        space.run("sluice", "upgrade", "roll", cluster.name, timeout=PATIENCE)
        space.wait("messagingcluster", cluster.name, has_keys)
    assert traffic.failed == []
    assert lost_or_disordered(traffic.acknowledged, kafka.read_topic(from_before, "entries")) == []
    assert cluster.client() == from_before

    space.run("sluice", "revoke", "user", cluster.user, timeout=PATIENCE)
    with pytest.raises(kafka.ProduceError, match=r"(?i)authoriz"):
        kafka.produce(from_before, "entries", numbered(1))
    assert cluster.produce("entries", numbered(1)) == 1


@pytest.mark.timeout(2400)
def test_running_workers_and_a_standby_survive_an_upgrade_and_the_standby_can_be_promoted(
    previous_release: Release, s3: DeployedS3, space: Kubectl, operator: Environment, tmp_path: Path
) -> None:
    shop = create_shop(operator, space, previous_release)
    space.apply(objects.topic("payments", OWN))
    space.wait_ready("topic", "payments")
    shop.produce("payments", numbered(PAYMENTS))
    create_archive(space, s3, tmp_path / "root.key")
    archives.wait_for_restore_point(operator, space, "main")
    spare = create_standby(operator, space)
    follow_new_payments(operator, shop, spare)
    identity = identify_standby(spare)

    upgrade_operator(operator, shop)

    follow_new_payments(operator, shop, spare)
    assert identify_standby(spare) == identity
    writers = space.list("pods", labels={"app.kubernetes.io/name": "sluice-archive"})
    assert [list_tags(pod) for pod in writers if "deletionTimestamp" not in pod["metadata"]] == [{__version__}]
    assert "main is intact" in space.run("sluice", "archive", "verify", "main", timeout=PATIENCE)

    # The group stops among the payments that the earlier release copied, so only its part of the map has the offset.
    consumed = PAYMENTS + PAYMENTS // 2
    from_start = shop.client() | {"auto.offset.reset": "earliest"}
    assert kafka.consume_as_group(from_start, "payers", "payments", consumed) == consumed
    expected = {topic: by_partition(shop.read(topic)) for topic in ("orders", "copies", "payments")}
    assert len(expected["payments"][0]) == 3 * PAYMENTS
    space.wait(
        "messagingcluster", "spare", lambda body: is_following(body) and not get_standby(body).get("switchoverBlockers")
    )
    assert identify_standby(spare) == identity
    # The standby has kept its id, and can give the proof of the root key.
    space.run("patch", archives.KIND, "main", "--type=merge", "-p", f'{{"spec":{{"standbys":["{identity["id"]}"]}}}}')
    space.run("sluice", "standby", "switchover", "spare")

    space.wait_ready("user.sluice.dev", "inspector")
    for topic, records in expected.items():
        check(by_partition(spare.read(topic)), records, "the operator was upgraded while the standby followed")
    next_offset = spare.read("payments")[consumed].offset
    assert next_offset > consumed, "the workers' transaction markers make the two clusters' offsets differ"
    assert kafka.committed_offsets(spare.client(), "payers") == {("payments", 0): next_offset}

    change_over_and_revoke(spare)
