"""Status: what it says, and that it is written only when it says something new."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW, World, before_next_write, keep_unknown_fields
from sluice.api.base import Condition, ConditionType
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.index import IndexChange
from sluice.kube.errors import ConflictError
from tests.unit.engine.bodies import topic, topic_key


def conditions_of(built: list[Condition]) -> dict[str, tuple[str, str]]:
    """Status and reason by type."""
    return {c.type: (c.status, c.reason) for c in built}


def test_a_ready_object_has_neither_reconciling_nor_stalled() -> None:
    built = conditions.ready_conditions(parse(topic("a", generation=3)), NOW)
    assert conditions_of(built) == {"Ready": ("True", "Ready")}
    assert built[0].observed_generation == 3


def test_kstatus_reads_progress_and_failure() -> None:
    resource = parse(topic("a"))
    waiting = conditions_of(conditions.reconciling_conditions(resource, NOW, Reason.CLUSTER_NOT_FOUND, "m"))
    assert waiting == {"Ready": ("False", "ClusterNotFound"), "Reconciling": ("True", "ClusterNotFound")}
    failed = conditions_of(conditions.stalled_conditions(resource, NOW, Reason.INVALID_SPEC, "m"))
    assert failed == {"Ready": ("False", "InvalidSpec"), "Stalled": ("True", "InvalidSpec")}


def test_the_transition_time_stays_as_long_as_the_status_does() -> None:
    body = topic("a")
    first = conditions.reconciling_conditions(parse(body), NOW, Reason.CLUSTER_NOT_FOUND, "none")
    body["status"] = {"conditions": [c.manifest() for c in first]}
    later = NOW + timedelta(hours=1)
    again = conditions.reconciling_conditions(parse(body), later, Reason.KAFKA_UNREACHABLE, "other words")
    assert {c.last_transition_time for c in again} == {"2026-11-24T00:00:00Z"}
    ready = conditions.ready_conditions(parse(body), later)
    assert ready[0].last_transition_time == "2026-11-24T01:00:00Z"


def test_a_condition_of_the_kinds_own_is_dated_too() -> None:
    own = conditions.make_condition(ConditionType.PLANNED, True, Reason.PLANNED)
    built = conditions.ready_conditions(parse(topic("a")), NOW, own=[own])
    assert built[1].last_transition_time == "2026-11-24T00:00:00Z"


async def test_the_same_status_is_written_once(world: World) -> None:
    world.store(topic("a"))
    for expected in (True, False, False):
        resource = world.resource(topic_key("a"))
        new = resource.status.model_copy(update={"conditions": conditions.ready_conditions(resource, world.now)})
        assert await conditions.write_status(world.context, resource, new) is expected
    assert len(world.writes) == 1


async def test_only_what_changed_is_in_the_patch_and_what_is_gone_is_removed(world: World) -> None:
    body = topic("a")
    body["status"] = {"observedGeneration": 1, "topicId": "x", "partitions": 3}
    world.store(body)
    resource = world.resource(topic_key("a"))
    new = resource.status.model_copy(update={"topic_id": None, "partitions": 4})
    assert await conditions.write_status(world.context, resource, new)
    assert world.writes[0].body["status"] == {"topicId": None, "partitions": 4}


async def test_the_status_of_a_predecessor_is_not_written_on_its_successor(world: World) -> None:
    world.store(topic("a", uid="old"))
    resource = world.resource(topic_key("a"))
    successor = world.kubernetes.put(topic("a", uid="new"))
    for known in (False, True):
        if known:
            world.context.index.put(successor)
        with pytest.raises(ConflictError):
            await conditions.write_conditions(world.context, resource, conditions.ready_conditions(resource, world.now))
        with pytest.raises(ConflictError):
            await conditions.write_fields(world.context, resource, {"topicId": "x"})
    assert world.writes == []


async def test_a_status_is_written_though_the_object_changes_at_the_same_time(world: World) -> None:
    world.store(topic("a"))
    resource = world.resource(topic_key("a"))
    world.kubernetes.put(topic("a", labels={"changed": "meanwhile"}))
    assert await conditions.write_conditions(world.context, resource, conditions.ready_conditions(resource, world.now))
    assert world.get(topic_key("a"))["status"]["conditions"]


async def test_a_status_of_an_object_that_is_gone_is_nothing(world: World) -> None:
    resource = parse(topic("a"))
    assert not await conditions.write_conditions(
        world.context, resource, conditions.ready_conditions(resource, world.now)
    )


async def test_conditions_of_the_kinds_own_survive_an_error_of_the_engine(world: World) -> None:
    body = topic("a")
    resource = parse(body)
    own = conditions.make_condition(ConditionType.PLANNED, True, Reason.PLANNED)
    body["status"] = {"conditions": [c.manifest() for c in conditions.ready_conditions(resource, NOW, own=[own])]}
    world.store(body)
    known = world.resource(topic_key("a"))
    await conditions.write_conditions(
        world.context, known, conditions.stalled_conditions(known, NOW, Reason.CONFLICT, "m")
    )
    after = world.resource(topic_key("a"))
    assert conditions_of(after.status.conditions) == {
        "Ready": ("False", "Conflict"),
        "Stalled": ("True", "Conflict"),
        "Planned": ("True", "Planned"),
    }


async def test_a_paused_object_keeps_its_readiness_and_its_observed_generation(world: World) -> None:
    body = topic("a", generation=2)
    built = conditions.ready_conditions(parse(topic("a")), NOW)
    body["status"] = {"observedGeneration": 1, "conditions": [c.manifest() for c in built]}
    world.store(body)
    resource = world.resource(topic_key("a"))
    assert await conditions.write_paused(world.context, resource)
    after = world.resource(topic_key("a"))
    assert conditions_of(after.status.conditions) == {"Ready": ("True", "Paused")}
    assert after.status.observed_generation == 1
    assert not await conditions.write_paused(world.context, after)


async def test_an_object_that_is_gone_is_not_known_any_more(world: World) -> None:
    world.context.index.put(topic("a"))
    resource = world.resource(topic_key("a"))
    assert not await conditions.write_conditions(
        world.context, resource, conditions.ready_conditions(resource, world.now)
    )
    assert world.context.index.get(topic_key("a")) is None


async def test_an_answer_that_comes_after_the_deletion_does_not_bring_the_object_back(world: World) -> None:
    world.store(topic("a"))
    resource = world.resource(topic_key("a"))
    before_next_write(world.kubernetes, lambda: world.context.index.remove(topic_key("a"), resource.uid))
    assert await conditions.write_conditions(world.context, resource, conditions.ready_conditions(resource, world.now))
    assert world.context.index.get(topic_key("a")) is None


async def test_a_change_that_the_answer_to_a_write_tells_of_first_is_news(world: World) -> None:
    world.store(topic("a"))
    resource = world.resource(topic_key("a"))
    heard: list[IndexChange] = []
    world.context.index.subscribe(lambda _, change, *__: heard.append(change))
    before_next_write(
        world.kubernetes, lambda: world.kubernetes.put(topic("a", generation=2, labels={"changed": "meanwhile"}))
    )
    await conditions.write_conditions(world.context, resource, conditions.ready_conditions(resource, world.now))
    assert heard[0] is IndexChange.OBJECT


def test_a_status_of_a_later_release_loses_only_what_this_one_does_not_know() -> None:
    body = topic("a")
    body["status"] = {
        "conditions": [
            {"type": "Ready", "status": "True", "reason": "Ready", "message": "", "lastTransitionTime": "", "later": {}}
        ],
        "partitions": 3,
        "yetToCome": [1],
    }
    found = parse(body).status
    assert (found.partitions, conditions_of(found.conditions)) == (3, {"Ready": ("True", "Ready")})
    body["status"]["partitions"] = "many"
    assert parse(body).status.partitions is None


async def test_an_old_replica_that_leads_again_keeps_the_status_fields_of_a_newer_one(world: World) -> None:
    body = topic("a")
    keep_unknown_fields(world.kubernetes, "Topic")
    body["status"] = {"usedToken": "t"}
    world.store(body)
    resource = world.resource(topic_key("a"))

    await conditions.write_conditions(world.context, resource, conditions.ready_conditions(resource, NOW))

    assert world.condition(topic_key("a")) == ("True", "Ready")
    assert world.status(topic_key("a"))["usedToken"] == "t"


def test_what_has_no_effect_is_told_of_an_object_that_is_ready() -> None:
    body = {**topic("a"), "kind": "User"}
    body["spec"]["credentialGuard"] = "On"
    [ready] = conditions.ready_conditions(parse(body), NOW, "as it should be")
    assert ready.message.startswith("as it should be; spec.credentialGuard has no effect: this operator is older than")
