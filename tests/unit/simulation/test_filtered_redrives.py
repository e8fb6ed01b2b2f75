"""Dead letters that a filtered Redrive has sent no longer wait, and every number agrees on those that remain."""

import asyncio
import json
from datetime import UTC, datetime

import pytest

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.episodes import run_replay
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from sluice.engine.replay import cleanup
from sluice.plan import offset_ranges
from sluice.plan.replay.position import handled_offsets


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    made = Team(simulation, "orders")
    made.apply_group("orders")
    return made


def fail(simulation, team, causes, origin="orders", minutes=()):
    """Write one dead letter to partition 0 for each character, which is its key. ``minutes`` are their ages."""
    for number, cause in enumerate(causes):
        value = b"%d" % len(team.failed)
        (record,) = simulation.kafka.produce(origin, 0, NewRecord(cause.encode(), value))
        key, _, headers, _ = write_dead_letter("Spring", origin, 0, record, f"shop.Cause{cause.upper()}")
        time_ms = int(simulation.now - 60 * minutes[number]) * 1000 if minutes else None
        (letter,) = simulation.kafka.produce(team.letters, 0, NewRecord(key, value, headers, time_ms))
        team.failed[value] = (0, letter.offset)


def select(team, *causes, **redrive):
    return team.build_redrive(**redrive) | {"select": {"key": {"exact": list(causes)}}}


def read_metric(simulation, name="dead_letters", group="orders"):
    simulation.wait(20)
    samples = [sample for family in simulation.operator.parts.metrics.registry.collect() for sample in family.samples]
    named = [sample for sample in samples if sample.name == f"sluice_consumer_group_{name}"]
    (value,) = (sample.value for sample in named if group in sample.labels.values())
    return value


def read_status(simulation, key):
    return simulation.kubernetes.peek(*key)["status"]["deadLetters"]


def read_reasons(simulation, team):
    """On an external cluster, only groups in the cluster's namespace show reasons, so one is there for a moment."""
    watcher = Key("ConsumerGroup", CLUSTER.namespace, "watcher")
    simulation.apply(*watcher, simulation.kubernetes.peek(*team.key)["spec"])
    simulation.wait(20)
    reasons = read_status(simulation, watcher)["reasons"]
    simulation.delete(watcher)
    simulation.wait(20)
    return reasons


def send_the_rest(simulation, team):
    """The count and the next Redrive are about exactly the dead letters that weren't sent."""
    waiting = len(team.list_waiting())
    assert read_metric(simulation) == waiting
    rest = run_replay(simulation, "rest", team.build_redrive())
    plan, progress = rest.status["plan"], rest.status["progress"]
    assert (plan["offsets"], progress["offsetsDone"], progress["records"]) == (waiting, waiting, waiting)
    assert "CopiedBefore" not in plan.get("warningCodes", ())
    assert (team.list_waiting(), set(team.count_sent().values()), read_metric(simulation)) == ([], {1}, 0)
    return rest


def test_after_12_of_14_were_sent_every_number_is_2(simulation, team):
    fail(simulation, team, "aaaabaaaabaaaa", minutes=[200, 9, 9, 9, 70, 300, 9, 9, 9, 30, 9, 9, 9, 9])
    assert read_reasons(simulation, team) == ["shop.CauseA", "shop.CauseB"]
    first = run_replay(simulation, "first", select(team, "a"))
    assert "the replay succeeded: 12 records" in first.words

    assert (read_metric(simulation), read_metric(simulation, "dead_letters_last_hour")) == (2, 2)
    assert read_metric(simulation, "dead_letter_age_seconds") == pytest.approx(70 * 60, abs=180)
    status = read_status(simulation, team.key)
    assert (status["redriven"], status["redrivenRanges"]) == ({"0": 4}, {"0": "5-8,10-13"})
    assert "shop/first, which sent 12 records" in status["redrivenBy"][0]
    assert "2 records are waiting" in team.run("show").stdout
    assert read_reasons(simulation, team) == ["shop.CauseB"]

    preview = run_replay(simulation, "preview", team.build_redrive() | {"dryRun": True}, ends_as="Planned")
    assert preview.status["estimate"]["records"] == 2
    send_the_rest(simulation, team)
    assert "5-8, 10-13" in simulation.command("replay", "plan", "rest", "-n", "shop").stdout
    entries = [json.loads(record.value) for _, record in list_records(simulation.kafka, "sluice-replay-audit")]
    planned = next(entry for entry in entries if (entry["job"], entry["fact"]) == ("shop/rest", "Planned"))
    assert (planned["offsets"], planned["gaps"]) == (2, {"0": "5-8,10-13"})


def test_after_one_urgent_dead_letter_the_next_commands_send_only_the_others(simulation, team):
    fail(simulation, team, "bbabc")
    flags = ("--cluster", f"{CLUSTER.namespace}/{CLUSTER.name}", "--dead-letters-of", "orders", "--accept-reordering")
    for name in ("urgent", "again"):
        result = simulation.command("replay", "create", name, *flags, "--key", "a", "-n", "shop")
        assert result.exit_code == 0, result.output
        simulation.wait(20)
    assert team.count_sent() == {b"2": 1}
    result = team.run("redrive", "--accept-reordering")
    assert (result.exit_code, team.list_waiting(), set(team.count_sent().values())) == (0, [], {1}), result.output


def test_filters_that_overlap_send_nothing_twice(simulation, team):
    fail(simulation, team, "cabcabca")
    run_replay(simulation, "first", select(team, "a"), dies_after=7)
    second = run_replay(simulation, "second", select(team, "a", "b"))
    assert (second.status["plan"]["offsets"], second.status["progress"]["filtered"]) == (5, 3)
    send_the_rest(simulation, team)


def test_a_range_by_time_takes_only_the_dead_letters_of_those_times(simulation, team):
    fail(simulation, team, "aaaaaa", minutes=[90, 20, 80, 10, 70, 5])
    since = datetime.fromtimestamp(simulation.now - 1800, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    source = {"topic": team.letters, "range": {"from": {"time": since}}}
    run_replay(simulation, "recent", team.build_redrive() | {"source": source})
    assert team.list_waiting() == [b"0", b"2", b"4"]
    send_the_rest(simulation, team)


@pytest.mark.parametrize("ending", ["failed", "cancelled", "deleted", "cancelled and deleted"])
def test_a_filtered_redrive_that_stops_in_the_middle_counts_after_its_positions_have_expired(simulation, team, ending):
    fail(simulation, team, "baa" * 15)
    slow = select(team, "a") | {"pace": {"recordsPerSecond": 1}}
    if ending == "failed":
        run_replay(simulation, "slow", slow | {"activeDeadlineSeconds": 10}, ends_as="Failed")
    else:
        attempt = simulation.workers.create("slow", slow)
        simulation.wait(10)
        if ending == "cancelled and deleted":
            simulation.operator.kill()
        if "cancelled" in ending:
            simulation.annotate(attempt.key, {"sluice.dev/cancel": "now"})
        if "deleted" in ending:
            simulation.kubernetes.delete(*attempt.key)
        simulation.wait(40)
    assert 1 < len(team.count_sent()) < 30
    assert read_metric(simulation) == len(team.list_waiting())
    simulation.skip(8 * 86_400, looks=1)
    simulation.operator.kill()
    simulation.wait(30)
    send_the_rest(simulation, team)


def test_a_cancellation_that_has_no_counts_yet_doesnt_take_the_unselected_dead_letters(simulation, team, monkeypatch):
    async def never_record(*_):
        await asyncio.Event().wait()

    fail(simulation, team, "baa" * 15)
    attempt = simulation.workers.create("slow", select(team, "a") | {"pace": {"recordsPerSecond": 1}})
    simulation.wait(10)
    monkeypatch.setattr(cleanup, "_record_deletion", never_record)
    simulation.operator.kill()
    simulation.annotate(attempt.key, {"sluice.dev/cancel": "now"})
    simulation.kubernetes.delete(*attempt.key)
    simulation.wait(40)
    assert team.count_sent()
    assert read_metric(simulation) == len(team.list_waiting())


def test_a_redrive_doesnt_continue_if_another_has_since_sent_one_of_its_dead_letters(simulation, team):
    fail(simulation, team, "a" * 29 + "ba")
    slow = team.build_redrive() | {"pace": {"recordsPerSecond": 1}, "activeDeadlineSeconds": 8}
    assert simulation.workers.remove(run_replay(simulation, "slow", slow, ends_as="Failed"))
    run_replay(simulation, "urgent", select(team, "b"))
    assert "another Redrive has picked up" in run_replay(simulation, "slow", slow, ends_as="Refused").words
    send_the_rest(simulation, team)


def test_retention_that_deletes_sent_dead_letters_loses_only_the_others(simulation, team):
    fail(simulation, team, "baabaa")
    run_replay(simulation, "first", select(team, "a"))
    simulation.wait(20)
    simulation.kafka.delete_records(team.letters, 0, 5)
    assert read_metric(simulation) == 0
    assert read_status(simulation, team.key)["deleted"]["records"] == 2


def test_a_redrive_that_cant_record_more_stops_and_the_next_ones_continue(simulation, team, monkeypatch):
    fail(simulation, team, "ab" * 5)
    monkeypatch.setattr(handled_offsets, "MOST_BYTES", 10)
    for number in (1, 2):
        run_replay(simulation, f"part-{number}", select(team, "a"), ends_as="Failed")
        assert read_metric(simulation) == len(team.list_waiting()) == 10 - 2 * number
    run_replay(simulation, "part-3", select(team, "a"))
    send_the_rest(simulation, team)


def test_a_redrive_records_no_more_than_a_lowered_limit_on_metadata_allows(simulation, team):
    fail(simulation, team, "ab" * 60)
    simulation.kafka.static_config["offset.metadata.max.bytes"] = "200"

    run_replay(simulation, "part-1", select(team, "a"), ends_as="Failed")

    assert 60 < len(team.list_waiting()) < 120
    assert read_metric(simulation) == len(team.list_waiting())

    run_replay(simulation, "part-2", select(team, "a"))

    assert len(team.list_waiting()) == 60
    assert set(team.count_sent().values()) == {1}


def test_a_redrive_leaves_out_its_examples_if_a_lowered_limit_on_metadata_has_no_room_for_them(simulation, team):
    fail(simulation, team, "aaa", origin=team.other_topic)
    fail(simulation, team, "a")
    simulation.kafka.static_config["offset.metadata.max.bytes"] = "100"

    run_replay(simulation, "first", select(team, "a", onUnroutable="Skip"))

    assert len(team.list_waiting()) == 3


def test_the_count_stays_right_if_the_status_has_no_room_for_the_ranges(simulation, team, monkeypatch):
    fail(simulation, team, "cacbc")
    monkeypatch.setattr(offset_ranges, "MOST_RANGES", 1)
    for cause in "ab":
        run_replay(simulation, cause, select(team, cause))
    assert read_metric(simulation) == 3
    status = read_status(simulation, team.key)
    assert (status.get("redrivenRanges"), status["unlistedPartitions"]) == (None, [0])


def test_dead_letters_that_a_filtered_redrive_has_skipped_still_wait_if_it_sent_nothing(simulation, team):
    fail(simulation, team, "b")
    fail(simulation, team, "a", origin=team.other_topic)
    run_replay(simulation, "first", select(team, "a", onUnroutable="Skip"))
    assert read_metric(simulation) == 2


def test_dead_letters_that_two_filters_for_two_origins_have_skipped_still_wait(simulation, team):
    team.apply_group("orders", team.other_topic)
    fail(simulation, team, "ab")
    fail(simulation, team, "ab", origin=team.other_topic)
    run_replay(simulation, "orders", select(team, "a", onUnroutable="Skip"))
    run_replay(simulation, "refunds", select(team, "b", onUnroutable="Skip", topics=[{"origin": team.other_topic}]))
    assert (read_metric(simulation), team.list_waiting()) == (2, [b"1", b"2"])
    assert team.run("redrive", "--accept-reordering", "--yes").exit_code == 0
    assert (team.list_waiting(), set(team.count_sent().values())) == ([], {1})


def test_a_changed_spec_that_continues_a_range_by_time_gives_up_no_dead_letter_of_other_times(simulation, team):
    fail(simulation, team, "a" * 30, minutes=[50, 5, *[50] * 28])
    until = datetime.fromtimestamp(simulation.now - 1800, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    source = {"topic": team.letters, "range": {"from": {"at": "Waiting"}, "to": {"time": until}}}
    slow = team.build_redrive() | {"source": source, "pace": {"recordsPerSecond": 1}, "activeDeadlineSeconds": 10}
    assert simulation.workers.remove(run_replay(simulation, "old", slow, ends_as="Failed"))
    assert b"2" in team.count_sent()
    run_replay(simulation, "old", team.build_redrive(maxReplays=7) | {"source": source})
    assert team.list_waiting() == [b"1"]
    send_the_rest(simulation, team)


def test_a_cancellation_after_the_positions_have_expired_keeps_what_a_failed_redrive_has_sent(simulation, team):
    fail(simulation, team, "baa" * 15)
    slow = select(team, "a") | {"pace": {"recordsPerSecond": 1}, "activeDeadlineSeconds": 10}
    assert simulation.workers.remove(run_replay(simulation, "slow", slow, ends_as="Failed"))
    simulation.skip(8 * 86_400, looks=1)
    simulation.operator.kill()
    again = simulation.workers.create("slow", slow)
    simulation.annotate(again.key, {"sluice.dev/cancel": "now"})
    simulation.wait(40)
    assert again.phase == "Cancelled"
    send_the_rest(simulation, team)
