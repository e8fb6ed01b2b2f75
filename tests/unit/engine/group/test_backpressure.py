"""Groups slow their producers step by step, and release them: both reconcilers, with a Kafka in memory."""

from collections.abc import Callable
from itertools import pairwise

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.plan.backpressure.user_quota import STEP
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import commit, fill, find_end
from tests.unit.engine.group.traffic import (
    MINIMUM_QUOTA,
    ORDERS,
    PAUSED,
    RATE,
    find_lag,
    find_quota,
    is_slowed,
    make_traffic_world,
    put_consumer,
    put_producer,
    report_disk,
    restart_operator,
    run_for,
)

SHOP, BILLING = Key("User", "ns", "shop"), Key("ConsumerGroup", "ns", "billing")
ELSEWHERE = {"name": "shop", "namespace": "other"}


@pytest.fixture
def world() -> World:
    return make_traffic_world()


@pytest.fixture
async def slowed(world: World) -> World:
    """A User with a quota of its own is at the minimum quota, since its group consumes nothing."""
    put_producer(world, quotas={"producerByteRate": 100_000, "consumerByteRate": 7})
    put_consumer(world, capacity=0)
    await run_for(world, 180)
    assert world.kafka.quotas["shop"] == {RATE: MINIMUM_QUOTA, "consumer_byte_rate": 7}
    return world


def quotas(world: World) -> list[float]:
    return [quota for *_, quota in world.traffic.steps]


def series(world: World) -> dict[tuple[str, str], float]:
    samples = (sample for family in world.context.metrics.user_slowed.collect() for sample in family.samples)
    return {(sample.labels["user"], sample.labels["group"]): sample.value for sample in samples}


async def test_the_rate_is_halved_every_two_windows_until_the_lag_falls(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=100)
    await run_for(world, 300)
    assert quotas(world) == [32_000, 16_000, 8000]
    assert all(later[0] - earlier[0] >= STEP for earlier, later in pairwise(world.traffic.steps))
    assert world.condition(BILLING, "Backpressure") == ("True", "Lagging")


async def test_lag_stays_bounded_behind_a_consumer_that_stays_slow(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=200)
    await run_for(world, 600)
    lags = []
    for _ in range(100):
        await run_for(world, 15)
        lags.append(find_lag(world))
    assert max(lags) < 10_000


async def test_more_consumers_come_first(world: World) -> None:
    put_producer(world)
    put_consumer(world, after=None)
    await run_for(world, 300)
    assert find_quota(world) is None
    assert "Sluice waits until 2026-11-24T00:05:15Z" in world.message(BILLING, "Backpressure")
    await run_for(world, 15)
    assert find_quota(world) == 32_000


async def test_a_group_that_is_catching_up_slows_nobody(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=0, after="2m")
    await run_for(world, 60)
    world.traffic.capacity["billing"] = 700
    await run_for(world, 120)
    assert find_quota(world) is None
    assert "catching up" in world.message(BILLING, "Backpressure")


@pytest.mark.parametrize("commit_seconds", [15, 60, 180])
async def test_a_backlog_that_shrinks_slows_nobody_despite_rare_commits_pauses_and_restarts(
    world: World, commit_seconds: int
) -> None:
    world.traffic.commit_seconds = commit_seconds
    fill(world, ORDERS, 5_000_000)
    put_producer(world)
    put_consumer(world, capacity=1280, after="5m")
    for turn in range(4):
        await run_for(world, 420)
        world.traffic.capacity["billing"] = 0
        await run_for(world, 45)
        world.traffic.capacity["billing"] = 1280
        if turn == 2:
            restart_operator(world)
    assert world.condition(BILLING, "Backpressure") == ("False", "Lagging")
    assert world.traffic.steps == []


async def test_a_group_that_has_caught_up_at_each_of_its_rare_commits_slows_nobody(world: World) -> None:
    world.traffic.commit_seconds = 240
    put_producer(world)
    put_consumer(world, capacity=10_000, after="1h")
    await run_for(world, 480)
    put_consumer(world, capacity=10_000, after="1m")
    await run_for(world, 1185)
    assert "each time it commits offsets" in world.message(BILLING, "Backpressure")
    assert world.traffic.steps == []


async def test_a_limit_is_halved_again_only_when_commits_have_shown_its_effect(world: World) -> None:
    world.traffic.commit_seconds = 120
    put_producer(world)
    put_consumer(world, capacity=500, after="5m")
    await run_for(world, 900)
    assert quotas(world) == [32_000]


async def test_limits_end_during_a_backlog_once_the_group_is_faster_than_its_producers_were(slowed: World) -> None:
    fill(slowed, ORDERS, find_end(slowed, ORDERS) + 5_000_000)
    slowed.traffic.capacity["billing"] = 800
    await run_for(slowed, 600)
    assert slowed.condition(BILLING, "LagWithinObjective")[0] == "False"
    assert not is_slowed(slowed, SHOP)


@pytest.mark.parametrize(("committed", "reason"), [(True, "CannotSlow"), (False, "NotNeeded")])
async def test_old_records_of_a_quiet_partition_slow_nobody(world: World, committed: bool, reason: str) -> None:
    quiet = TopicPartition("orders", 1)
    world.kafka.add_partitions("orders", 2)
    fill(world, quiet, 50_000)
    commit(world, {ORDERS: 0} | ({quiet: 0} if committed else {}), "billing")
    world.kafka.join("billing", "orders")
    put_producer(world)
    put_consumer(world, capacity=1000)
    await run_for(world, 300)
    assert (world.traffic.steps, world.condition(BILLING, "Backpressure")) == ([], ("False", reason))
    world.traffic.capacity["billing"] = 0
    await run_for(world, 120)
    assert is_slowed(world, SHOP)
    world.traffic.capacity["billing"] = 100_000
    await run_for(world, 420)
    assert not is_slowed(world, SHOP)


async def test_a_group_within_its_objective_measures_nothing_and_has_a_plan(world: World) -> None:
    permissions = [("orders", "Literal", "Write"), ("audit-", "Prefixed", "All"), ("prices", "Literal", "Read")]
    put_producer(
        world, acls=[{"resource": "Topic", "name": n, "pattern": p, "operations": [o]} for n, p, o in permissions]
    )
    put_consumer(world, capacity=1000)
    await run_for(world)
    writes = len(world.writes)
    await run_for(world, 60)
    planned = {"name": "shop", "namespace": "ns", "alsoWrites": ["audit-*"]}
    assert world.status(BILLING)["backpressure"] == {"users": [planned]}
    assert world.condition(BILLING, "Backpressure") == ("False", "NotNeeded")
    assert (world.asked["DescribeLogDirs"], len(world.writes)) == (0, writes)


# The four troubles of backlog quotas in Pulsar


async def test_nobody_stays_slowed_after_the_backlog_is_gone(slowed: World) -> None:
    slowed.traffic.capacity["billing"] = 100_000
    await run_for(slowed, 15)
    assert find_quota(slowed) == MINIMUM_QUOTA * 1.1
    assert slowed.condition(BILLING, "Backpressure") == ("True", "Recovering")
    await run_for(slowed, 300)
    assert slowed.kafka.quotas["shop"] == {RATE: 100_000, "consumer_byte_rate": 7}
    assert not is_slowed(slowed, SHOP)
    assert series(slowed) == {}
    assert [reason for name, reason, _ in slowed.events if name == "shop"] == ["Slowed", "Released"]


async def test_the_slowed_user_names_the_culprit_and_the_end(slowed: World) -> None:
    assert slowed.condition(SHOP, "Slowed") == ("True", "Lagging")
    assert slowed.condition(SHOP) == ("True", "Ready")
    assert "ConsumerGroup ns/billing fell behind" in slowed.message(SHOP, "Slowed")
    assert "Once the cause is resolved, Sluice gradually raises the limit" in slowed.message(SHOP, "Slowed")
    assert series(slowed) == {("shop", "billing"): MINIMUM_QUOTA}


async def test_one_dead_consumer_blocks_nobody(slowed: World) -> None:
    put_producer(slowed, "till")
    await run_for(slowed, 900)
    assert (find_quota(slowed, "shop"), find_quota(slowed, "till")) == (MINIMUM_QUOTA, None)


async def test_the_lag_of_other_groups_does_not_count(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=1000)
    put_consumer(world, "archive", capacity=0, users=())
    commit(world, {ORDERS: 0}, "sluice-replay")
    await run_for(world, 120)
    assert world.condition(Key("ConsumerGroup", "ns", "archive"), "LagWithinObjective")[0] == "False"
    assert find_quota(world) is None


# Ends


def _pause_group(world: World) -> None:
    put_consumer(world, annotations=PAUSED)


def _pause_user_and_change_it(world: World) -> None:
    put_producer(world, annotations=PAUSED, quotas={"producerByteRate": 5})


def _break_user_and_delete_group(world: World) -> None:
    put_producer(world, listener="missing")
    world.delete(BILLING)


@pytest.mark.parametrize(
    "end",
    [
        lambda world: world.delete(BILLING),
        lambda world: put_consumer(world, users=()),
        lambda world: put_consumer(world, users=["till"]),
        _pause_group,
        _pause_user_and_change_it,
        _break_user_and_delete_group,
    ],
)
async def test_the_own_quota_is_back_at_once(slowed: World, end: Callable[[World], None]) -> None:
    end(slowed)
    await run_for(slowed)
    assert slowed.kafka.quotas["shop"] == {RATE: 100_000, "consumer_byte_rate": 7}
    assert not is_slowed(slowed, SHOP)
    assert series(slowed) == {}


async def test_a_paused_group_shows_no_limits(slowed: World) -> None:
    _pause_group(slowed)
    await run_for(slowed)
    assert "backpressure" not in slowed.status(BILLING)
    assert "Backpressure" not in [one["type"] for one in slowed.status(BILLING)["conditions"]]


async def test_a_user_that_was_paused_for_a_moment_takes_the_steps_again(slowed: World) -> None:
    put_producer(slowed, annotations=PAUSED)
    await run_for(slowed)
    slowed.traffic.steps.clear()
    put_producer(slowed)
    await run_for(slowed, 150)
    assert quotas(slowed) == [32_000, 16_000, 8000, 4000, 2000]


async def test_an_adopted_principal_outlives_its_object_with_its_own_quota(world: World) -> None:
    world.kafka.set_quotas("shop", {RATE: 90_000})
    put_producer(world, namespace="kafka", adoptExisting=True, quotas={"producerByteRate": 90_000})
    put_consumer(world, namespace="kafka")
    await run_for(world, 30)
    assert find_quota(world) == 32_000
    world.delete(Key("User", "kafka", "shop"))
    await run_for(world)
    assert find_quota(world) == 90_000


async def test_a_limit_that_holds_nothing_back_ends_without_steps(slowed: World) -> None:
    slowed.traffic.offered["shop"], slowed.traffic.capacity["billing"] = (ORDERS, 0), 100_000
    await run_for(slowed, 45)
    assert not is_slowed(slowed, SHOP)


@pytest.mark.parametrize("refused", [False, True])
async def test_unknown_lag_slows_nobody_further_nor_for_ever(world: World, refused: bool) -> None:
    put_producer(world)
    put_consumer(world, capacity=0)
    await run_for(world, 30)
    if refused:
        world.deny("All", "Group", "billing")
    else:
        world.kafka.offline.add(("orders", 0))
    await run_for(world, 570)
    assert quotas(world) == [find_quota(world)] == [32_000]
    await run_for(world, 15)
    assert find_quota(world) is None
    assert not is_slowed(world, SHOP)


# Minimum quotas, confirmation, and several groups


async def test_the_lowest_limit_of_several_groups_counts_until_its_group_goes(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=0)
    put_consumer(world, "shipping", capacity=0, minBytesPerSecond=10_000)
    await run_for(world, 180)
    assert quotas(world) == [32_000, 16_000, 8000, 4000, 2000]
    assert series(world) == {("shop", "billing"): MINIMUM_QUOTA, ("shop", "shipping"): MINIMUM_QUOTA}
    world.delete(BILLING)
    await run_for(world)
    assert series(world) == {("shop", "shipping"): 10_000}
    assert find_quota(world) == 10_000


async def test_each_further_group_that_slows_a_user_gets_one_event(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=0)
    put_consumer(world, "shipping", capacity=0, after="1m")
    await run_for(world, 180)
    assert series(world).keys() == {("shop", "billing"), ("shop", "shipping")}
    assert [reason for name, reason, _ in world.events if name == "shop"] == ["Slowed", "Slowed"]


async def test_a_user_of_another_namespace_is_slowed_only_on_its_own_terms(world: World) -> None:
    put_consumer(world, capacity=0, users=[ELSEWHERE])
    await run_for(world)
    missing = world.status(BILLING)["backpressure"]["users"]
    put_producer(world, namespace="other")
    await run_for(world, 60)
    assert world.status(BILLING)["backpressure"]["users"] == missing
    assert world.condition(BILLING, "Backpressure") == ("False", "CannotSlow")
    assert find_quota(world) is None
    put_producer(world, namespace="other", backpressure={"allowedNamespaces": ["ns"], "minBytesPerSecond": 20_000})
    await run_for(world, 120)
    assert find_quota(world) == 20_000
    put_producer(world, namespace="other")
    world.deny("All", "Group", "billing")  # its status still has the limit
    await run_for(world)
    assert find_quota(world) is None


async def test_a_user_below_the_minimum_quota_is_not_slowed_and_the_group_says_so(world: World) -> None:
    put_producer(world, rate=MINIMUM_QUOTA)
    put_consumer(world, capacity=0)
    await run_for(world, 120)
    assert find_quota(world) is None
    assert world.condition(BILLING, "Backpressure") == ("False", "CannotSlow")
    assert "User shop writes no faster than minBytesPerSecond" in world.message(BILLING, "Backpressure")


async def test_a_limit_is_never_above_the_default_quota(world: World) -> None:
    world.kafka.set_quotas({"user": None}, {RATE: 10_000})
    for name in ("shop", "till", "app", "web"):
        put_producer(world, name)
    put_consumer(world, capacity=0)
    await run_for(world, 30)
    assert find_quota(world) == 5000


@pytest.mark.parametrize(("client", "first"), [("batch", 7000), (None, 32_000)])
async def test_a_limit_that_replaces_a_lower_quota_for_a_client_id_is_told(
    world: World, client: str | None, first: int
) -> None:
    put_producer(world)
    put_consumer(world, capacity=0)
    world.kafka.set_quotas({"user": None, "client-id": client}, {RATE: 4000})
    world.kafka.set_quotas({"user": None}, {RATE: 10_000})
    world.traffic.heeds_quotas = False
    await run_for(world, 30)
    assert find_quota(world) == first
    assert "replaces the lower quota of 3.9KiB" in world.message(BILLING, "Backpressure")


# Disks, and what Kafka doesn't allow


async def test_a_full_disk_slows_without_waiting(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=1000, after="1h")
    report_disk(world, "Filling")
    await run_for(world, 45)
    assert find_quota(world) is None
    report_disk(world, "Low")
    await run_for(world, 60)
    assert quotas(world) == [32_000, 16_000]
    assert world.condition(SHOP, "Slowed") == ("True", "DiskFilling")
    report_disk(world, "Filling")
    await run_for(world, 180)
    assert find_quota(world) is None


async def test_a_group_may_leave_disks_to_others(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=1000, causes=["Lag"])
    report_disk(world, "Low")
    await run_for(world, 60)
    assert find_quota(world) is None


async def test_without_a_measured_rate_nobody_is_slowed(world: World) -> None:
    world.kafka.refuses["DescribeLogDirs"] = "CLUSTER_AUTHORIZATION_FAILED"
    put_producer(world)
    put_consumer(world)
    await run_for(world, 60)
    assert find_quota(world) is None
    assert world.condition(BILLING, "Backpressure") == ("False", "CannotSlow")
    assert "CLUSTER_AUTHORIZATION_FAILED" in world.message(BILLING, "Backpressure")


async def test_a_quota_that_kafka_refuses_is_told_and_not_lowered_meanwhile(world: World) -> None:
    world.kafka.refuses["AlterClientQuotas"] = "CLUSTER_AUTHORIZATION_FAILED"
    put_producer(world)
    put_consumer(world)
    await run_for(world, 120)
    assert world.status(BILLING)["backpressure"]["users"][0]["bytesPerSecond"] == 32_000
    assert "User ns/shop isn't limited to this rate yet" in world.message(BILLING, "Backpressure")
    world.delete(BILLING)
    await run_for(world)
    assert not is_slowed(world, SHOP)


async def test_a_read_only_cluster_gets_no_quota(world: World) -> None:
    put_producer(world)
    put_consumer(world)
    await run_for(world)
    spec = world.get(CLUSTER)["spec"]
    world.put("MessagingCluster", "demo", spec | {"external": spec["external"] | {"readOnly": True}}, namespace="kafka")
    await run_for(world, 60)
    assert find_quota(world) is None
    assert "readOnly" in world.message(BILLING, "Backpressure")


async def test_a_user_with_a_topic_that_sluice_may_not_see_is_not_cut_by_a_rate_that_is_too_low(world: World) -> None:
    put_producer(
        world, acls=[{"resource": "Topic", "name": name, "operations": ["Write"]} for name in ("orders", "secret")]
    )
    put_producer(world, "till")
    world.kafka.create_topic("secret")
    world.deny("All", "Topic", "secret")
    put_consumer(world, capacity=0, users=["shop", "till"])
    await run_for(world, 60)
    assert find_quota(world, "shop") is None
    assert find_quota(world, "till") is not None
    assert "TOPIC_AUTHORIZATION_FAILED" in world.message(BILLING, "Backpressure")


async def test_a_right_to_a_name_that_no_topic_can_have_does_not_keep_a_user_from_being_slowed(world: World) -> None:
    put_producer(
        world, acls=[{"resource": "Topic", "name": name, "operations": ["Write"]} for name in ("orders", "a b")]
    )
    put_consumer(world, capacity=0)
    await run_for(world, 60)
    assert find_quota(world) is not None


async def test_a_wait_that_is_longer_than_the_calendar_troubles_no_group(world: World) -> None:
    put_producer(world)
    put_consumer(world, capacity=0, after="9999999d")
    await run_for(world, 60)
    assert world.condition(BILLING, "Backpressure") == ("False", "Lagging")
