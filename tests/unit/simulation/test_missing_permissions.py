"""Sluice's own user lacks a permission in Kafka."""

import pytest

from harness.simulation.history import story


@pytest.mark.parametrize(
    ("request_", "code", "advice"),
    [
        (
            "InitProducerId",
            "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
            "transactional id; grant it the Describe and Write",
        ),
        ("TxnOffsetCommit", "GROUP_AUTHORIZATION_FAILED", "isn't authorized for this group"),
    ],
)
def test_a_replay_names_the_right_that_its_start_needs_and_goes_on_with_it(request_, code, advice):
    with story("replays", 1) as simulation:
        simulation.kafka.refuses[request_] = code
        simulation.copies.copy(target="plain", name="a", span="all", option="none")
        key = simulation.copies.last.key
        ready = simulation.get_condition(key)
        assert ready["reason"] == "KafkaRefused"
        assert advice in ready["message"]

        simulation.faults.mend(then=60)
        assert simulation.get_status(key)["phase"] == "Completed"
