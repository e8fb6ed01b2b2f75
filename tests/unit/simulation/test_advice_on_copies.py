"""Each test follows a piece of advice about a copy, and ends with every record in the target exactly once."""

import re
from collections import Counter

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import KEEP, apply_topic
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from tests.unit.simulation.advice import Reader, count_values, wait_until

COPY = "replay create again --cluster kafka/demo --source orders --target found"
COMPACTED = KEEP | {"cleanup.policy": "compact"}
ORDERS = Counter(b"order %d" % number for number in range(12))


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        running.kafka.create_topic("orders", 2, KEEP)
        for number, value in enumerate(ORDERS):
            running.kafka.produce("orders", number % 2, NewRecord(b"%d" % number, value))
        yield running


@pytest.fixture
def reader(simulation):
    return Reader(simulation)


def finish(simulation, reader):
    """Follow the copy that the latest command has created to its end; returns the target's values."""
    reader.follow(reader.last.output, "replay watch")
    return count_values(simulation, "found")


def test_a_suspended_copy_is_resumed(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    reader.run(f"{COPY} --records-per-second 1")
    wait_until(simulation, lambda: count_values(simulation, "found"))
    reader.run("replay suspend again")
    simulation.wait(10)
    assert count_values(simulation, "found") != ORDERS
    reader.follow(reader.run("replay watch again", ctrl_c=3, exit_code=130), "resume")
    reader.run("replay watch again")
    assert count_values(simulation, "found") == ORDERS


def test_a_preview_is_repeated_without_its_flag(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    assert "repeat this command without --dry-run" in reader.run(f"{COPY} --dry-run")
    reader.run(COPY)
    assert finish(simulation, reader) == ORDERS


def test_a_preview_with_a_misspelled_topic_ends_with_the_way_to_a_plan(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    told = reader.run(f"{COPY}-nope --dry-run")
    assert "topic found-nope doesn't exist" in told
    assert "without --dry-run" not in told
    assert told.endswith(
        "there is no plan yet. To get a plan, create what is missing or correct its name, and repeat this command\n"
    )
    assert "repeat this command without --dry-run" in reader.run(f"{COPY} --dry-run")
    reader.run(COPY)
    assert finish(simulation, reader) == ORDERS


def test_a_preview_that_is_refused_for_too_few_partitions_is_repeated_by_key(simulation, reader):
    simulation.kafka.create_topic("found", 1, KEEP)
    told = reader.run(f"{COPY} --dry-run", exit_code=1)
    assert "needs at least 2 partitions (it has 1): add partitions, or set" in told
    reader.repeat_with("--by-key", without="--dry-run")
    assert finish(simulation, reader) == ORDERS


def test_a_copy_into_a_compacted_topic_skips_superseded_values(simulation, reader):
    simulation.kafka.create_topic("found", 2, COMPACTED)
    simulation.wait(1)
    simulation.kafka.produce("found", 0, NewRecord(b"0", b"newer"))
    reader.run(COPY, exit_code=1)
    reader.repeat_with("--skip-superseded")
    assert finish(simulation, reader) == ORDERS - Counter([b"order 0"]) + Counter([b"newer"])


def test_a_copy_into_a_topic_in_use_is_still_refused_after_the_producers_have_stopped(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    simulation.wait(1)
    transaction = simulation.kafka.begin()
    simulation.kafka.produce("found", 0, NewRecord(b"0", b"live"), transaction=transaction)
    simulation.kafka.commit(transaction)
    assert "is being written to" in reader.run(COPY, exit_code=1)
    simulation.skip(600, looks=1)
    assert "has newer records" in reader.run(COPY, exit_code=1)
    reader.repeat_with("--accept-reordering")
    assert finish(simulation, reader) == ORDERS + Counter([b"live"])


def test_a_copy_into_an_at_most_once_topic_is_confirmed(simulation, reader):
    apply_topic(simulation, "found", {"partitions": 2, "delivery": "AtMostOnce"})
    told = reader.run(f"{COPY} --dry-run", exit_code=1)
    (topic,) = re.findall(r"\(--allow-repeats-in\): \[(\S+)\]", told)
    reader.repeat_with(f"--allow-repeats-in {topic}", without="--dry-run")
    assert finish(simulation, reader) == ORDERS


def test_a_missing_target_is_created_while_the_copy_waits(simulation, reader):
    assert "create it with a Topic object" in reader.run(COPY)
    apply_topic(simulation, "found", {"partitions": 2})
    assert finish(simulation, reader) == ORDERS


def test_records_without_a_key_are_left_out_as_the_preview_warns(simulation, reader):
    simulation.kafka.create_topic("found", 2, COMPACTED)
    simulation.kafka.produce("orders", 0, NewRecord(None, b"no key"))
    told = reader.run(f"{COPY} --accept-reordering --dry-run")
    (pattern,) = re.findall(r'\(--key-regex\)\s+to\s+(".*?")', told)
    reader.repeat_with(f"--key-regex {pattern}", without="--dry-run")
    assert finish(simulation, reader) == ORDERS


def test_a_number_that_is_a_date_is_repeated_as_a_time(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    told = reader.run(f"{COPY} --from 20200101", exit_code=1)
    reader.run(" ".join([COPY, *re.search(r"If you meant a time, set \S+ \((--from)\) to (\S+Z)", told).groups()]))
    assert finish(simulation, reader) == ORDERS


def test_a_command_that_was_run_twice_leads_to_the_first_copy(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    reader.run(COPY)
    reader.run(COPY, exit_code=1)
    assert finish(simulation, reader) == ORDERS


def test_a_copy_that_failed_at_a_large_batch_continues_after_the_limit_is_raised(simulation, reader):
    apply_topic(simulation, "found", {"partitions": 2, "config": KEEP | {"max.message.bytes": "1000"}})
    simulation.kafka.produce("orders", 0, NewRecord(b"k", b"x" * 2000))
    told = reader.follow(reader.run(COPY), "replay watch", exit_code=1)
    assert "increase max.message.bytes of the target" in told
    simulation.edit(Key("Topic", "shop", "found"), {"config": {"max.message.bytes": "100000"}})
    reader.follow(told, "kubectl delete")
    reader.run(COPY)
    assert finish(simulation, reader) == ORDERS + Counter([b"x" * 2000])


def test_a_copy_whose_records_expired_continues_with_the_remaining_ones(simulation, reader):
    simulation.kafka.create_topic("found", 2, KEEP)
    reader.run(f"{COPY} --records-per-second 1")
    wait_until(simulation, lambda: count_values(simulation, "found"))
    reader.run("replay suspend again")
    simulation.wait(10)
    copied = count_values(simulation, "found")
    simulation.kafka.delete_records("orders", 0, 5)
    reader.run("replay resume again")
    told = reader.run("replay watch again", exit_code=1)
    reader.follow(told, "kubectl delete")
    reader.run(f"{COPY} {re.search(r'replay create has the flag (--[a-z-]+)', told)[1]}")
    assert finish(simulation, reader) == copied | count_values(simulation, "orders")
    assert "the source's retention deleted the records" in reader.last.output


def test_a_copy_that_failed_at_a_record_without_the_field_continues_without_it(simulation, reader):
    for topic in ("payments", "found"):
        simulation.kafka.create_topic(topic, 1, KEEP)
    values = [b'{"cents": 1}', b'{"cents": 2}', b"{}", b'{"cents": 3}']
    for value in values:
        simulation.kafka.produce("payments", 0, NewRecord(b"k", value))
    copy = f"{COPY.replace('orders', 'payments')} --where 'value.cents > 0'"
    told = reader.follow(reader.run(f"{copy} --on-error Fail"), "replay watch", exit_code=1)
    reader.follow(told, "kubectl delete")
    (flag,) = re.findall(r"replay create has the flag (--[a-z-]+)", told)
    reader.run(f"{copy} {flag} {re.search(r'onError: ([A-Za-z]+)', told)[1]}")
    finish(simulation, reader)
    assert [record.value for _, record in list_records(simulation.kafka, "found")] == [*values[:2], values[3]]
