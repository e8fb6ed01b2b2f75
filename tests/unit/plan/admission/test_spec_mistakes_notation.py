"""A time without its zone is refused with the value to set. A setting without its quotes gets them."""

import pytest

from sluice.plan.admission.spec_mistakes import quote_settings, times_without_zone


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
    assert refusal.startswith(f"spec.source.range.from.time {typed} has no time zone: set {whole}Z for UTC")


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


def test_booleans_floats_and_lists_get_their_quotes_and_nothing_else_does() -> None:
    config = {"a/b": False, "ratio": 0.25, "time": 6.048e8, "list": ["a", "b"], "large": 2**63, "number": 7, "none": []}
    patch = quote_settings({"config": config, "allowShorterRetention": {"retention.ms": 0.5, "keep": "7d"}})
    assert {one["path"]: one["value"] for one in patch} == {
        "/spec/config/a~1b": "false",
        "/spec/config/ratio": "0.25",
        "/spec/config/time": "604800000",
        "/spec/config/list": "a,b",
        "/spec/config/large": str(2**63),
        "/spec/allowShorterRetention/retention.ms": "0.5",
    }


@pytest.mark.parametrize("spec", [None, [], "config", {"config": None}, {"config": [True]}])
def test_a_spec_of_another_shape_is_left_to_the_schema(spec: object) -> None:
    assert list(quote_settings(spec)) == []
