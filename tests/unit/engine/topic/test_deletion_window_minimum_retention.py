"""The minimum retentions that a Topic's status keeps when its topic or its class changes."""

from unittest.mock import AsyncMock

import pytest

from sluice.api.reasons import Reason
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.engine.topic.retention import KEY, make_retention_world, put_topic, set_classes, write_records

FOREVER = {"config": {"retention.ms": "-1"}}


@pytest.fixture
async def world():
    """The topic ``orders`` has a minimum retention, and no records."""
    made = make_retention_world()
    set_classes(made, {"name": "legal", "keep": "40d", "atLeast": "30d"}, {"name": "longer", "keep": "50d"})
    put_topic(made, "legal")
    await made.settle(KEY)
    return made


def list_minimums(world):
    return [minimum["class"] for minimum in world.status(KEY).get("floors", ())]


def create_again(world, *, is_restore):
    old_id = world.kafka.topics["orders"].id
    world.kafka.delete_topic("orders")
    new_id = world.kafka.create_topic("orders", replicas=1).id
    write_records(world, 0)
    world.context.restores.read = AsyncMock(return_value=RestoredTopics({old_id: new_id} if is_restore else {}))


@pytest.mark.parametrize("of", ["longer", None])
@pytest.mark.parametrize(("state", "minimums"), [("empty", []), ("written", ["legal"]), ("unknown", ["legal"])])
async def test_a_topic_leaves_its_minimum_retention_behind_only_if_it_is_known_to_be_empty(world, of, state, minimums):
    if state == "written":
        write_records(world, 0)
    elif state == "unknown":
        world.kafka.offline.add(("orders", 0))
    put_topic(world, of, **({} if of else FOREVER))
    await world.reconcile(KEY)
    assert list_minimums(world) == minimums


async def test_offsets_are_not_read_for_a_topic_that_stays_in_its_class_or_has_left_it_before(world):
    write_records(world, 0)
    for of in ("legal", "longer"):
        put_topic(world, of)
        await world.settle(KEY)
        world.restart()
        world.asked.clear()
        await world.settle(KEY)
        assert "ListOffsets" not in world.asked


@pytest.mark.parametrize("is_new_object", [False, True])
@pytest.mark.parametrize("is_restore", [False, True])
async def test_a_topic_with_a_new_id_has_the_minimum_retention_only_after_a_restore(world, is_restore, is_new_object):
    if is_new_object:
        world.delete(KEY)
        await world.settle(KEY)
    create_again(world, is_restore=is_restore)
    put_topic(world, "longer")
    await world.settle(KEY)
    assert list_minimums(world) == ["legal"] * is_restore


@pytest.mark.parametrize("has_new_id", [False, True])
async def test_only_a_topic_with_a_new_id_waits_for_the_record_of_a_restore(world, has_new_id):
    write_records(world, 0)
    world.delete(KEY)
    await world.settle(KEY)
    if has_new_id:
        create_again(world, is_restore=True)
    world.context.restores.read = AsyncMock(side_effect=KafkaUnreachableError("no response"))
    put_topic(world, "longer")
    other = world.put("Topic", "other", {"replicas": 1})
    results = await world.reconcile(KEY, other)
    assert (isinstance(results[KEY], Exception), "other" in world.kafka.topics) == (has_new_id, True)
    assert list_minimums(world) == ([] if has_new_id else ["legal"])


async def test_a_topic_in_its_deletion_window_stops_no_other_topic(world):
    put_topic(world, "legal", deletionPolicy="Delete")
    await world.settle(KEY)
    world.delete(KEY)
    await world.settle(KEY)
    put_topic(world, "longer")
    other = world.put("Topic", "other", {"replicas": 1, "deletionPolicy": "Delete", "deletionWindow": "1d"})
    results = await world.reconcile(KEY, other)
    assert (results[KEY].reason, results[other]) == (Reason.IN_DELETION_WINDOW, Outcome())
    assert world.status(other)["deletionWindow"] == "1d"
