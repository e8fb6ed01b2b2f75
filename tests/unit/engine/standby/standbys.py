"""A standby's operator with the real workers and the real archive writer. Tests play the primary's operator."""

from dataclasses import replace

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka.topics import print_id
from sluice.engine.archive.handover.observation import read_stable_groups
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.standby.handover import FinalState, HandoverStage, PrimaryReport
from sluice.plan.standby.kept_topics import list_kept_topics
from tests.support.restore_points import take_point
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
)

FOLLOW = RESTORE | {"follow": True}
PRIMARY = "primary:1"


def make_report(**fields):
    """The report of a primary whose operator is recent enough for a switchover."""
    return PrimaryReport(keeps_deadlines=True, **fields)


async def create_standby(world, restore=FOLLOW, **spec):
    """The world's Kafka becomes ``world.primary``, and a new one takes its place."""
    await archive_kafka(world)
    world.primary = await lose_everything(world, restore, **spec)
    world.network.add(PRIMARY, world.primary)
    await change_handover(world, primary=make_report(long_transactions=(), aborted_transactions=()))
    await world.settle(CLUSTER)  # the first reconciliation only makes the cluster's other objects wait
    return world.primary


async def start_standby(world, restore=FOLLOW, **spec):
    primary = await create_standby(world, restore, **spec)
    await advance(world, 2)
    assert world.condition(CLUSTER) == ("True", "Following"), read_restore(world)
    return primary


def find_topic_id(kafka, name):
    topic_id = kafka.topics[name].id
    return topic_id if isinstance(topic_id, str) else print_id(topic_id)


async def archive_primary(world, connect_offsets=(), residency=None):
    await pass_time(world, 1)
    names = {find_topic_id(world.primary, name): name for name in world.primary.topics if not name.startswith("__")}
    ids = frozenset(find_topic_id(world.primary, name) for name in connect_offsets)
    regions = {find_topic_id(world.primary, name): allowed for name, allowed in (residency or {}).items()}
    return await take_point(world.bucket().open, PRIMARY, world.primary.cluster_id, names, world.folder, ids, regions)


async def follow(world):
    """Archive the primary, and give the standby time to copy the records and to set the groups."""
    await archive_primary(world)
    await advance(world, 2)
    await confirm_deletions(world)
    await pass_time(world, 30)
    return await advance(world, 1, workers=False)


async def confirm_deletions(world):
    """Respond to the topics that the standby keeps as the primary's operator does."""
    if world.bucket().unreachable or (handover := await read_handover(world)).primary is None:
        return
    if gone := [topic_id for topic_id, name in list_kept_topics(handover).items() if name not in world.primary.topics]:
        await change_handover(world, primary=replace(handover.primary, removed_topics=tuple(gone)))


async def read_handover(world):
    return await (await open_bucket(world)).handovers.read(1)


async def change_handover(world, **fields):
    await (await open_bucket(world)).handovers.write(1, replace(await read_handover(world), **fields))


async def close_primary(world, last_commits=None, *, with_metadata=True, residency=None):
    """Respond to a request as the primary's operator does. ``last_commits`` are made after the last restore point."""
    assert (await read_handover(world)).stage is HandoverStage.REQUESTED, read_restore(world)
    commit = await archive_primary(world, residency=residency)
    for group, offsets in (last_commits or {}).items():
        world.primary.commit(group, offsets)
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(PRIMARY,)))
    try:
        state, _ = await read_stable_groups(admin, await admin.describe_topics())
    finally:
        await admin.close()
    final = replace(state, commit=commit.number) if with_metadata else FinalState(commit.number, state.groups)
    await change_handover(world, stage=HandoverStage.CLOSED, final=final)


def read_standby(world):
    return read_restore(world)["standby"]


def change_restore_from(world, **fields):
    world.merge(CLUSTER, {"spec": {"restoreFrom": fields}})


def promote(world, mode="Switchover", **fields):
    change_restore_from(
        world, promote={"mode": mode, "standbyId": read_standby(world)["id"], "reason": "INC-1"} | fields
    )


def check_copy(world):
    """The standby has the primary's topics and records, and each group has the same records left to read."""

    def describe(kafka):
        own = ("__", "sluice-")
        return (
            {name: read_records(kafka, name) for name in kafka.topics if not name.startswith(own)},
            {n: read_unconsumed(kafka, n) for n, of in kafka.groups.items() if of.offsets and not n.startswith(own)},
        )

    assert describe(world.kafka) == describe(world.primary), read_restore(world)
