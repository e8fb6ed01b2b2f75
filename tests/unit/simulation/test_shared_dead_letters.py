"""A dead-letter topic that also has the records of other groups or topics."""

import json
import re

import pytest

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.episodes import run_replay
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from sluice.engine.runtime import dead_letter_headers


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


def add_group(simulation, team, topic=None):
    letters = {"topic": team.letters, "format": "Spring"}
    spec = {"clusterRef": CLUSTER_REF, "topics": [topic or team.name], "deadLetters": letters}
    simulation.apply("ConsumerGroup", "shop", "shipping", spec)
    simulation.wait(20)


def run_for(simulation, group, verb, *flags):
    flags += {"redrive": ("--accept-reordering", "--yes"), "dismiss": ("--yes",)}.get(verb, ())
    result = simulation.command("group", verb, group, *flags, "-n", "shop", ctrl_c=120)
    simulation.wait(20)
    return result


def count_waiting(simulation, group):
    return int(re.search(r"(\d+) records? \w+ waiting", run_for(simulation, group, "show").stdout)[1])


def fail_in_group(simulation, team, group, value, *, kind="Spring", origin="orders"):
    """Write a dead letter with the key ``k``, whose headers name its group."""
    (record,) = simulation.kafka.produce(origin, 0, NewRecord(b"k", value))
    key, value, headers, _ = write_dead_letter(kind, origin, 0, record)
    named = (*headers, ("kafka_dlt-original-consumer-group", group.encode()))
    simulation.kafka.produce(team.letters, 0, NewRecord(key, value, named))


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


@pytest.mark.parametrize("verb", ["redrive", "dismiss"])
def test_the_dead_letters_of_another_origin_go_on_waiting_for_their_group(simulation, team, verb):
    add_group(simulation, team, team.other_topic)
    refunds = team.fail(3, team.other_topic)
    orders = [*team.failed.keys() - refunds, *team.fail(2)]

    first = run_for(simulation, "orders", verb)

    assert first.exit_code == 0, first.output
    assert count_waiting(simulation, "orders") == 0
    assert count_waiting(simulation, "shipping") >= 3

    second = run_for(simulation, "shipping", "redrive")

    assert second.exit_code == 0, second.output
    assert "6 dead letters of other groups weren't sent" in " ".join(second.output.split())
    assert team.count_sent() == dict.fromkeys(refunds + (orders if verb == "redrive" else []), 1)
    assert count_waiting(simulation, "shipping") == 0


@pytest.mark.parametrize("verb", ["redrive", "dismiss"])
def test_a_group_without_dead_letters_stops_counting_those_that_their_group_has_taken(simulation, team, verb):
    add_group(simulation, team, team.other_topic)

    run_for(simulation, "orders", verb)

    assert count_waiting(simulation, "shipping") == 0


@pytest.mark.parametrize("verb", ["redrive", "dismiss"])
def test_dead_letters_that_may_be_another_groups_are_taken_only_if_that_is_accepted(simulation, team, verb):
    add_group(simulation, team)

    refused = run_for(simulation, "orders", verb)

    assert refused.exit_code == 1
    assert "may belong to group shipping" in " ".join(refused.output.split())
    assert "--accept SharedDeadLetters" in " ".join(refused.output.split())
    assert count_waiting(simulation, "orders") == 4

    accepted = run_for(simulation, "orders", verb, "--accept", "SharedDeadLetters")

    assert accepted.exit_code == 0, accepted.output
    assert count_waiting(simulation, "orders") == 0
    assert count_waiting(simulation, "shipping") == 0


def test_a_chosen_dead_letter_of_a_common_origin_is_given_up_for_both_groups(simulation, team):
    add_group(simulation, team)

    result = run_for(simulation, "orders", "dismiss", "--only", "0:0")

    assert result.exit_code == 0, result.output
    assert count_waiting(simulation, "shipping") == 3


def test_choosing_another_groups_dead_letter_doesnt_give_it_up_for_that_group(simulation, team):
    add_group(simulation, team, team.other_topic)

    run_for(simulation, "shipping", "dismiss", "--only", "0:0")

    assert count_waiting(simulation, "orders") == 4


def test_headers_that_name_the_group_separate_the_dead_letters_of_one_origin(simulation, team):
    run_for(simulation, "orders", "dismiss")
    add_group(simulation, team)
    for group in ("orders", "shipping", "orders"):
        fail_in_group(simulation, team, group, group.encode())

    first = run_for(simulation, "orders", "redrive")

    assert first.exit_code == 0, first.output
    assert team.count_sent() == {b"orders": 2}

    fail_in_group(simulation, team, "orders", b"later")
    run_for(simulation, "orders", "redrive")
    second = run_for(simulation, "shipping", "redrive")

    assert second.exit_code == 0, second.output
    assert team.count_sent() == {b"orders": 2, b"later": 1, b"shipping": 1}


def test_another_groups_later_dead_letter_of_a_key_doesnt_take_the_place_of_ones_own(simulation, team):
    run_for(simulation, "orders", "dismiss")
    add_group(simulation, team)
    for group in ("orders", "shipping"):
        fail_in_group(simulation, team, group, group.encode())
    spec = team.build_redrive() | {"source": {"deadLettersOf": "orders"}, "select": {"latestPerKey": True}}

    run_replay(simulation, "latest", spec)

    assert team.count_sent() == {b"orders": 1}


def test_another_groups_dead_letters_in_another_format_dont_stop_a_redrive(simulation, team):
    add_group(simulation, team, team.other_topic)
    fail_in_group(simulation, team, "shipping", b"refund", kind="Connect", origin=team.other_topic)

    result = run_for(simulation, "orders", "redrive")

    assert result.exit_code == 0, result.output
    assert count_waiting(simulation, "shipping") >= 1


def test_failure_headers_that_another_format_has_inherited_dont_make_a_dead_letter_ones_own(simulation, team):
    run_for(simulation, "orders", "dismiss")
    add_group(simulation, team, team.other_topic)
    (record,) = simulation.kafka.produce(team.other_topic, 0, NewRecord(b"k", b"refund"))
    _, _, inherited, _ = write_dead_letter("Spring", team.name, 0, record)
    key, value, headers, _ = write_dead_letter("Connect", team.other_topic, 0, record)
    simulation.kafka.produce(team.letters, 0, NewRecord(key, value, (*inherited, *headers)))

    result = run_for(simulation, "orders", "redrive")

    assert "1 dead letter of other groups wasn't sent" in " ".join(result.output.split())
    assert count_waiting(simulation, "shipping") == 1


def test_a_dismissal_leaves_the_dead_letters_of_an_unlisted_topic_to_the_other_groups(simulation, team):
    add_group(simulation, team, "parcels")
    run_for(simulation, "orders", "dismiss")
    unlisted = team.fail(2, team.other_topic)

    run_for(simulation, "orders", "dismiss")
    run_for(simulation, "shipping", "redrive", "--topic", team.other_topic)

    assert team.count_sent() == dict.fromkeys(unlisted, 1)


def share_orders_with_shipping(simulation, team):
    """Leave one dead letter of each group waiting."""
    run_for(simulation, "orders", "dismiss")
    add_group(simulation, team)
    for group in ("shipping", "orders"):
        fail_in_group(simulation, team, group, group.encode())


def delete_shipping(simulation):
    simulation.delete(Key("ConsumerGroup", "shop", "shipping"))
    simulation.wait(20)


@pytest.mark.parametrize(("verb", "sent"), [("redrive", {b"shipping": 1}), ("dismiss", {})])
def test_what_a_deleted_group_has_sent_or_given_up_isnt_sent_for_the_remaining_one(simulation, team, verb, sent):
    share_orders_with_shipping(simulation, team)
    run_for(simulation, "shipping", verb)
    delete_shipping(simulation)

    result = run_for(simulation, "orders", "redrive")

    assert result.exit_code == 0, result.output
    assert team.count_sent() == {b"orders": 1, **sent}


def test_a_group_that_takes_over_a_topic_doesnt_send_again_what_the_earlier_reader_has_sent(simulation, team):
    add_group(simulation, team, team.other_topic)
    refunds = team.fail(2, team.other_topic)
    run_for(simulation, "shipping", "redrive")
    add_group(simulation, team, "parcels")

    result = run_for(simulation, "orders", "redrive", "--topic", team.name, "--topic", team.other_topic)

    assert "even if another group has already sent them" in " ".join(result.output.split())
    assert team.count_sent() == dict.fromkeys(refunds, 1)


def test_a_groups_dead_letters_still_wait_after_its_object_was_away_during_a_redrive(simulation, team):
    share_orders_with_shipping(simulation, team)
    run_for(simulation, "orders", "redrive")
    delete_shipping(simulation)
    fail_in_group(simulation, team, "orders", b"later")
    run_for(simulation, "orders", "redrive")
    add_group(simulation, team)

    run_for(simulation, "shipping", "redrive")

    assert team.count_sent() == {b"orders": 1, b"later": 1, b"shipping": 1}


def test_a_worker_stops_at_an_unclear_dead_letter_that_planning_hasnt_read(simulation, team, monkeypatch):
    monkeypatch.setattr(dead_letter_headers, "_MOST_FETCHES", 0)
    add_group(simulation, team)

    result = run_for(simulation, "orders", "redrive")

    assert result.exit_code == 1
    assert "it may belong to another group" in " ".join(result.output.split())
    assert team.count_sent() == {}


def test_a_redrive_of_two_groups_origins_that_names_no_group_is_refused(simulation, team):
    add_group(simulation, team, team.other_topic)
    spec = team.build_redrive(topics=[{"origin": team.name}, {"origin": team.other_topic}])

    run_replay(simulation, "both", spec, ends_as="Refused")

    assert team.count_sent() == {}


@pytest.mark.parametrize(
    ("verb", "advice"),
    [("redrive", "replay create NAME --dead-letters-of GROUP --text VALUE"), ("dismiss", "search TOPIC --text VALUE")],
)
def test_a_filter_on_a_group_command_is_answered_with_the_command_that_has_it(team, verb, advice):
    result = team.run(verb, "--text", "lamp")
    assert result.exit_code == 2
    assert advice in " ".join(result.output.split())
    assert "--context" not in result.output


def test_group_show_says_why_it_may_count_too_many_while_another_group_has_the_same_dead_letter_topic(simulation, team):
    add_group(simulation, team)
    assert "orders-dlq is also the dead-letter topic of group shipping" in " ".join(team.run("show").stdout.split())
    simulation.delete(Key("ConsumerGroup", "shop", "shipping"))
    simulation.wait(20)
    assert "also the dead-letter topic" not in team.run("show").stdout


def test_replay_create_takes_the_cluster_from_the_group_whose_dead_letters_it_sends(simulation, team):
    simulation.apply("MessagingCluster", "shop", "other", {"external": {"bootstrapServers": ["kafka.example:9092"]}})

    result = simulation.command("replay", "create", "again", "--dead-letters-of", "orders", "-o", "json", "-n", "shop")

    assert result.exit_code == 0, result.output
    assert json.loads(result.stdout)["spec"]["clusterRef"] == CLUSTER_REF
