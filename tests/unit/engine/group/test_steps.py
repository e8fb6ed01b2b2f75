"""Steps of the ConsumerGroup reconciler: their reports become the status, and their failures stay their own."""

from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.base import ConditionType
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.group.lag_reporting import ObjectiveStep
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.group.step_interface import GroupScan, GroupStep
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import ChangedError, NotLeaderError
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import fill, make_group_world

DENIED = KafkaRefusedError(Reason.KAFKA_REFUSED, "no", code="GROUP_AUTHORIZATION_FAILED")
FINALIZER = ["sluice.dev/consumergroup"]


class Scripted(GroupStep):
    """A step that fails as a test says."""

    conditions = (ConditionType.PLANNED,)

    def __init__(self) -> None:
        self.errors: dict[str, Exception] = {}
        self.raises: Exception | None = None
        self.scans: list[GroupScan] = []
        self.left: list[tuple[str, DepartureReason]] = []

    def wants(self, group: ConsumerGroup) -> bool:
        return group.name != "unwanted"

    async def run(self, scan: GroupScan) -> Reports:
        self.scans.append(scan)
        if self.raises is not None:
            raise self.raises
        report = StepReport(conditions=[make_condition(ConditionType.PLANNED, True, Reason.PLANNED)])
        return {observed.key: self.errors.get(observed.id, report) for observed in scan.groups}

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        if self.raises is not None:
            raise self.raises
        self.left.append((key.name, why))


@pytest.fixture
def step() -> Scripted:
    return Scripted()


@pytest.fixture
def world(step: Scripted) -> World:
    made = make_group_world(lambda context: ConsumerGroupReconciler(context, [step, ObjectiveStep(context)]))
    made.kafka.create_topic("a", 1)
    return made


def group(world: World, name: str = "g", **meta: Any) -> Key:
    return world.put("ConsumerGroup", name, {"topics": ["a"], "lagObjective": {"maxRecords": 5}}, **meta)


async def test_a_step_sees_the_groups_that_it_wants_after_their_start(world: World, step: Scripted) -> None:
    place = TopicPartition("a", 0)
    fill(world, place, 9)
    await world.reconcile(group(world), group(world, "unwanted"))
    (observed,) = step.scans[0].groups
    assert (observed.id, observed.committed, observed.lags[place].records) == ("g", {place: 0}, 9)
    assert step.scans[0].ends[place].end == 9


async def test_the_failure_for_one_group_is_its_condition_and_lag_is_still_told(world: World, step: Scripted) -> None:
    step.errors["bad"] = DENIED
    bad, good = group(world, "bad"), group(world, "good")
    await world.settle(bad, good)
    assert world.condition(bad, "Planned") == ("Unknown", "KafkaRefused")
    assert world.condition(bad, "LagWithinObjective") == ("True", "WithinObjective")
    assert world.condition(good, "Planned") == ("True", "Planned")


async def test_the_text_of_an_unforeseen_error_stays_in_the_log(world: World, step: Scripted) -> None:
    step.raises = ValueError("password=hunter2")
    key = group(world)
    await world.settle(key)
    assert world.condition(key, "Planned") == ("Unknown", "InternalError")
    assert "hunter2" not in str(world.writes)


@pytest.mark.parametrize(
    ("error", "level"),
    [(TimeoutError(), "WARNING"), (KafkaUnreachableError("no broker answers"), "WARNING"), (ValueError(), "ERROR")],
)
async def test_only_an_unforeseen_failure_is_logged_as_an_error(
    world: World, step: Scripted, caplog: pytest.LogCaptureFixture, error: Exception, level: str
) -> None:
    step.raises = error
    await world.settle(group(world))
    assert {line.levelname for line in caplog.records if "Scripted failed" in line.message} == {level}


async def test_an_object_that_changed_under_a_step_keeps_its_condition(world: World, step: Scripted) -> None:
    key = group(world)
    await world.settle(key)
    step.raises = ChangedError("g")
    await world.settle(key)
    assert world.condition(key, "Planned") == ("True", "Planned")


async def test_a_lost_lead_ends_the_scan(world: World, step: Scripted) -> None:
    step.raises = NotLeaderError()
    with pytest.raises(NotLeaderError):
        await world.reconciler.reconcile([group(world)])


async def test_steps_are_told_of_groups_that_are_paused_refused_or_gone(world: World, step: Scripted) -> None:
    paused = group(world, "paused", annotations={"sluice.dev/paused": "true"})
    stranger, gone = group(world, "stranger", namespace="elsewhere"), group(world, "gone")
    world.reconciler.lane(gone)
    world.delete(gone)
    await world.reconcile(paused, stranger, gone)
    assert dict(step.left) == {
        "paused": DepartureReason.PAUSED,
        "stranger": DepartureReason.REFUSED,
        "gone": DepartureReason.GONE,
    }
    assert world.condition(paused) == ("Unknown", "Paused")
    assert world.offsets == {}


async def test_the_finalizer_stays_until_every_step_has_cleaned_up(world: World, step: Scripted) -> None:
    key = group(world, finalizers=FINALIZER)
    world.delete(key)
    step.raises = DENIED
    assert (await world.try_reconcile(key)) is step.raises
    assert world.exists(key)
    step.raises = None
    await world.reconcile(key)
    assert step.left == [("g", DepartureReason.DELETING)]
    assert not world.exists(key)


async def test_a_lag_that_can_not_be_read_is_not_said_to_be_within_its_objective(world: World) -> None:
    key = group(world)
    await world.settle(key)
    assert world.condition(key, "LagWithinObjective") == ("True", "WithinObjective")
    loop = ReconcileLoop(concurrency=1, queue_limit=10)
    loop.set_reconcilers(world.context, [world.reconciler])
    await loop._settle_all({key: KafkaRefusedError(Reason.KAFKA_REFUSED, "no right to see the group")})
    assert world.condition(key, "LagWithinObjective") == ("Unknown", "LagUnknown")
    assert world.message(key, "LagWithinObjective") == "the group's lag is unknown: no right to see the group"
    assert world.condition(key) == ("False", "KafkaRefused")
