"""The API server's validation of retention classes."""

from typing import Any

import pytest

from tests.integration.crds.objects import GOOD, REF, Api, RefusedError


def cluster(*classes: dict[str, Any]) -> dict[str, Any]:
    return {**GOOD["MessagingCluster"], "retention": {"classes": list(classes)}}


@pytest.mark.parametrize(
    "of",
    [
        {"keep": "7d"},
        {"keep": "1h30m", "atLeast": "90m", "lateRecords": "Accept"},
        {"keep": "400d", "atLeast": "365d", "lateRecords": "Refuse", "atMost": "500d", "allowShorterKeep": "400d"},
    ],
)
def test_valid_retention_classes_are_accepted(api: Api, of: dict[str, Any]) -> None:
    api.create("MessagingCluster", "good", cluster({"name": "standard", **of}))


@pytest.mark.parametrize(
    ("of", "sentence"),
    [
        ({"keep": "7 days"}, "a duration must consist of numbers with units, such as 7d"),
        ({"keep": "7d", "atLeast": "a week"}, "a duration must consist of numbers with units, such as 7d"),
        ({"keep": "0d"}, "keep must be greater than zero"),
        ({"keep": "7d", "atLeast": "8d"}, "atLeast must be less than keep"),
        ({"keep": "7d", "atLeast": "168h"}, "atLeast must be less than keep"),
        ({"keep": "7d", "atMost": "7d"}, "atMost must be greater than keep"),
        ({"keep": "7d", "lateRecords": "Refuse"}, "lateRecords has no effect without atLeast"),
        ({"keep": "7d", "name": "Standard"}, "name of a class can contain only lower-case letters"),
    ],
)
def test_an_impossible_retention_class_is_rejected_with_one_explanation(
    api: Api, of: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("MessagingCluster", "wrong", cluster({"name": "standard", **of}))
    assert sentence in str(refusal.value)
    assert "error" not in str(refusal.value).lower()


def test_late_records_accepts_only_the_values_refuse_and_accept(api: Api) -> None:
    with pytest.raises(RefusedError, match='supported values: "Refuse", "Accept"'):
        api.create(
            "MessagingCluster", "wrong", cluster({"name": "a", "keep": "7d", "atLeast": "1d", "lateRecords": "Report"})
        )


def test_retention_class_names_must_be_unique(api: Api) -> None:
    with pytest.raises(RefusedError, match="Duplicate value"):
        api.create("MessagingCluster", "twice", cluster(*[{"name": "standard", "keep": "7d"}] * 2))


def test_a_cluster_can_have_many_classes(api: Api) -> None:
    long = {"keep": "400d1h1m1s", "atLeast": "365d1h1m1s", "atMost": "500d1h1m1s"}
    api.create("MessagingCluster", "many", cluster(*({"name": f"{n}" * 30, **long} for n in range(10, 40))))


def test_a_topic_can_specify_its_retention_class(api: Api) -> None:
    api.create("Topic", "orders", {"clusterRef": REF, "retention": {"class": "standard"}})


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        ({"atMost": "2 weeks"}, "a duration must consist of numbers with units, such as 7d"),
        ({"whileDiskBelow": "0.8"}, "whileDiskBelow must be a whole percentage from 1% to 99%, such as 80%"),
        ({"whileDiskBelow": "100%"}, "whileDiskBelow must be a whole percentage"),
        ({"groups": []}, "should have at least 1 items"),
    ],
)
def test_until_consumed_by_validates_its_durations_and_percentages(
    api: Api, wrong: dict[str, Any], sentence: str
) -> None:
    rule = {"groups": ["billing"], "atMost": "14d", "whileDiskBelow": "80%"} | wrong
    with pytest.raises(RefusedError, match=sentence):
        api.create("Topic", "wrong", {"clusterRef": REF, "retention": {"class": "standard", "untilConsumedBy": rule}})
