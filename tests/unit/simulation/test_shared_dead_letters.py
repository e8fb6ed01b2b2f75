"""A dead-letter topic that also has the records of other groups or topics."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    made = Team(simulation, "orders")
    made.apply_group("orders")
    made.fail(4)
    simulation.wait(20)
    return made


def add_group(simulation, team):
    spec = {"clusterRef": CLUSTER_REF, "topics": [team.name], "deadLetters": {"topic": team.letters}}
    simulation.apply("ConsumerGroup", "shop", "shipping", spec)
    simulation.wait(20)


def test_the_flag_that_a_failed_redrive_advises_sends_the_rest_exactly_once(simulation, team):
    team.abandoned.update(team.fail(1, team.other_topic))
    team.fail(4)
    failed = team.run("redrive", "--accept-reordering", "--yes")
    assert failed.exit_code == 1
    assert "kubectl sluice group redrive --skip-unroutable" in " ".join(failed.output.split())

    simulation.wait(20)
    result = team.run("redrive", "--accept-reordering", "--yes", "--skip-unroutable")
    assert result.exit_code == 3, result.output
    assert team.list_waiting() == []
    assert list(team.count_sent().values()) == [1] * 8


@pytest.mark.parametrize(
    ("flags", "code", "said"),
    [
        (("--dead-letters-of", "orders"), 0, "onUnroutable: Skip"),
        (("--source", "orders", "--target", "copy"), 1, "works only with --dead-letters-of or --redrive"),
    ],
)
def test_replay_create_skips_unroutable_records_only_in_a_redrive(simulation, team, flags, code, said):
    result = simulation.command("replay", "create", "again", *flags, "--skip-unroutable", "-o", "yaml", "-n", "shop")
    assert (result.exit_code, said in result.output) == (code, True), result.output


def test_a_redrive_warns_of_another_group_with_the_same_dead_letter_topic(simulation, team):
    assert "is the dead-letter topic of" not in team.run("redrive", "--accept-reordering", "--dry-run").output
    add_group(simulation, team)
    result = team.run("redrive", "--accept-reordering", "--yes")
    assert result.exit_code == 0, result.output
    assert "orders-dlq is the dead-letter topic of groups orders" in result.output


@pytest.mark.parametrize(
    ("verb", "advice"),
    [("redrive", "replay create NAME --dead-letters-of GROUP --text VALUE"), ("dismiss", "search TOPIC --text VALUE")],
)
def test_a_filter_on_a_group_command_is_answered_with_the_command_that_has_it(team, verb, advice):
    result = team.run(verb, "--text", "lamp")
    assert result.exit_code == 2
    assert advice in " ".join(result.output.split())
    assert "--context" not in result.output


def test_group_show_warns_while_another_group_has_the_same_dead_letter_topic(simulation, team):
    add_group(simulation, team)
    assert "orders-dlq is also the dead-letter topic of group shipping" in " ".join(team.run("show").stdout.split())
    simulation.delete(Key("ConsumerGroup", "shop", "shipping"))
    simulation.wait(20)
    assert "Warning" not in team.run("show").stdout
