"""Which partitions and topics a replay takes over from an earlier spec, and from where each goes on."""

from typing import Any

import pytest

from harness.simulated_engine.world import World
from harness.simulation.kafka import Commit
from sluice.journal import replay_positions as group_positions
from sluice.journal.ledger import LedgerState
from sluice.kafka.replay_positions import Position
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from sluice.worker.assignment import Partitioning
from tests.unit.engine.replay.keyed_topics import add_keyed_source
from tests.unit.engine.replay.planning.failed_replays import (
    FAILS,
    SAID,
    SKIPS,
    delete,
    key,
    leave_failed_replay,
    ranges,
)
from tests.unit.engine.replay.replays import add_targets, put_topic
from tests.unit.engine.replay.several_topics import SHOP, add_shop


@pytest.fixture
def world(world: World) -> World:
    put_topic(world, schema=SAID)
    return world


async def test_partitions_that_had_changed_hands_are_taken_from_who_has_them(world: World) -> None:
    world.job.apply(uid="0", **FAILS)
    await world.job.reconcile(2)
    world.traces.at(10, 20, 30)
    world.job.apply(uid="0", status=world.job.status, **FAILS, parallelism=3)
    await world.job.reconcile()
    world.traces.at(50, 60, 70)
    await delete(world)
    world.job.apply(uid="1", **SKIPS, parallelism=2)
    world.traces.did.clear()
    await world.job.reconcile(2)
    assert sorted(act for act in world.traces.did if "gave" in act) == [f"worker {n} gave [{n}]" for n in range(3)]
    assert ranges(world) == [(50, 100), (60, 100), (70, 100)]
    assert "sharing" not in world.job.status["plan"]
    assert [s.shard for s in world.job.plan_of_workers().slices] == [0, 1, 1]


async def test_transactions_of_lost_workers_are_ended_in_the_dead_letter_topic_too(world: World) -> None:
    add_targets(world, "dead")
    await leave_failed_replay(world, 60, 100, 10, validation={"onInvalid": "DeadLetter", "deadLetterTopic": "dead"})
    asked: set[str] = set()

    def note(call: Any) -> None:
        if call.api == "DescribeProducers" and call.kafka.transactions:
            asked.update(topic.name for topic in call.request.topics)

    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    world.kafka.before_request = note
    await world.job.reconcile()
    assert asked == {"dead", "target"}


async def test_of_several_topics_each_goes_on_where_it_was(world: World) -> None:
    add_shop(world)
    for topic in ("orders-2", "payments-2"):
        put_topic(world, topicName=topic, schema=SAID)
    world.job.apply(uid="0", **SHOP, **FAILS)
    await world.job.reconcile(2)
    positions = world.traces.positions
    positions[TopicPartition("orders", 1)] = CommittedPosition(offset=40)
    positions[TopicPartition("payments", 2)] = CommittedPosition(offset=90)
    await delete(world)
    world.job.apply(uid="1", **SHOP, **SKIPS)
    await world.job.reconcile(2)
    assert ranges(world) == [(0, 100), (40, 100), (0, 100), (0, 100), (0, 100), (90, 100)]
    assert [topic["offsets"] for topic in world.job.status["plan"]["topics"]] == [260, 210]
    assert world.job.phase == "Running"


async def test_keys_stay_with_their_partitions_though_the_target_has_more_by_now(world: World) -> None:
    by_key = {"target": {"topic": "target", "partitioning": "ByKey"}}
    add_keyed_source(world, 600)
    await leave_failed_replay(world, 60, 100, 10, **by_key)
    world.kafka.add_partitions("target", 12)
    world.job.apply(uid="1", **SKIPS, **by_key)
    await world.job.reconcile(2)
    assert world.job.status["plan"]["targetPartitions"] == 3
    assert world.job.plan_of_workers().partitioning == Partitioning(by_key=3)


async def test_start_positions_of_an_earlier_plan_are_moved_to_what_is_left(world: World) -> None:
    """An operator died before it could enter that the second one has begun, and then the first one ran."""
    world.job.apply(uid="a", **SKIPS)
    await world.job.reconcile(2)
    del world.traces.ledger[LedgerState.STARTED]
    await delete(world)
    await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile(3)
    assert (world.job.phase, ranges(world)) == ("Running", [(60, 100), (100, 100), (10, 100)])
    assert [at.offset for _, at in sorted(world.traces.positions_of(run_name(key(world))).items())] == [60, 100, 10]


@pytest.mark.parametrize(("start", "producers"), [(60, {7}), (10, set())], ids=["behind them", "before them"])
async def test_start_positions_say_who_has_written_before_and_never_go_back(world, start, producers) -> None:
    first, second, third = places = [TopicPartition("source", number) for number in range(3)]
    world.traces.positions_of("run").update({first: CommittedPosition(offset=0), second: CommittedPosition(offset=80)})
    world.kafka.commit(
        "before", dict.fromkeys(places, Commit(60, Counts(records=60, bytes=600).to_offset_metadata({7})))
    )
    starts = {0: dict.fromkeys(places, start)}
    await group_positions.commit_starts(await world.admin(), lambda: None, "run", starts, ["before"])
    committed = {place: Position.committed(*at[:2]) for place, at in world.kafka.groups["run"].commits.items()}
    begun = Position(offset=start, counts=Counts(), producers=frozenset(producers))
    assert committed == {first: begun, second: Position(offset=80, counts=Counts()), third: begun}
