"""An ending hold waits only for a failed hold that still needs its record of a topic."""

import pytest

from harness.simulated_engine.world import refuse_writes
from sluice.api.reasons import Reason
from tests.unit.engine.hold.holds import no_pauses, policy, put_hold, read_protected_objects, release, world

__all__ = ["no_pauses", "world"]


@pytest.mark.parametrize(("topic", "waits"), [("orders", True), ("plain", False)])
async def test_an_ending_hold_waits_only_for_a_failed_hold_on_one_of_its_topics(world, topic, waits):
    ending = put_hold(world, "ending")
    await world.settle(ending)
    failed = put_hold(world, "failed", (topic,))
    release(world, ending)
    refuse_writes(world.kubernetes, failed, 403, "Forbidden", "no")
    await world.reconcile(ending, failed)
    assert policy(world) == ("" if waits else "compact,delete")
    if waits:
        error = (await world.reconcile(ending, failed))[ending]
        assert (error.reason, error.retry_after) == (Reason.HELD, 60)


async def test_the_objects_of_a_hold_are_protected_before_its_topic_is_changed(world):
    protected = []

    def note_protection(call):
        if call.api == "CreateAcls" and not protected:
            protected.append(bool(read_protected_objects(world)))

    world.kafka.before_request = note_protection
    await world.settle(put_hold(world))
    assert protected == [True]


async def test_a_deleted_hold_without_the_finalizer_changes_nothing_in_kafka(world):
    key = put_hold(world)
    await world.settle(key)
    world.merge(key, {"metadata": {"finalizers": ["other/one"]}})
    release(world, key)
    world.delete(key)
    world.asked.clear()
    assert await world.reconcile(key) == {}
    assert not world.asked
