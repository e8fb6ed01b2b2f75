"""The drawing of ``kubectl sluice rebalance --dry-run``."""

import re
from datetime import UTC, datetime
from typing import Any

import pytest

from sluice.cli.cluster_rebalance_report import format_report
from sluice.plan.replicas.rebalance_report import RebalanceReport, ReportedBroker, ReportedLoad

GIB, MIB = 2**30, 2**20
COMMAND = "kubectl sluice rebalance demo --by traffic -n kafka"


def load(size: int) -> ReportedLoad:
    return ReportedLoad(
        stored_bytes=size * GIB,
        disk_used_bytes=size * GIB,
        replicas=30 * size,
        leaders=10 * size,
        produced_bytes_per_second=size * MIB,
        written_bytes_per_second=size * MIB * 3,
    )


def report(*sizes: tuple[int, int], **fields: Any) -> RebalanceReport:
    brokers = [
        ReportedBroker(id=100 + number, disk_bytes=1023 * GIB, before=load(before), after=load(after))
        for number, (before, after) in enumerate(sizes)
    ]
    usual = {
        "by": "traffic",
        "excluded_topics": 0,
        "measured_from": datetime(2026, 3, 14, 9, 55, tzinfo=UTC),
        "measured_until": datetime(2026, 3, 14, 10, tzinfo=UTC),
        "moves": 12,
        "rack_repairs": 2,
        "leader_changes": 1,
        "bytes_to_move": 300 * GIB,
        "topics": [{"name": "orders", "moves": 12, "bytes_to_move": 300 * GIB}],
        "seconds": 6144,
        "bytes_per_second": 50 * MIB,
        "needed_bytes_per_second": 60 * MIB,
        "limits": [],
        "notes": [],
    }
    return RebalanceReport.model_validate({"brokers": brokers, **usual, **fields})


def draw(shown: RebalanceReport) -> str:
    return re.sub(r"\x1b\[\d+m", "", format_report("kafka/demo", shown, COMMAND))


def test_the_bars_show_without_colour_what_remains_what_goes_and_what_comes() -> None:
    text = draw(report((600, 300), (300, 300), (0, 300)))
    rows = [line.split() for line in text.splitlines() if line[:3] in ("100", "101", "102", "max")]
    assert [row[1] for row in rows[:3]] == ["########--------", "########........", "++++++++........"]
    assert rows[0][2:6] == ["600Gi", "(59%)", "300Gi", "(29%)"]
    assert rows[3] == ["max/avg", "2.00", "1.00", "2.00", "1.00"]
    assert "measured for 5m, until 2026-03-14T10:00:00Z" in text
    assert "300Gi, which is 33.3% of all data" in text
    assert "about 1h42m" in text
    assert text.endswith(f"\n  {COMMAND}")


@pytest.mark.parametrize("brokers", [1, 3, 30])
def test_the_widest_figures_fit_into_80_columns(brokers: int) -> None:
    text = (
        draw(report(*[(1023, 1023), (341, 99), (99, 341)] * 10))
        if brokers == 30
        else draw(report(*[(1023, 1023)] * brokers))
    )
    assert max(map(len, text.splitlines())) <= 80
    assert sum(line[:1] == "1" for line in text.splitlines()) == 2 * brokers


def test_an_empty_cluster_has_nothing_to_start() -> None:
    text = draw(report((0, 0), (0, 0), moves=0, leader_changes=0, bytes_to_move=0))
    assert "would change nothing" in text
    assert COMMAND not in text


def test_an_imbalance_that_no_rebalance_can_fix_is_not_called_balanced() -> None:
    text = draw(report((9, 9), (1, 1), moves=0, leader_changes=0, limits=["partition orders-0 can't be split"]))
    assert "Still uneven:  partition orders-0 can't be split" in text
    assert "balanced" not in text


def test_a_throttle_that_is_too_low_is_reported_with_the_value_that_it_needs() -> None:
    assert f"above {60 * MIB} (60Mi)" in draw(report((2, 1), (0, 1), seconds=None))


def test_unknown_traffic_is_not_drawn_as_none() -> None:
    text = draw(report((2, 1), (0, 1), measured_from=None, measured_until=None, notes=["it can't be measured"]))
    assert "LEADER TRAFFIC" not in text
    assert "it can't be measured" in text


def test_a_rebalance_of_the_bytes_points_to_traffic_that_it_leaves_uneven() -> None:
    assert "add --by traffic" in draw(report((9, 8), (1, 2), by="bytes"))
    assert "add --by traffic" not in draw(report((9, 5), (1, 5), by="bytes"))


def test_uneven_traffic_that_is_too_low_to_matter_is_explained() -> None:
    quiet = report((1, 1), (1, 1), moves=0, leader_changes=0)
    assert "ignores differences" not in draw(quiet)
    loads = [load(1).model_copy(update={"produced_bytes_per_second": rate}) for rate in (4500, 1000)]
    brokers = [ReportedBroker(id=100 + at, disk_bytes=GIB, before=same, after=same) for at, same in enumerate(loads)]
    assert "ignores differences in traffic of up to 10Ki" in draw(quiet.model_copy(update={"brokers": brokers}))
