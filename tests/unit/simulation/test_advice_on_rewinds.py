"""Each test follows a piece of advice about a Rewind or a stuck group, and checks which records the group processes."""

import re

import pytest

from harness.simulation.simulation import INTERRUPTED, Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.replays.episodes import KEEP
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from tests.unit.simulation.advice import NAMESPACE, Reader, wait_until

GROUP = Key("ConsumerGroup", NAMESPACE, "billing")
REWIND = "group rewind billing --name again"
RECORDS = 10
POISON = (1, 4)


class Consumer:
    """The group's only member. ``processed`` has each record's partition and offset, as often as it was read."""

    def __init__(self, kafka):
        self._kafka = kafka
        self.processed = []
        self.fails_on = None
        self.start()

    def start(self):
        self._kafka.join("billing", "orders", "m1")

    def stop(self):
        self._kafka.leave("billing")

    def read(self, partitions=(0, 1), until=None):
        """Process records from the committed offsets on, up to an offset or a record on which it fails."""
        for number in partitions:
            offset = self._kafka.groups["billing"].offsets.get(("orders", number), 0)
            end = until or self._kafka.find_partition("orders", number).end
            while offset < end and (number, offset) != self.fails_on:
                self.processed.append((number, offset))
                offset += 1
            self._kafka.commit("billing", {("orders", number): offset}, member="m1")

    def list_differences(self):
        """After reading to the end, the records that it has never processed, and those that it has processed twice."""
        self.read()
        ends = {number: self._kafka.find_partition("orders", number).end for number in (0, 1)}
        records = [(number, offset) for number, end in ends.items() for offset in range(end)]
        missed = [record for record in records if record not in self.processed]
        return missed, [record for record in records if self.processed.count(record) > 1]


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        running.kafka.create_topic("orders", 2, KEEP)
        for number in (0, 1):
            running.kafka.produce("orders", number, *[b"order"] * RECORDS)
        running.apply(*GROUP, {"clusterRef": CLUSTER_REF, "topics": ["orders"]})
        running.wait(2)
        yield running


@pytest.fixture
def consumer(simulation):
    return Consumer(simulation.kafka)


@pytest.fixture
def reader(simulation):
    return Reader(simulation)


def wait_until_stuck(simulation, consumer, busy_in=()):
    """Records arrive in partition 1, and in those in which the consumer keeps up. Returns the condition's message."""
    for _ in range(7):
        for number in (1, *busy_in):
            simulation.kafka.produce("orders", number, b"order")
        consumer.read(busy_in)
        simulation.wait(60)
    return simulation.get_condition(GROUP, "Stuck")["message"]


def stop_for_rewind(simulation, consumer, name, phase="Completed"):
    consumer.stop()
    wait_until(simulation, lambda: simulation.get_status(Key("ReplayJob", NAMESPACE, name))["phase"] == phase)
    consumer.start()


def test_the_command_of_a_stuck_group_skips_only_the_poison_record(simulation, consumer, reader):
    consumer.fails_on = POISON
    consumer.read()
    question = reader.follow(wait_until_stuck(simulation, consumer), "rewind", add="--name skip", exit_code=1)
    assert "--only-back" not in question, "with that flag, the command would skip nothing"
    reader.repeat_with("--yes", ctrl_c=10, exit_code=INTERRUPTED)
    stop_for_rewind(simulation, consumer, "skip")
    assert consumer.list_differences() == ([POISON], [])


def test_the_command_of_group_show_changes_nothing_after_the_consumer_was_fixed(simulation, consumer, reader):
    consumer.fails_on = POISON
    consumer.read()
    wait_until_stuck(simulation, consumer)
    shown = reader.run("group show billing").splitlines()[-1]
    consumer.fails_on = None
    consumer.read()
    result = reader.follow(shown, "rewind")
    assert "already at or past the requested offsets" in result
    assert "stop the consumers" not in result
    assert consumer.list_differences() == ([], [])


@pytest.mark.parametrize("command", [REWIND, "replay create again --cluster kafka/demo --rewind billing"])
@pytest.mark.parametrize("flag", ["--dry-run", "--yes"])
def test_a_refused_skip_repeats_nothing_with_the_advised_flag_after_the_group_has_read_on(
    consumer, reader, command, flag
):
    consumer.read(until=4)
    reader.run(f"{command} --topic orders:1 --to 5 {flag}", exit_code=1)
    consumer.read()
    consumer.stop()
    reader.repeat_with("--only-forward", without="--dry-run")
    reader.run("replay watch again")
    consumer.start()
    assert consumer.list_differences() == ([], [])


@pytest.mark.parametrize("committed", [RECORDS, RECORDS - 2], ids=["at the target", "before the target"])
def test_the_last_minutes_are_read_again_although_the_consumer_commits_only_when_it_stops(
    simulation, consumer, reader, committed
):
    consumer.read(until=committed)
    simulation.wait(1200)
    simulation.kafka.produce("orders", 0, b"one", b"two", b"three")

    reader.run(f"{REWIND} --to 10m", ctrl_c=10, exit_code=INTERRUPTED)
    consumer.read()
    stop_for_rewind(simulation, consumer, "again")

    assert consumer.list_differences() == ([], [(0, 10), (0, 11), (0, 12)])


def test_a_second_command_is_refused_while_the_first_rewind_waits(simulation, consumer, reader):
    consumer.read()
    command = "group rewind billing --topic orders:0 --to=-1 --name"
    reader.run(f"{command} first", ctrl_c=10, exit_code=INTERRUPTED)

    refusal = reader.run(f"{command} second", exit_code=1)

    assert "nothing was changed: Rewind first is still waiting" in refusal
    stop_for_rewind(simulation, consumer, "first")
    assert consumer.list_differences() == ([], [(0, 9)])


def test_a_waiting_undo_is_listed_as_such_and_can_be_cancelled(simulation, consumer, reader):
    consumer.read()
    consumer.stop()
    reader.run(f"{REWIND} --topic orders:0 --to=-1")
    consumer.start()
    reader.run("replay undo again")
    wait_until(simulation, lambda: "UndoWaiting" in reader.run("replay list"))

    reader.run("replay cancel again")

    consumer.stop()
    assert "its undo was cancelled" in reader.run("replay watch again", exit_code=1)
    consumer.start()
    assert consumer.list_differences() == ([], [(0, 9)])


def test_yes_accepts_nothing_and_the_advised_flag_does(simulation, consumer, reader):
    simulation.kafka.create_topic("billing-totals-changelog", 1, {"cleanup.policy": "compact"})
    consumer.read()
    consumer.stop()
    reader.run(f"{REWIND} --topic orders:0 --to=-1 --yes", exit_code=1)

    reader.repeat_with("--accept StateNotReset")

    assert "StateNotReset" in reader.run("replay plan again")
    consumer.start()
    assert consumer.list_differences() == ([], [(0, 9)])


def test_a_rewind_that_restores_lost_offsets_moves_back_a_group_that_has_started_at_the_end(
    simulation, consumer, reader
):
    consumer.read(until=4)
    consumer.stop()
    reader.run("group rewind billing --name earlier --to Earliest")
    snapshot = simulation.get_status(Key("ReplayJob", NAMESPACE, "earlier"))["rewind"]["snapshot"]
    consumer.start()
    for number in (0, 1):
        simulation.kafka.delete_offset(simulation.kafka.groups["billing"], ("orders", number), "expiry")
    reader.run(f"{REWIND} --to snapshot:{snapshot} --yes", ctrl_c=10, exit_code=INTERRUPTED)
    simulation.kafka.commit("billing", {("orders", 0): RECORDS, ("orders", 1): RECORDS}, member="m1")
    stop_for_rewind(simulation, consumer, "again")
    assert consumer.list_differences() == ([], [])


def test_waiting_for_a_busy_member_ends_the_stall_without_a_skip(simulation, consumer, reader):
    consumer.read(until=4)
    message = wait_until_stuck(simulation, consumer, busy_in=(0,))
    assert "wait or add consumers" in message
    for text in (message, reader.run("group show billing")):
        assert "rewind" not in text
    consumer.read()
    wait_until(simulation, lambda: not simulation.get_status(GROUP).get("stuck"))
    assert consumer.list_differences() == ([], [])


def test_a_rewind_of_a_lagging_group_repeats_the_requested_records_and_skips_none(simulation, consumer, reader):
    consumer.read([0])
    consumer.read([1], until=2)
    consumer.stop()
    reader.run(f"{REWIND} --to 8")
    consumer.start()
    assert consumer.list_differences() == ([], [(0, 8), (0, 9)])


def test_the_undo_in_the_result_of_a_skip_brings_back_the_skipped_records(simulation, consumer, reader):
    consumer.read(until=4)
    consumer.stop()
    result = reader.run(f"{REWIND} --to Latest --yes")
    consumer.start()
    reader.follow(result, "undo")
    stop_for_rewind(simulation, consumer, "again", "Undone")
    assert consumer.list_differences() == ([], [])


def test_the_undo_in_the_report_of_a_rewind_spares_the_group_its_repeats(simulation, consumer, reader):
    consumer.read()
    consumer.stop()
    assert "undo" not in reader.run(f"{REWIND} --to Earliest")
    reader.follow(reader.run("replay report again"), "undo")
    stop_for_rewind(simulation, consumer, "again", "Undone")
    assert consumer.list_differences() == ([], [])
    assert "To undo" not in reader.run("replay report again")


def test_a_rewind_that_was_refused_for_its_members_succeeds_with_a_wait(simulation, consumer, reader):
    consumer.read()
    reader.run(f"{REWIND} --topic orders:0 --to=-1 --wait=0", exit_code=1)
    reader.repeat_with("--wait=10m", without="--wait=0", ctrl_c=10, exit_code=INTERRUPTED)
    stop_for_rewind(simulation, consumer, "again")
    assert consumer.list_differences() == ([], [(0, 9)])


def test_a_mistyped_partition_is_corrected_without_a_manifest(consumer, reader):
    consumer.read()
    consumer.stop()
    assert "spec." not in reader.run(f"{REWIND} --to 9 --topic orders:7", exit_code=1)
    refusal = reader.run(f"{REWIND} --to 9 --topic orders-1", exit_code=1)
    corrected = re.search(r"write (\S+) in a command", refusal)[1]
    reader.run(f"{REWIND} --to 9 --topic {corrected}")
    consumer.start()
    assert consumer.list_differences() == ([], [(1, 9)])
