"""Restores: of a deleted topic from brokers that answer in part, and of Kubernetes from a backup."""

from unittest.mock import AsyncMock, patch

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.topics import CUSTOMERS, ORDERS, to_topic_key
from sluice.kafka.admin.client import KafkaAdmin

DAY = 86_400


def test_records_that_a_broker_does_not_return_may_be_of_any_age():
    with story("retention", 1) as simulation:
        simulation.topics.produce(name=ORDERS, age="now", keys=True)
        simulation.retention.allow_deletion(name=ORDERS, window="72h")
        simulation.retention.delete(name=ORDERS, with_group=False, then=35)
        with patch.object(KafkaAdmin, "_batch_at", AsyncMock(return_value=None)):
            simulation.retention.restore(name=ORDERS)
        assert simulation.kafka.topics[ORDERS].number("retention.ms") > simulation.now * 1000


def test_a_watched_hold_from_a_backup_does_not_bring_back_a_policy_that_was_replaced_after_its_release():
    with story("retention", 5) as simulation:
        retention, topic = simulation.retention, simulation.kafka.topics[ORDERS]
        retention.hold(name=ORDERS, days=None)
        simulation.gitops.back_up()
        retention.release(hold="case-0")
        retention.configure(name=ORDERS, config="compacted")
        retention.confirm_as_advised(name=ORDERS)
        simulation.gitops.restore(statuses=True)
        retention.release(hold="case-0")
        assert topic.config["cleanup.policy"] == ""

        retention.configure(name=ORDERS, config="compacted")
        retention.confirm_as_advised(name=ORDERS)
        assert topic.config["cleanup.policy"] == "compact"


def test_a_topic_is_not_shortened_by_the_policy_that_a_hold_from_a_backup_remembers():
    with story("retention", 1) as simulation:
        retention, topic = simulation.retention, simulation.kafka.topics[CUSTOMERS]
        retention.choose_class(name=CUSTOMERS, class_="standard", policy="compact")
        retention.hold(name=CUSTOMERS, days=None)
        simulation.gitops.back_up()
        retention.release(hold="case-0")
        retention.configure(name=CUSTOMERS, config="for ever")
        retention.confirm_as_advised(name=CUSTOMERS)
        assert topic.config["cleanup.policy"] == "delete"

        simulation.gitops.restore(statuses=True, then=70)
        assert topic.number("retention.ms") == -1
        assert simulation.get_condition(to_topic_key(CUSTOMERS))["reason"] == "ShorterRetentionRefused"


@pytest.mark.parametrize("times", [1, 2])
def test_a_window_from_a_backup_starts_again_though_its_restore_left_no_trace_on_the_topic(times):
    with story("retention", 1) as simulation:
        retention = simulation.retention
        # The topic has all that a window sets, so a restore has nothing to undo.
        retention.configure(name=ORDERS, config="for ever")
        retention.allow_deletion(name=ORDERS, window="3d")
        simulation.delete(to_topic_key(ORDERS))
        simulation.kafka.add_acl("*", "Write", "Topic", ORDERS, permission="Deny")
        simulation.wait(5)
        for _ in range(times):
            simulation.gitops.back_up()
            retention.restore(name=ORDERS)
            simulation.skip(4 * DAY)
            simulation.gitops.restore(statuses=True, then=70)
            assert ORDERS in simulation.kafka.topics
        assert len([one for one in simulation.notices if one.reason == "WindowRestarted"]) == times

        simulation.skip(4 * DAY)
        assert ORDERS not in simulation.kafka.topics
