"""A dead letter waits until it is sent or given up, and no Redrive sends it twice unless it accepts that."""

import random
import re
from collections import Counter

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import KEEP, apply_topic, run_replay
from harness.simulation.subjects.replays.workers import ENDED, ReplayWorkers
from sluice.api.objects import Key
from sluice.worker.selection.recording_limit import RecordingLimit
from tests.unit.simulation.advice import Reader, count_values, wait_until

GROUP = Key("ConsumerGroup", "shop", "billing")
SMALLEST = {
    "mode": "Redrive",
    "source": {"deadLettersOf": "billing"},
    "redrive": {"format": "Connect", "topics": [{"origin": "orders"}]},
}
CREATE = "replay create {} --dead-letters-of billing"
DAY = 86_400


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        for topic in ("orders", "refunds", "dlq"):
            running.kafka.create_topic(topic, 2, KEEP)
        letters = {"topic": "dlq", "format": "Connect", "maxRecords": 0}
        running.apply(*GROUP, {"clusterRef": CLUSTER_REF, "topics": ["orders"], "deadLetters": letters})
        yield running


@pytest.fixture
def reader(simulation):
    return Reader(simulation)


def letter(value, key="k", origin="orders", replays=0, time_ms=None):
    headers = [("__connect.errors.topic", origin.encode()), ("__connect.errors.partition", b"0")]
    if replays:
        headers.append(("sluice-replay-count", b"%d" % replays))
    return NewRecord(key.encode(), str(value).encode(), tuple(headers), time_ms)


def fail(simulation, *letters, partition=0):
    for start in range(0, len(letters), 500):
        simulation.kafka.produce("dlq", partition, *letters[start : start + 500])


def once_each(*values):
    return Counter(str(value).encode() for value in values)


def count_waiting(reader):
    return int(re.search(r"([\d,]+) records? \w+ waiting", reader.run("group show billing"))[1].replace(",", ""))


def test_two_redrives_from_the_smallest_manifest_send_each_dead_letter_once(simulation):
    fail(simulation, *map(letter, range(5)))
    run_replay(simulation, "first", SMALLEST)
    fail(simulation, *map(letter, range(5, 10)))

    second = run_replay(simulation, "second", SMALLEST)

    assert count_values(simulation, "orders") == once_each(*range(10))
    assert "up to 5 dead letters in the range had already been sent or given up" in second.message
    assert "CopiedBefore in spec.accept" in second.message


def test_two_redrives_that_are_created_together_send_each_dead_letter_once(simulation):
    fail(simulation, *map(letter, range(10)))

    attempts = [simulation.workers.create(name, SMALLEST) for name in ("one", "two")]
    wait_until(simulation, lambda: all(attempt.phase in ENDED for attempt in attempts))

    assert [attempt.phase for attempt in attempts] == ["Completed", "Completed"]
    assert count_values(simulation, "orders") == once_each(*range(10))


@pytest.mark.parametrize("bounds", ["--from 1h", "--from 0:0 --to 0:2"])
def test_a_dead_letter_that_was_given_up_is_sent_only_if_that_is_accepted(simulation, reader, bounds):
    fail(simulation, letter("bill this"), letter("never bill this"))
    reader.run("group dismiss billing --only 0:1 --yes")

    told = reader.follow(reader.run(f"{CREATE.format('recent')} {bounds}"), "replay watch")

    assert count_values(simulation, "orders") == once_each("bill this")
    assert "up to 1 dead letter in the range had already been sent or given up" in told

    reader.follow(reader.run(f"{CREATE.format('again')} {bounds} --accept CopiedBefore"), "replay watch")

    assert count_values(simulation, "orders") == once_each("bill this", "bill this", "never bill this")


def test_a_start_at_waiting_repeats_nothing_even_if_repeats_are_accepted(simulation, reader):
    fail(simulation, letter(0))
    reader.run("group redrive billing")
    fail(simulation, letter(1))

    reader.run("group redrive billing --accept CopiedBefore")

    assert count_values(simulation, "orders") == once_each(0, 1)


def test_exhausted_dead_letters_keep_the_alert_on_until_a_higher_limit_sends_them(simulation, reader):
    fail(simulation, letter(0, replays=3), letter(1), letter(2, replays=3))

    told = reader.run("group redrive billing", exit_code=3)

    assert "2 dead letters are still waiting" in told
    assert count_waiting(reader) == 2
    assert simulation.get_condition(GROUP, "DeadLettersWithinLimit")["status"] == "False"
    assert any(one.type == "Warning" and one.reason == "Completed" for one in simulation.notices)

    reader.run("group redrive billing --max-replays 4")

    assert "--max-replays" in told
    assert count_values(simulation, "orders") == once_each(0, 1, 2)
    assert count_waiting(reader) == 0


@pytest.mark.parametrize(("on_invalid", "exit_code", "waiting"), [("Skip", 3, 1), ("DeadLetter=refunds", 0, 0)])
def test_an_invalid_dead_letter_waits_unless_it_was_moved(simulation, reader, on_invalid, exit_code, waiting):
    apply_topic(
        simulation, "checked", {"partitions": 2, "schema": {"format": "JSONSchema", "definition": '{"maximum": 5}'}}
    )
    fail(simulation, letter(1), letter(9), letter(2))
    flags = f"--topic orders=checked --on-invalid {on_invalid}"

    reader.follow(reader.run(f"{CREATE.format('valid')} {flags}"), "replay watch", exit_code=exit_code)

    assert count_values(simulation, "checked") == once_each(1, 2)
    assert count_waiting(reader) == waiting


def test_the_same_manifest_with_a_higher_limit_sends_the_exhausted_dead_letters(simulation):
    fail(simulation, letter(0), letter(1, replays=3), letter(2))
    assert simulation.workers.remove(run_replay(simulation, "again", SMALLEST))

    run_replay(simulation, "again", SMALLEST | {"redrive": SMALLEST["redrive"] | {"maxReplays": 4}})

    assert count_values(simulation, "orders") == once_each(0, 1, 2)


def test_an_old_exhausted_dead_letter_neither_blocks_nor_slows_later_redrives(simulation, reader, monkeypatch):
    simulation.kafka.set_config("orders", {"retention.ms": 7 * DAY * 1000})
    fail(simulation, letter("poison", replays=3))
    fail(simulation, *map(letter, range(3000)))
    reader.run("group redrive billing", exit_code=3)
    simulation.skip(30 * DAY, looks=1)
    for log in simulation.kafka.topics["orders"].partitions:
        log.move_start(log.end, "DeleteRecords")
    fail(simulation, letter("new"))
    fetched_from = []
    select = RecordingLimit.select

    def note_fetch(limit, selection, data, position, aborted):
        fetched_from.append(position)
        return select(limit, selection, data[: 12 + int.from_bytes(data[8:12])], position, aborted)

    monkeypatch.setattr(RecordingLimit, "select", note_fetch)  # each fetch then has one batch

    reader.run("group redrive billing", exit_code=3)

    assert count_values(simulation, "orders") == once_each("new")
    assert fetched_from == [0, 3001]
    assert count_waiting(reader) == 1


def test_latest_per_key_settles_the_older_dead_letters_of_the_same_topic_and_key(simulation, reader):
    fail(simulation, letter("old"), letter("other key", key="x"), letter("new"), letter("refund", origin="refunds"))
    flags = "--key k --latest-per-key --skip-unroutable"

    reader.follow(reader.run(f"{CREATE.format('latest')} {flags}"), "replay watch", exit_code=3)
    reader.run("group redrive billing --topic orders --topic refunds")

    assert count_values(simulation, "orders") == once_each("new", "other key")
    assert count_values(simulation, "refunds") == once_each("refund")


def test_latest_per_key_settles_no_dead_letter_of_an_origin_that_it_skips(simulation, reader):
    fail(simulation, letter("first", origin="refunds"), letter("second", origin="refunds"), letter("order"))

    told = reader.run(f"{CREATE.format('latest')} --latest-per-key --skip-unroutable")
    reader.follow(told, "replay watch", exit_code=3)

    assert count_waiting(reader) == 2


def test_a_skipped_stray_stops_the_next_redrive_with_advice_that_ends_this(simulation, reader):
    fail(simulation, letter("stray", origin="refunds"))
    reader.run("group redrive billing --skip-unroutable", exit_code=3)
    fail(simulation, letter("order"))

    told = reader.run("group redrive billing", exit_code=1)
    reader.run("group dismiss billing --only 0:0 --yes")
    reader.run("group redrive billing")

    assert "give it up with kubectl sluice group dismiss --only" in told
    assert count_values(simulation, "orders") == once_each("order")


def test_a_redrive_doesnt_put_an_old_value_behind_that_of_a_producer_which_has_paused(simulation, reader):
    now_ms = simulation.kafka.now_ms()
    fail(simulation, letter("old", time_ms=now_ms - 7_200_000))
    simulation.kafka.produce("orders", 0, NewRecord(b"k", b"new", (), now_ms - 3_600_000))

    told = reader.run("group redrive billing", exit_code=1)
    reader.repeat_with("--accept-reordering")

    assert "topic orders has newer records" in told
    assert [record.value for _, record in list_records(simulation.kafka, "orders")] == [b"new", b"old"]


def test_a_recent_first_dead_letter_doesnt_hide_an_old_value_behind_it(simulation, reader):
    now_ms = simulation.kafka.now_ms()
    fail(simulation, letter("recent", key="x"), letter("old", time_ms=now_ms - 7_200_000))
    simulation.kafka.produce("orders", 0, NewRecord(b"k", b"new", (), now_ms - 3_600_000))

    told = reader.run("group redrive billing", exit_code=1)

    assert "topic orders has newer records" in told


def test_the_original_and_newer_records_of_other_keys_dont_refuse_a_redrive(simulation, reader):
    failed_ms = simulation.kafka.now_ms() - 7_200_000
    fail(simulation, letter("order", time_ms=failed_ms))
    simulation.kafka.produce("orders", 0, NewRecord(b"k", b"order", (), failed_ms))
    simulation.kafka.produce("orders", 0, NewRecord(b"x", b"other", (), failed_ms + 1000))

    reader.run("group redrive billing")

    assert count_values(simulation, "orders") == once_each("order", "other", "order")


@pytest.mark.parametrize(
    ("order", "partitions", "runs"), [("alternating", 1, 1), ("alternating", 2, 1), ("random", 1, 2)]
)
def test_20000_dead_letters_of_two_causes_are_each_sent_once_by_at_most_three_commands(
    simulation, reader, order, partitions, runs
):
    causes = ["a", "b"] * 10_000
    if order == "random":
        random.Random(1).shuffle(causes)  # noqa: S311 - it has to be repeatable
    letters = [letter(number, key=cause) for number, cause in enumerate(causes)]
    size = len(letters) // partitions
    for partition in range(partitions):
        fail(simulation, *letters[partition * size : (partition + 1) * size], partition=partition)

    for run in range(1, runs):
        told = reader.follow(reader.run(f"{CREATE.format(f'a-{run}')} --key a"), "replay watch", exit_code=1)
        assert "To send the rest, create the same Redrive with another name" in told
    reader.follow(reader.run(f"{CREATE.format('a')} --key a"), "replay watch")
    assert count_waiting(reader) == 10_000
    reader.run("group redrive billing")

    assert count_values(simulation, "orders") == once_each(*range(20_000))
    assert count_waiting(reader) == 0
