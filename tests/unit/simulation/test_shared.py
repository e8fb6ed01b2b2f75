"""Two features meet on one topic. With the seed 0, objects begin without optional fields."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.shared.groups import GROUP_KEYS
from harness.simulation.subjects.shared.topics import CUSTOMERS, LETTERS, ORDERS
from sluice.api.objects import Key

COPY = Key("ReplayJob", "shop", "copy-0")


@pytest.mark.parametrize(("option", "deleted"), [("none", CUSTOMERS), ("validate", LETTERS)])
def test_a_replay_into_a_topic_in_its_deletion_window_begins_after_the_restore(option, deleted):
    with story("shared", 0) as simulation:
        simulation.topics.change(name=CUSTOMERS, to="a schema")
        simulation.topics.delete(name=deleted, how="a long window")
        simulation.replays.copy(source=ORDERS, option=option, then=10)
        ready = simulation.get_condition(COPY)
        assert ready["reason"] == "InDeletionWindow"
        assert f"topic {deleted} is in its deletion window" in ready["message"]
        assert not simulation.workers.controller.containers

        simulation.topics.restore(name=deleted, then=30)
        assert simulation.get_status(COPY)["progress"]["records"] == 4


def test_a_running_replay_is_stopped_while_its_target_is_in_its_deletion_window():
    with story("shared", 0) as simulation:
        for _ in range(4):
            simulation.clients.produce(name=ORDERS, then=0)
        simulation.replays.copy(source=ORDERS, state="slow")
        simulation.topics.delete(name=CUSTOMERS, how="a long window", then=40)
        assert simulation.get_status(COPY)["phase"] == "Suspended"
        assert "The replay continues when the topic is restored" in simulation.get_condition(COPY)["message"]
        assert not simulation.workers.controller.containers

        simulation.topics.restore(name=CUSTOMERS, then=60)
        assert simulation.get_status(COPY)["progress"]["records"] == 20
        assert simulation.get_status(COPY)["phase"] == "Completed"


def test_a_replay_that_waits_for_its_deleted_target_can_be_cancelled():
    with story("shared", 0) as simulation:
        simulation.topics.delete(name=CUSTOMERS, how="a long window")
        simulation.replays.copy(source=ORDERS)
        simulation.replays.stop(name=COPY.name, verb="cancel")
        assert simulation.get_status(COPY)["phase"] == "Cancelled"


@pytest.mark.parametrize("start", ["from the start", "from the end"])
def test_a_group_gets_the_offsets_that_a_deletion_window_has_saved_and_not_its_start_position(start):
    with story("shared", 0) as simulation:
        simulation.groups.change(group="billing", to="from the start")
        simulation.clients.consume(group="billing", left=1)
        simulation.groups.change(group="billing", to=start)
        simulation.topics.delete(name=ORDERS, how="a long window")
        kafka = simulation.kafka
        for place in ((ORDERS, 0), (ORDERS, 1)):
            kafka.delete_offset(kafka.groups["billing"], place, "expiry")
        simulation.wait(20)
        assert [kafka.groups["billing"].offsets[ORDERS, partition] for partition in (0, 1)] == [1, 1]
        assert not simulation.get_status(GROUP_KEYS["billing"]).get("notices")


def test_a_saved_offset_whose_record_is_gone_is_committed_again_and_then_moved_up_with_a_warning():
    with story("shared", 5) as simulation:  # with this seed, the two commits are less than 20 ms apart
        simulation.groups.change(group="billing", to="from the start")
        simulation.clients.consume(group="billing", left=1)
        simulation.topics.change_retention(name=ORDERS, to="personal", confirms=True)
        simulation.topics.delete(name=ORDERS, how="a long window")
        read = len(simulation.kafka.journal)
        simulation.faults.skip(time="15d")
        changes = [change for change in simulation.kafka.journal[read:] if change.subject == ("billing", ORDERS, 0)]
        assert [(change.before, change.after) for change in changes[:3]] == [(1, None), (None, 1), (1, 2)]
        assert "PositionOutOfRange" in [notice.reason for notice in simulation.find_notices(GROUP_KEYS["billing"])]


def test_a_deletion_window_doesnt_commit_the_expired_positions_of_a_replay():
    with story("shared", 0) as simulation:
        simulation.topics.change(name=ORDERS, to="at most once")
        simulation.replays.copy(source=ORDERS, state="suspended")
        simulation.topics.delete(name=ORDERS, how="a long window")
        simulation.faults.skip(time="15d")
        assert simulation.get_condition(COPY)["reason"] == "PositionLost"
        assert not [name for name in simulation.kafka.groups if name.startswith("sluice-replay-")]


def test_an_erasure_names_the_source_of_a_replay_that_will_write_the_key_again():
    with story("shared", 0) as simulation:
        simulation.topics.change(name=ORDERS, to="one approval")
        simulation.replays.copy(source=ORDERS)
        simulation.erasures.erase(name=CUSTOMERS, then=120)
        status = simulation.get_status(Key("Erasure", "shop", "request-0"))
        assert status["phase"] == "ValuesErased"
        simulation.policies.approve(people=1, then=10)
        why = "ReplayJob shop/copy-0 is about to copy its records to customers"
        assert status["copies"] == [{"place": "Topic", "where": "topic orders", "why": why}]


def test_a_replay_of_old_records_into_a_class_with_a_minimum_retention_is_told_a_remedy_that_the_class_allows():
    with story("shared", 0) as simulation:
        simulation.topics.change_retention(name=ORDERS, to="payments")
        simulation.faults.skip(time="25d")
        simulation.replays.copy(source=CUSTOMERS, then=20)
        assert "set lateRecords: Accept" in simulation.get_condition(COPY)["message"]
