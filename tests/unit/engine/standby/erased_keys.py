"""A standby with the topic ``people``, from which the primary erases a key."""

from harness.simulation.kafka import NewRecord
from sluice.archive.erased_keys import erase_key
from sluice.plan.archive.commits import PartitionId
from sluice.plan.erasure.compaction_settings import LOWERED
from tests.unit.engine.archive.archives import open_bucket, put_pod
from tests.unit.engine.restore.restores import (
    advance,
    read_records,
    read_restore,
)
from tests.unit.engine.standby.standbys import (
    archive_primary,
    find_topic_id,
    start_standby,
)

COMPACTED = {"cleanup.policy": "compact"}
WAITS = "Sluice is still removing an erased key from topic people"


async def copy_people(world, config=COMPACTED):
    """The standby's brokers close a segment only when real ones would."""
    world.kafka.create_topic("people", 1, config)
    world.kafka.produce("people", 0, (b"ann", b"secret"), (b"bob", b"kept"))
    world.kafka.commit("greeter", {("people", 0): 1})
    await start_standby(world)
    world.kafka.rolls_every_batch = False


async def hide(world, key=b"ann", plan="first"):
    ends = {PartitionId(find_topic_id(world.primary, "people"), 0): world.primary.topics["people"].partitions[0].end}
    await (await open_bucket(world)).catalog.amend(erase_key(plan, key, ends))


async def erase(world):
    """Finish an Erasure before the standby's workers run, so that the archive hides the tombstone too."""
    world.primary.produce("people", 0, NewRecord(b"ann", None, (("sluice-erasure", b""),)))
    await archive_primary(world)
    await hide(world)


async def let_kafka_clean(world, passes=6):
    for _ in range(passes):
        await advance(world, 1)
        world.kafka.clean()
    return read_restore(world)


def read_values(world):
    return [(key, value) for key, value, *_ in read_records(world.kafka, "people")[0] if value is not None]


def read_lowered(world):
    return LOWERED.keys() & world.kafka.topics["people"].config.keys()


async def lose_bucket(world):
    await advance(world, 3)
    world.bucket().unreachable = True


def start_pods(world):
    """Let Kubernetes start the pod of the workers' present Job."""
    for job in world.kubernetes.peek_all("Job"):
        put_pod(world, job, "Running", {"running": {"startedAt": f"{world.now:%FT%TZ}"}})


async def advance_with_pods(world, passes=8):
    for _ in range(passes):
        start_pods(world)
        await advance(world, 1)
    return read_restore(world)
