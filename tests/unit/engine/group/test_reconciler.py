"""Consumer groups: one group's trouble stays its own, and what isn't known isn't kept."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import ADDRESS, NOW, World
from harness.simulation.kafka.log import Partition
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import commit, fill, lose_offsets, make_group_world, recreate_topic

A = TopicPartition("a", 0)
OBJECTIVE = {"maxRecords": 100, "maxSeconds": 60}


@pytest.fixture
def world() -> World:
    made = make_group_world(allowed=["ns", "other"])
    made.kafka.create_topic("a", 1)
    return made


def group(world: World, name: str = "g", topics: tuple[str, ...] = ("a",), day: int = 1, **spec: Any) -> Key:
    namespace = spec.pop("namespace", "ns")
    return world.put("ConsumerGroup", name, {"topics": list(topics), **spec}, day=day, namespace=namespace)


def stands(world: World, position: int | None, end: int, start: int = 0, age: float = 0) -> None:
    """Give topic a another log, whose records had this age at `NOW`, and have the group g stand there."""
    topic = world.kafka.topics["a"]
    topic.partitions[0] = Partition(topic, 0, topic.partitions[0].replicas)
    fill(world, A, end, age + (world.now - NOW).total_seconds())
    world.kafka.delete_records(*A, start)
    if position is not None:
        commit(world, {A: position})


def metric(world: World, name: str) -> dict[str, float]:
    samples = (sample for family in world.context.metrics.registry.collect() for sample in family.samples)
    return {f"{s.labels['topic']}-{s.labels['partition']}": s.value for s in samples if s.name == name}


async def later(world: World, *keys: Key, seconds: float = 15) -> None:
    """The next scan."""
    world.now += timedelta(seconds=seconds)
    await world.settle(*keys)


async def objective(world: World, key: Key) -> tuple[str, str]:
    await world.settle(key)
    return world.condition(key, "LagWithinObjective")


# One group's trouble


async def test_a_topic_or_group_that_kafka_refuses_is_the_trouble_of_its_own_object(world: World) -> None:
    world.deny("All", "Group", "secret")
    world.deny("All", "Topic", "hidden")
    topical = group(world, "topical", ("a", "hidden"))
    secret, good = group(world, "secret"), group(world, "good")
    results = await world.reconcile(topical, secret, good)
    assert isinstance(results[topical], KafkaRefusedError)
    assert isinstance(results[secret], KafkaRefusedError)
    assert isinstance(results[good], Outcome)
    assert world.offsets["good"] == {A: 0}


async def test_a_claim_from_a_namespace_that_the_cluster_refuses_is_none(world: World) -> None:
    stranger = group(world, "g", namespace="stranger", day=1)
    key = group(world, "g", day=2)
    assert isinstance(await world.try_reconcile(stranger), WaitingError)
    await world.settle(key)


async def test_an_object_that_can_not_be_read_holds_up_nobody(world: World) -> None:
    group(world, "broken", startPosition="nowhere")
    rival, other = group(world, "rival", groupId="broken", day=2), group(world, "other")
    results = await world.reconcile(rival, other)
    assert isinstance(results[rival], UserError)
    assert isinstance(results[other], Outcome)


async def test_a_share_group_without_its_type_is_refused(world: World) -> None:
    world.kafka.join("g", "a", type="share")
    key, other = group(world), group(world, "other")
    results = await world.reconcile(key, other)
    told = results[key]
    assert isinstance(told, UserError)
    assert told.reason is Reason.INVALID_SPEC
    assert "share group" in told.message
    assert "type: Share" in told.message
    assert isinstance(results[other], Outcome)


async def test_an_active_group_of_the_new_protocol_is_left_to_its_members(world: World) -> None:
    world.kafka.join("g", "a", type="consumer")
    key = group(world)
    await world.settle(key)
    assert "g" not in world.offsets
    assert "has members" in world.message(key)


async def test_expired_offsets_are_a_first_start_and_a_topic_made_anew_is_none(world: World) -> None:
    key = group(world, startPosition={"from": "Latest"})
    fill(world, A, 7)
    await world.settle(key)
    lose_offsets(world)
    fill(world, A, 9)
    await world.settle(key)
    assert world.offsets["g"] == {A: 9}
    # Deleted, and seen to be gone, before it is made anew and written to.
    world.kafka.delete_topic("a")
    await world.settle(key)
    world.kafka.create_topic("a")
    fill(world, A, 3)
    await world.settle(key)
    assert world.offsets["g"] == {A: 0}


# The objective


async def test_an_age_that_is_not_known_is_not_taken_for_kept(world: World) -> None:
    key = group(world, lagObjective=OBJECTIVE)
    stands(world, 5, 10, age=30)
    world.kafka.throttles, world.kafka.throttle_ms = True, 0
    assert await objective(world, key) == ("Unknown", "LagUnknown")
    world.kafka.throttles = False
    await later(world, key, seconds=60)
    group(world, lagObjective={"maxSeconds": 100})
    assert await objective(world, key) == ("True", "WithinObjective")


async def test_a_partition_without_leader_is_not_taken_for_kept(world: World) -> None:
    key = group(world, lagObjective=OBJECTIVE)
    stands(world, 5, 10, age=1)
    world.kafka.offline.add(("a", 0))
    assert await objective(world, key) == ("Unknown", "LagUnknown")
    assert world.condition(key) == ("True", "Ready")
    assert metric(world, "sluice_consumer_group_lag_records") == {}


async def test_a_topic_that_does_not_exist_is_not_taken_for_kept(world: World) -> None:
    key = group(world, topics=("a", "missing"), lagObjective=OBJECTIVE)
    stands(world, 5, 5)
    assert await objective(world, key) == ("Unknown", "LagUnknown")
    assert world.condition(key) == ("False", "TopicNotFound")


@pytest.mark.parametrize("start", ["Latest", "Client", "Earliest"])
async def test_without_a_commit_only_records_that_arrive_for_a_member_are_lag(world: World, start: str) -> None:
    members(world, "app")
    key = group(world, lagObjective=OBJECTIVE, startPosition={"from": start})
    stands(world, None, 500, start=200, age=86_400)
    for _ in range(2):
        await later(world, key)
        if start == "Latest":
            assert world.condition(key, "LagWithinObjective") == ("True", "WithinObjective")
            assert metric(world, "sluice_consumer_group_lag_records") == {"a-0": 0}
        else:
            assert world.condition(key, "LagWithinObjective") == ("Unknown", "LagUnknown")
            assert "no committed offset" in world.message(key, "LagWithinObjective")
            assert metric(world, "sluice_consumer_group_lag_records") == {}
    for scan in range(22):
        fill(world, A, 620 + scan)
        await later(world, key)
    assert world.condition(key, "LagWithinObjective") == ("False", "Lagging")
    assert metric(world, "sluice_consumer_group_lag_records") == {"a-0": 141}
    assert "has committed nothing" in world.message(key, "Stuck")


async def test_consumers_that_neither_join_nor_commit_have_no_known_lag(world: World) -> None:
    key = group(world, lagObjective=OBJECTIVE, startPosition={"from": "Client"})
    for scan in range(1, 9):
        stands(world, None, 500 * scan, age=1)
        await later(world, key)
        assert world.condition(key, "LagWithinObjective") == ("Unknown", "LagUnknown")


async def test_old_records_that_are_sent_again_use_no_budget_also_across_a_restart(world: World) -> None:
    key = group(world, lagObjective={"maxSeconds": 60, "targetPercent": 99.9})
    await later(world, key)
    for scan in range(20):
        if scan == 10:
            world.restart()
        stands(world, 10 * scan, 10 * scan + 10, age=86_400)
        await later(world, key)
    assert not world.status(key).get("breaches")
    assert world.events == []
    world.restart()
    for _ in range(6):
        await later(world, key)
    assert world.condition(key, "LagWithinObjective") == ("False", "Lagging")


@pytest.mark.parametrize(("position", "shown"), [(50, {}), (2, {"a-0": 10})])
async def test_a_position_that_the_topic_does_not_have_is_told(
    world: World, position: int, shown: dict[str, float]
) -> None:
    key = group(world, lagObjective=OBJECTIVE, startPosition={"from": "Client"})
    stands(world, position, 20, start=10, age=1)
    assert await objective(world, key) == ("Unknown", "PositionOutOfRange")
    assert metric(world, "sluice_consumer_group_lag_records") == shown
    assert world.condition(key) == ("True", "Ready")
    assert "created again" in world.message(key)
    assert world.reasons == ["PositionOutOfRange"]
    await world.settle(key)
    assert len(world.events) == 1


async def test_such_a_position_is_told_without_an_objective_too(world: World) -> None:
    key = group(world)
    stands(world, 50, 20)
    await world.settle(key)
    assert "created again" in world.message(key)
    assert world.reasons == ["PositionOutOfRange"]
    stands(world, 20, 20)
    await world.settle(key)
    assert world.message(key) == ""


async def test_numbers_that_change_within_a_verdict_write_nothing(world: World) -> None:
    key = group(world, lagObjective=OBJECTIVE)
    stands(world, 0, 101, age=10)
    assert await objective(world, key) == ("False", "Lagging")
    writes = len(world.writes)
    for end, age in ((150, 50.0), (110, 59.0), (102, 1.0)):
        stands(world, 0, end, age=age)
        world.restart()
        assert await objective(world, key) == ("False", "Lagging")
    assert len(world.writes) == writes
    stands(world, 0, 90, age=1)
    assert await objective(world, key) == ("True", "WithinObjective")
    assert world.reasons == ["Lagging", "WithinObjective"]


async def test_a_topic_that_was_created_again_between_two_regular_scans_starts_at_its_first_record(
    world: World,
) -> None:
    key = group(world, startPosition={"from": "Latest"})
    for _ in range(2):
        await later(world, key)
    recreate_topic(world, "a")
    fill(world, A, 3)
    await later(world, key)
    assert world.offsets["g"] == {A: 0}


async def test_a_regular_scan_takes_three_requests_and_writes_nothing(world: World) -> None:
    """Of each broker: this Kafka has one."""
    world.kafka = world.add_kafka(ADDRESS, brokers=1)
    world.kafka.create_topic("a")
    world.kafka.join("new", "a", type="consumer")
    commit(world, {A: 0}, "new")
    keys = (
        group(world, lagObjective=OBJECTIVE),
        group(world, "new"),
        group(world, "never", startPosition={"from": "Client"}),
    )
    stands(world, 0, 5, age=0)
    await later(world, *keys)
    await later(world, *keys)
    writes, asked = len(world.writes), set()
    for scan in range(1, 9):
        fill(world, A, 5 * scan + 5)
        commit(world, {A: 5 * scan})
        world.asked.clear()
        await later(world, *keys)
        assert sum(world.asked.values()) - world.asked["DescribeCluster"] == 3
        asked |= world.asked.keys()
    assert asked >= {"Metadata", "DescribeGroups", "ConsumerGroupDescribe", "ListGroups"}
    assert len(world.writes) == writes


# Members


def members(world: World, *clients: str) -> None:
    if "g" in world.kafka.groups:
        world.kafka.leave("g")
    for client in clients:
        world.kafka.join("g", "a", f"{client}-1", client_id=client)


async def test_members_are_shown_and_a_storm_of_rebalances_is_one_write_a_minute(world: World) -> None:
    key = group(world)
    stands(world, 0, 0)
    members(world, "app")
    await world.settle(key)
    assert world.status(key)["membership"]["members"] == [
        {"clientId": "app", "host": "10.0.0.1", "partitions": {"a": "0"}}
    ]
    writes = len(world.writes)
    for number in range(60):
        members(world, f"app-{number}")
        await later(world, key, seconds=2)
    assert len(world.writes) == writes + 2
    await later(world, key, seconds=60)
    assert world.status(key)["membership"]["members"][0]["clientId"] == "app-59"


async def test_a_partition_is_stuck_after_five_minutes_without_a_commit_also_for_the_next_operator(
    world: World,
) -> None:
    key = group(world)
    members(world, "app")
    for scan in range(21):
        assert "stuck" not in world.status(key)
        stands(world, 7, 10 + scan, age=1)
        await later(world, key)
    assert world.condition(key, "Stuck") == ("True", "NoCommits")
    assert "offset 7 in a-0" in world.message(key, "Stuck")
    writes = len(world.writes)
    world.restart()
    await later(world, key)
    assert len(world.writes) == writes
    assert world.reasons == ["NoCommits"]
    stands(world, 8, 40, age=1)
    await later(world, key)
    assert not world.status(key)["stuck"]
    assert [one["type"] for one in world.status(key)["conditions"]] == ["Ready"]


async def stall(world: World, offset: int) -> Key:
    """Have the group stand at an offset for six minutes, while records arrive."""
    key = group(world)
    commit(world, {A: offset})
    members(world, "app")
    for _ in range(7):
        world.kafka.produce(*A, b"later")
        await later(world, key, seconds=60)
    return key


async def test_a_stuck_group_is_offered_the_record_behind_markers_and_a_large_aborted_transaction(world: World) -> None:
    for end, count in ((world.kafka.commit, 1), (world.kafka.abort, 30)):
        transaction = world.kafka.begin()
        for _ in range(count):
            world.kafka.produce(*A, bytes(100_000), transaction=transaction)
        end(transaction)
    key = await stall(world, 1)
    assert world.message(key, "Stuck").endswith(
        "To skip the record at a/0:33, run kubectl sluice group rewind g --topic a:0 --to 34 --only-forward -n ns"
    )


async def test_the_offered_record_follows_a_compaction_inside_a_batch(world: World) -> None:
    world.kafka.produce(*A, *[b"order"] * 5)
    key = await stall(world, 1)
    assert world.status(key)["stuck"][0]["nextRecord"] == 1
    batch = world.kafka.find_partition(*A).batches[0]
    batch.replace_records([batch.records[0], *batch.records[3:]])
    await later(world, key, seconds=120)
    assert "--to 4 " in world.message(key, "Stuck")


@pytest.mark.parametrize(("clients", "growth"), [((), 1), (("app",), 0)])
async def test_a_group_without_members_or_new_records_is_not_stuck(
    world: World, clients: tuple[str, ...], growth: int
) -> None:
    key = group(world)
    members(world, *clients)
    for scan in range(10):
        stands(world, 7, 10 + growth * scan, age=1)
        await later(world, key, seconds=60)
    assert "stuck" not in world.status(key)


# The error budget

BUDGETED = {"maxRecords": 100, "targetPercent": 99.9}


def burn_rate(world: World, window: str) -> float | None:
    labels = {"namespace": "ns", "cluster": "demo", "cluster_namespace": "kafka", "group": "g", "window": window}
    return world.read_metric("sluice_consumer_group_error_budget_burn_rate", **labels)


async def test_a_breach_burns_the_budget_and_outlasts_the_operator(world: World) -> None:
    key = group(world, lagObjective=BUDGETED)
    stands(world, 0, 500, age=1)
    await later(world, key)
    assert world.condition(key, "WithinErrorBudget") == ("True", "WithinBudget")
    world.restart()
    await later(world, key, seconds=72)
    assert world.condition(key, "WithinErrorBudget") == ("False", "BudgetBurning")
    assert (burn_rate(world, "1h"), burn_rate(world, "5m")) == (20, 240)
    stands(world, 500, 500)
    await later(world, key, seconds=0)
    await later(world, key, seconds=300)
    assert world.condition(key, "WithinErrorBudget") == ("True", "WithinBudget")
    assert (burn_rate(world, "1h"), burn_rate(world, "5m")) == (20, 0)
    assert world.reasons == ["Lagging", "BudgetBurning", "WithinObjective", "WithinBudget"]
    group(world, lagObjective={"maxRecords": 100})
    await later(world, key)
    assert burn_rate(world, "1h") is None
    assert not world.status(key)["breaches"]


async def test_lag_that_stays_just_below_the_limit_uses_no_budget(world: World) -> None:
    key = group(world, lagObjective=BUDGETED)
    for end, seconds in ((101, 15), (92, 36), (92, 1800)):
        stands(world, 0, end, age=1)
        await later(world, key, seconds=seconds)
    assert [excess["above"] for excess in world.status(key)["lagExcesses"]] == [False]
    assert burn_rate(world, "1h") == 10


async def test_a_pause_ends_a_breach(world: World) -> None:
    key = group(world, lagObjective=BUDGETED)
    stands(world, 0, 500, age=1)
    await later(world, key)
    world.put(
        "ConsumerGroup", "g", {"topics": ["a"], "lagObjective": BUDGETED}, annotations={"sluice.dev/paused": "true"}
    )
    await later(world, key, seconds=36)
    assert burn_rate(world, "1h") is None
    group(world, lagObjective=BUDGETED)
    await later(world, key, seconds=1000)
    assert burn_rate(world, "1h") == 10


async def test_budget_and_stuck_partitions_are_unknown_while_kafka_is_away_and_known_again_after(
    world: World,
) -> None:
    key = group(world, lagObjective=BUDGETED)
    members(world, "app")
    for scan in range(21):
        stands(world, 7, 10 + scan, age=1)
        await later(world, key)
    types, stuck = ("WithinErrorBudget", "Stuck"), world.status(key)["stuck"]
    known: Any = world.context.index.resource(key)
    unknown = conditions.stamp_conditions(
        known,
        world.context.clock(),
        ConsumerGroupReconciler(world.context).list_unknown_conditions(
            known, Reason.KAFKA_UNREACHABLE, "Kafka is away"
        ),
    )
    await conditions.write_conditions(world.context, known, unknown)
    assert [world.condition(key, type_) for type_ in types] == [("Unknown", "LagUnknown")] * 2
    await later(world, key)
    assert [world.condition(key, type_) for type_ in types] == [("True", "WithinBudget"), ("True", "NoCommits")]
    assert world.status(key)["stuck"] == stuck


# Metrics


async def test_groups_of_one_id_on_clusters_of_one_name_have_series_of_their_own(world: World) -> None:
    """The group beside its cluster has no further label."""
    world.network.add("b:1", world.kafka)
    world.put("MessagingCluster", "demo", {"external": {"bootstrapServers": ["b:1"]}})
    stands(world, 0, 5, age=1)
    await world.settle(group(world, "far", groupId="g", lagObjective=BUDGETED))
    await world.settle(group(world, "near", groupId="g", lagObjective=BUDGETED, clusterRef={"name": "demo"}))
    text = b"".join(piece for gauge in world.context.metrics.registry.bulk for piece in gauge.text()).decode()
    series = [line.rpartition(" ")[0] for line in text.splitlines() if not line.startswith("#")]
    assert len(set(series)) == len(series) == 2 * 7
    assert [one.partition("{")[2] for one in series if "lag_records" in one] == [
        'cluster="demo",cluster_namespace="kafka",group="g",namespace="ns",partition="0",topic="a"}',
        'cluster="demo",group="g",namespace="ns",partition="0",topic="a"}',
    ]
