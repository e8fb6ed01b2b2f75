"""Records, offsets and snapshots of groups, and an operator that dies in a scan."""

from contextlib import ExitStack
from datetime import timedelta
from itertools import count
from unittest.mock import patch

from harness.simulated_engine.patches import UNTIL_TEST_ENDS
from harness.simulated_engine.world import NOW, KilledError, World
from harness.simulation.kafka import Commit
from harness.simulation.kafka.filling import fill_partition
from harness.simulation.kafka.groups import Group
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.journal import group_snapshots, ledger
from sluice.journal.group_snapshots import parse_snapshot
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition

A, B = TopicPartition("a", 0), TopicPartition("a", 1)


def make_group_world(*makes, **options):
    world = World(*makes or [ConsumerGroupReconciler], **options)
    world.kafka.client_host = "10.0.0.1"
    return world


def commit(world, offsets, group="g"):
    """Have a group commit, whether or not it has members."""
    world.kafka.find_coordinator(group)
    known = world.kafka.groups.setdefault(group, Group(group))
    world.kafka.store_offsets(known, {place: Commit(offset) for place, offset in offsets.items()})


def lose_offsets(world, *places, group="g"):
    """Remove these offsets, or else a group without members with all that it has."""
    for place in places:
        world.kafka.delete_offset(world.kafka.groups[group], place, "expiry")
    if not places:
        world.kafka.delete_group(group, "expiry")


def find_end(world, place):
    return world.kafka.find_partition(*place).end


def fill(world, place, end, age=0):
    """Write records that are so many seconds old, up to an offset."""
    fill_partition(world.kafka.find_partition(*place), end, world.kafka.now_ms() - int(age * 1000))


def recreate_topic(world, topic, partitions=1):
    world.kafka.delete_topic(topic)
    world.kafka.create_topic(topic, partitions)


class StoredSnapshots:
    """The topic of snapshots, and how often the operator has read it and has tried to write to it."""

    def __init__(self, kafka):
        self._kafka = kafka
        self.reads = self.writes = 0
        self._count_calls("read", "reads")
        self._count_calls("append_many", "writes")

    def _count_calls(self, method, counter):
        effect = getattr(InternalTopic, method)

        async def count_call(topic, *args):
            vars(self)[counter] += topic.name == group_snapshots.TOPIC
            return await effect(topic, *args)

        UNTIL_TEST_ENDS.enter_context(patch.object(InternalTopic, method, count_call))

    @property
    def records(self):
        topic = self._kafka.topics.get(group_snapshots.TOPIC)
        return topic.partitions[0].records() if topic else []

    def add(self, *records):
        self._kafka.produce(group_snapshots.TOPIC, 0, *records)

    def stored(self):
        """The snapshots that compaction leaves, by name."""
        last = {record.key.decode().partition("/")[2]: record.value for record in self.records}
        return {name: parse_snapshot(name, value) for name, value in last.items() if value}


def make_snapshot_world():
    """A topic ``a`` of two partitions that end at 100, in a Kafka that keeps offsets for seven days.

    ``world.snapshots`` are its `StoredSnapshots`.
    """
    world = make_group_world(allowed=["ns", "other"])
    world.now = NOW + timedelta(minutes=10)
    world.snapshots = StoredSnapshots(world.kafka)
    world.kafka.create_topic("a", 2)
    for place in (A, B):
        fill(world, place, 100)
    world.kafka.create_topic(ledger.TOPIC, 1, {"cleanup.policy": "compact"})
    add_to_ledger(world, "completed:ns/copy", '{"state":"completed","uid":"1"}')
    return world


def add_to_ledger(world, key, text):
    """Write an entry to the ledger of replays."""
    world.kafka.produce(ledger.TOPIC, 0, (key, text))


def put_group(world, name="g", *, annotations=None, **spec):
    """A ConsumerGroup that starts at the end, so that a start position skips records."""
    namespace = spec.pop("namespace", "ns")
    full = {"topics": ["a"], "startPosition": {"from": "Latest"}, "snapshots": {}, **spec}
    full = {field: value for field, value in full.items() if value is not None}
    return world.put("ConsumerGroup", name, full, namespace=namespace, annotations=annotations or {})


async def scan_later(world, key, **time):
    """Scan the group so much later."""
    world.now += timedelta(**time)
    await world.settle(key)


async def scan_and_die(world, key, effects):
    """Scan with an operator that dies after so many effects and one more, and start another; whether it died."""
    done = count()

    def make_fatal(effect):
        async def act(*args, **kwargs):
            result = await effect(*args, **kwargs)
            if next(done) >= effects:
                raise KilledError
            return result

        return act

    with ExitStack() as patches:
        for owner, name in (
            (KafkaAdmin, "alter_group_offsets"),
            (KafkaAdmin, "delete_group"),
            (InternalTopic, "append_many"),
            (world.context.kube, "patch"),
        ):
            patches.enter_context(patch.object(owner, name, make_fatal(getattr(owner, name))))
        try:
            await world.reconcile(key)
        except KilledError:
            return True
        finally:
            world.restart()
            world.deliver(key)
    return False


def lose_object(world, key):
    """Remove the object without its finalizer, and start another operator."""
    world.delete(key, force=True)
    world.restart()


def list_kept(world, key):
    """The snapshots that the status names."""
    return list(world.status(key)["snapshots"].get("kept", ()))
