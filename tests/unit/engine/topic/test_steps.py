"""One more step in the Topic's list needs no other change: its report becomes status, its failure stays its own."""

import pytest

from harness.simulated_engine.world import World
from sluice.api.base import ConditionType
from sluice.api.objects import Key, Topic
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport
from sluice.engine.topic import reconciler
from sluice.engine.topic.status import WATCH_SECONDS
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.errors import KafkaUnreachableError


class ScriptedCheck(ReportingStep[Topic, TopicScan]):
    """A check of all Topics but ``plain``, which fails for ``bad``."""

    conditions = (ConditionType.PLANNED,)

    def __init__(self) -> None:
        self.seen: list[str] = []
        self.left: list[tuple[str, DepartureReason]] = []

    def wants(self, topic: Topic) -> bool:
        return topic.name != "plain"

    async def run(self, scan: TopicScan) -> Reports:
        self.seen += [scan.described[topic.key].name for topic in scan.resources]
        report = StepReport(conditions=[make_condition(ConditionType.PLANNED, True, Reason.PLANNED)])
        return {one.key: KafkaUnreachableError("no answer") if one.name == "bad" else report for one in scan.resources}

    async def leave(self, key: Key, topic: Topic | None, why: DepartureReason) -> None:
        self.left.append((key.name, why))


@pytest.fixture
def check() -> ScriptedCheck:
    return ScriptedCheck()


@pytest.fixture
def world(check: ScriptedCheck, monkeypatch: pytest.MonkeyPatch) -> World:
    steps = reconciler.topic_steps
    monkeypatch.setattr(reconciler, "topic_steps", lambda *given: [*(own := steps(*given))[:-1], check, own[-1]])
    return World(reconciler.TopicReconciler)


async def test_a_check_reports_its_condition_and_its_failure_leaves_the_topic_ready(world: World) -> None:
    good, bad, plain = (world.put("Topic", name, {"replicas": 1}) for name in ("good", "bad", "plain"))
    results = await world.reconcile(good, bad, plain)
    assert results == {good: Outcome(WATCH_SECONDS), bad: Outcome(WATCH_SECONDS), plain: Outcome()}
    assert world.condition(good, "Planned") == ("True", "Planned")
    assert world.condition(bad, "Planned") == ("Unknown", "KafkaUnreachable")
    assert [one["type"] for one in world.status(plain)["conditions"]] == ["Ready"]
    assert {world.condition(key) for key in results} == {("True", "Ready")}


async def test_a_topic_that_an_earlier_step_refuses_does_not_get_to_a_check(world: World, check: ScriptedCheck) -> None:
    unclassed = world.put("Topic", "unclassed", {"replicas": 1, "retention": {"class": "missing"}})
    results = await world.reconcile(unclassed, world.put("Topic", "good", {"replicas": 1}))
    assert results[unclassed].reason is Reason.INVALID_SPEC
    assert check.seen == ["good"]


async def test_a_check_is_told_of_a_topic_that_is_gone(world: World, check: ScriptedCheck) -> None:
    key = world.put("Topic", "good", {"replicas": 1})
    await world.reconcile(key)
    world.delete(key)
    await world.reconcile(key)
    assert check.left == [("good", DepartureReason.GONE)]
