"""The changes of settings that delete records, and those that have to wait with them."""

import pytest

from sluice.api.objects import parse
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.config_changes import config_changes, config_keys, confirms, is_same_value, split_changes
from sluice.plan.topic.default_retention import topic_defaults
from sluice.plan.topic.shorter_retention_confirmation import (
    RetentionCut,
    RetentionCuts,
    deferred_keys,
    find_cuts,
    find_lowered_lag,
    resets_retention,
    shortened_limits,
    unconfirmed_cuts,
    withheld_keys,
)
from tests.unit.plan.stored_objects import topic

POLICY, AGE, SIZE, LAG = "cleanup.policy", "retention.ms", "retention.bytes", "min.compaction.lag.ms"


def current(policy="delete", age="100", size="-1", lag=None):
    """The topic's own settings. The brokers' defaults are unknown."""
    values = {POLICY: policy, AGE: age, SIZE: size, LAG: lag}
    return {key: ConfigValue(value, True) for key, value in values.items() if value is not None}


@pytest.mark.parametrize(
    ("config", "changes", "cut"),
    [
        (current(), {AGE: "0"}, [AGE]),
        (current(), {AGE: "0100"}, []),
        (current(age="0"), {AGE: "1"}, []),
        (current(age="-1"), {AGE: "-2"}, []),
        (current("compact"), {AGE: None}, [AGE]),
        (current(None), {AGE: "99"}, [AGE]),
        (current() | {AGE: ConfigValue(None, False)}, {AGE: None}, []),
        (current("compact"), {POLICY: "delete", AGE: "99"}, [POLICY, AGE]),
        (current("compact", "-1", "5"), {POLICY: "delete"}, [POLICY]),
        (current("compact", "-1"), {POLICY: "delete", AGE: None}, [POLICY, AGE]),
        (current("compact", "-1"), {POLICY: None, SIZE: "5"}, [POLICY, SIZE]),
        (current("compact,delete"), {POLICY: "compact"}, []),
        (current("compact,delete"), {POLICY: "compact", AGE: "99"}, [AGE]),
    ],
)
def test_a_lower_or_unknown_limit_is_a_cut_if_the_topic_deletes_before_or_after(config, changes, cut):
    assert find_cuts(changes, config) == [RetentionCut(key, config[key].value, changes[key]) for key in cut]


@pytest.mark.parametrize(
    ("config", "changes", "limits"),
    [
        (current(), {AGE: "50"}, (50, None, False)),
        (current(age="-1"), {SIZE: "7"}, (None, 7, False)),
        (current(), {AGE: None}, (0, None, False)),
        (current(size="7"), {POLICY: "compact"}, (None, None, True)),
        (current("compact"), {POLICY: "compact,delete"}, (100, None, False)),
    ],
)
def test_the_limits_after_a_change_are_those_of_the_new_policy(config, changes, limits):
    refused = RetentionCut(AGE, "100", "50")
    age, size, compacts = limits
    expected = RetentionCuts(refused=(refused,), limit_ms=age, limit_bytes=size, compacts=compacts)
    assert shortened_limits([refused], changes, config) == expected


def test_only_the_exact_new_value_confirms_a_cut():
    cuts = [
        RetentionCut(AGE, "100", "50"),
        RetentionCut(SIZE, "9", None),
        RetentionCut(POLICY, "delete", "compact,delete"),
    ]
    assert unconfirmed_cuts(cuts, {AGE: "050", SIZE: "", POLICY: "delete,compact"}) == [cuts[1]]
    assert not confirms("compact", "compact,delete")


def test_a_refused_cut_withholds_the_other_keys_of_its_class():
    changes, refused = [AGE, "segment.ms", "compression.type"], [RetentionCut("keep", "7d", "3d")]
    assert withheld_keys(changes, refused, of_class=True) == {"keep", AGE, "segment.ms"}
    assert withheld_keys(changes, refused, of_class=False) == {"keep"}
    assert withheld_keys(changes, [], of_class=True) == set()


@pytest.mark.parametrize(
    ("changes", "deferred"),
    [
        ({AGE: "50", LAG: "1", "remote.storage.enable": "true"}, {"remote.storage.enable"}),
        ({POLICY: "compact", AGE: "50", LAG: "1", "segment.ms": "1"}, {POLICY, AGE, LAG}),
        ({POLICY: "compact", AGE: "200"}, {POLICY}),
    ],
)
def test_cuts_wait_for_an_override_only_together_with_the_policy(changes, deferred):
    assert deferred_keys(changes, current(), (POLICY, "remote.")) == deferred


@pytest.mark.parametrize(
    ("config", "changes", "lags"),
    [
        (current("compact", lag="10"), {LAG: "9"}, (10, 9)),
        (current("compact,delete", lag="10"), {LAG: None}, (10, 0)),
        (current("compact", lag="10"), {LAG: "10"}, None),
        (current("compact", lag="-1"), {LAG: "9"}, None),
        (current("compact", lag="10"), {}, None),
        (current("compact"), {LAG: "9"}, None),
        (current(lag="10"), {LAG: "9"}, None),
        (current(None, lag="10"), {LAG: "9"}, None),
    ],
)
def test_a_lower_lag_counts_only_on_a_compacted_topic(config, changes, lags):
    assert find_lowered_lag(changes, config) == lags


def test_a_key_that_left_the_spec_is_reset_only_if_the_topic_still_has_it():
    spec = parse(topic(config={AGE: "100"})).spec
    config = current() | {"segment.ms": ConfigValue("1", False)}
    assert config_changes(spec, [AGE, SIZE, "segment.ms", "unknown"], config) == {SIZE: None}
    assert resets_retention(spec, [AGE, SIZE])
    assert not resets_retention(spec, [AGE, "segment.ms"])


def test_a_lag_is_read_and_changed_together_with_the_retention():
    assert config_keys(parse(topic(retention={"class": "a"})).spec, [LAG]) == [
        POLICY,
        LAG,
        "remote.storage.enable",
        SIZE,
        AGE,
    ]
    assert split_changes({AGE: "1", "a": "2", LAG: None, "b": "3"}) == [{"a": "2"}, {"b": "3"}, {AGE: "1", LAG: None}]
    assert split_changes({"a": "2"}) == [{"a": "2"}]


@pytest.mark.parametrize(
    ("one", "other", "is_same"),
    [
        ("lz4", " lz4", True),
        ("true", "false", False),
        ("LZ4", "lz4", False),
        ("1,2", "2,1", False),
        ("0.5", "0.6", False),
    ],
)
def test_values_are_the_same_only_if_kafka_reads_them_alike(one, other, is_same):
    assert is_same_value(one, other) is is_same_value(other, one) is is_same


def test_a_brokers_defaults_contain_only_the_settings_that_it_has():
    assert topic_defaults({"log.retention.bytes": "5", "log.retention.hours": " 1 "}) == {SIZE: "5", AGE: "3600000"}
