"""Replays that meet holds and faults."""

import pytest

from harness.simulation.history import story
from sluice.api.objects import Key


def _copy_to_compacted(simulation, **options):
    spec = {"source": {"topic": "events", "range": {}}, "target": {"topic": "events-latest"}}
    attempt = simulation.workers.create("copy", {**spec, "ordering": "AcceptReordering", **options})
    simulation.copies.logs["compacted"].add(attempt, None)
    return attempt


def test_a_replay_into_a_held_compacted_topic_ends_at_a_record_without_a_key():
    with story("replays", 2) as simulation:
        simulation.copies.produce_without_key()
        simulation.copies.hold_target()
        attempt = _copy_to_compacted(simulation)
        simulation.wait(30)
        assert attempt.phase == "Failed"
        assert "each record needs a key" in attempt.message


def test_a_hold_that_begins_during_a_replay_lets_no_record_without_a_key_in():
    with story("replays", 2) as simulation:
        simulation.copies.produce_without_key()
        attempt = _copy_to_compacted(simulation, pace={"recordsPerSecond": 1})
        simulation.wait(2)
        simulation.copies.hold_target(then=1)
        assert (attempt.phase, simulation.kafka.topics["events-latest"].setting("cleanup.policy")) == ("Running", "")
        simulation.wait(40)
        assert attempt.phase == "Failed"
        assert "each record needs a key" in attempt.message


@pytest.mark.parametrize(("paused", "keyless"), [(False, False), (True, False), (False, True)])
def test_a_replay_says_again_how_it_ended_once_its_cleanup_has_succeeded(paused, keyless):
    with story("replays", 2) as simulation:
        if keyless:
            simulation.copies.produce_without_key()
            simulation.copies.hold_target()
        simulation.kafka.refuses["DeleteAcls"] = "CLUSTER_AUTHORIZATION_FAILED"
        attempt, key = _copy_to_compacted(simulation), Key("ReplayJob", "shop", "copy")
        simulation.wait(30)
        assert attempt.phase == ("Failed" if keyless else "Completed")
        assert simulation.get_condition(key)["reason"] == "KafkaRefused"
        if paused:
            simulation.annotate(key, {"sluice.dev/paused": "true"})
        simulation.kafka.refuses.clear()
        simulation.faults.skip(time="15m")
        ready, end = simulation.get_condition(key), simulation.get_condition(key, "Failed" if keyless else "Complete")
        assert (ready["reason"], ready["message"]) == (end["reason"], end["message"])
        assert simulation.is_ready(key) != keyless
