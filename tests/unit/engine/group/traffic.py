"""Producers and consumers with both reconcilers, which run only when woken or when they asked."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final

from harness.simulated_engine.world import ADDRESS, CLUSTER, NOW, World
from harness.simulation.kafka.filling import RECORD_BYTES
from sluice.api.objects import Key
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.index import Index, IndexChange
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import commit, fill, find_end

MINIMUM_QUOTA: Final = 2000
TICK: Final = 15
ORDERS: Final = TopicPartition("orders", 0)
PAUSED: Final = {"sluice.dev/paused": "true"}
RATE: Final = "producer_byte_rate"
_KINDS: Final = ("User", "ConsumerGroup")


@dataclass
class Traffic:
    """Users write bytes a second as far as their quotas allow, and groups consume records a second."""

    offered: dict[str, tuple[TopicPartition, int]] = field(default_factory=dict)
    capacity: dict[str, int] = field(default_factory=dict)
    heeds_quotas: bool = True
    commit_seconds: int = TICK
    uncommitted: dict[str, int] = field(default_factory=dict)
    steps: list[tuple[datetime, str, float, float]] = field(default_factory=list)
    """Each time that a quota made a user slower: when, who, its rate before, and the quota."""
    due: dict[Key, datetime] = field(default_factory=dict)
    """The times for which reconcilers have asked."""


def make_traffic_world(*makes: Any) -> World:
    """One broker with the topics ``orders`` and ``audit``, and ``world.traffic``. Tests call ``makes`` by hand."""
    world = World(UserReconciler, ConsumerGroupReconciler, *makes, allowed=["ns", "other"])
    world.kafka, world.traffic = world.add_kafka(ADDRESS, brokers=1), Traffic()
    for topic in ("orders", "audit"):
        world.kafka.create_topic(topic)
    world.kafka.after_write = partial(_note_step, world)
    restart_operator(world)
    return world


def restart_operator(world: World) -> None:
    """Start another operator, which lists everything."""
    world.context.index = world.context.clusters._index = Index()
    world.restart()
    world.traffic.due.clear()
    world.woken.clear()
    world.context.index.subscribe(
        lambda key, change, *_: world.woken.append(key) if change is IndexChange.OBJECT else None
    )
    for kind in ("MessagingCluster", *_KINDS):
        for body in world.kubernetes.list(kind):
            world.context.index.put(body)


def put_producer(world: World, name: str = "shop", rate: int = 64_000, topic: str = "orders", **spec: Any) -> Key:
    """A User that writes so many bytes a second."""
    meta = {part: spec.pop(part) for part in ("namespace", "annotations") if part in spec}
    acls = [{"resource": "Topic", "name": topic, "operations": ["Write"]}]
    world.traffic.offered[name] = TopicPartition(topic, 0), rate
    key = world.put("User", name, {"authentication": "External", "acls": acls, **spec}, **meta)
    # As accepted by an earlier release: a new one would have to be in the cluster's namespace.
    world.store(world.get(key) | {"status": {"origin": "Created", **world.status(key)}})
    return key


def put_consumer(
    world: World, name: str = "billing", capacity: int = 100, users: Sequence[Any] = ("shop",), **wanted: Any
) -> Key:
    """A group that consumes so many orders a second, and slows these Users at once."""
    meta = {part: wanted.pop(part) for part in ("namespace", "annotations") if part in wanted}
    references = [{"name": user} if isinstance(user, str) else user for user in users]
    backpressure = {"users": references, "minBytesPerSecond": MINIMUM_QUOTA, "after": "0s", **wanted}
    spec = {"topics": ["orders"], "lagObjective": {"maxRecords": 1000}}
    world.traffic.capacity[name] = capacity
    return world.put("ConsumerGroup", name, spec | ({"backpressure": backpressure} if users else {}), **meta)


def report_disk(world: World, room: str) -> None:
    """Have the cluster report a disk."""
    disk = {"broker": 0, "room": room, "size": "1Gi", "used": "1Gi"}
    world.store(world.get(CLUSTER) | {"status": {"storage": [disk]}})


def find_quota(world: World, user: str = "shop") -> float | None:
    """A user's limit in Kafka."""
    return world.kafka.quotas.get(user, {}).get(RATE)


def _find_default_quota(world: World) -> float | None:
    return world.kafka.quotas.get((("user", None),), {}).get(RATE)


def find_rate(world: World, user: str) -> float:
    """Bytes a second that a user writes."""
    offered = world.traffic.offered[user][1]
    if not world.traffic.heeds_quotas:
        return offered
    return min(offered, find_quota(world, user) or _find_default_quota(world) or offered)


def find_lag(world: World, group: str = "billing") -> int:
    """Orders that a group hasn't consumed."""
    return find_end(world, ORDERS) - world.offsets[group][ORDERS]


def is_slowed(world: World, user: Key) -> bool:
    """Whether its status shows anything of backpressure on a User."""
    status = world.status(user)
    return "slowed" in status or any(one["type"] == "Slowed" for one in status["conditions"])


async def run_for(world: World, seconds: int = 0) -> None:
    """Reconcile what is due, now and for so many seconds."""
    await _reconcile_due(world)
    for _ in range(seconds // TICK):
        pass_time(world, TICK)
        await _reconcile_due(world)


def pass_time(world: World, seconds: int) -> None:
    """Have clients work while the operator doesn't."""
    world.now += timedelta(seconds=seconds)
    for user, (place, _) in world.traffic.offered.items():
        fill(world, place, find_end(world, place) + int(find_rate(world, user) * seconds / RECORD_BYTES))
    for group, capacity in world.traffic.capacity.items():
        if ORDERS in (offsets := world.offsets.get(group, {})):
            position = offsets[ORDERS] + world.traffic.uncommitted.pop(group, 0)
            position = min(find_end(world, ORDERS), position + capacity * seconds)
            if world.traffic.commit_seconds > TICK and (world.now - NOW).total_seconds() % world.traffic.commit_seconds:
                world.traffic.uncommitted[group] = position - offsets[ORDERS]
            else:
                commit(world, {ORDERS: position}, group)


def _note_step(world: World, call: Any) -> None:
    for change in call.changes:
        if change.kind == "quota" and change.subject in world.traffic.offered and RATE in change.after:
            offered = world.traffic.offered[change.subject][1]
            before = min(offered, change.before.get(RATE) or _find_default_quota(world) or offered)
            if change.after[RATE] < before:
                world.traffic.steps.append((world.now, change.subject, before, change.after[RATE]))


async def _reconcile_due(world: World) -> None:
    world.woken += [key for key, at in world.traffic.due.items() if at <= world.now]
    while world.woken:
        key = world.woken.pop(0)
        if key.kind not in _KINDS or key in world.woken:
            continue
        world.traffic.due.pop(key, None)
        try:
            result = await world.try_reconcile(key)
        except KafkaError as error:
            result = error
        assert isinstance(result, (Outcome, UserError, WaitingError, KafkaError)), repr(result)
        after = result.requeue_after if isinstance(result, Outcome) else getattr(result, "retry_after", TICK)
        if after is not None:
            world.traffic.due[key] = world.now + timedelta(seconds=after)
