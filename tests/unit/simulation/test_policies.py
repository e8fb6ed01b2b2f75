"""A topic's policy holds for whoever reads or repeats its records. The acts check the promises themselves."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.policies.running_groups import CHANGES


@pytest.mark.parametrize("fate", ["is deleted", "is replaced", "loses its namespace"])
def test_a_replay_goes_on_waiting_for_approvals_when_the_topic_that_asks_for_them_goes(fate):
    with story("policies", 1) as simulation:
        simulation.guarded.copy(policy="the topic asks for two", fate=fate, early=False)
        assert any(one.reason == "Approved" for one in simulation.notices)


def test_records_in_a_deletion_window_of_another_teams_cluster_stay_in_their_region():
    with story("policies", 1) as simulation:
        simulation.guarded.copy(residency="eu", target="anywhere", of_sibling=True, fate="is deleted")
        assert any("spec.former.spec.residency of DeletedTopic kafka/" in one.text for one in simulation.notices)


def test_a_rewind_in_a_deletion_window_needs_the_confirmation_of_repeats():
    with story("policies", 1) as simulation:
        simulation.guarded.rewind(
            policy="nobody asks", to="Earliest", delivery="AtMostOnce", confirmation=False, fate="is deleted"
        )
        assert any(one.reason == "Refused" for one in simulation.notices)


@pytest.mark.parametrize("change", CHANGES)
def test_a_rewind_is_approved_while_its_consumers_run(change):
    with story("policies", 1) as simulation:
        simulation.running.rewind_running_group(to="time", change=change, death=2)
        # The operator may be killed before it publishes the Event about the approval.
        assert any("is approved, so stop the consumers" in one.text for one in simulation.notices)


def test_group_rewind_leads_from_the_question_over_the_approval_to_the_stop():
    with story("policies", 1) as simulation:
        kafka = simulation.kafka
        simulation.clusters.configure(CLUSTER, replayPolicy={"approvals": 1})
        kafka.create_topic("orders", 3, {"retention.ms": "-1"})
        for number in range(3):
            kafka.produce("orders", number, *[b"order"] * 40)
        kafka.join("billing", "orders", "reader")
        kafka.commit("billing", {("orders", 0): 5, ("orders", 2): 37}, member="reader")
        flags = ["billing", "--topic=orders:2", "--to=38", "--only-forward", "--name=skip"]
        flags += ["--cluster=kafka/demo", "-n", "shop"]

        asked = simulation.command("group", "rewind", *flags)
        assert (asked.exit_code, "would skip the record at orders/2:37" in asked.output) == (1, True)
        assert "don't stop them until the plan is approved" in asked.output
        waiting = simulation.command("group", "rewind", *flags, "--yes", ctrl_c=10).output
        assert "consumers can keep running until the Rewind is approved" in waiting
        shown = simulation.command("replay", "plan", "skip", "-n", "shop", user="bob").output
        assert "allows the group to skip only the record at orders/2:37" in shown
        assert simulation.command("replay", "approve", "skip", "-n", "shop", user="bob").exit_code == 0
        watched = simulation.command("replay", "watch", "skip", "-n", "shop", ctrl_c=10).output
        assert "stop the consumers now" in watched
        kafka.leave("billing")
        simulation.wait(5)
        assert kafka.groups["billing"].offsets == {("orders", 0): 5, ("orders", 2): 38}


def test_a_rewind_by_a_number_of_offsets_says_that_its_approval_follows_the_stop():
    with story("policies", 1) as simulation:
        simulation.running.rewind_running_group(to="shift")
        assert any("approval after the consumers have stopped" in one.text for one in simulation.notices)


@pytest.mark.parametrize("protection", ["none", "snapshots", "window"])
def test_a_group_whose_offsets_expire_in_an_at_most_once_topic_neither_repeats_nor_skips(protection):
    with story("policies", 1) as simulation:
        simulation.lost.lose(delivery="AtMostOnce", protection=protection)
        assert not any(change.kind == "offset" and change.after == 5 for change in simulation.kafka.journal)


@pytest.mark.parametrize("protection", ["none", "snapshots"])
def test_a_person_decides_if_going_to_the_end_would_delete_unread_records(protection):
    with story("policies", 1) as simulation:
        simulation.lost.lose(delivery="AtMostOnce", protection=protection, is_kept=True)
        assert any(one.type == "Ready=False" and "doesn't commit an offset" in one.text for one in simulation.notices)


def test_a_warning_and_an_alert_come_a_week_before_max_overlap_cuts_off_a_client():
    with story("access", 1) as simulation:
        simulation.rotations.overlap(unused="2h", overlap="20d", level="cluster", client="stays")
        (warning,) = [one for one in simulation.notices if one.reason == "LoginEnding"]
        (end,) = [one for one in simulation.notices if one.reason == "LoginEnded"]
        assert (round((end.time - warning.time) / 86_400), "most recently by 10.0.0.7" in warning.text) == (7, True)


def test_a_window_keeps_an_until_consumed_by_that_the_operator_had_no_time_to_apply():
    with story("policies", 0) as simulation:
        simulation.lost.lose(delivery="AtMostOnce", protection="window", is_kept=True, death=2)
        group = simulation.kafka.groups.get("reader-of-sms-1")
        assert group is None or not group.offsets
