"""An Archive of the shared cluster: replays from it, their grants, its commands, and an erasure."""

import base64
import hashlib
import json
import re
import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest
import yaml
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient

from harness.replay_checks.checker import by_partition, check
from harness.scenarios import archives, kafka, objects, replays
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import ROOT, Environment
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.scenarios.object_store import DeployedS3
from harness.waiting import PATIENCE, wait_until
from sluice.archive.reading.replay_read_grants import ArchiveGrant

GUIDE: Final = ROOT / "docs" / "guides" / "archive.md"
NAME: Final = "main"
TOPICS: Final = {"history": {}, "trickle": {}, "subscribers": {"cleanup.policy": "compact"}}
"""With their settings. The Archive's writer begins with all of them, so that no test waits for it to take one up."""
SLOWLY: Final = {"original": {"factor": 0.01}}
"""In the rhythm of 12,000 records that are a millisecond apart, which takes twenty minutes."""
KEY: Final = "ann@example.org"


@pytest.fixture(scope="module")
def home(environment: Environment, s3: DeployedS3, solo: KafkaCluster) -> Iterator[Kubectl]:
    """The shared cluster's namespace, with the guide's Archive. Only the operator may delete objects."""
    space, root_key = solo.space, secrets.token_bytes(32)
    for name, access_key, secret_key in (
        ("bucket", s3.writer_access_key, s3.writer_secret_key),
        ("bucket-admin", s3.access_key, s3.secret_key),
    ):
        keys = (f"--from-literal=AWS_ACCESS_KEY_ID={access_key}", f"--from-literal=AWS_SECRET_ACCESS_KEY={secret_key}")
        space.run("create", "secret", "generic", name, *keys)
    encoded = base64.b64encode(root_key).decode()
    space.run("create", "secret", "generic", "archive-root", f"--from-literal=root.key={encoded}\n")
    try:
        for name, config in TOPICS.items():
            topic = objects.topic(name, solo.reference, config=config, deletionPolicy="Delete")
            topic["metadata"]["labels"] = {"archive": "yes"}
            space.apply(topic)
        for name in TOPICS:
            space.wait_ready("topic", name)
        [manifest] = re.findall(r"```yaml\n( *apiVersion: .*?)```", GUIDE.read_text(), re.DOTALL)[:1]
        archive = yaml.safe_load(manifest) | {"metadata": {"name": NAME}}
        archive["spec"]["clusterRef"] = {"name": solo.name}
        # The guide selects all topics, but other scenarios create, trim and delete theirs in this cluster.
        archive["spec"]["topics"] = {"selector": {"matchLabels": {"archive": "yes"}}}
        archive["spec"]["encryption"]["confirmedCopy"] = hashlib.sha256(root_key).hexdigest()[:16]
        bucket = {"url": f"s3://{s3.create_bucket()}/main", "endpoint": s3.pod_endpoint, "region": s3.region}
        archive["spec"]["storage"] |= bucket | {"operatorSecretName": "bucket-admin"}
        space.apply(archive)
        space.wait_ready(archives.KIND, NAME)
        yield space
    finally:
        # Other scenarios run earlier releases beside this cluster, which know no Archives.
        space.delete("erasures", "--all", timeout=PATIENCE)
        space.delete(archives.KIND, NAME, timeout=PATIENCE)
        space.delete("topic", *TOPICS, timeout=PATIENCE)


@contextmanager
def stop_writer(home: Kubectl) -> Iterator[None]:
    """What is produced meanwhile is only in Kafka."""
    writer = {"sluice.dev/archive": NAME, "app.kubernetes.io/name": "sluice-archive"}
    home.run("annotate", archives.KIND, NAME, "sluice.dev/paused=true")
    try:
        home.wait(archives.KIND, NAME, lambda body: condition(body, "Ready").get("reason") == "Paused")
        home.delete("jobs", *(job["metadata"]["name"] for job in home.list("jobs", labels=writer)))
        wait_until(lambda: not home.list("pods", labels=writer), "the writer's pod is gone", every=1)
        yield
    finally:
        home.run("annotate", archives.KIND, NAME, "sluice.dev/paused-")
    home.wait(archives.KIND, NAME, lambda body: condition(body, "Ready").get("reason") != "Paused")
    wait_until(lambda: bool(home.list("jobs", labels=writer)), "the writer is back", every=1)


def delete_all_records(solo: KafkaCluster, topic: str) -> None:
    admin, [end] = AdminClient(solo.client()), kafka.end_offsets(solo.client(), topic).values()
    for answer in admin.delete_records([TopicPartition(topic, 0, end)]).values():
        answer.result(PATIENCE)


def create_replay(space: Kubectl, solo: KafkaCluster, source: str) -> str:
    """Replay an archived topic into a new one, after which the ReplayJob is named; return that name."""
    target = f"{source}-again"
    space.apply(objects.topic(target, solo.reference))
    space.wait_ready("topic", target)
    where = (f"--cluster={solo.space.namespace}/{solo.name}", f"--source={source}", f"--target={target}")
    space.run("sluice", "replay", "create", target, f"--archive={NAME}", *where)
    return target


def read_worker_secrets(space: Kubectl, replay: str) -> dict[str, Body]:
    """The Secrets that a replay's pod mounts, by the names of their volumes."""
    [job] = space.list("jobs", labels={"sluice.dev/replayjob": replay})
    volumes = [volume for volume in job["spec"]["template"]["spec"]["volumes"] if "secret" in volume]
    return {volume["name"]: space.get("secret", volume["secret"]["secretName"]) or {} for volume in volumes}


def test_a_replay_in_another_namespace_reads_from_the_archive_and_continues_in_the_live_log(
    environment: Environment, solo: KafkaCluster, home: Kubectl, space: Kubectl
) -> None:
    solo.produce("history", numbered(2_000))
    archived = solo.read("history")
    archives.wait_for_restore_point(environment, home, NAME)
    delete_all_records(solo, "history")
    with stop_writer(home):
        solo.produce("history", numbered(500, start=2_000))
        live = solo.read("history")
        assert (len(archived), len(live)) == (2_000, 500)
        name = create_replay(space, solo, "history")
        assert replays.copied(replays.completed(space, name)) == 2_500
    check(by_partition(solo.read(name)), by_partition(archived + live), "the first 2,000 were only in the archive")
    wait_until(lambda: not space.list("secrets"), "the grant and the credentials are deleted", every=1)


def test_a_running_worker_has_no_credentials_for_the_bucket_and_gets_its_renewed_grant(
    solo: KafkaCluster, s3: DeployedS3, home: Kubectl, space: Kubectl
) -> None:
    def read_grant() -> bytes:
        return base64.b64decode(read_worker_secrets(space, name)["grant"]["data"]["grant"])

    def hash_grant_in_pod() -> str:
        return space.run("exec", pod, "--", "sha256sum", "/grant/grant").split()[0]

    name = "trickle-again"
    replay = objects.replay(name, solo.reference, "trickle", name, pace=SLOWLY)
    replay["spec"]["source"]["archive"] = {"name": NAME}
    space.apply(objects.topic(name, solo.reference))
    space.wait_ready("topic", name)
    with stop_writer(home):
        solo.produce("trickle", numbered(12_000, timestamp=int(time.time() * 1000) - 60_000))
        space.apply(replay)
        space.wait("replayjob", name, lambda body: replays.copied(body) > 0)
        wait_until(lambda: bool(replays.workers(space, name)), "the worker's pod says that it runs", every=1)
        [pod] = replays.workers(space, name)
        assert not ArchiveGrant.from_bytes(read_grant()).urls
    wait_until(lambda: bool(ArchiveGrant.from_bytes(read_grant()).urls), "the grant has the new packs", every=1)
    wait_until(
        lambda: hash_grant_in_pod() == hashlib.sha256(read_grant()).hexdigest(),
        "the pod has the renewed grant",
        every=1,
    )
    assert replays.workers(space, name) == [pod]

    mounted = [
        base64.b64decode(data) for one in read_worker_secrets(space, name).values() for data in one["data"].values()
    ]
    known = b"\n".join([*mounted, space.run("get", "pods,configmaps", "--output=json").encode()])
    root_key = kafka.secret(home, "archive-root")["root.key"].strip()
    assert [secret for secret in (s3.secret_key, s3.writer_secret_key, root_key) if secret.encode() in known] == []

    space.run("sluice", "replay", "revoke", name, "--reason=the test is over", timeout=PATIENCE)
    wait_until(lambda: not space.list("secrets"), "the grant and the credentials are deleted", every=1)


def test_a_replay_from_the_archive_copies_no_values_or_tombstones_of_an_erased_key(
    environment: Environment, solo: KafkaCluster, home: Kubectl, space: Kubectl
) -> None:
    solo.produce("subscribers", [kafka.Write(key, b"address") for key in (KEY.encode(), b"bob@example.org")])
    archives.wait_for_restore_point(environment, home, NAME)
    erase = ("sluice", "topic", "erase", "subscribers", "--name=request-4712", "--key-file=-")
    said = home.run(*erase, stdin=KEY, timeout=PATIENCE)
    assert f"Archive {NAME} hides the key from every reader" in " ".join(said.split())

    # Behind the archive's end a replay reads Kafka, which still has the Erasure's tombstones.
    archives.wait_for_restore_point(environment, home, NAME)
    assert (KEY.encode(), None) in [(record.key, record.value) for record in solo.read("subscribers")]
    name = create_replay(space, solo, "subscribers")
    replays.completed(space, name)
    assert [(record.key, record.value) for record in solo.read(name)] == [(b"bob@example.org", b"address")]
    assert KEY not in home.run("get", f"erasures,{archives.KIND},events", "--output=yaml")


def test_the_root_key_is_rotated_and_the_archive_is_verified_without_the_old_one(home: Kubectl, tmp_path: Path) -> None:
    rotate = ("sluice", "archive", "rotate", NAME, f"--new-key-file={tmp_path / 'new.key'}")
    begun = home.attempt(*rotate)
    assert begun.returncode == 3, begun.stderr
    [fingerprint] = re.findall(r'confirmedCopy: "(\w+)"', begun.stdout)
    patch = {"spec": {"encryption": {"confirmedCopy": fingerprint}}}
    home.run("patch", archives.KIND, NAME, "--type=merge", f"--patch={json.dumps(patch)}")
    assert "Remove root.key from Secret archive-root" in home.run(
        *rotate, f"--timeout={PATIENCE:.0f}", timeout=2 * PATIENCE
    )
    home.run("patch", "secret", "archive-root", "--type=merge", '--patch={"data": {"root.key": null}}')

    assert f"{NAME} is intact" in home.run("sluice", "archive", "verify", NAME, timeout=PATIENCE)
    assert condition(home.wait_ready(archives.KIND, NAME), "Verified")["status"] == "True"
    assert fingerprint in home.run("sluice", "archive", "show", NAME)
