"""The primary confirms to its standbys only the topics that are really gone, or deliberately no longer archived."""

import pytest

from harness.simulated_engine.world import CLUSTER, SLUICE
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    change_handover,
    close,
    followed_primary,
    read_handover,
    run_for,
)
from tests.unit.engine.restore.restores import story
from tests.unit.engine.standby.standbys import find_topic_id


def delete(world):
    world.kafka.delete_topic("orders")


def create_again(world):
    delete(world)
    world.kafka.create_topic("orders", 1)


def stop_archiving(world):
    world.merge(ARCHIVE, {"spec": {"topics": {"all": None, "names": ["clicks"]}}})


def leave_out_for_residency(world):
    world.put("Topic", "orders", {"residency": ["eu"]})


def leave_out_for_at_most(world):
    world.merge(CLUSTER, {"spec": {"retention": {"classes": [{"name": "personal", "keep": "7d", "atMost": "28d"}]}}})
    world.put("Topic", "orders", {"retention": {"class": "personal"}})


def hide_by_acl(world):
    world.kafka.add_acl(SLUICE, "All", "Topic", "orders", permission="Deny")


def hide_from_metadata(world):
    world.kafka.hidden_topics.add("orders")


@pytest.mark.parametrize(
    ("change", "is_removed"),
    [
        (delete, True),
        (create_again, True),
        (stop_archiving, True),
        (leave_out_for_residency, False),
        (leave_out_for_at_most, False),
        (hide_by_acl, False),
        (hide_from_metadata, False),
        (lambda _: None, False),
    ],
)
@story
async def test_a_topic_is_confirmed_only_if_its_absence_is_intended(world, change, is_removed):
    world.kafka.create_topic("clicks", 1)
    topic_id = find_topic_id(world.kafka, "orders")
    async with followed_primary(world):
        change(world)
        before = set(world.kafka.topics)
        await change_handover(world, kept_topics={"west-id": {topic_id: "orders"}})
        await run_for(world, 2)
        assert (await read_handover(world)).primary.removed_topics == ((topic_id,) if is_removed else ())
        assert set(world.kafka.topics) == before
        if change in (leave_out_for_residency, leave_out_for_at_most):
            assert "orders" not in world.status(ARCHIVE)["topicNames"]
        await change_handover(world, kept_topics={})
        await run_for(world, 1)
        assert (await read_handover(world)).primary.removed_topics == ()


@story
async def test_a_closed_primary_still_confirms_a_deletion(world):
    async with followed_primary(world):
        await close(world)
        await change_handover(world, kept_topics={"west-id": {"its-id": "deleted-earlier"}})
        await run_for(world, 2)
        handover = await read_handover(world)
        assert (handover.stage, handover.primary.removed_topics) == ("Closed", ("its-id",))
