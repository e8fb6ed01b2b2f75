"""A time without its zone, or a setting without its quotes, is refused with the value to set."""

from __future__ import annotations

import pytest

from sluice.plan.mistyped import times_without_zone, without_quotes


@pytest.mark.parametrize(
    ("typed", "whole"),
    [
        ("2013-02-01", "2013-02-01T00:00:00"),
        ("2013-02-01 14:30", "2013-02-01T14:30:00"),
        ("2013-02-01T14:30:05", "2013-02-01T14:30:05"),
        ("2013-02-01T14:30:05.250", "2013-02-01T14:30:05.250"),
    ],
)
def test_the_refusal_has_the_time_as_it_should_be_set(typed: str, whole: str) -> None:
    (refusal,) = times_without_zone({"source": {"range": {"from": {"time": typed}}}})
    assert refusal.startswith(f"spec.source.range.from.time {typed} doesn't say its time zone: set {whole}Z for UTC")


def test_times_are_found_in_lists_snapshots_and_rewinds() -> None:
    bound = {"time": "2013-02-01"}
    spec = {
        "source": {"topics": [{"name": "a"}, {"name": "b", "to": bound}], "range": {"from": {"snapshotAt": bound}}},
        "rewind": {"to": bound},
    }
    assert [refusal.split()[0] for refusal in times_without_zone(spec)] == [
        "spec.source.topics[1].to.time",
        "spec.source.range.from.snapshotAt.time",
        "spec.rewind.to.time",
    ]


@pytest.mark.parametrize(
    "spec",
    [
        None,
        {"rewind": {"to": {"time": "2013-02-01T14:30:00Z"}}},
        {"rewind": {"to": {"time": "2013-02-01T14:30:00-05:00"}}},
        {"rewind": {"to": {"time": "yesterday"}}},
        {"rewind": {"to": {"time": 5}}},
        {"rewind": {"to": "2013-02-01"}},
        {"headers": {"set": {"time": "2013-02-01"}}},
    ],
)
def test_everything_else_is_left_to_the_api_server(spec: object) -> None:
    assert list(times_without_zone(spec)) == []


def test_booleans_and_decimals_are_refused_with_the_value_in_quotes_and_nothing_else_is() -> None:
    config = {"preallocate": False, "ratio": 0.25, "retention.ms": 6.048e8, "segment.ms": 7, "policy": "true"}
    assert list(without_quotes({"config": config, "allowShorterRetention": {"retention.ms": 0.5}})) == [
        'spec.config: the value of preallocate needs quotes: set "false"',
        'spec.config: the value of ratio needs quotes: set "0.25"',
        'spec.allowShorterRetention: the value of retention.ms needs quotes: set "0.5"',
    ]


@pytest.mark.parametrize("spec", [None, [], "config", {"config": None}, {"config": [True]}])
def test_a_spec_of_another_shape_is_left_to_the_schema(spec: object) -> None:
    assert list(without_quotes(spec)) == []
