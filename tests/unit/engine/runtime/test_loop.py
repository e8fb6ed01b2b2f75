"""The loop: what becomes of each outcome, and that one object's trouble stays its own."""

import asyncio
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import World, in_background, refuse_writes, until
from harness.simulation.kubernetes import ApiError
from sluice.api.objects import Key, parse
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import NotLeaderError, UserError, WaitingError
from sluice.engine.runtime.loop import FAILURES_UNTIL_REPORT, ReconcileLoop, list_info_labels, refusal_retry_delay
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from tests.unit.engine.bodies import topic, topic_key
from tests.unit.engine.runtime.scripted_loop import Result, drain

NOW = datetime(2026, 12, 24, tzinfo=UTC)


def ready(world: World, name: str) -> tuple[str, str] | None:
    """The status and the reason of a Topic's condition Ready, if it has one."""
    found = {one["type"] for one in world.status(topic_key(name)).get("conditions", ())}
    return world.condition(topic_key(name)) if "Ready" in found else None


def count_outcomes(world: World, outcome: str) -> float:
    return world.read_metric("sluice_reconciles_total", kind="Topic", outcome=outcome) or 0


async def test_due_keys_of_a_lane_come_together_and_lanes_side_by_side(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.gate = asyncio.Event()
    for name in ("a1", "a2", "b1"):
        world.store(topic(name))
        loop.enqueue(topic_key(name))
    await world.reconciler.called.wait()
    await asyncio.sleep(0)
    assert sorted(map(len, world.reconciler.batches)) == [1, 2]
    world.reconciler.gate.set()
    await drain(loop)


async def test_what_is_deleted_does_not_wait_for_a_batch_of_its_old_lane_that_is_stuck(
    world: World, loop: ReconcileLoop
) -> None:
    world.reconciler.gate = asyncio.Event()
    loop.enqueue(topic_key("a1"))
    await until(lambda: world.reconciler.batches == [(topic_key("a1"),)])
    loop.enqueue(topic_key("a2"))
    world.reconciler.leaving.add(topic_key("a2"))
    loop.enqueue(topic_key("a2"))
    await until(lambda: world.reconciler.batches[1:] == [(topic_key("a2"),)])
    world.reconciler.gate.set()
    await drain(loop)


async def test_what_is_deleted_while_it_runs_is_tried_again_in_its_new_lane(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.gate = asyncio.Event()
    tries = iter([WaitingError(Reason.KAFKA_UNREACHABLE, "nobody answers", retry_after=0.0)])
    world.reconciler.answer = lambda key: next(tries, Outcome()) if key == topic_key("a1") else Outcome()
    loop.enqueue(topic_key("a1"))
    loop.enqueue(topic_key("a2"))
    await until(lambda: len(world.reconciler.batches) == 1)
    loop.enqueue(topic_key("a2"))
    world.reconciler.leaving.add(topic_key("a1"))
    world.reconciler.gate.set()
    await drain(loop)
    assert [set(batch) for batch in world.reconciler.batches] == [
        {topic_key("a1"), topic_key("a2")},
        {topic_key("a1")},
        {topic_key("a2")},
    ]


async def test_a_new_leader_looks_at_everything_and_a_follower_at_nothing(world: World) -> None:
    loop = world.make_loop()
    async with in_background(loop.run()):
        world.store(topic("a"))
        await drain(loop, "a")
        assert world.reconciler.batches == []
        loop.set_leading(True)
        await world.reconciler.called.wait()
        assert world.reconciler.batches == [(topic_key("a"),)]


async def test_one_objects_error_is_not_its_neighbours(world: World, loop: ReconcileLoop) -> None:
    bad = UserError(Reason.CONFLICT, "two objects for one topic: delete one of them")
    world.reconciler.answer = lambda key: bad if key.name == "a2" else Outcome()
    for name in ("a1", "a2"):
        world.store(topic(name))
        loop.enqueue(topic_key(name))
    await drain(loop)
    assert ready(world, "a1") is None
    assert ready(world, "a2") == ("False", "Conflict")


async def test_a_status_that_cannot_be_written_is_not_its_neighbours_trouble(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.answer = lambda _: UserError(Reason.CONFLICT, "delete one of them")
    for name in ("a1", "a2", "a3"):
        world.store(topic(name))
    refuse_writes(world.kubernetes, topic_key("a1"), 422, "Invalid", "no such field")
    for attempt in range(1, 4):
        await drain(loop, "a1", "a2", "a3")
        assert loop._schedule.failures(topic_key("a1")) == attempt
    assert [ready(world, name) for name in ("a1", "a2", "a3")] == [None, *[("False", "Conflict")] * 2]
    assert [loop._schedule.failures(topic_key(name)) for name in ("a2", "a3")] == [0, 0]
    assert count_outcomes(world, "user_error") == 6
    assert count_outcomes(world, "error") == 3


async def test_statuses_that_cannot_be_written_are_one_line_of_the_log(
    world: World, loop: ReconcileLoop, caplog: pytest.LogCaptureFixture
) -> None:
    world.reconciler.answer = lambda _: UserError(Reason.CONFLICT, "delete one of them")
    world.kubernetes.before_write = Mock(side_effect=ApiError(503, "", "etcd is away"))
    for number in range(50):
        world.store(topic(f"a{number}"))
        loop.enqueue(topic_key(f"a{number}"))
    await drain(loop)
    lines = [r for r in caplog.records if "etcd is away" in r.getMessage()]
    assert [r.__dict__["count"] for r in lines] == [50]


async def test_a_users_error_is_told_once_and_not_retried(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.answer = lambda _: UserError(Reason.CONFLICT, "delete one of them")
    world.store(topic("a"))
    for _ in range(3):
        await drain(loop, "a")
    await world.context.events.flush()
    patches = [w for w in world.writes if w.verb == "patch"]
    events = [w for w in world.writes if w.verb == "create"]
    assert len(patches) == 1
    assert len(events) == 1
    assert loop._schedule.next_due(0.0) is None


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (WaitingError(Reason.CLUSTER_NOT_FOUND, "create it", retry_after=30), "ClusterNotFound"),
        (KafkaRefusedError(Reason.KAFKA_REFUSED, "correct it"), "KafkaRefused"),
        (UserError(Reason.IDENTITY_MISMATCH, "restore it", retry_after=60), "IdentityMismatch"),
    ],
)
async def test_waiting_and_refusals_are_told_at_once_and_looked_at_calmly(
    world: World, loop: ReconcileLoop, error: Exception, reason: str
) -> None:
    world.reconciler.answer = lambda _: error
    world.store(topic("a"))
    await drain(loop, "a")
    assert ready(world, "a") == ("False", reason)
    now = asyncio.get_running_loop().time()
    due = loop._schedule.next_due(now)
    assert due is not None
    assert due - now > 20


async def test_an_error_of_the_world_is_told_at_once_where_somebody_waits_and_else_from_the_third_time_on(
    world: World, loop: ReconcileLoop
) -> None:
    world.reconciler.answer = lambda _: KafkaUnreachableError("nobody answers at broker:9091")
    well = {"type": "Ready", "status": "True", "reason": "Ready", "lastTransitionTime": "2026-11-23T00:00:00Z"}
    world.store(topic("new"))
    world.store(topic("well") | {"status": {"conditions": [well]}})
    seen = []
    for _ in range(3):
        await drain(loop, "new", "well")
        seen.append((ready(world, "new"), ready(world, "well")))
    told, fine = ("False", "KafkaUnreachable"), ("True", "Ready")
    assert seen == [(told, fine), (told, fine), (told, told)]
    assert count_outcomes(world, "error") == 6


@pytest.mark.parametrize(("refused_for", "seconds"), [(0, 30), (60, 60), (86_400, 300)])
def test_a_right_that_is_given_soon_counts_soon(refused_for: int, seconds: int) -> None:
    since = (NOW - timedelta(seconds=refused_for)).isoformat()
    refused = {"type": "Ready", "status": "False", "reason": "KafkaRefused", "lastTransitionTime": since}
    assert refusal_retry_delay(parse(topic("a") | {"status": {"conditions": [refused]}}), NOW) == seconds


@pytest.mark.parametrize(
    ("paused", "ready"), [({}, ("KafkaUnreachable", 0)), ({"sluice.dev/paused": "true"}, ("Paused", 1))]
)
async def test_a_lag_that_nobody_measures_has_no_series_and_the_object_tells_why(
    world: World, loop: ReconcileLoop, paused: dict[str, str], ready: tuple[str, int]
) -> None:
    """A dashboard would show the last number as if it were live."""
    well = {"type": "Ready", "status": "True", "reason": "Ready", "lastTransitionTime": "2026-11-23T00:00:00Z"}
    metrics, labels = world.context.metrics, ("ns", "demo", "", "g", "orders", "0")
    gauges = (metrics.group_lag_records, metrics.group_lag_seconds)
    for gauge in gauges:
        metrics.replace(topic_key("a"), gauge, {labels: 5.0})
    world.reconciler.answer = lambda _: KafkaUnreachableError("nobody answers at broker:9091")
    world.store(topic("a", annotations=paused) | {"status": {"conditions": [well]}})
    for _ in range(FAILURES_UNTIL_REPORT):
        await drain(loop, "a")
        assert not any(metric.samples for gauge in gauges for metric in gauge.collect())
    told = {"kind": "Topic", "namespace": "ns", "name": "a", "reason": ready[0]}
    assert metrics.registry.get_sample_value("sluice_object_ready", told) == ready[1]


async def test_the_text_of_an_unforeseen_error_stays_in_the_log(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.answer = lambda _: ValueError("password=hunter2")
    world.store(topic("a"))
    for _ in range(3):
        await drain(loop, "a")
    assert ready(world, "a") == ("False", "InternalError")
    assert "hunter2" not in str(world.writes)


async def test_an_error_that_many_objects_share_is_one_line_of_the_log(
    world: World, loop: ReconcileLoop, caplog: pytest.LogCaptureFixture
) -> None:
    world.reconciler.answer = lambda _: KafkaUnreachableError("nobody answers at broker:9091")
    for number in range(50):
        world.store(topic(f"a{number}"))
        loop.enqueue(topic_key(f"a{number}"))
    await drain(loop)
    lines = [r for r in caplog.records if "nobody answers" in r.getMessage()]
    assert [r.__dict__["count"] for r in lines] == [50]


async def test_success_forgets_failures_and_dates_the_object(world: World, loop: ReconcileLoop) -> None:
    answers: list[Result] = [ValueError("x"), Outcome(requeue_after=60)]
    world.reconciler.answer = lambda _: answers.pop(0)
    world.store(topic("a"))
    for _ in range(2):
        await drain(loop, "a")
    metrics = world.context.metrics
    labels = {"kind": "Topic", "namespace": "ns", "name": "a"}
    name = "sluice_last_successful_reconcile_timestamp_seconds"
    assert metrics.registry.get_sample_value(name, labels) == world.context.clock().timestamp()
    world.context.index.remove(topic_key("a"), "uid-a")
    answers.append(Outcome())
    await drain(loop, "a")
    assert metrics.registry.get_sample_value(name, labels) is None


async def test_metrics_tell_whether_an_object_is_ready_and_why_not(world: World, loop: ReconcileLoop) -> None:
    answers: list[Result] = [UserError(Reason.TOO_FEW_BROKERS, "x"), Outcome()]
    world.reconciler.answer = lambda _: answers.pop(0)
    world.store(topic("a"))
    await drain(loop, "a")
    value = world.context.metrics.registry.get_sample_value
    labels = {"kind": "Topic", "namespace": "ns", "name": "a"}
    assert value("sluice_object_ready", labels | {"reason": "TooFewBrokers"}) == 0
    ready = {"type": "Ready", "status": "True", "reason": "Ready", "message": "", "lastTransitionTime": ""}
    world.store(topic("a") | {"status": {"conditions": [ready]}})
    await drain(loop, "a")
    assert value("sluice_object_ready", labels | {"reason": "Ready"}) == 1
    assert value("sluice_object_ready", labels | {"reason": "TooFewBrokers"}) is None


async def test_a_metric_identifies_the_cluster_of_an_object_until_the_object_is_gone(
    world: World, loop: ReconcileLoop
) -> None:
    def clusters() -> list[tuple[str, str]]:
        (family,) = world.context.metrics.object_info.collect()
        return [(one.labels.get("cluster_namespace", ""), one.labels["cluster"]) for one in family.samples]

    for reference, labels in (({"namespace": "ns"}, ("", "main")), ({"namespace": "kafka"}, ("kafka", "main"))):
        body = topic("a")
        body["spec"]["clusterRef"] = {"name": "main", **reference}
        world.store(body)
        await drain(loop, "a")
        assert clusters() == [labels]

    world.context.index.remove(topic_key("a"), "uid-a")
    await drain(loop, "a")
    assert clusters() == []


@pytest.mark.parametrize(
    ("kind", "fields", "labels"),
    [
        ("MessagingCluster", {"spec": {}}, ("a", "", "", "")),
        ("ConsumerGroup", {"status": {"groupId": "Billing.v2"}}, ("main", "", "Billing.v2", "")),
        ("ReplayJob", {"spec": {"clusterRef": {"name": "main"}, "dryRun": True}}, ("main", "", "", "true")),
        ("ReplayJob", {"spec": {"clusterRef": {"name": "main"}, "dryRun": False}}, ("main", "", "", "")),
    ],
)
def test_alerts_can_look_up_the_id_of_a_group_and_whether_a_replay_is_a_dry_run(kind, fields, labels) -> None:
    body = {"metadata": {"namespace": "ns", "name": "a"}, "spec": {"clusterRef": {"name": "main"}}} | fields
    assert list_info_labels(Key(kind, "ns", "a"), body) == (kind, "ns", "a", *labels)


@pytest.mark.parametrize("state", ["ready", "paused", "failing"])
async def test_only_conditions_that_report_a_problem_have_a_series_until_it_is_over(
    world: World, loop: ReconcileLoop, state: str
) -> None:
    def body(*conditions: tuple[str, str, str]) -> dict[str, Any]:
        stored = [
            {"type": type_, "status": status, "reason": reason, "lastTransitionTime": "2026-12-24T00:00:00Z"}
            for type_, status, reason in conditions
        ]
        made = topic("a") | {"status": {"conditions": stored}}
        made["metadata"]["annotations"] = {"sluice.dev/paused": "true"} if state == "paused" else {}
        return made

    async def series(made: dict[str, Any]) -> set[tuple[str, str, str]]:
        world.store(made)
        await drain(loop, "a")
        (family,) = world.context.metrics.condition_failing.collect()
        return {(one.labels["type"], one.labels["status"], one.labels["reason"]) for one in family.samples}

    well = [("Ready", "True", "Ready"), ("SchemaReady", "True", "Ready"), ("Slowed", "False", "NotNeeded")]
    bad = [
        ("FloorKept", "False", "DeletedEarly"),
        ("KeptUntilConsumed", "Unknown", "LagUnknown"),
        ("KeptUntilConsumed", "True", "UnconsumedAtRisk"),
        ("Stuck", "True", "NoCommits"),
        ("Backpressure", "False", "CannotSlow"),
    ]
    if state == "failing":
        world.reconciler.answer = lambda _: UserError(Reason.TOO_FEW_BROKERS, "x")
    assert {one[0] for one in await series(body(*well, *bad))} == {one[0] for one in bad}
    assert await series(body(*well, bad[0])) == {bad[0]}
    assert await series(body(*well)) == set()


async def test_a_raised_exception_counts_for_every_key_and_the_lane_is_given_back(
    world: World, loop: ReconcileLoop
) -> None:

    def explode(_: Key) -> Result:
        raise RuntimeError("bug")

    world.reconciler.answer = explode
    for name in ("a1", "a2"):
        world.store(topic(name))
        loop.enqueue(topic_key(name))
    await drain(loop)
    assert count_outcomes(world, "error") == 2
    world.reconciler.answer = lambda _: Outcome()
    await drain(loop, "a1")
    assert count_outcomes(world, "success") == 1


async def test_a_paused_object_is_not_touched_unless_it_is_deleted(world: World, loop: ReconcileLoop) -> None:
    paused = {"annotations": {"sluice.dev/paused": "true"}}
    world.store(topic("a", **paused))
    world.store(topic("b", deletionTimestamp="2026-11-24T00:00:00Z", finalizers=["sluice.dev/topic"], **paused))
    for name in "ab":
        loop.enqueue(topic_key(name))
    await drain(loop)
    assert world.reconciler.batches == [(topic_key("b"),)]
    assert ready(world, "a") == ("Unknown", "Paused")


GOING = {"deletionTimestamp": "2026-11-24T00:00:00Z", "finalizers": ["sluice.dev/topic"]}


async def test_a_spec_that_cannot_be_read_is_told_and_never_wedges_a_deletion(
    world: World, loop: ReconcileLoop
) -> None:
    nowhere = topic("b", **GOING)
    del nowhere["spec"]["clusterRef"]
    unknown = topic("a")
    unknown["spec"]["partitions"] = "many"
    for body in (unknown, nowhere):
        world.store(body)
        loop.enqueue(topic_key(body["metadata"]["name"]))
    await drain(loop)
    assert world.reconciler.batches == []
    assert ready(world, "a") == ("False", "InvalidSpec")
    assert world.kubernetes.get(*topic_key("b")) is None


async def test_what_an_object_has_in_kafka_is_taken_back_by_what_can_be_read_of_it(
    world: World, loop: ReconcileLoop
) -> None:
    body = topic("a", **GOING)
    body["spec"]["partitions"] = "many"
    world.store(body)
    await drain(loop, "a")
    assert world.reconciler.batches == [(topic_key("a"),)]


async def test_a_lost_lead_is_no_objects_fault(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.answer = lambda _: NotLeaderError("lost")
    world.store(topic("a"))
    for _ in range(5):
        await drain(loop, "a")
    assert world.writes == []


async def test_a_full_queue_slows_whoever_fills_it_and_drops_nothing(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.gate = asyncio.Event()
    world.store(topic("a"))
    loop.enqueue(topic_key("a"))
    await world.reconciler.called.wait()
    for number in range(101):
        loop.enqueue(topic_key(f"a{number}"))
    room = asyncio.create_task(loop.wait_for_room())
    await asyncio.sleep(0)
    assert not room.done()
    world.reconciler.gate.set()
    await room
    await drain(loop)
    assert sum(map(len, world.reconciler.batches)) == 102


async def test_stopping_lets_what_runs_finish_and_starts_nothing_new(world: World, loop: ReconcileLoop) -> None:
    world.reconciler.gate = asyncio.Event()
    for name in "ab":
        world.store(topic(name))
    loop.enqueue(topic_key("a"))
    await world.reconciler.called.wait()
    stopping = asyncio.create_task(loop.stop())
    loop.enqueue(topic_key("b"))
    await asyncio.sleep(0)
    world.reconciler.gate.set()
    await stopping
    assert count_outcomes(world, "success") >= 1
    assert (topic_key("b"),) not in world.reconciler.batches[2:]


async def test_conditions_of_objects_whose_cluster_is_away_are_written_side_by_side(
    world: World, loop: ReconcileLoop
) -> None:
    names, together = ("a1", "a2", "a3"), asyncio.Barrier(3)
    world.kubernetes.before_write = lambda request: request.verb == "patch" and together.wait()
    world.reconciler.answer = lambda _: KafkaUnreachableError("no broker answers")
    for name in names:
        world.store(topic(name))
        loop.enqueue(topic_key(name))
    await until(lambda: all(ready(world, name) == ("False", "KafkaUnreachable") for name in names))
