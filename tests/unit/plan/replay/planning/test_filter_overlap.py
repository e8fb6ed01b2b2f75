"""Two filters overlap only if that can be proved, and the ledger's summary of a filter shows none of its texts."""

import json

import pytest

from sluice.api.replay_selection import Selection
from sluice.kafka.records.key_partition import hash_murmur2
from sluice.plan.replay.planning.filter_overlap import FilterOverlap, FilterSummary, summarize_filter

SECRET = b"secret"
JANES_SHARE = hash_murmur2(b"jane") * 100 >> 32
UK = {"name": "country", "exact": ["uk"]}


def keys(*exact):
    return {"key": {"exact": list(exact)}}


def share(start, end):
    return {"key": {"hashRange": {"from": start, "to": end}}}


def where(cel):
    return {"value": {"cel": cel}}


def store(select, secret=SECRET):
    summary = summarize_filter(Selection.model_validate(select), hash_murmur2).hide(secret)
    return json.dumps(summary.as_json())


def compare_with_stored(select, stored):
    own = summarize_filter(Selection.model_validate(select), hash_murmur2, Selection()).hide(SECRET)
    return FilterSummary.read(json.loads(stored)).compare(own)


@pytest.mark.parametrize(
    ("one", "other", "overlap"),
    [
        ({}, keys("jane"), "CERTAIN"),
        ({"latestPerKey": True}, where("value.a > 1"), "CERTAIN"),
        ({"key": {"regex": ".*"}}, {"headers": [UK]}, "CERTAIN"),
        (keys("jane", "joe"), keys("ann", "joe"), "CERTAIN"),
        (keys("jane"), keys("jane") | {"headers": [UK]}, "CERTAIN"),
        (share(0, 50), share(49, 100), "CERTAIN"),
        (keys("jane"), share(JANES_SHARE, JANES_SHARE + 1), "CERTAIN"),
        ({"headers": [{"name": "country"}]}, {"headers": [UK]}, "CERTAIN"),
        (where("value.a > 1"), where("value.b == 'x' && (value.a>1)"), "CERTAIN"),
        (where("value.a == 'x'"), where('value.a == "y" || value.a == "x"'), "CERTAIN"),
        (where("value.a == 'x'"), where("value.a in ['x', 'y']"), "CERTAIN"),
        (keys("jane"), keys("joe"), "NONE"),
        (keys("jane") | {"headers": [UK]}, keys("joe") | {"headers": [UK]}, "NONE"),
        (share(0, 50), share(50, 100), "NONE"),
        (keys("jane"), share(JANES_SHARE + 1, 100), "NONE"),
        (keys("jane"), {"headers": [UK]}, "UNKNOWN"),
        ({"headers": [UK]}, {"headers": [{"name": "country", "absent": True}]}, "UNKNOWN"),
        (where("value.a == 'x'"), where("value.a == 'y'"), "UNKNOWN"),
        (where("value.a == 'x' && value.b"), where("value.a == 'y' && value.b"), "UNKNOWN"),
        (where("value.a =="), where("value.a == 1"), "UNKNOWN"),
    ],
)
def test_filters_are_compared_alike_whichever_of_them_is_in_the_ledger(one, other, overlap):
    assert compare_with_stored(one, store(other)) is FilterOverlap[overlap]
    assert compare_with_stored(other, store(one)) is FilterOverlap[overlap]


def test_a_key_is_found_under_a_stored_prefix():
    assert compare_with_stored(keys("shop-jane"), store({"key": {"prefix": ["shop-"]}})) is FilterOverlap.CERTAIN


@pytest.mark.parametrize(("regex", "overlap"), [("^ja", "CERTAIN"), ("^jo", "UNKNOWN"), ("(", "UNKNOWN")])
def test_a_regular_expression_is_tried_on_the_keys_of_a_filter_that_is_known(regex, overlap):
    one, other = Selection.model_validate(keys("jane")), Selection.model_validate({"key": {"regex": regex}})

    found = summarize_filter(one, hash_murmur2, other).compare(summarize_filter(other, hash_murmur2, one))

    assert found is FilterOverlap[overlap]


def test_keys_under_another_secret_are_not_taken_for_other_keys():
    assert compare_with_stored(keys("jane"), store(keys("jane"), b"lost")) is FilterOverlap.UNKNOWN


def test_the_stored_summary_has_no_text_of_its_filter():
    stored = store(keys("jane") | where("value.mail == 'jane'") | {"headers": [{"name": "user", "prefix": ["jane"]}]})

    assert "jane" not in stored
