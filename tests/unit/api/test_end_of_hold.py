"""The moment at which a hold ends."""

from datetime import UTC, datetime

import pytest

from sluice.api.retention_hold import end_of


@pytest.mark.parametrize("until", ["2027-12-31", "2027-12-31T00:00:00Z"], ids=["as written", "after Kustomize"])
def test_a_hold_lasts_for_all_of_its_last_day(until: str) -> None:
    assert end_of(until) == datetime(2028, 1, 1, tzinfo=UTC)
