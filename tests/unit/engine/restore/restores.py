"""Stories of a Kafka that is archived and lost, on a virtual clock, with the real writer and the real workers."""

import asyncio
import functools
import inspect
import time
from datetime import UTC, datetime
from pathlib import PurePosixPath
from types import SimpleNamespace
from unittest.mock import Mock, patch

from harness.simulated_engine.world import ADDRESS, CLUSTER, World
from harness.simulation.clock import VirtualLoop, use_virtual_clock
from harness.simulation.jobs import MountedPath, MountedVolumes
from harness.simulation.kafka.topics import print_id
from sluice.archive.format import documents
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.runtime.audit import AuditService
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.engine.window.reconciler import DeletedTopicReconciler
from sluice.kafka.record_errors import ReplayError
from sluice.worker import process
from sluice.worker.assignment import Assignment
from sluice.worker.restore.mounted_archive import MountedArchive
from tests.support.restore_points import take_point
from tests.unit.engine.archive.archives import end_pod

EXTERNAL = {"external": {"bootstrapServers": [ADDRESS]}, "allowedNamespaces": ["ns"], "probe": {"enabled": False}}
RESTORE = {"archive": {"name": "main"}}


def story(test):
    """Run a test on a virtual clock, with a world whose Kafka has ``orders`` and two groups as its first argument."""

    @functools.wraps(test)
    def run(tmp_path, **arguments):
        async def tell():
            await test(make_restore_world(tmp_path), **arguments)

        loop = VirtualLoop()
        with use_virtual_clock(loop, 1), patch.object(process, "gc", SimpleNamespace(freeze=lambda: None)):
            loop.run_until_complete(tell())
        loop.close()

    first, *others = inspect.signature(test).parameters.values()
    run.__signature__ = inspect.Signature([first.replace(name="tmp_path"), *others])
    return run


def _start_cluster_reconciler(context):
    context.audit = AuditService(context)
    return ClusterReconciler(context, Mock())


def make_restore_world(folder):
    """In ``orders-0``, offsets and records differ by a deleted beginning, an aborted transaction and markers."""
    makes = TopicReconciler, UserReconciler, ConsumerGroupReconciler, ReplayJobReconciler, RetentionHoldReconciler
    world = World(_start_cluster_reconciler, *makes, ArchiveReconciler, DeletedTopicReconciler)
    world.folder, world.now, kafka = folder, datetime.fromtimestamp(time.time(), UTC), world.kafka
    kafka.compares_epochs = True
    kafka.create_topic("orders", 3, {"retention.ms": "864000000", "min.insync.replicas": "2"})
    kafka.produce("orders", 0, *(b"old %d" % n for n in range(5)))
    kafka.produce("orders", 0, *(b"a %d" % n for n in range(5)))
    for values, end in (([b"aborted"] * 3, kafka.abort), ([b"b 0", b"b 1"], kafka.commit)):
        kafka.produce("orders", 0, *values, transaction=(transaction := kafka.begin("shop")))
        end(transaction)
    kafka.produce("orders", 1, b"c 0", b"c 1")
    kafka.delete_records("orders", 0, 5)
    kafka.commit("billing", {("orders", 0): 7, ("orders", 1): 2, ("orders", 2): 0})
    kafka.commit("mail", {("orders", 0): 11, ("orders", 1): 0})
    return world


async def pass_time(world, seconds):
    await asyncio.sleep(seconds)
    world.now = datetime.fromtimestamp(time.time(), UTC)


async def archive_kafka(world, without=()):
    """Archive all topics up to a new restore point, and return its time as the status has it."""
    await pass_time(world, 5)
    names = {
        print_id(topic.id) if not isinstance(topic.id, str) else topic.id: name
        for name, topic in world.kafka.topics.items()
    }
    names = {id_: name for id_, name in names.items() if not name.startswith("__") and name not in without}
    commit = await take_point(world.bucket().open, ADDRESS, world.kafka.cluster_id, names, world.folder)
    await pass_time(world, 5)
    return f"{datetime.fromtimestamp(commit.point.time_ms // 1000, UTC):%Y-%m-%dT%H:%M:%SZ}"


def write_old_points():
    """A context in which restore points are stored as by release 0.4.0, without metadata and defaults."""
    encode = documents._encode_point

    def encode_without(*arguments):
        added = ("streams_metadata", "other_metadata", "defaults")
        return {name: value for name, value in encode(*arguments).items() if name not in added}

    return patch.object(documents, "_encode_point", encode_without)


async def restart_operator(world):
    await world.context.clusters.forget(CLUSTER)
    world.use_buckets()
    world.restart()


async def lose_kubernetes(world, restore=RESTORE, annotations=None, **spec):
    """Delete all objects, and apply the Archive and the cluster again."""
    kinds = (
        "ReplayJob",
        "Topic",
        "User",
        "ConsumerGroup",
        "RetentionHold",
        "DeletedTopic",
        "Archive",
        "MessagingCluster",
    )
    for kind in (*kinds, "Job", "ConfigMap", "Secret"):
        for key in world.find_keys(kind):
            if world.exists(key):
                world.delete(key, force=True)
    await restart_operator(world)
    world.put_archive()
    spec = EXTERNAL | spec | ({"restoreFrom": restore} if restore else {})
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, annotations=annotations or {})


async def lose_everything(world, restore=RESTORE, *, kafka=None, **spec):
    """Leave only the bucket, and return the lost Kafka. ``kafka`` are options of the new one."""
    lost = world.kafka
    world.kafka = world.add_kafka(ADDRESS, **{"cluster_id": f"after-{lost.cluster_id}", **(kafka or {})})
    await lose_kubernetes(world, restore, **spec)
    return lost


def make_workers(world):
    """The workers of the Job, unless that has failed."""
    for job in world.kubernetes.peek_all("Job"):
        volumes = MountedVolumes(
            world.kubernetes, {"metadata": job["metadata"], "spec": job["spec"]["template"]["spec"]}
        )
        command = job["spec"]["template"]["spec"]["containers"][0]["command"]
        plan, credentials, pace, archive = (
            MountedPath(volumes, PurePosixPath(command[command.index(name) + 1])) if name in command else None
            for name in ("--plan", "--credentials", "--pace", "--archive")
        )
        if job.get("status"):
            continue
        for shard in range(job["spec"]["completions"]):
            restored = MountedArchive(archive, world.context.archives.open_store)
            yield process.Worker(Assignment.read(plan), credentials, shard, pace, restored=restored)


async def run_workers(world):
    """Let the workers of all Jobs run for some seconds. One that fails makes the Job fail."""
    for worker in make_workers(world):
        stop = asyncio.get_running_loop().call_later(5, worker.stop)
        try:
            await worker.run()
        except ReplayError as error:
            failed = {"type": "Failed", "status": "True", "message": "Job has failed indexes"}
            for body in world.kubernetes.peek_all("Job"):
                end_pod(world, body, process.find_exit_code(error), {"error": str(error), "advice": error.advice})
            for job in world.find_keys("Job"):
                world.kubernetes.merge("Job", job.namespace, job.name, {"status": {"conditions": [failed]}})
        stop.cancel()
    await pass_time(world, 3)


def read_restore(world):
    return world.status(CLUSTER).get("restore") or {}


async def advance(world, passes=6, *, workers=True):
    """Reconcile the cluster until its restore has ended, or so often. Returns ``status.restore``."""
    for _ in range(passes):
        await world.settle(CLUSTER)
        if read_restore(world).get("phase") in ("Completed", "Abandoned", "Refused"):
            break
        await (run_workers(world) if workers else pass_time(world, 3))
    return read_restore(world)


def read_records(kafka, topic="orders"):
    return [
        [(one.key, one.value, one.headers, one.timestamp) for one in partition.records()]
        for partition in kafka.topics[topic].partitions
    ]


def read_unconsumed(kafka, group):
    """The values that a group has yet to read, in each partition in which it has an offset."""
    return {
        (topic, number): [one.value for one in kafka.topics[topic].partitions[number].records() if one.offset >= offset]
        for (topic, number), offset in kafka.groups[group].offsets.items()
    }


def check_restored(world, lost):
    assert (read_restore(world)["phase"], world.condition(CLUSTER)) == ("Completed", ("True", "Ready")), read_restore(
        world
    )
    assert read_records(world.kafka) == read_records(lost)
    assert world.kafka.topics["orders"].config == lost.topics["orders"].config
    for group in ("billing", "mail"):
        assert read_unconsumed(world.kafka, group) == read_unconsumed(lost, group)
    assert not world.find_keys("Job")
    assert {key.name for key in world.find_keys("Secret", CLUSTER.namespace)} == {"bucket", "archive-root"}
