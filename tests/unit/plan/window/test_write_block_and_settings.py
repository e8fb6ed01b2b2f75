"""The ACL and the settings with which a deletion window stops producers and keeps all records."""

from datetime import timedelta

import pytest

from sluice.plan.kafka_types import AclBinding, ConfigValue
from sluice.plan.window.write_block_and_settings import (
    WindowAcls,
    deny_write_acl,
    explain_unstopped_producers,
    is_lifted,
    is_undone,
    keep_all_settings,
    may_lose_records,
    remember_settings,
)
from tests.unit.plan.window.deleted_topics import (
    DAY,
    DEFAULT_SIZE,
    DELETED_AT,
    NOW,
    OWN_WEEK,
    WEEK,
    make_window,
    settings,
)

LARGEST = str(2**63 - 1)
DENY = AclBinding("Topic", "orders", "Literal", "User:*", "*", "Write", "Deny")
READER = AclBinding("Topic", "orders", "Literal", "User:shop", "*", "Read", "Allow")
LIMITED = settings(cleanup_policy="delete", retention_ms=WEEK) | {"retention.bytes": ConfigValue("1000", False)}
LAGS = settings(min_compaction_lag_ms="0", max_compaction_lag_ms="5")
NO_DELETION = {"retention.ms": "-1", "retention.bytes": "-1"}
NO_COMPACTION = {"min.compaction.lag.ms": LARGEST, "max.compaction.lag.ms": LARGEST}
UNLIMITED = settings(cleanup_policy="delete", **NO_DELETION)


@pytest.mark.parametrize(
    ("rules", "may_deny"),
    [
        (WindowAcls(), True),
        (WindowAcls(refused="no authorizer"), False),
        (WindowAcls([READER], external=True), True),
        (WindowAcls([READER], external=True, refused="not allowed"), False),
        (WindowAcls([READER._replace(name="other")], external=True), False),
        (WindowAcls([READER._replace(principal="User:sluice-replay-0123456789ab")], external=True), False),
    ],
)
def test_producers_are_stopped_unless_the_acl_is_refused_or_would_be_the_only_lasting_one(rules, may_deny):
    assert deny_write_acl("orders") == DENY
    assert (explain_unstopped_producers("orders", rules) == "") is may_deny
    assert remember_settings(make_window(), LIMITED, LIMITED, rules, NOW).denies_writes is may_deny


@pytest.mark.parametrize("is_ours", [True, False])
def test_an_existing_acl_is_the_windows_only_if_the_status_records_it(is_ours):
    window = make_window({"deniesWrites": is_ours})
    assert remember_settings(window, LIMITED, LIMITED, WindowAcls([DENY]), NOW).denies_writes is is_ours


@pytest.mark.parametrize(
    ("status", "config", "paused_at"),
    [
        ({}, LIMITED, NOW.isoformat()),
        ({}, LIMITED | settings(retention_ms=str(9 * DAY)), (NOW - timedelta(days=2)).isoformat()),
        ({"settings": [OWN_WEEK], "retentionPausedAt": DELETED_AT}, LIMITED | settings(retention_ms="-1"), DELETED_AT),
    ],
)
def test_the_own_settings_are_remembered_once_with_the_time_since_which_retention_is_paused(status, config, paused_at):
    expected = {"deniesWrites": True, "settings": [DEFAULT_SIZE, OWN_WEEK], "retentionPausedAt": paused_at}
    assert remember_settings(make_window(status), config, LIMITED, WindowAcls(), NOW) == make_window(expected).status


def test_a_maximum_retention_is_never_paused():
    window = make_window(atMost="30d")
    status = remember_settings(window, LIMITED, LIMITED, WindowAcls(), NOW)
    assert (status.settings, status.retention_paused_at, keep_all_settings(window, LIMITED, LIMITED)) == ([], None, {})


@pytest.mark.parametrize(
    ("own", "status", "changes"),
    [
        (LIMITED | LAGS, {}, NO_DELETION),
        (LIMITED | LAGS | settings(retention_bytes="-1"), {}, {"retention.ms": "-1"}),
        (LIMITED | LAGS | settings(cleanup_policy="compact"), {}, NO_COMPACTION),
        (LIMITED | LAGS | settings(cleanup_policy="compact,delete"), {}, NO_DELETION | NO_COMPACTION),
        (LIMITED | settings(cleanup_policy="compact"), {"settings": [OWN_WEEK]}, {"retention.ms": "-1"}),
        (LAGS | settings(retention_ms=WEEK), {}, NO_COMPACTION | {"retention.ms": "-1"}),
    ],
)
def test_the_limits_of_the_topics_policy_are_lifted_and_remain_lifted(own, status, changes):
    assert keep_all_settings(make_window(status), own, own) == changes


@pytest.mark.parametrize(
    ("seconds", "denies", "rules", "config", "undone"),
    [
        (60, True, WindowAcls([DENY]), UNLIMITED, False),
        (60, True, WindowAcls(), UNLIMITED, True),
        (59, True, WindowAcls(), LIMITED, False),
        (60, False, WindowAcls(), UNLIMITED, False),
        (60, True, WindowAcls(refused="not allowed"), UNLIMITED, False),
        (60, True, WindowAcls([DENY]), UNLIMITED | settings(retention_ms=WEEK), True),
        (60, True, WindowAcls([DENY]), UNLIMITED | LAGS | settings(cleanup_policy="compact"), False),
    ],
)
def test_a_window_is_undone_if_one_of_its_changes_is_missing_after_a_minute(seconds, denies, rules, config, undone):
    status = {"deniesWrites": denies, "settings": [DEFAULT_SIZE, OWN_WEEK]}
    assert not is_undone(make_window(status), config, rules, NOW)
    window = make_window(status | {"stoppedAt": NOW.isoformat()})
    assert is_undone(window, config, rules, NOW + timedelta(seconds=seconds)) is undone


@pytest.mark.parametrize(
    ("config", "may_lose"),
    [
        (UNLIMITED | LAGS, False),
        (UNLIMITED | settings(retention_ms=WEEK), True),
        (UNLIMITED | settings(retention_bytes="1"), True),
        (UNLIMITED | LAGS | settings(cleanup_policy="compact"), True),
        (LIMITED | settings(cleanup_policy="compact", **NO_COMPACTION), False),
        (LIMITED | LAGS | settings(cleanup_policy=""), False),
        (settings(cleanup_policy="compact,delete"), False),
        (settings(retention_ms=WEEK), False),
    ],
)
def test_records_may_be_lost_by_a_limit_of_the_policy_in_a_window_that_keeps_them_all(config, may_lose):
    in_place = {"until": NOW.isoformat()}
    assert may_lose_records(make_window(in_place), config) is may_lose
    assert not may_lose_records(make_window(), config)
    assert not may_lose_records(make_window(in_place, atMost="30d"), config)


def test_a_setting_that_no_window_changes_is_never_lifted():
    assert not is_lifted("segment.ms", {})
