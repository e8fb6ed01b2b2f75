"""A topic with records of known ages in a Kafka in memory, and a clock that tests move."""

from datetime import timedelta
from typing import Any, Final

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.kafka_types import TopicPartition

DAY: Final = 86_400_000
PLACE: Final = TopicPartition("orders", 0)
KEY: Final = Key("Topic", "ns", "orders")
_KIBIBYTE: Final = bytes(953)
STANDARD: Final = {"name": "standard", "keep": "7d"}


def make_retention_world() -> World:
    """A cluster with the class ``standard``. The functions below are about one Topic, ``orders``."""
    world = World(TopicReconciler)
    set_classes(world, STANDARD)
    return world


def set_classes(world: World, *classes: dict[str, str], **external: Any) -> None:
    """Give the cluster these classes."""
    spec = {
        "external": {"bootstrapServers": ["a:1"], **external},
        "allowedNamespaces": ["ns"],
        "retention": {"classes": list(classes)},
    }
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)


def put_topic(world: World, of: str | None = "standard", until: dict[str, Any] | None = None, **spec: Any) -> None:
    """Apply the Topic."""
    retention = {"retention": {"class": of, **({"untilConsumedBy": until} if until else {})}} if of else {}
    world.put("Topic", "orders", {"replicas": 1, **retention, **spec})


async def recreate_topic_object(world: World, until: dict[str, Any] | None = None) -> None:
    """Delete the Topic, which leaves its topic in Kafka, and apply a new one."""
    world.delete(KEY)
    await world.settle(KEY)
    put_topic(world, until=until)


def write_records(world: World, *ages_in_days: float) -> None:
    """Append a record of each age, in a batch of 1 KiB."""
    for age in ages_in_days:
        world.kafka.produce("orders", 0, NewRecord("k", _KIBIBYTE, (), world.kafka.now_ms() - age * DAY))


def write_undated(world: World, count: int) -> None:
    """Append records without a timestamp, each in a batch of 1 KiB."""
    for _ in range(count):
        world.kafka.produce("orders", 0, NewRecord("k", _KIBIBYTE, (), NO_TIMESTAMP))


def commit(world: World, **offsets: int) -> None:
    """Commit offsets of groups."""
    for group, offset in offsets.items():
        world.kafka.commit(group, {PLACE: offset})


def expire_records(world: World, before: int) -> None:
    """Have Kafka's retention remove the records before an offset."""
    partition = world.kafka.find_partition(*PLACE)
    partition.move_start(before, "retention")
    partition.drop_segments()


def put_replay(world: World, name: str, position: int, phase: str = "Running") -> None:
    """Have a replay copy the first four records."""
    key = world.put("ReplayJob", name, {"source": {"topic": "orders"}})
    plan = {"sourceTopicId": world.kafka.topics["orders"].id, "partitions": [{"partition": 0, "start": 0, "end": 4}]}
    status = {"phase": phase, "plan": plan, "progress": {"positions": [position]}}
    world.store({**world.get(key), "status": status})


def fill_disk(world: World, percent: int) -> None:
    """Fill the disk that has the partition; another broker's is always full."""
    for node, used in ((0, percent), (1, 99)):
        world.kafka.brokers[node].other_bytes = world.kafka.brokers[node].disk_bytes * used // 100


def find_start(world: World) -> int:
    """First offset of the partition."""
    return world.kafka.find_partition(*PLACE).start


def read_retention_days(world: World) -> float:
    """Kafka's retention."""
    return int(world.kafka.topics["orders"].config["retention.ms"]) / DAY


async def reconcile_later(world: World, days: float = 1 / 1440) -> None:
    """Let time pass, and reconcile."""
    world.now += timedelta(days=days)
    await world.settle(KEY)


async def expect_refusal(world: World) -> str:
    """The message of a topic that keeps all that it has."""
    world.now += timedelta(minutes=1)
    before = dict(world.kafka.topics["orders"].config), find_start(world)
    result = await world.try_reconcile(KEY)
    assert isinstance(result, UserError), result
    assert (world.kafka.topics["orders"].config, find_start(world)) == before
    return result.message
