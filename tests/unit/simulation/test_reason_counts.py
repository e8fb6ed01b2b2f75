"""``group show`` prints a number beside each failure reason, but only if that number is right."""

import re

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.engine.runtime import dead_letter_headers


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    """A group in the cluster's own namespace, which may see the reasons."""
    made = Team(simulation, "orders")
    spec = {"clusterRef": CLUSTER_REF, "topics": ["orders"], "deadLetters": {"topic": made.letters, "format": "Spring"}}
    simulation.apply("ConsumerGroup", CLUSTER.namespace, "orders", spec)
    return made


def run(simulation, verb, *flags):
    result = simulation.command("group", verb, "orders", *flags, "-n", CLUSTER.namespace, ctrl_c=120)
    assert result.exit_code == 0, result.output
    return result.stdout


def write(simulation, partition, *reasons, transaction=None):
    records = [NewRecord("k", "v", (("kafka_dlt-exception-fqcn", reason.encode()),)) for reason in reasons]
    simulation.kafka.produce("orders-dlq", partition, *records, transaction=transaction)


def read_reasons(simulation):
    lines = re.search(r"(?m)^Reasons:(.*(?:\n {15}.*)*)", run(simulation, "show"))[1]
    return [line.strip() for line in lines.splitlines()]


def test_the_numbers_cover_all_waiting_dead_letters_and_no_others(simulation, team, monkeypatch):
    monkeypatch.setattr(dead_letter_headers, "_FETCH_BYTES", 1)
    for _ in range(3):
        write(simulation, 0, *["NoStock"] * 50, "Garbage")
    write(simulation, 1, "BadCard", "Garbage")
    assert read_reasons(simulation) == ["150  NoStock", "4  Garbage", "1  BadCard"]
    run(simulation, "dismiss", "--only", "0:50,0:101,1:0", "--yes")
    assert read_reasons(simulation) == ["150  NoStock", "2  Garbage"]


def test_markers_and_aborted_records_dont_count(simulation, team):
    kafka = simulation.kafka
    for reason, end in (("Boom", kafka.commit), ("Undone", kafka.abort), ("Boom", kafka.commit)):
        transaction = kafka.begin("billing")
        write(simulation, 0, reason, transaction=transaction)
        end(transaction)

    shown = run(simulation, "show")

    assert "Dead letters:  2 records are waiting in orders-dlq (2 of them arrived in the last hour)" in shown
    assert read_reasons(simulation) == ["2  Boom"]


def test_rare_reasons_are_counted_together(simulation, team):
    write(simulation, 0, *"AAbcdefg")
    assert read_reasons(simulation) == ["2  A", "1  b", "1  c", "1  d", "1  e", "2  (other reasons)"]


@pytest.mark.parametrize("limit", ["MOST_READ", "_MOST_FETCHES", "_MOST_PASSED"])
def test_without_reading_every_dead_letter_there_are_no_numbers(simulation, team, monkeypatch, limit):
    monkeypatch.setattr(dead_letter_headers, limit, 1)
    write(simulation, 0, "NoStock", "NoStock")
    write(simulation, 1, "BadCard")
    assert read_reasons(simulation) == ["NoStock", "BadCard"]


def test_a_namespace_that_may_not_see_the_reasons_gets_no_numbers_for_them_either(simulation):
    other = Team(simulation, "orders")
    other.apply_group("orders")
    other.fail(2)
    shown = other.run("show").stdout
    assert "up to 2 records are waiting" in shown
    assert "NoStock" not in shown
