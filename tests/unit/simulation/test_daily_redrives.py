"""A Redrive each morning, for longer than Kafka keeps positions: no dead letter is sent twice, and the counts agree."""

import asyncio
import itertools
from collections import Counter
from contextlib import aclosing

import pytest

from harness.simulation.history import story
from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.letters.mornings import ENDINGS, Team
from harness.simulation.subjects.replays.episodes import run_replay
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.engine.replay.audit import ReplayAudit
from sluice.journal import ledger, ledger_copy
from sluice.journal.internal_topic import InternalTopic
from sluice.plan.group import oldest_dead_letter


@pytest.mark.parametrize("ending", ENDINGS)
def test_daily_redrives_stay_right_however_one_of_them_has_ended(ending):
    with story("letters", 1) as simulation:
        simulation.mornings.redrive_daily(ending=ending)


@pytest.mark.parametrize("ending", ["failed", "deleted"])
def test_a_redrive_starts_where_another_has_stopped_more_than_a_week_ago(ending):
    with story("letters", 1) as simulation:
        simulation.mornings.redrive_daily(ending=ending, afterwards="a week's holiday")


def test_a_redrive_that_failed_before_the_upgrade_leaves_no_gap():
    with story("letters", 1) as simulation:
        simulation.mornings.redrive_daily(ending="failed", afterwards="upgrade from 0.4.0")


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    made = Team(simulation, "orders")
    made.apply_group("orders")
    return made


def test_a_small_ordinary_redrive_has_no_warning(simulation, team):
    team.fail(12)
    result = team.run("redrive", "--accept-reordering", "--name", "morning")
    assert result.exit_code == 0
    assert "warning" not in result.output


def write_years_of_redrives(simulation, count):
    """Copy the ledger's entries under other names, as Redrives of other topics."""
    kafka = simulation.kafka
    topic_ids = [kafka.topics[name].id.encode() for name in ("orders", "orders-dlq")]
    entries = [record for _, record in list_records(kafka, ledger.TOPIC)]
    for group in range(20):
        records = []
        for day, entry in itertools.product(range(count // 20), entries):
            key = entry.key.replace(b"shop/first/", b"shop/past-%d-%d/" % (group, day))
            value = entry.value.replace(topic_ids[0], b"topic-%d" % group).replace(topic_ids[1], b"dlq-%d" % group)
            records.append(NewRecord(key, value))
        for start in range(0, len(records), 300):
            kafka.produce(ledger.TOPIC, 0, *records[start : start + 300])


def test_the_ledger_of_7300_redrives_is_read_once_however_many_commands_follow(simulation, team, monkeypatch):
    team.fail(2)
    run_replay(simulation, "first", team.build_redrive())
    read = Counter()
    read_records = InternalTopic.records

    async def count_records(topic, *args, **options):
        async with aclosing(read_records(topic, *args, **options)) as records:
            async for record in records:
                read[topic.name] += 1
                yield record

    monkeypatch.setattr(InternalTopic, "records", count_records)
    write_years_of_redrives(simulation, 7300)
    size = len(list_records(simulation.kafka, ledger.TOPIC))
    simulation.operator.kill()
    simulation.wait(30)
    for _ in range(2):
        team.fail(2)
        assert team.run("redrive", "--accept-reordering").exit_code == 0
    assert set(team.count_sent().values()) == {1}
    assert 3 * 7300 < size <= read[ledger.TOPIC] < size + 20


def test_a_ledger_that_is_too_large_for_a_copy_gives_the_same_answers(simulation, team, monkeypatch):
    monkeypatch.setattr(ledger_copy, "MOST_BYTES", 0)
    for _ in range(2):
        team.fail(2)
        assert "2 records are waiting" in team.run("show").stdout
        assert team.run("redrive", "--accept-reordering").exit_code == 0
    assert (team.list_waiting(), set(team.count_sent().values())) == ([], {1})


def test_a_redrive_that_continued_after_it_was_deleted_isnt_taken_to_have_stopped_there(simulation, team):
    team.fail(30)
    slow = team.build_redrive() | {"pace": {"recordsPerSecond": 1}}
    for force in (False, True):
        attempt = simulation.workers.create("twice", slow)
        simulation.wait(10)
        simulation.kubernetes.delete(*attempt.key, force=force)
        simulation.wait(20)
    simulation.skip(8 * 86_400, looks=1)
    result = team.run("redrive", "--accept-reordering")
    assert result.exit_code == 1
    assert "ReplayJob shop/twice may have copied" in result.output
    assert "kubectl sluice group dismiss --only" in result.output


def test_a_failed_redrive_that_is_tried_again_too_late_still_shows_where_it_stopped(simulation, team):
    team.fail(30)
    slow = team.build_redrive() | {"pace": {"recordsPerSecond": 1}, "activeDeadlineSeconds": 8}
    assert simulation.workers.remove(run_replay(simulation, "retried", slow, ends_as="Failed"))
    assert team.count_sent()
    simulation.skip(8 * 86_400, looks=1)
    run_replay(simulation, "retried", slow, ends_as="Failed")
    result = team.run("redrive", "--accept-reordering", "--yes")
    assert (team.list_waiting(), set(team.count_sent().values())) == ([], {1}), result.output


def test_the_count_follows_a_redrive_whose_status_ends_later_than_its_ledger_entry(simulation, team, monkeypatch):
    team.fail(30)
    slow = team.build_redrive() | {"pace": {"recordsPerSecond": 1}}
    attempt = simulation.workers.create("slow", slow)
    simulation.wait(10)
    record_deletion = ReplayAudit.record_deletion
    scanned = asyncio.Event()

    async def record_after_a_scan(audit, *args):
        await scanned.wait()
        await record_deletion(audit, *args)

    monkeypatch.setattr(ReplayAudit, "record_deletion", record_after_a_scan)
    simulation.kubernetes.delete(*attempt.key)
    simulation.wait(40)
    scanned.set()
    simulation.wait(40)
    assert team.count_sent()
    assert f"{len(team.list_waiting())} records are waiting" in team.run("show").stdout


def test_skipped_dead_letters_are_sent_by_a_redrive_for_their_origin(simulation, team):
    team.fail(4)
    team.fail(2, team.other_topic)
    run_replay(simulation, "first", team.build_redrive(onUnroutable="Skip"))
    assert "2 records are waiting" in team.run("show").stdout
    assert team.run("redrive", "--topic", team.other_topic, "--accept-reordering").exit_code == 0
    assert (team.list_waiting(), set(team.count_sent().values())) == ([], {1})


def test_the_oldest_dead_letter_may_be_behind_the_first(simulation, team):
    for minutes in (28, 58, 3):
        simulation.kafka.produce(team.letters, 0, NewRecord("k", "v", (), int(simulation.now - 60 * minutes) * 1000))
    assert "the oldest is 58m" in team.run("show").stdout


def test_a_dead_letter_that_no_longer_waits_doesnt_count_for_the_age_of_its_batch(simulation, team):
    times = [int(simulation.now - 60 * minutes) * 1000 for minutes in (58, 3, 28)]
    simulation.kafka.produce(team.letters, 0, *(NewRecord("k", "v", (), time) for time in times))
    assert team.run("dismiss", "--through", "0:0", "--yes").exit_code == 0
    assert "the oldest is 28m" in team.run("show").stdout


def test_the_age_is_a_minimum_if_too_many_dead_letters_wait_to_read_them_all(simulation, team, monkeypatch):
    monkeypatch.setattr(oldest_dead_letter, "MOST_SEARCHED", 2)
    for minutes in (5, 9, 58):
        simulation.kafka.produce(team.letters, 0, NewRecord("k", "v", (), int(simulation.now - 60 * minutes) * 1000))
        simulation.wait(16)
    assert "the oldest is at least 9m" in team.run("show").stdout
