"""A namespace is lost with its volumes and Secrets. The cluster is restored from its archive with its history."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import pytest
from confluent_kafka import KafkaException
from rich.console import Console

from demo import flights
from demo.disaster import ARCHIVE, CLUSTER, TOPIC, TOTAL_STEPS, Disaster
from demo.progress import Steps
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import archives, kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl
from harness.scenarios.object_store import DeployedS3
from harness.scenarios.replays import completed, finished
from harness.waiting import PATIENCE, wait_until
from sluice.archive.keys.root_keys import SecretRootKey
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.journal import ledger

OWN: Final = {"name": CLUSTER}
FLIGHTS: Final = 3_000
COPY: Final = "departures-again"


def make_flights() -> list[flights.Event]:
    start_ms = 1_357_000_000_000
    return [flights.Event(b"N%d" % (n % 50), b"%d" % n, start_ms + n, "UA") for n in range(FLIGHTS)]


@pytest.fixture
def disaster(environment: Environment, s3: DeployedS3, space: Kubectl, tmp_path: Path) -> Disaster:
    """The demo's cluster, with a second topic, users with passwords, and one who reads the audit log."""
    copy = objects.topic(COPY, OWN, partitions=6)
    copy["metadata"]["labels"] = {"archive": "yes"}
    passwords = [objects.user(name, OWN, authentication="SCRAM-SHA-512") for name in ("leaked", "careful")]
    small = objects.cluster(CLUSTER, host=environment.node_address)["spec"]
    changes = [
        {"op": "add", "path": "/spec/listeners/-", "value": small["listeners"][-1]},
        {"op": "add", "path": "/spec/config", "value": small["config"]},
    ]
    steps = Steps(Console(soft_wrap=True), tmp_path, TOTAL_STEPS)
    more = [copy, objects.user("auditor", OWN), *passwords]
    return Disaster(steps, environment, s3, make_flights(), tmp_path, space.namespace, more, changes)


def back_up_secret(space: Kubectl, name: str) -> Body:
    """A Secret as it can be applied again."""
    found = space.get("secret", name)
    assert found is not None
    return found | {"metadata": {key: found["metadata"][key] for key in ("name", "labels", "annotations")}}


def read_login(cluster: KafkaCluster, user: str) -> kafka.Config:
    client = cluster.client(user, listener="password")
    return {key: client[key] for key in ("sasl.username", "sasl.password")}


def approve_restore(space: Kubectl) -> str:
    """Wait until the restore asks for it, and approve it as the manual says; return the plan's hash."""
    space.run("create", "rolebinding", "developers", "--clusterrole=edit", "--user=ann", "--user=dee")
    space.run("create", "rolebinding", "approvers", "--clusterrole=sluice-replay-approver", "--user=ann")
    space.wait_condition("topic", TOPIC, "Ready", "False", reason="Restoring")
    waiting = space.wait(
        "messagingcluster",
        CLUSTER,
        lambda body: (body or {}).get("status", {}).get("restore", {}).get("phase") == "AwaitingApproval",
    )
    assert waiting is not None
    assert not space.list("jobs")
    plan: str = waiting["status"]["restore"]["planHash"]
    annotate = ("annotate", "--overwrite", "messagingcluster", CLUSTER)
    assert "the verb approve" in space.attempt(*annotate, f"sluice.dev/approve={plan} dee", "--as=dee").stderr
    space.run(*annotate, f"sluice.dev/approve={plan} ann", "--as=ann")
    return plan


async def list_followed_topics(disaster: Disaster) -> list[str]:
    s3 = disaster.s3
    keys = {"AWS_ACCESS_KEY_ID": s3.access_key.encode(), "AWS_SECRET_ACCESS_KEY": s3.secret_key.encode()}
    store = open_store(BucketAddress.from_secret(disaster.url, keys, endpoint=s3.endpoint, region=s3.region))
    root_key = SecretRootKey({"root.key": (disaster.folder / "root.key").read_bytes()})
    head = (await ArchiveRepository.open(store, root_key)).catalog.head
    return list(head.names.values()) if head else []


@pytest.mark.timeout(1500)
def test_an_approved_restore_repeats_no_replay_keeps_logins_revoked_and_is_archived(disaster: Disaster) -> None:
    space, cluster = disaster.space, disaster.cluster
    disaster.create_cluster()
    disaster.confirm_key()
    disaster.produce_and_consume()
    disaster.more_objects.append(replay := objects.replay("again", OWN, TOPIC, COPY))
    space.apply(replay)
    for user in ("leaked", "careful", "auditor"):
        space.wait_ready("user.sluice.dev", user)
    disaster.more_objects += [back_up_secret(space, f"{user}-kafka") for user in ("leaked", "careful")]
    logins = {user: read_login(cluster, user) for user in ("leaked", "careful")}
    space.run("sluice", "revoke", "user", "leaked", "--reason=password in a build log", timeout=PATIENCE)
    completed(space, "again")
    space.wait("replayjob", "again", lambda body: not (body or {})["metadata"].get("finalizers"))
    wait_until(
        lambda: ledger.TOPIC in asyncio.run(list_followed_topics(disaster)), "the writer follows the ledger", every=1
    )
    disaster.wait_for_restore_point()
    previous = space.wait_ready(archives.KIND, ARCHIVE)["status"]

    disaster.destroy_namespace()
    space.apply(objects.namespace(space.namespace))
    disaster.cluster_changes.append({"op": "add", "path": "/spec/replayPolicy", "value": {"approvals": 1}})
    with ThreadPoolExecutor(1) as beside:
        restore = beside.submit(disaster.restore_cluster)
        plan = approve_restore(space)
        restore.result()
    disaster.check_records()

    again = space.wait("replayjob", "again", finished)
    assert (again or {})["status"]["phase"] == "AlreadyCompleted"
    for user in ("leaked", "careful", "auditor"):
        space.wait_ready("user.sluice.dev", user)
    copied = kafka.read_topic(cluster.client("auditor"), COPY)
    check(by_partition(copied), by_partition(cluster.read(TOPIC)), "applied again after a restore")

    # Both Secrets are from a backup. It has the password that was revoked later.
    careful, leaked = (cluster.client(user, listener="password") for user in ("careful", "leaked"))
    assert len(kafka.read_topic(careful | logins["careful"], TOPIC)) == FLIGHTS
    assert len(kafka.read_topic(leaked, TOPIC)) == FLIGHTS
    with pytest.raises((kafka.ReadError, KafkaException), match=r"(?i)auth|timed out|transport"):
        kafka.read_topic(leaked | logins["leaked"], TOPIC, timeout=5)

    config = disaster.folder / "librdkafka.json"
    config.write_text(json.dumps(cluster.client("auditor")))
    entries = [json.loads(line) for line in space.run("sluice", "audit", f"--config={config}", "--json").splitlines()]
    facts = [(entry["job"].removeprefix(f"{space.namespace}/"), entry["fact"]) for entry in entries]
    assert facts.count(("again", "Started")) == 1
    of_restore = [(CLUSTER, fact) for fact in ("Planned", "Approved", "Started", "Completed")]
    assert [fact for fact in facts if fact[0] == CLUSTER] == of_restore
    assert facts.count(("leaked", "LoginsRevoked")) == 1
    approved = entries[facts.index((CLUSTER, "Approved"))]
    assert (approved["by"], approved["planHash"]) == ("ann", plan)

    disaster.wait_for_next_timeline()
    now = space.wait_ready(archives.KIND, ARCHIVE)["status"]
    assert (now["archiveId"], now["timeline"]) == (previous["archiveId"], previous["timeline"] + 1)
    assert now["kafkaId"] != previous["kafkaId"]
    archives.wait_for_restore_point(disaster.environment, space, ARCHIVE)
