"""A topic whose segments roll and are compacted as late as Kafka may, and erasures around it."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta

from harness.simulated_engine.world import World, edit_replies
from harness.simulation.kafka import NewRecord
from harness.simulation.kafka.topics import Topic
from sluice.api.erasure import SECRET_TYPE
from sluice.api.objects import Key
from sluice.engine.erasure.reconciler import ErasureReconciler
from sluice.engine.runtime.erasure_hmac import HMAC_SECRET
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditFact, AuditRecord
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.erasure.compaction_settings import DIRTY_RATIO

KEY = b"ann@example.com"
TOPIC = "customers"
TOPIC_KEY = Key("Topic", "ns", TOPIC)
COMPACTED = {"cleanup.policy": "compact", DIRTY_RATIO: "0.9"}
LEADER, FOLLOWER = REPLICAS = [0, 1]


@dataclass
class WatchedTopic:
    """The topic in Kafka, and what a test sees and does around it.

    Attributes:
        cleans: whether Kafka compacts the topic in each round.
        fetches: how often the topic was read, and ``fetched_bytes`` how much of it.
        effect: called before and after each write of an erasure.
    """

    log: Topic
    cleans: bool = True
    fetches: int = 0
    fetched_bytes: int = 0
    effect: Callable[[], None] = lambda: None

    def count_fetch(self, reply, _):
        own = [one for one in reply.responses if one.topic_id == self.log.uuid]
        self.fetches += bool(own)
        self.fetched_bytes += sum(len(part.records or b"") for one in own for part in one.partitions)


def make_erasure_world(config=COMPACTED, *more, **spec):
    """``world.customers`` is an empty topic of namespace ``ns``, with three partitions on brokers 0 and 1."""
    world = World(ErasureReconciler, TopicReconciler, *more, allowed=["ns", "other"])
    world.kafka.rolls_every_batch = False
    topic = world.customers = WatchedTopic(world.kafka.create_topic(TOPIC, config=config, placements=[REPLICAS] * 3))
    world.put("Topic", TOPIC, {"config": dict(config), **spec})
    world.around_writes(lambda: topic.effect(), lambda: topic.effect())
    edit_replies(world.kafka, "Fetch", topic.count_fetch)
    return world


async def make_filled_world(config=COMPACTED, **spec):
    world = make_erasure_world(config, **spec)
    await fill_topic(world)
    return world


async def fill_topic(world):
    """Apply the Topic, and write the key to two partitions, as two partitioners leave it."""
    await reconcile_topic(world)
    for number in range(3):
        write_record(world, number, b"bob@example.com")
    for number in (0, 2, 0):
        write_record(world, number, KEY)


def write_record(world, partition, key, value=b"value", time_ms=None, headers=(), **options):
    """Append a record, and return its offset."""
    record = NewRecord(key, value, headers=headers, timestamp=time_ms)
    return world.kafka.produce(TOPIC, partition, record, **options)[0].offset


def stop_compaction(world, broker):
    for partition in world.customers.log.partitions:
        partition.stop_compaction(broker)


def resume_compaction(world, broker):
    for partition in world.customers.log.partitions:
        del partition.uncompacted[broker]


def compact_all(world):
    """Close the active segments, and compact whatever the ratio, on the brokers whose cleaner runs.

    Tombstones go a day after the first time.
    """
    for partition in world.customers.log.partitions:
        partition.roll()
    world.kafka.rolls_every_batch = True
    world.kafka.clean()
    world.kafka.rolls_every_batch = False


def lose_first_records(world):
    for number in (0, 2):
        world.kafka.delete_records(TOPIC, number, -1)


def read_config(world):
    """The topic's own settings."""
    return dict(world.customers.log.config)


def list_ends(world):
    return [partition.end for partition in world.customers.log.partitions]


def list_records(world, partition, broker=LEADER):
    batches = world.customers.log.partitions[partition].list_batches(broker)
    return [record for batch in batches if not batch.control for record in batch.records]


def count_values(world, key=KEY):
    """Records with the key and a value, on all replicas."""
    records = [one for number in range(3) for broker in REPLICAS for one in list_records(world, number, broker)]
    return sum(one.key == key and bool(one.value) for one in records)


def find_tombstones(world, broker=LEADER):
    """The partition of each tombstone that a broker has."""
    return [number for number in range(3) for one in list_records(world, number, broker) if one.value is None]


def list_certificates(world):
    return [one for one in world.read_facts() if one["fact"] == AuditFact.ERASURE_CERTIFICATE]


async def record_replay(world, name, target, **more):
    """Have the audit log say that a replay has copied records of the topic."""
    detail = {"source": {"topic": TOPIC}, "target": {"topic": target}, **more}
    common = {"at": f"{world.now:%FT%TZ}", "job": f"ns/{name}", "uid": name, "run": name, "plan_hash": "hash"}
    facts = [AuditRecord(fact=fact, **common, detail=detail) for fact in (AuditFact.PLANNED, AuditFact.STARTED)]
    await AuditLog(await world.admin(), lambda: None).write(facts)


def put_erasure(world, name="request", key=KEY, namespace="ns", **spec):
    """An Erasure with its Secret."""
    secret = spec.get("secretName", name)
    world.put_secret(namespace, HMAC_SECRET, {"key": "salt"})
    world.put_secret(namespace, secret, {"key": key.decode()})
    world.kubernetes.merge("Secret", namespace, secret, {"type": SECRET_TYPE})
    annotations = {"sluice.dev/requested-by": "eve"}
    full = {"topic": TOPIC, "secretName": name, **spec}
    return world.put(
        "Erasure", name, full, namespace=namespace, annotations=annotations, creationTimestamp=f"{world.now:%FT%TZ}"
    )


def annotate(world, key, name, value):
    """As admission records something."""
    world.merge(key, {"metadata": {"annotations": {name: json.dumps(value)}}})


def has_secret(world, key):
    """Whether the Secret of an Erasure's name is there."""
    return world.exists(Key("Secret", key.namespace, key.name))


def read_phase(world, key):
    return world.status(key).get("phase")


async def reconcile_topic(world):
    """Reconcile the Topic."""
    return (await world.reconcilers["Topic"].reconcile([TOPIC_KEY]))[TOPIC_KEY]


async def run_round(world, *keys):
    """Reconcile erasures once, then Kafka and the Topic's repair have their turn; whether any is under way."""
    waits = []
    for answer in (await world.reconcile(*keys)).values():
        if isinstance(answer, Outcome):
            waits.append(answer.requeue_after or 0)
        elif not isinstance(answer, (WaitingError, KafkaUnreachableError)):
            raise answer
    if world.customers.cleans and "compact" in world.customers.log.setting("cleanup.policy"):
        world.kafka.clean()
    effect, world.customers.effect = world.customers.effect, lambda: None
    if world.exists(TOPIC_KEY):
        await reconcile_topic(world)
    world.customers.effect = effect
    world.now += timedelta(seconds=min(8, max(waits, default=1)))
    return any(world.exists(key) and world.kubernetes.peek(*key)["metadata"].get("finalizers") for key in keys)


async def run_to_end(world, *keys, rounds=12):
    """Run rounds until the erasures have ended, or so many."""
    for _ in range(rounds):
        if not await run_round(world, *keys):
            return
