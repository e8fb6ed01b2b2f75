"""A run of kills can be interrupted and resumed, and its distributions are those of all of them."""

import json
from pathlib import Path

import pytest

from bench.failover.results import (
    KINDS,
    KUBERNETES,
    NODE_LOST,
    PROCESSES,
    RESTARTED,
    RESTARTS,
    UPGRADED,
    Death,
    Noticed,
    Results,
    distribution,
)
from bench.failover.timeline import Timeline


def test_the_99th_of_less_than_a_hundred_is_the_largest() -> None:
    assert distribution([0.2, 0.1, 0.4, 0.3]) == {"p50": 0.2, "p95": 0.4, "p99": 0.4, "max": 0.4, "n": 4}
    assert distribution([float(value) for value in range(1, 201)])["p99"] == 198.0


def test_a_run_goes_on_where_it_was_interrupted(tmp_path: Path) -> None:
    file = tmp_path / "failover.json"
    first = Results(file)
    for number, kind in enumerate(KINDS[:3]):
        assert first.next_kind(1) == kind
        first.add(kind, Death(number, 2.0, 3.0, java_client=1.0))
    resumed = Results(file)
    resumed.load()
    assert resumed.next_kind(1) == KINDS[3]
    resumed.add(KINDS[3], Death(20.0, 22.0, 23.0, java_client=21.0))
    assert resumed.next_kind(1) is None
    kept = json.loads(file.read_text())
    assert kept["figures"]["kills"] == 4
    assert kept["figures"]["controller_kill_vs_kafka_default"] == 11.0
    assert kept["distributions"]["controller killed, Kafka alone"]["java_client"]["max"] == 21.0
    assert len(kept["machine"]["load"]) == 4


def test_most_kills_are_of_the_kinds_whose_worst_is_promised_and_the_others_are_among_them(tmp_path: Path) -> None:
    results, order = Results(tmp_path / "failover.json"), []
    while (kind := results.next_kind(10)) is not None:
        results.add(kind, Death(1.0, 1.0, 1.0))
        order.append(kind)
    assert [order.count(kind) for kind in KINDS] == [10, 2, 10, 2]
    assert set(order[:12]) == set(order[12:]) == set(KINDS)


def test_kills_with_clients_that_were_configured_otherwise_are_left_out_when_a_run_goes_on(tmp_path: Path) -> None:
    file = tmp_path / "failover.json"
    first = Results(file)
    assert first.go_on_with("before") == 0
    first.add(KINDS[0], Death(9.0, 9.0, 9.0))
    resumed = Results(file)
    resumed.load()
    assert resumed.go_on_with("before") == 0
    resumed.add(KINDS[0], Death(9.0, 9.0, 9.0))
    resumed = Results(file)
    resumed.load()
    assert resumed.go_on_with("since") == 2
    resumed.add(KINDS[0], Death(1.0, 1.0, 1.0))
    assert resumed.figures()["leader_kill_p99_s"] == 1.0
    assert len(json.loads(file.read_text())["machine"]["load"]) == 1


def test_what_was_measured_otherwise_is_not_mixed_in(tmp_path: Path) -> None:
    file = tmp_path / "failover.json"
    Results(file).add(KINDS[0], Death(1.0, 1.0, 1.0, 1.0))
    kept = json.loads(file.read_text())
    kept["versions"]["kafka"] = "0.11"
    file.write_text(json.dumps(kept))
    with pytest.raises(SystemExit, match="run without --resume"):
        Results(file).load()


def test_what_is_measured_alone_leaves_the_other_part_as_it_was(tmp_path: Path) -> None:
    file = tmp_path / "failover.json"
    Results(file).add(KINDS[0], Death(0.1, 0.3, 0.4, java_tuned_client=0.2))
    on_kubernetes = Results(file)
    on_kubernetes.load([PROCESSES])
    on_kubernetes.notice(RESTARTED, Noticed([0.2, 0.4], []))
    on_kubernetes.notice(RESTARTED, Noticed([0.3], []))
    on_kubernetes.notice(UPGRADED, Noticed([0.1], ["refused"]))
    figures = json.loads(file.read_text())["figures"]
    assert (figures["leader_kill_p99_s"], figures["leader_kill_java_tuned_p99_s"]) == (0.3, 0.2)
    assert "leader_kill_java_p99_s" not in figures
    assert (figures["planned_restart_p99_s"], figures["upgrade_client_errors"]) == (0.4, 1)
    machines = Results(file)
    machines.load([PROCESSES, RESTARTS, KUBERNETES])
    machines.notice(NODE_LOST, Noticed([9.5], []))
    assert machines.figures() == figures | {"node_lost_p99_s": 9.5}


def test_a_timeline_shows_the_slowest_write_by_when_it_was_handed_over() -> None:
    timeline = Timeline(100.0, [(100.05, 0.01), (103.0, 2.95), (103.05, 0.5)])
    assert timeline.slowest() == ([0.0, pytest.approx(2.5)], [2.95, 0.5])
