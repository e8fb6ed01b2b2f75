"""An Archive's reconciler between the doubles of Kubernetes, Kafka, a bucket and Vault. Tests play the writer."""

import json
from base64 import b64decode
from dataclasses import replace
from datetime import timedelta

from harness.simulated_engine.world import ADDRESS, CLUSTER, World
from harness.simulation.bucket import make_root_key
from sluice.api.objects import Key
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.repository import ArchiveRepository
from sluice.archive.upkeep.maintenance import run_task
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.archive.commits import ArchiveCommit, RestorePoint
from sluice.plan.times import format_time
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics

VAULT = {"vault": {"address": "https://vault.example", "secretName": "vault"}}
JOURNAL = {"sluice-replay-ledger", "sluice-replay-audit"}
LABEL = {"archive": "yes"}
BY_LABEL = {"selector": {"matchLabels": LABEL}}
METRIC = "sluice_archive_restore_point_timestamp_seconds"


def make_archive_world():
    """Sluice logs in by SCRAM, so the writer gets a password of its own."""
    world = World(ArchiveReconciler)
    world.put_secret(CLUSTER.namespace, "login", {"username": "boss", "password": "secret"})
    world.put_secret(CLUSTER.namespace, "vault", {"token": "t"})
    login = {"type": "SCRAM-SHA-512", "secretName": "login"}
    world.merge(CLUSTER, {"spec": {"external": {"tls": {}, "authentication": login}}})
    fill_kafka(world)
    return world


def fill_kafka(world):
    world.kafka.set_password("boss", "secret", "SCRAM-SHA-512")
    world.kafka.super_users.add("User:boss")
    world.kafka.create_topic("orders", 2)
    world.context.clusters.invalidate(CLUSTER)


async def open_bucket(world, root_key=None):
    return await ArchiveRepository.open(world.bucket().open(), root_key or make_root_key())


async def commit(world, *, point=True, root_key=None, skew=timedelta(), **fields):
    """``point`` may be a dict of its fields. ``skew`` is the error of the writer's clock."""
    catalog = (await open_bucket(world, root_key)).catalog
    head, timeline, now = catalog.head, catalog.amendments.timelines[-1], int((world.now + skew).timestamp() * 1000)
    number = head.number + 1 if head else 1
    new = ArchiveCommit(
        number=number,
        previous=head.digest if head else "",
        writer="w",
        time_ms=now,
        timeline=timeline.number,
        kafka_id=timeline.kafka_id,
        **fields,
    )
    taken = replace(RestorePoint(time_ms=now, topics=(), groups={}), **(point if isinstance(point, dict) else {}))
    points = {"point": taken, "point_commit": number} if point else {"point_commit": head.point_commit}
    return await catalog.commit_chain.append(replace(new, **points))


async def fail(world, key, seconds=11):
    """The reason and message with which the next pass ends."""
    world.now += timedelta(seconds=seconds)
    error = await world.try_reconcile(key)
    assert not isinstance(error, Outcome)
    return error.reason.value, error.message


async def go_on(world, key, seconds=11):
    world.now += timedelta(seconds=seconds)
    await world.settle(key)


def find_jobs(world, noun="archive"):
    jobs = map(world.get, world.find_keys("Job"))
    return [job for job in jobs if job["metadata"]["labels"]["app.kubernetes.io/name"] == f"sluice-{noun}"]


def read_volume(world, job, name):
    (volume,) = (one for one in job["spec"]["template"]["spec"]["volumes"] if one["name"] == name)
    if "configMap" in volume:
        return world.get(Key("ConfigMap", "kafka", volume["configMap"]["name"]))["data"]
    data = world.get(Key("Secret", "kafka", volume["secret"]["secretName"]))["data"]
    return {file: b64decode(value) for file, value in data.items()}


def read_topics(world):
    return WriterTopics.from_bytes(read_volume(world, *find_jobs(world), "topics")["topics"])


def read_assignment(world):
    return WriterAssignment.from_json(read_volume(world, *find_jobs(world), "plan")["plan.json"])


def list_archived(world):
    return {name for name in read_topics(world).names.values() if not name.startswith("sluice-")}


def list_writers(world):
    return {name for name, passwords in world.kafka.credentials.items() if passwords} - {"boss"}


def end_pod(world, job, exit_code, message):
    ended = {"exitCode": exit_code, "message": json.dumps(message), "finishedAt": format_time(world.now)}
    put_pod(world, job, "Failed" if exit_code else "Succeeded", {"terminated": ended})


def put_pod(world, job, phase, state):
    meta = job["metadata"]
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": meta["name"], "uid": meta["uid"], "controller": True}
    world.kubernetes.put(
        {
            "kind": "Pod",
            "metadata": {
                "namespace": "kafka",
                "name": f"{meta['name']}-0",
                "labels": {"batch.kubernetes.io/job-name": meta["name"]},
                "ownerReferences": [owner],
            },
            "spec": job["spec"]["template"]["spec"],
            "status": {
                "phase": phase,
                "containerStatuses": [{"name": "worker", "state": state}],
            },
        }
    )


async def replace_kafka(world, cluster_id):
    await world.context.clusters.forget(CLUSTER)
    world.kafka = world.add_kafka(ADDRESS, cluster_id=cluster_id)
    world.merge(CLUSTER, {"status": {"clusterId": cluster_id}})
    fill_kafka(world)


def set_restore(world, archive, phase, **fields):
    restore = {"phase": phase, "kafkaId": world.kafka.cluster_id, "archiveId": world.status(archive).get("archiveId")}
    spec = {"restoreFrom": {"archive": {"name": "main"}}}
    world.merge(CLUSTER, {"spec": spec, "status": {"clusterId": world.kafka.cluster_id, "restore": restore | fields}})


async def play_verification(world):
    (job,) = find_jobs(world, "archive-verify")
    files = read_volume(world, job, "task")
    repository = await open_bucket(world, ArchiveAccess.from_json(files["access.json"]).make_root_key())
    end_pod(world, job, 0, {"result": await run_task(repository, json.loads(files["task.json"]), lambda _: None)})
