"""Where groups start, beside topics that are created again or keep records for them."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.consumers import INVOICES, SHIPPING, to_group_key
from harness.simulation.subjects.retention import GROUP, GROUP_KEY
from harness.simulation.subjects.topics import CUSTOMERS, ORDERS, to_topic_key


def list_warnings(simulation, name):
    return {one.reason: one.text for one in simulation.find_notices(to_group_key(name)) if one.type == "Warning"}


def test_members_that_have_never_committed_are_warned_of_a_topic_that_is_created_again():
    with story("positions", 1) as simulation:
        simulation.consumers.start(name=SHIPPING)
        simulation.consumers.apply(name=SHIPPING, start="Earliest")
        simulation.positions.create_topic_again(name=CUSTOMERS, then=90)
        warnings = list_warnings(simulation, SHIPPING)
        assert list(warnings) == ["StartNotSet"]
        assert "customers-0, customers-1 appeared" in warnings["StartNotSet"]


def test_after_an_expiry_latest_skips_no_records():
    with story("positions", 1) as simulation:
        simulation.positions.keep_orders_for(name=SHIPPING)
        for name in (SHIPPING, INVOICES):
            simulation.positions.declare(name=name, start="Latest", every=None)
        for name in (ORDERS, CUSTOMERS):
            simulation.topics.produce(name=name, age="now", keys=True)
        simulation.faults.skip(time="8d", then=90)

        offsets = simulation.consumers.get_offsets
        assert offsets(SHIPPING) == {(ORDERS, 0): 0, (ORDERS, 1): 0, (CUSTOMERS, 0): 0, (CUSTOMERS, 1): 0}
        assert offsets(INVOICES) == {(ORDERS, 0): 0, (ORDERS, 1): 0}
        assert [log.start for log in simulation.kafka.topics[ORDERS].partitions] == [0, 0]


def test_a_deleted_group_that_starts_at_latest_skips_no_records_that_are_kept_for_it():
    with story("positions", 1) as simulation:
        simulation.positions.keep_orders_for(name=SHIPPING)
        simulation.positions.declare(name=SHIPPING, start="Latest", every=None)
        for name in (ORDERS, CUSTOMERS):
            simulation.topics.produce(name=name, age="now", keys=True)

        simulation.positions.delete_group(name=SHIPPING, then=90)

        offsets = simulation.consumers.get_offsets(SHIPPING)
        assert offsets == {(ORDERS, 0): 0, (ORDERS, 1): 0, (CUSTOMERS, 0): 2, (CUSTOMERS, 1): 2}
        assert "in orders-0, orders-1, where records" in list_warnings(simulation, SHIPPING)["NoOffset"]


def test_a_first_start_at_latest_skips_records_also_where_they_are_kept_for_the_group():
    with story("positions", 1) as simulation:
        simulation.positions.keep_orders_for(name=INVOICES)
        simulation.topics.produce(name=ORDERS, age="now", keys=True)
        simulation.positions.declare(name=INVOICES, start="Latest", every=None)
        assert simulation.consumers.get_offsets(INVOICES) == {(ORDERS, 0): 2, (ORDERS, 1): 2}
        assert list_warnings(simulation, INVOICES) == {}


def test_a_group_that_sluice_may_not_move_stays_ready_and_its_loss_is_counted_once():
    with story("positions", 1) as simulation:
        key = to_group_key(INVOICES)
        simulation.positions.declare(name=INVOICES, start="Earliest", every=None)
        simulation.topics.produce(name=ORDERS, age="now", keys=True)
        simulation.kafka.refuses["OffsetCommit"] = "GROUP_AUTHORIZATION_FAILED"
        simulation.kafka.delete_records(ORDERS, 0, 2)
        simulation.wait(120)
        assert simulation.is_ready(key)
        assert (
            "unless you stop them and set the group's offsets"
            in simulation.get_condition(key, "OffsetsKept")["message"]
        )

        simulation.faults.mend(then=60)
        assert simulation.consumers.get_offsets(INVOICES)[ORDERS, 0] == 2
        assert [notice["records"] for notice in simulation.get_status(key)["notices"]] == [2]


@pytest.mark.parametrize("has_status", [True, False])
def test_a_group_that_goes_before_a_topics_status_has_the_window_comes_back_with_the_topic(has_status):
    with story("retention", 1) as simulation:
        key = to_topic_key(ORDERS)
        simulation.retention.run_batch_job()
        simulation.gitops.pause(target="Topic/shop/orders")
        simulation.retention.allow_deletion(name=ORDERS, window="72h")
        simulation.edit(key, {"allowRemovalOf": simulation.get_status(key)["topicId"]})
        if not has_status:
            simulation.gitops.back_up()
            simulation.gitops.restore(statuses=False, then=35)
            simulation.edit(GROUP_KEY, {"allowRemovalOf": GROUP})
        simulation.delete(GROUP_KEY)
        simulation.wait(5)
        assert GROUP not in simulation.kafka.groups

        simulation.gitops.resume(target="Topic/shop/orders")
        simulation.retention.delete(name=ORDERS, with_group=False, then=35)
        simulation.retention.restore(name=ORDERS)
        assert simulation.kafka.groups[GROUP].offsets == {(ORDERS, 0): 2, (ORDERS, 1): 2}


def test_the_refusal_of_more_partitions_names_the_groups_that_read_the_topic():
    with story("positions", 1) as simulation:
        for name in (SHIPPING, INVOICES):
            simulation.consumers.apply(name=name, start="Earliest")
        simulation.topics.produce(name=CUSTOMERS, age="now", keys=True)
        simulation.topics.grow(name=CUSTOMERS, partitions=3)
        message = simulation.get_condition(to_topic_key(CUSTOMERS))["message"]
        assert "of a new partition (ConsumerGroup billing/shipping reads this topic)" in message


def test_offsets_that_expire_again_before_the_next_scan_are_reported_again():
    with story("positions", 8398) as simulation:
        simulation.positions.keep_orders_for(name=SHIPPING)
        simulation.consumers.apply(name=INVOICES, start="Earliest")
        simulation.faults.skip(time="2d")
        simulation.consumers.start(name=SHIPPING, reset="earliest", commits="15s")
        simulation.positions.write_to_one_partition(name=ORDERS, partition=0)
        simulation.faults.skip(time="40d")
        notices = simulation.find_notices(to_group_key(INVOICES))
        assert [one.reason for one in notices if one.type == "Warning"].count("OffsetsRestored") == 2


def test_offsets_that_expire_before_a_snapshot_has_them_are_reported():
    with story("positions", 9640) as simulation:
        simulation.positions.declare(name=SHIPPING, start="Latest", every="1h", then=0.01)
        simulation.consumers.start(name=SHIPPING, commits="60s", client="java")
        simulation.topics.produce(name=ORDERS, age="undated", keys=True)
        simulation.consumers.stop(name=SHIPPING, then=35)
        simulation.faults.stop_operator()
        simulation.faults.skip(time="8d")
        simulation.faults.mend(then=90)
        assert "Sluice has no copy of them" in list_warnings(simulation, SHIPPING)["OffsetsLost"]


@pytest.mark.parametrize("start", ["Latest", "Client"])
def test_a_restore_names_the_topic_whose_offsets_are_newer_than_the_snapshot(start):
    with story("positions", 1) as simulation:
        simulation.consumers.start(name=SHIPPING, reset="earliest")
        simulation.topics.produce(name=ORDERS, age="now", keys=True, then=20)
        simulation.positions.declare(name=SHIPPING, start=start, every="1h")
        simulation.topics.produce(name=CUSTOMERS, age="now", keys=True, then=35)
        simulation.faults.stop_operator()
        simulation.consumers.stop(name=SHIPPING)
        simulation.faults.skip(time="8d")
        simulation.faults.mend(then=90)
        warnings = list_warnings(simulation, SHIPPING)
        assert "Offsets in topic customers can't be restored, because they aren't" in warnings["OffsetsRestored"]
        assert {topic for topic, _ in simulation.consumers.get_offsets(SHIPPING)} == {ORDERS}


@pytest.mark.parametrize("writes", range(1, 7))
def test_a_killed_operator_still_tells_of_a_previous_topic_that_only_a_snapshot_knows(writes):
    with story("positions", 1) as simulation:
        simulation.positions.declare(name=SHIPPING, start="Latest", every="1h")
        simulation.gitops.prune(target="ConsumerGroup/billing/shipping")
        simulation.positions.create_topic_again(name=ORDERS, then=70)
        simulation.faults.kill_operator_after(writes=writes, then=0)
        simulation.gitops.apply_again(target="ConsumerGroup/billing/shipping", then=35)
        assert simulation.consumers.get_offsets(SHIPPING)[ORDERS, 0] == 0
        notices = simulation.get_status(to_group_key(SHIPPING))["notices"]
        assert [one["reason"] for one in notices] == ["TopicRecreated"]


def test_a_new_operator_tells_again_of_snapshots_that_still_fail():
    with story("positions", 1) as simulation:
        simulation.positions.take_right(topic="sluice-group-snapshots")
        simulation.positions.declare(name=INVOICES, start="Earliest", every="1m", then=35)
        simulation.faults.stop_operator()
        simulation.faults.mend(then=35)
        notices = simulation.find_notices(to_group_key(INVOICES))
        assert [one.reason for one in notices if one.type == "Warning"] == ["KafkaRefused"] * 2


def test_consumed_records_without_a_timestamp_stay_and_dead_letters_without_one_are_not_old():
    with story("positions", 1) as simulation:
        simulation.positions.watch_dead_letters()
        simulation.positions.write_dead_letters(dated=False)
        simulation.consumed_records.write_for_group(name=INVOICES, ages=("undated", "now"), fate="consumed")
        assert simulation.consumers.get_offsets(INVOICES)[ORDERS, 0] == 2
        assert simulation.kafka.find_partition(ORDERS, 0).start == 0
        letters = simulation.get_condition(to_group_key(INVOICES), "DeadLettersWithinLimit")
        assert letters["status"] == "Unknown"
        assert "have no timestamp" in letters["message"]


def test_on_a_full_disk_old_records_go_unconsumed_except_behind_an_undated_one():
    with story("positions", 1) as simulation:
        ages = ("undated", "very late")
        simulation.consumed_records.write_for_group(name=INVOICES, ages=ages, fate="left on a full disk")
        assert [log.start for log in simulation.kafka.topics[ORDERS].partitions] == [0, 1]
