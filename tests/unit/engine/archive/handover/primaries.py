"""Stories of a primary on a virtual clock, with the real archive writer. The tests play the standby's operator."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import PurePosixPath

from harness.simulated_engine.world import CLUSTER, SLUICE, in_background
from harness.simulation.jobs import MountedPath, MountedVolumes
from sluice.api.objects import Key
from sluice.api.standby import PromotionMode
from sluice.plan.standby.handover import HandoverStage, PromotionRequest
from sluice.worker.archiver.process import ArchiveWriter
from tests.unit.engine.archive.archives import find_jobs, open_bucket, read_assignment, read_volume
from tests.unit.engine.restore.restores import pass_time

ARCHIVE = Key("Archive", CLUSTER.namespace, "main")
WEST = "4e57635c7f"
REQUEST = PromotionRequest(
    id="4f1c",
    mode=PromotionMode.SWITCHOVER,
    kafka_id="west-id",
    cluster="kafka/west",
    time_ms=0,
    requested_by="ann",
    standby_id=WEST,
)


def mount_files(world, job, *options):
    pod = job["spec"]["template"]["spec"]
    volumes = MountedVolumes(world.kubernetes, {"metadata": job["metadata"], "spec": pod})
    command = pod["containers"][0]["command"]
    return [MountedPath(volumes, PurePosixPath(command[command.index(option) + 1])) for option in options]


@asynccontextmanager
async def run_writer(world):
    """Run the writer of the Job. `run_for` delivers its file of topics, as a kubelet would."""
    deliver_topics(world)
    (credentials,) = mount_files(world, *find_jobs(world), "--credentials")
    writer = ArchiveWriter(read_assignment(world), credentials, world.folder / "topics", world.bucket().open)
    async with in_background(writer.run()) as task:
        yield task


def deliver_topics(world):
    for job in find_jobs(world):
        (world.folder / "topics").write_bytes(read_volume(world, job, "topics")["topics"])


@asynccontextmanager
async def followed_primary(world, *, closable=True, **spec):
    """An archived cluster with a standby. If it is ``closable``, ACLs apply to Sluice and its writer too."""
    if closable:
        world.kafka.super_users.clear()
        world.kafka.add_acl("app", "All", "Topic", "*")
        world.kafka.add_acl(SLUICE, "All", "Cluster")
        for resource in ("Topic", "Group", "TransactionalId"):
            world.kafka.add_acl(SLUICE, "All", resource, "*")
    await world.settle(CLUSTER)
    await world.settle(world.put_archive(**spec))
    async with run_writer(world) as writer:
        await change_handover(world, standbys={"west-id": "kafka/west"}, standby_ids={"west-id": WEST})
        await run_for(world, 2)
        yield writer


async def run_for(world, seconds, step=1):
    for _ in range(seconds // step):
        await pass_time(world, step)
        await world.settle(ARCHIVE)
        deliver_topics(world)


async def run_until(world, stage, seconds=20):
    for _ in range(seconds):
        await run_for(world, 1)
        if (handover := await read_handover(world)).stage is stage:
            return handover
    raise AssertionError(world.status(ARCHIVE)["handover"])


async def read_handover(world):
    return await (await open_bucket(world)).handovers.read(1)


async def change_handover(world, **fields):
    return await (await open_bucket(world)).handovers.write(1, replace(await read_handover(world), **fields))


async def request_switchover(world, **fields):
    fields.setdefault("time_ms", world.context.archives.read_clock_ms())
    await change_handover(world, stage=HandoverStage.REQUESTED, request=replace(REQUEST, **fields))


async def close(world, **fields):
    await request_switchover(world, **fields)
    return await run_until(world, HandoverStage.CLOSED)


async def cancel(world):
    await (await open_bucket(world)).handovers.write(1, (await read_handover(world)).cancel())


async def promote(world, commit=None):
    """Complete the switchover, or fail over, with the records up to a commit: by default the newest."""
    commit, copied = commit or (await open_bucket(world)).catalog.head, {}
    for place, position in commit.positions.items():
        copied.setdefault(place.topic_id, {})[place.partition] = position.offset
    request = (await read_handover(world)).request or replace(REQUEST, mode=PromotionMode.FAILOVER)
    await change_handover(
        world, stage=HandoverStage.PROMOTED, request=request, copied=copied, copied_commit=commit.number
    )


async def stop(writer):
    writer.cancel()
    await asyncio.wait([writer])


def list_allowed(world, topic="orders"):
    return {operation for operation in ("Read", "Write") if world.kafka.allows("app", operation, "Topic", topic)}


def read_message(world):
    return world.status(ARCHIVE)["handover"]["message"]


async def check_final_state(world):
    """The final state has exactly the ends and the offsets that Kafka has."""
    final = (await read_handover(world)).final
    point = (await (await open_bucket(world)).catalog.read_commit(final.commit)).point
    assert {topic.name: list(topic.ends) for topic in point.topics if topic.name in world.topic_names} == {
        name: [partition.end for partition in world.kafka.topics[name].partitions] for name in world.topic_names
    }
    names = {topic.topic_id: topic.name for topic in point.topics}
    assert {
        group: {(names[topic], number): offset for topic, its in offsets.items() for number, offset in its.items()}
        for group, offsets in final.groups.items()
    } == {group: offsets for group, offsets in world.offsets.items() if not group.startswith("sluice-")}
