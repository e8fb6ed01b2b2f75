"""Runs single steps of an Archive's reconciliation, so that a test decides what happens between them."""

from datetime import timedelta

from harness.simulated_engine.archive_aging import ARCHIVE, commit, start_archive
from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.writer import select_archived_topics
from sluice.plan.times import format_time


async def start_with_topics(*topics, **spec):
    """An archive whose first commit has the key ``ann`` in each topic. The id of a topic is its name."""
    world = await start_archive(World(ArchiveReconciler), **spec)
    for topic in topics:
        world.writer.add_topic(topic, topic_id=topic)
        world.writer.append(topic, 0, [(b"ann", b"ann")])
    world.chunks = (await commit(world)).chunks
    world.keyrings = world.writer.repository.keyrings
    return world


async def make_scan(world):
    archive = world.resource(ARCHIVE)
    found = await world.context.archives.open(archive)
    scan = ArchiveScan(context=world.context, resources=[archive], found=found, has_writer_keys=True)
    scan.cluster, scan.admin = world.resource(CLUSTER), await world.admin()
    scan.timeline = found.catalog.amendments.timelines[-1]
    scan.kafka_id = scan.timeline.kafka_id
    await select_archived_topics(scan)
    return scan


async def run_step(world, step):
    """Run a reporting step. Returns its condition, or None."""
    reports = await step.run(await make_scan(world))
    return reports[ARCHIVE].conditions[0] if reports else None


async def commit_later(world, **time):
    world.now += timedelta(**time)
    return await commit(world)


def format_from_now(world, **time):
    return format_time(world.now + timedelta(**time))


def set_status(world, **fields):
    world.merge(ARCHIVE, {"status": fields})


def annotate(world, annotations):
    world.merge(ARCHIVE, {"metadata": {"annotations": annotations}})


def fail_requests(world, failing_action, folder, error):
    async def fail(action, name):
        if action == failing_action and name.startswith(folder):
            raise error

    world.bucket().before = fail


def has_previous_keyrings(world):
    months = [name.split("/")[1] for name in world.bucket().objects if name.startswith("keys/2")]
    return len(months) > len(set(months))
