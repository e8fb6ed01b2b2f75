"""A class's ``keep`` is lowered with a confirmation, raised, and lowered again while the confirmation remains."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.topics import ORDERS, to_topic_key

DAY_MS = 86_400_000


@pytest.mark.parametrize("leaves", [False, True])
def test_a_topics_confirmation_cuts_the_minimum_retention_only_after_a_new_confirmation_of_the_class(leaves):
    with story("retention", 1) as simulation:
        topic = simulation.kafka.topics[ORDERS]
        simulation.episodes.backfill_and_lower_class(
            name=ORDERS, keep="21d", age="very late", again=True, leaves=leaves
        )
        assert topic.number("retention.ms") == 90 * DAY_MS
        if not leaves:
            assert "set before this change" in simulation.get_condition(to_topic_key(ORDERS))["message"]

        for confirmation in ({}, {"allowShorterKeep": "21d"}):
            classes = [{"name": "payments", "keep": "21d", "atLeast": "20d", **confirmation}]
            simulation.retention.class_confirmations["payments"][21 * DAY_MS] = simulation.now
            simulation.edit(CLUSTER, {"retention": {"classes": classes}})
            simulation.wait(2)
        simulation.retention.confirm_as_advised(name=ORDERS)
        assert topic.number("retention.ms") == (30 if leaves else 21) * DAY_MS
