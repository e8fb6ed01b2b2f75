"""Each test follows a piece of advice about a Redrive, and ends with every dead letter sent back exactly once."""

import re
from collections import Counter

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.workers import ReplayWorkers
from tests.unit.simulation.advice import Reader, wait_until

REDRIVE = "replay create back --cluster kafka/demo --dead-letters-of orders --accept-reordering"


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    made = Team(simulation, "orders")
    made.apply_group("orders")
    made.fail(12)
    return made


@pytest.fixture
def reader(simulation):
    return Reader(simulation)


def expect_each_sent_once(team):
    assert team.count_sent() == Counter(team.failed.keys())


def interrupt_redrive(simulation, team, reader, verb):
    """Suspend or cancel the Redrive ``back`` after it has sent some of the dead letters."""
    reader.run(f"{REDRIVE} --records-per-second 1")
    wait_until(simulation, team.count_sent)
    reader.run(f"replay {verb} back")
    simulation.wait(10)
    assert team.list_waiting()


def test_a_redrive_into_a_topic_in_use_accepts_reordering(simulation, team, reader):
    transaction = simulation.kafka.begin()
    simulation.kafka.produce("orders", 0, NewRecord(b"k", b"live"), transaction=transaction)
    simulation.kafka.commit(transaction)
    assert "topic orders is being written to: try again" in reader.run("group redrive orders", exit_code=1)
    reader.repeat_with("--accept-reordering")
    expect_each_sent_once(team)


def test_a_redrive_with_the_wrong_format_is_repeated_with_the_format_of_the_headers(team, reader):
    told = reader.follow(reader.run(f"{REDRIVE} --redrive Connect"), "replay watch", exit_code=1)
    reader.follow(told, "kubectl delete")
    form = re.search(r"they match the format (\w+)", told)[1]
    (flag,) = re.findall(r"For spec.redrive.format, replay create has the flag (--[a-z-]+)", told)
    reader.follow(reader.run(f"{REDRIVE} {flag} {form}"), "replay watch")
    expect_each_sent_once(team)


def test_after_a_cancelled_redrive_the_remaining_dead_letters_are_sent(simulation, team, reader):
    interrupt_redrive(simulation, team, reader, "cancel")
    reader.follow(reader.run("replay watch back", exit_code=1), "group redrive", add="--accept-reordering")
    expect_each_sent_once(team)


def test_a_redrive_with_yesterdays_name_leads_to_todays_dead_letters(simulation, team, reader):
    reader.follow(reader.run(REDRIVE), "replay watch")
    team.fail(3)
    reader.follow(reader.run(REDRIVE, exit_code=1), "kubectl delete")
    told = reader.follow(reader.run(REDRIVE), "replay watch")
    assert "AlreadyCompleted" in told
    reader.follow(told, "group redrive", add="--accept-reordering")
    expect_each_sent_once(team)


@pytest.mark.parametrize(
    ("preview", "exit_code"),
    [("group redrive orders --accept-reordering", 1), (REDRIVE.replace("back", "look"), 0)],
)
def test_a_preview_leads_immediately_to_the_redrive_that_it_waits_for(simulation, team, reader, preview, exit_code):
    interrupt_redrive(simulation, team, reader, "suspend")
    told = reader.run(f"{preview} --dry-run", exit_code=exit_code, ctrl_c=5)
    told = reader.follow(told, "replay watch", exit_code=130, ctrl_c=3)
    reader.follow(told, "replay resume")
    reader.run("replay watch back")
    expect_each_sent_once(team)


def test_dead_letters_that_were_given_up_are_sent_after_all(team, reader):
    reader.run("group dismiss orders --through 0:2 --name mistake --yes")
    reader.run("group redrive orders --accept-reordering")
    assert len(team.list_waiting()) == 3
    told = reader.run("replay undo mistake", exit_code=1)
    for partition, start, end in re.findall(r"^(\d+) +(\d+) +(\d+) +[1-9]", reader.follow(told, "replay plan"), re.M):
        row = {"NAME": f"after-all-{partition}", "PARTITION": partition, "START": start, "END": end}
        reader.follow(reader.follow(told, "replay create", fill=row, add="--accept-reordering"), "replay watch")
    expect_each_sent_once(team)
