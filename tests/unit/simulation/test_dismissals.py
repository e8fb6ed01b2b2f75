"""``group dismiss``: dead letters that are given up no longer wait, and nothing is sent or deleted."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.episodes import apply_topic, run_replay
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import parse
from sluice.cli import group_dismiss
from sluice.cli.replay.audit_and_report import entry_of
from sluice.plan.replay.description.replay import describe_replay
from tests.unit.simulation.dismissals import JOB, count_waiting, list_facts

ALL_WAITING = {"mode": "Dismiss", "source": {"deadLettersOf": "orders", "range": {"from": {"at": "Waiting"}}}}


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    """Three dead letters wait in each of two partitions."""
    made = Team(simulation, "orders")
    made.apply_group("orders")
    made.fail(6)
    simulation.wait(20)
    return made


def test_dead_letters_that_were_given_up_no_longer_wait_and_are_still_there(simulation, team):
    simulation.edit(team.key, {"deadLetters": {"topic": team.letters, "format": "Spring", "maxRecords": 2}})
    assert count_waiting(simulation) == 6
    assert simulation.get_condition(team.key, "DeadLettersWithinLimit")["status"] == "False"

    result = team.run("dismiss", "--yes", "--name", "hopeless")
    assert result.exit_code == 0, result.output
    assert "up to 6 dead letters were given up" in result.stdout
    assert count_waiting(simulation) == 0
    assert simulation.get_condition(team.key, "DeadLettersWithinLimit")["status"] == "True"
    assert len(list_records(simulation.kafka, team.letters)) == 6
    assert not simulation.kubernetes.peek_all("Job")
    assert "ReplayJob shop/hopeless, which gave up at most 6 dead letters" in team.run("redrive").stdout
    assert "no dead letters are waiting" in team.run("dismiss").stdout

    planned, *others = list_facts(simulation)
    assert [fact["fact"] for fact in others] == ["Started", "Completed"]
    assert "requested a dismissal of dead letters in orders-dlq: 6 offsets" in entry_of(planned).text
    assert "Effect" in [fact.label for fact in entry_of(planned).plan]
    for command in (("plan", "hopeless"), ("report", "hopeless")):
        assert "dismissal of dead letters in orders-dlq" in simulation.command("replay", *command, "-n", "shop").stdout


def test_a_redrive_passes_only_the_dead_letters_through_the_position(team):
    assert team.run("dismiss", "--through", "orders-dlq/1:1", "--yes").exit_code == 0
    assert team.run("redrive", "--accept-reordering").exit_code == 0
    assert sorted(team.count_sent()) == [b"0", b"2", b"4", b"5"]


def test_dead_letters_that_were_given_up_can_be_sent_after_all(simulation, team):
    team.run("dismiss", "--yes")
    again = {"source": {"topic": team.letters}, "accept": ["CopiedBefore"]}
    attempt = run_replay(simulation, "after-all", team.build_redrive() | again)
    assert (len(team.count_sent()), attempt.status["plan"]["warningCodes"]) == (6, ["CopiedBefore"])


@pytest.mark.parametrize(
    ("flags", "code", "said"),
    [
        ((), 1, "To give up at most 6 dead letters, add --yes"),
        (("--dry-run",), 0, "up to 6 dead letters are waiting"),
        (("--through", "0:1", "--dry-run"), 0, "up to 2 dead letters are waiting in this range of orders-dlq"),
        (("-o", "yaml"), 0, "mode: Dismiss"),
        (("--through", "41", "--yes"), 2, "use PARTITION:OFFSET"),
        (("--through", "orders/0:1", "--yes"), 2, "use the position of the dead letter in orders-dlq"),
        (("--through", "0:3", "--yes"), 1, "orders-dlq has no dead letter at 0:3"),
        (("--through", "2:0", "--yes"), 1, "there is no partition 2"),
    ],
)
def test_nothing_is_given_up_by_a_slip_a_look_or_a_script_without_confirmation(simulation, team, flags, code, said):
    result = team.run("dismiss", *flags)
    assert (result.exit_code, count_waiting(simulation)) == (code, 6), result.output
    assert said in result.output
    assert not simulation.kubernetes.peek_all("ReplayJob")


@pytest.mark.parametrize(("answer", "left"), [(True, 2), (False, 8)])
def test_dead_letters_that_arrive_while_the_question_is_open_continue_to_wait(
    simulation, team, monkeypatch, answer, left
):
    def think(question, **_):
        assert question == "Give up at most 6 dead letters?"
        team.fail(2)
        return answer

    monkeypatch.setattr(group_dismiss, "is_interactive", lambda: True)
    monkeypatch.setattr(group_dismiss.typer, "confirm", think)
    team.run("dismiss")
    assert count_waiting(simulation) == left


@pytest.mark.parametrize("topic", ["orders", "orders-dlq"])
def test_a_dismissal_needs_the_approvals_of_a_redrive(simulation, team, topic):
    apply_topic(simulation, topic, {"partitions": 2, "replayPolicy": {"approvals": 1}})
    attempt = simulation.workers.create("hopeless", ALL_WAITING)
    assert (count_waiting(simulation), attempt.phase) == (6, "AwaitingApproval")
    result = simulation.command("replay", "approve", "hopeless", "-n", "shop", user="ada")
    assert result.exit_code == 0, result.output
    assert (count_waiting(simulation), attempt.phase) == (0, "Completed")
    assert [fact["by"] for fact in list_facts(simulation) if fact["fact"] == "Approved"] == ["ada"]


def test_deleting_the_group_doesnt_approve_its_dismissal(simulation, team):
    apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
    attempt = simulation.workers.create("hopeless", ALL_WAITING)
    simulation.wait(5)
    simulation.delete(team.key)
    simulation.operator.kill()
    simulation.wait(60)
    assert attempt.phase == "AwaitingApproval"


def test_a_dismissal_isnt_planned_without_its_group(simulation, team):
    apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
    rival = simulation.workers.create("rival", team.build_redrive())
    simulation.wait(5)
    attempt = simulation.workers.create("hopeless", ALL_WAITING)
    simulation.wait(5)
    simulation.delete(team.key)
    assert simulation.workers.remove(rival)
    simulation.wait(60)
    assert "plan" not in attempt.status
    team.apply_group("orders")
    simulation.wait(60)
    assert attempt.phase == "AwaitingApproval"


def test_a_dismissal_still_counts_when_the_positions_of_the_redrive_before_it_have_expired(simulation, team):
    team.fail(24)
    slow = simulation.workers.create("slow", team.build_redrive() | {"pace": {"recordsPerSecond": 1}})
    simulation.wait(10)
    simulation.kubernetes.delete(*slow.key, force=True)
    simulation.wait(20)
    assert 0 < len(team.count_sent()) < 30
    assert team.run("dismiss", "--yes").exit_code == 0
    simulation.skip(8 * 86_400, looks=1)
    assert count_waiting(simulation) == 0
    assert "no dead letters are waiting" in team.run("redrive", "--accept-reordering").stdout


def test_a_cancelled_dismissal_gives_up_nothing_even_if_it_is_applied_again(simulation, team):
    apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
    attempt = simulation.workers.create("hopeless", ALL_WAITING)
    simulation.wait(5)
    assert "is a dismissal" in simulation.command("replay", "undo", "hopeless", "-n", "shop").output
    assert "will continue to wait" in simulation.command("replay", "cancel", "hopeless", "-n", "shop").stdout
    simulation.wait(5)
    assert attempt.phase == "Cancelled"
    assert simulation.workers.remove(attempt)
    run_replay(simulation, "hopeless", ALL_WAITING, ends_as="Cancelled")
    assert count_waiting(simulation) == 6


def test_a_dismissal_that_is_applied_again_leaves_newer_dead_letters_waiting(simulation, team):
    assert simulation.workers.remove(run_replay(simulation, "hopeless", ALL_WAITING))
    team.fail(2)
    run_replay(simulation, "hopeless", ALL_WAITING, ends_as="AlreadyCompleted")
    assert count_waiting(simulation) == 2


def test_a_dismissal_waits_for_a_redrive_that_has_the_same_dead_letters(simulation, team):
    slow = simulation.workers.create("slow", team.build_redrive() | {"pace": {"recordsPerSecond": 1}})
    simulation.wait(1)
    simulation.command("replay", "suspend", slow.key.name, "-n", "shop")
    result = team.run("dismiss", "--yes")
    assert result.exit_code == 1
    assert "ReplayJob shop/slow already has some of the waiting dead letters" in result.output


@pytest.mark.parametrize("bounds", [{}, {"from": {"at": "Waiting"}, "to": {"ago": "1h"}}], ids=["start", "end"])
def test_a_dismissal_of_a_range_that_may_have_gaps_is_refused(simulation, team, bounds):
    spec = {"mode": "Dismiss", "source": {"deadLettersOf": team.name, "range": bounds}}
    assert (
        "from the first waiting one up to an offset" in run_replay(simulation, "gaps", spec, ends_as="Refused").message
    )


def test_a_dismissal_accepts_no_field_that_it_would_ignore(simulation, team):
    spec = {"clusterRef": CLUSTER_REF, **ALL_WAITING, "select": {"key": {"exact": [team.name]}}}
    assert simulation.apply(*JOB, spec) is None
    assert "mode Dismiss needs source.deadLettersOf" in simulation.notices[-1].text


def test_the_operator_may_die_after_any_write_of_a_dismissal(simulation, team):
    for writes in range(1, 12):
        attempt = run_replay(simulation, "hopeless", ALL_WAITING | {"runId": str(writes)}, dies_after=writes)
        assert count_waiting(simulation) == 0
        of_run = [fact["fact"] for fact in list_facts(simulation) if fact["uid"] == attempt.uid]
        assert of_run == ["Planned", "Started", "Completed"]
        assert simulation.workers.remove(attempt)
        team.fail(1)


def test_another_range_or_topic_has_another_hash_and_another_description(simulation, team):
    apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
    seen = set()
    for number in range(3):
        if number == 2:
            simulation.kafka.delete_topic(team.letters)
            simulation.kafka.create_topic(team.letters, 2)
            team.fail(6)
        team.fail(1)
        attempt = simulation.workers.create(f"look-{number}", ALL_WAITING)
        simulation.wait(5)
        assert attempt.phase == "AwaitingApproval"
        description = describe_replay(parse(simulation.get(attempt.key)))
        seen |= {description.plan_hash, (description.facts, description.table)}
        assert simulation.workers.remove(attempt)
    assert len(seen) == 6
