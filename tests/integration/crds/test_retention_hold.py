"""The API server's validation of RetentionHolds: dates, times and immutability."""

import pytest

from tests.integration.crds.objects import GOOD, Api, RefusedError

HOLD = GOOD["RetentionHold"]


@pytest.mark.parametrize("until", ["2027-12-31", "2027-12-31T18:00:00Z"])
def test_a_hold_lasts_until_a_day_or_a_time(api: Api, until: str) -> None:
    api.create("RetentionHold", "good", {**HOLD, "until": until})


@pytest.mark.parametrize(
    ("field", "value", "sentence"),
    [
        ("until", "31.12.2027", "until must be a date such as 2027-12-31"),
        ("until", "2027-13-01", "until must be a date such as 2027-12-31"),
        ("until", "2027-12-31T18:00:00+01:00", "until must be a date"),
        ("topics", [], "should have at least 1 items"),
        ("reason", "", "should be at least 1 chars long"),
    ],
)
def test_an_invalid_hold_is_rejected(api: Api, field: str, value: object, sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("RetentionHold", "bad", {**HOLD, field: value})
    assert sentence in str(refusal.value)


@pytest.mark.parametrize(("field", "value"), [("until", "2026-12-31"), ("topics", ["orders", "more"]), ("reason", "x")])
def test_a_hold_cannot_be_changed(api: Api, field: str, value: object) -> None:
    body = api.create("RetentionHold", "stored", HOLD, dry_run=False)
    try:
        with pytest.raises(RefusedError, match="create another RetentionHold"):
            api.update(body, {**HOLD, field: value})
    finally:
        api.delete(body)
