"""A topic's own settings under the overrides of holds, deletion windows and Erasures."""

import pytest

from sluice.api.objects import key_of
from sluice.api.reasons import Reason
from sluice.plan.erasure.compaction_settings import LOWERED
from sluice.plan.hold.held_topics import LOCKED
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.settings.temporary_topic_overrides import Override, Overrides, overridden_keys, own_settings
from tests.unit.plan.stored_objects import body
from tests.unit.plan.window.deleted_topics import (
    CLUSTER,
    DEFAULT_SIZE,
    OWN_WEEK,
    WEEK,
    restoration,
    settings,
    window_body,
)

POLICY, LAG = "cleanup.policy", "min.compaction.lag.ms"
NEW_HOLD = body("RetentionHold", "case", {"clusterRef": {"name": "demo"}, "topics": ["orders"]}, namespace="kafka")
HOLD = NEW_HOLD | {"status": {"topics": [{"name": "orders", "cleanupPolicy": "compact", "overridden": True}]}}
CATCHING_UP = {"settings": [DEFAULT_SIZE, OWN_WEEK], "restored": restoration(complete=True, retentionMs=999)}


def test_overrides_are_listed_from_top_to_bottom_and_the_lowest_has_the_own_value():
    lags = [{"name": LAG, "value": value, "overridden": True} for value in ("0", "5")]
    earlier = window_body(CATCHING_UP, name="earlier")
    later = window_body({"settings": [OWN_WEEK | {"value": "999"}, lags[0]]}, name="later", topicId="")
    of_another_topic = window_body({"settings": [DEFAULT_SIZE]}, name="of-another-topic", topicId="other")
    erasure = body("Erasure", "ann", {}, status={"plan": {"topicId": "id"}, "formerSettings": [lags[1]]})
    overrides = Overrides([HOLD], [earlier, later, of_another_topic], [erasure])
    config = settings(cleanup_policy="", retention_ms="999", retention_bytes="-1", min_compaction_lag_ms="7")
    found = overrides.of(CLUSTER, "orders", "id", config)
    assert [(one.owner, one.locked, one.reason, bool(one.why)) for one in found] == [
        (key_of(HOLD), LOCKED, Reason.HELD, True),
        (key_of(later), (), Reason.PROGRESSING, False),
        (key_of(earlier), (), Reason.PROGRESSING, False),
        (key_of(erasure), tuple(LOWERED), Reason.PROGRESSING, True),
    ]
    assert overrides.own(CLUSTER, TopicDescription("orders", "id", ()), config) == config | settings(
        cleanup_policy="compact", retention_ms=WEEK, min_compaction_lag_ms="5"
    )
    assert overridden_keys("DeletedTopic", [Override(None, config), *found]) == {"retention.ms", LAG}
    assert overrides.of(CLUSTER, "other", "unknown", config) == []


def test_a_restored_window_overrides_nothing_once_the_retention_has_been_changed():
    assert Overrides(windows=[window_body(CATCHING_UP)]).of(CLUSTER, "orders", "id", settings(retention_ms="5")) == []


@pytest.mark.parametrize(
    ("was_own", "default", "value"), [(True, "default", "old"), (False, "default", "default"), (False, None, "old")]
)
def test_a_setting_that_was_the_default_returns_to_the_present_default(was_own, default, value):
    override = Override(None, {"a": ConfigValue("old", was_own), "unread": ConfigValue("old", True)})
    own = own_settings({"a": ConfigValue("temporary", True, default=default)}, [override])
    assert own == {"a": ConfigValue(value, was_own, default=default)}


@pytest.mark.parametrize(
    ("hold", "config", "locks_limits"),
    [
        (HOLD, settings(cleanup_policy="delete"), True),
        (HOLD, settings(cleanup_policy="compact"), False),
        (HOLD, settings(cleanup_policy=""), False),
        (HOLD, {}, False),
        (NEW_HOLD, settings(cleanup_policy="delete"), False),
    ],
)
def test_limits_wait_while_a_hold_remembers_another_policy_than_the_one_in_force(hold, config, locks_limits):
    (override,) = Overrides([hold]).of(CLUSTER, "orders", "id", config)
    assert set(override.locked) == {*LOCKED, *(["retention.ms", "retention.bytes", LAG] if locks_limits else [])}
    assert bool(override.previous) is (hold is HOLD)
