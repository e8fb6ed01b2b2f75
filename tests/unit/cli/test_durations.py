"""Durations as people write them in flags, and as the commands print them."""

from datetime import timedelta

import pytest
import typer

from sluice.api.failover import Failover
from sluice.cli.options import parse_seconds
from sluice.plan.times import format_duration


@pytest.mark.parametrize(("text", "length"), [("600", 600), ("0", 0), ("10m", 600), ("1d1h", 90_000), ("500ms", 1)])
def test_an_option_takes_a_duration_or_seconds(text: str, length: int) -> None:
    assert parse_seconds(text) == length


@pytest.mark.parametrize("text", ["-1", "ten minutes", "1M", ""])
def test_other_text_gets_examples(text: str) -> None:
    with pytest.raises(typer.BadParameter, match="10m"):
        parse_seconds(text)


@pytest.mark.parametrize(("text", "hours"), [("2d", 48), ("1d12h", 36), ("1h30m0s", 1.5)])
def test_the_wait_for_a_broker_can_have_several_units(text: str, hours: float) -> None:
    assert Failover(replace_after=text).patience == timedelta(hours=hours)


@pytest.mark.parametrize(
    ("seconds", "text", "parsed"),
    [
        (-3, "0s", 0),
        (0.9, "0s", 0),
        (59, "59s", 59),
        (90, "1m30s", 90),
        (3605, "1h", 3600),
        (12_030, "3h20m", 12_000),
        (1500 * 86_400 + 3660, "1500d1h", 1500 * 86_400 + 3600),
    ],
)
def test_a_printed_duration_has_two_units_at_most_and_can_be_pasted_into_an_option(
    seconds: float, text: str, parsed: int
) -> None:
    assert format_duration(seconds) == text
    assert parse_seconds(text) == parsed


def test_an_option_refuses_a_point_that_may_separate_thousands() -> None:
    with pytest.raises(typer.BadParameter, match=r"Set 1800s or 1\.8s"):
        parse_seconds("1.800s")
