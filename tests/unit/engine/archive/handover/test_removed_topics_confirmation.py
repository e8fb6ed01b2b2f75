"""The primary confirms each of several kept topics by its own evidence, and none while the evidence is in doubt."""

from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import World
from sluice.engine.archive.handover.removed_topics import confirm_removed_topics


async def confirm(world, kept, archived=(), unselected=()):
    """``kept`` has the ids of topics by name, or None for the id that Kafka has."""
    admin = await world.admin()
    ids = {name: topic.id for name, topic in (await admin.describe_topics()).items()}
    selection = SimpleNamespace(
        all_ids=ids.values(), unselected=unselected, names={ids[name]: name for name in archived}
    )
    by_id = {topic_id or ids[name]: name for name, topic_id in kept.items()}
    world.asked.clear()
    removed = await confirm_removed_topics(SimpleNamespace(admin=admin, selection=selection), by_id)
    return sorted(by_id[topic_id] for topic_id in removed)


async def test_each_topic_is_judged_on_its_own():
    world = World()
    for name in ("archived", "left-out", "unselected", "replaced", "hidden"):
        world.kafka.create_topic(name, 1)
    world.kafka.hidden_topics.add("hidden")
    kept = dict.fromkeys(("archived", "left-out", "unselected")) | {"replaced": "a", "deleted": "b", "hidden": "c"}
    removed = await confirm(world, kept, ["archived", "replaced"], ["unselected", "hidden"])
    assert removed == ["deleted", "replaced", "unselected"]


async def test_topics_that_the_selection_explains_need_no_request():
    world = World()
    for name in ("archived", "unselected"):
        world.kafka.create_topic(name, 1)
    assert await confirm(world, dict.fromkeys(("archived", "unselected")), ["archived"], ["unselected"]) == [
        "unselected"
    ]
    assert not world.asked


@pytest.mark.parametrize(("error", "removed"), [("TOPIC_AUTHORIZATION_FAILED", ["deleted"]), ("REQUEST_TIMED_OUT", [])])
async def test_a_controller_that_rejects_the_trial_does_not_contradict_the_broker_but_a_silent_one_may(error, removed):
    world = World()
    world.kafka.refuses["CreateTopics"] = error
    assert await confirm(world, {"deleted": "id"}) == removed


async def test_confirming_a_deletion_does_not_create_the_topic_again():
    world = World()
    assert (await confirm(world, {"deleted": "id"}), world.kafka.topics.get("deleted")) == (["deleted"], None)
