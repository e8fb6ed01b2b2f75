"""``group dismiss --only``: the chosen dead letters are given up, and all others continue to wait."""

import re
import shlex
from datetime import UTC, datetime

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.episodes import apply_topic, run_replay
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import parse
from sluice.cli.replay.audit_and_report import entry_of
from sluice.engine.runtime.restores import RestoreLookup
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import error_from_code
from sluice.plan.replay.description.replay import describe_replay
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.simulation.dismissals import JOB, count_waiting, list_facts

TOPIC_AUTHORIZATION_FAILED = 29
ENDS = [{"partition": 0, "offset": 0}, {"partition": 0, "offset": 2}]
"""The first and the last dead letter of partition 0, whose values are 0 and 4."""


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


def choose(positions):
    return {"mode": "Dismiss", "source": {"deadLettersOf": "orders", "positions": positions}}


def send_the_rest(team):
    result = team.run("redrive", "--accept-reordering", "--yes")
    assert result.exit_code == 0, result.output
    return sorted(int(value) for value in team.count_sent().elements())


def test_only_the_chosen_dead_letters_are_given_up_and_every_report_has_their_number(simulation, team):
    team.fail(4)
    result = team.run("dismiss", "--only", "0:1,0:3-4", "--only", "orders-dlq/1:2", "--yes", "--name", "hopeless")
    assert result.exit_code == 0, result.output
    assert "up to 4 dead letters were given up" in result.stdout
    assert count_waiting(simulation) == 6

    description = describe_replay(parse(simulation.get(JOB)))
    facts = {fact.label: fact.text for fact in description.facts}
    assert facts["Positions"] == "0:1, 0:3-4, 1:2"
    assert facts["Size"].startswith("at most 4 records")
    column = description.table.headings.index("Offsets")
    assert [row[column] for row in description.table.rows] == ["3", "1"]
    planned, _, completed = list_facts(simulation)
    assert "orders-dlq: 4 offsets" in entry_of(planned).text
    assert "0:1, 0:3-4, 1:2" in [fact.text for fact in entry_of(planned).plan]
    assert "up to 4 dead letters" in completed["message"]
    assert "Handled by:    ReplayJob shop/hopeless, which gave up at most 4 dead letters" in team.run("show").stdout
    assert re.search(r"Completed +at most 4 ", simulation.command("replay", "list", "-n", "shop").stdout)
    plan = team.run("redrive", "--accept-reordering", "--dry-run").stdout
    assert "all records in the range, except at 4 offsets that the plan leaves out" in " ".join(plan.split())
    assert send_the_rest(team) == [0, 1, 3, 4, 7, 9]


def test_giving_up_the_rest_counts_only_what_still_waits(simulation, team):
    run_replay(simulation, "middle", choose([{"partition": 0, "offset": 1}, {"partition": 1, "offset": 1}]))
    assert "up to 2 dead letters were given up" in team.run("dismiss", "--through", "0:2", "--yes").stdout
    assert "up to 2 dead letters were given up" in team.run("dismiss", "--yes", "--name", "rest").stdout
    assert count_waiting(simulation) == 0


def fail_in_transactions(simulation, team, count):
    """Each dead letter in partition 0 is followed by the marker of its own transaction."""
    kafka = simulation.kafka
    for _ in range(count):
        transaction = kafka.begin("streams")
        kafka.produce(team.letters, 0, NewRecord(b"key", b"value"), transaction=transaction)
        kafka.commit(transaction)


def test_nothing_waits_or_is_lost_after_all_dead_letters_of_transactions_were_chosen(simulation, team):
    team.run("dismiss", "--yes", "--name", "earlier")
    fail_in_transactions(simulation, team, 3)
    assert "up to 2 dead letters were given up" in team.run("dismiss", "--only", "0:3,0:7", "--yes").stdout
    assert count_waiting(simulation) == 2, "the dead letter at 0:5, and its marker"
    run_replay(simulation, "last", choose([{"partition": 0, "offset": 5}]))
    assert count_waiting(simulation) == 0
    simulation.kafka.delete_records(team.letters, 0, 9)
    simulation.wait(20)
    assert simulation.get_condition(team.key, "DeadLettersWithinLimit")["status"] == "True"


def test_a_dismissal_that_may_not_read_the_topic_still_gives_up_the_chosen_dead_letters(simulation, team, monkeypatch):
    async def refuse(*_):
        raise error_from_code(TOPIC_AUTHORIZATION_FAILED, "records")

    with monkeypatch.context() as patch:
        patch.setattr(KafkaAdmin, "read_at", refuse)
        run_replay(simulation, "hopeless", choose(ENDS))
    assert count_waiting(simulation) == 4


def test_positions_that_no_longer_wait_are_left_out_and_reported(simulation, team):
    run_replay(simulation, "first", choose([{"partition": 0, "offset": 1}]))
    result = team.run("dismiss", "--only", "0:0-2", "--yes")
    assert result.exit_code == 0, result.output
    said = " ".join(result.output.split())
    assert "no dead letter is waiting at 0:1" in said
    assert "up to 2 dead letters were given up. Nothing was deleted from orders-dlq. At 1 other position," in said
    assert "no longer waiting" in team.run("dismiss", "--only", "0:2", "--yes").stdout
    assert count_waiting(simulation) == 3


@pytest.mark.parametrize(
    ("flags", "code", "said"),
    [
        (("--only", "0:1"), 1, "To give up at most 1 dead letter, add --yes"),
        (("--only", "", "--yes"), 2, "the list is empty"),
        (("--only", "0:1", "--through", "1:1", "--yes"), 2, "set only one of --only and --through"),
        (("--only", "0:1-30", "--yes"), 1, "orders-dlq has no dead letter at 0:30"),
        (("--only", "2:0", "--yes"), 1, "there is no partition 2"),
        (("--only", ",".join(f"0:{2 * n}" for n in range(1001)), "--yes"), 2, "divide them among several commands"),
    ],
    ids=["unconfirmed", "empty", "both", "beyond the end", "no partition", "too many"],
)
def test_nothing_is_given_up_by_a_slip(simulation, team, flags, code, said):
    result = team.run("dismiss", *flags)
    assert (result.exit_code, count_waiting(simulation)) == (code, 6), result.output
    assert said in " ".join(result.output.split())
    assert not simulation.kubernetes.peek_all("ReplayJob")


def list_inspected(output):
    """The positions that the printed commands show."""
    positions = set()
    for command in re.findall(r"kubectl sluice topic tail .*", output):
        words = shlex.split(command)
        start, end = (int(words[words.index(flag) + 1].removeprefix("offset:")) for flag in ("--from", "--to"))
        positions |= {
            f"{number}:{offset}" for number in re.findall(r"-p (\d+)", command) for offset in range(start, end)
        }
    return sorted(positions)


def test_the_commands_to_inspect_show_exactly_what_would_be_given_up(team):
    assert list_inspected(team.run("dismiss", "--through", "0:1", "--dry-run").output) == ["0:0", "0:1"]
    assert list_inspected(team.run("dismiss", "--only", "0:0 0:2 1:2", "--dry-run").output) == ["0:0", "0:2", "1:2"]


def test_many_scattered_dead_letters_get_one_command_that_admits_to_show_more(team):
    team.fail(34)
    output = team.run("dismiss", "--only", ",".join(f"0:{2 * n}" for n in range(10)), "--dry-run").output
    assert output.count("topic tail") == 1
    assert "also includes up to 9 records between them" in output


def test_a_dismissal_that_awaits_approval_delays_only_what_includes_its_dead_letters(simulation, team):
    apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
    first = simulation.workers.create("hopeless", choose(ENDS))
    simulation.wait(5)
    between = simulation.workers.create("between", choose([{"partition": 0, "offset": 1}]))
    again = simulation.workers.create("again", choose(ENDS[:1]))
    assert count_waiting(simulation) == 6
    assert (first.phase, between.phase, "plan" in again.status) == ("AwaitingApproval", "AwaitingApproval", False)
    assert "at most 2 records" in simulation.command("replay", "plan", "hopeless", "-n", "shop").stdout
    assert simulation.command("replay", "approve", "hopeless", "-n", "shop", user="ada").exit_code == 0
    assert count_waiting(simulation) == 4


def test_positions_from_before_a_restore_are_refused_even_at_offset_zero(simulation, team, monkeypatch):
    restored_at = datetime.fromtimestamp(simulation.now + 30, UTC)

    async def read_restore(*_):
        return RestoredTopics({"previous": simulation.kafka.topics[team.letters].id}, restored_at, is_complete=True)

    monkeypatch.setattr(RestoreLookup, "read", read_restore)
    assert "restored from an archive" in run_replay(simulation, "old", choose(ENDS[:1]), ends_as="Refused").message
    simulation.wait(60)
    run_replay(simulation, "new", choose(ENDS[:1]))
    assert count_waiting(simulation) == 5


def test_positions_from_before_a_restore_are_refused_when_their_manifest_is_applied_again(
    simulation, team, monkeypatch
):
    apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
    first = simulation.workers.create("hopeless", choose(ENDS))
    simulation.wait(5)
    assert first.phase == "AwaitingApproval"
    simulation.delete(first.key)
    simulation.wait(5)
    restored_at = datetime.fromtimestamp(simulation.now, UTC)

    async def read_restore(*_):
        return RestoredTopics({"previous": simulation.kafka.topics[team.letters].id}, restored_at, is_complete=True)

    monkeypatch.setattr(RestoreLookup, "read", read_restore)
    apply_topic(simulation, "orders", {"partitions": 2})
    simulation.wait(60)
    refused = run_replay(simulation, "hopeless", choose(ENDS), ends_as="Refused")
    assert "in a ReplayJob with a different name" in refused.message
    assert count_waiting(simulation) == 6
    run_replay(simulation, "looked-up-again", choose(ENDS))
    assert count_waiting(simulation) == 4


def test_the_operator_may_die_after_any_write_of_a_chosen_dismissal(simulation, team):
    for writes in range(1, 9):
        newest = [team.failed[value] for value in team.fail(6) if team.failed[value][0] == 0]
        positions = [{"partition": 0, "offset": offset} for _, offset in (newest[0], newest[-1])]
        run_replay(simulation, f"hopeless-{writes}", choose(positions), dies_after=writes)
        assert count_waiting(simulation) == 6 + 4 * writes


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"range": {"from": {"at": "Waiting"}}}, "can't be combined with source.range"),
        ({"range": {"partitions": [1]}}, "can't be combined with source.range"),
        ({"positions": [{"partition": 0, "offset": 2, "lastOffset": 1}]}, "lastOffset is below its offset"),
    ],
)
def test_positions_that_are_ambiguous_are_rejected(simulation, team, change, said):
    source = choose(ENDS)["source"] | change
    assert simulation.apply(*JOB, {"clusterRef": CLUSTER_REF, "mode": "Dismiss", "source": source}) is None
    assert said in simulation.notices[-1].text


def test_a_redrive_doesnt_accept_positions_that_it_would_ignore(simulation, team):
    spec = {"clusterRef": CLUSTER_REF, **team.build_redrive(), "source": choose(ENDS)["source"]}
    assert simulation.apply(*JOB, spec) is None
    assert "source.positions works only with mode Dismiss" in simulation.notices[-1].text
