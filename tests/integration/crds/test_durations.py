"""Durations in weeks and years, in the rules that compare them."""

import pytest

from tests.integration.crds.objects import GOOD, Api, RefusedError, replace_at_path


def test_weeks_and_years_are_compared_by_their_lengths(api: Api) -> None:
    def create(keep: str, at_least: str) -> None:
        classes = {"classes": [{"name": "books", "keep": keep, "atLeast": at_least}]}
        api.create("MessagingCluster", "books", replace_at_path(GOOD["MessagingCluster"], "retention", classes))

    for longer, shorter in (("7y", "2554d23h"), ("1y2w3d4h", "382d3h"), ("2w1h", "14d"), ("1000y", "53w")):
        create(longer, shorter)
        with pytest.raises(RefusedError, match="atLeast must be less than keep"):
            create(shorter, longer)
    with pytest.raises(RefusedError, match=r"183d for six months\. To keep records forever, set 1000y"):
        create("6M", "1d")


@pytest.mark.parametrize(
    ("kind", "path", "value", "sentence"),
    [
        ("ConsumerGroup", "snapshots", {"every": "1w"}, "must be between 1m and 1d"),
        ("ConsumerGroup", "snapshots", {"every": "1M"}, "Write months in days"),
        ("ReplayJob", "source.range", {"from": {"ago": "1w"}, "to": {"ago": "8d"}}, "ends before it starts"),
        ("ReplayJob", "source.range", {"from": {"ago": "1M"}, "to": {"ago": "8d"}}, "Write months in days"),
    ],
)
def test_a_rejection_contains_no_cel_evaluation_error(
    api: Api, kind: str, path: str, value: object, sentence: str
) -> None:
    with pytest.raises(RefusedError, match=sentence) as refusal:
        api.create(kind, "bad", replace_at_path(GOOD[kind], path, value))
    assert "evaluating rule" not in str(refusal.value)
