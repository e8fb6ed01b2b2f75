"""Histories that once found defects in consumer groups.

The checks of the theme run after each act and at the end of a story, and fail the test if a guarantee is broken.
"""

from harness.simulation.history import story


def test_nobody_is_slowed_for_a_consumer_that_catches_up_and_commits_once_a_minute():
    with story("lag", 8) as simulation:
        simulation.lag.set_objective(limit="records", start="Earliest")
        simulation.consumers.start(name="analytics", protocol="assign", reset="earliest", commits="60s", client="java")
        simulation.lag.watch(time="4m")


def test_nobody_is_paged_for_a_librdkafka_consumer_that_keeps_up():
    with story("lag", 36) as simulation:
        simulation.consumers.start(
            name="analytics", protocol="classic", reset="latest", commits="15s", client="librdkafka"
        )
        simulation.lag.set_objective(limit="seconds", start="Client")
        simulation.lag.watch(time="7m")


def test_nobody_is_paged_for_a_consumer_that_keeps_up_with_records_dated_yesterday():
    with story("lag", 26) as simulation:
        simulation.faults.skip(time="8d")
        simulation.lag.set_objective(limit="seconds", start="Earliest")
        simulation.lag.produce(partitions=(0,), timestamps="yesterday")
        simulation.consumers.start(
            name="analytics", protocol="consumer", reset="earliest", commits="60s", client="java"
        )
        simulation.lag.watch(time="4m")


def test_a_consumer_that_waits_for_an_open_transaction_is_not_blamed():
    with story("lag", 54) as simulation:
        simulation.consumers.start(
            name="analytics", protocol="consumer", reset="latest", commits="15s", client="librdkafka"
        )
        simulation.faults.skip(time="40d")
        simulation.lag.set_objective(limit="records", start="Client")
        simulation.lag.begin_transaction(watched="7m")


def test_the_offsets_of_a_group_without_members_remain_within_the_log_when_records_expire():
    with story("positions", 16) as simulation:
        simulation.positions.declare(name="invoices", start="Latest", every="1h")
        simulation.topics.produce(name="orders", age="now", keys=True)
        simulation.faults.skip(time="40d")


def test_no_group_misses_the_start_of_a_new_partition_without_a_report():
    with story("positions", 8) as simulation:
        simulation.consumers.start(name="invoices", protocol="classic", reset="latest", commits="5s", client="java")
        simulation.positions.declare(name="invoices", start="Latest", every="1h")
        simulation.consumers.apply(name="shipping", start="Earliest")
        simulation.positions.add_partition(name="orders")


def test_a_pruned_group_that_starts_at_latest_gets_no_old_records_without_a_report():
    with story("positions", 4) as simulation:
        simulation.positions.declare(name="shipping", start="Latest", every="1h")
        simulation.gitops.prune(target="ConsumerGroup/billing/shipping")
        simulation.positions.add_partition(name="orders")
        simulation.gitops.apply_again(target="ConsumerGroup/billing/shipping")


def test_a_topic_with_offsets_that_the_group_does_not_list_is_reported():
    with story("positions", 2) as simulation:
        simulation.positions.list_only_orders()
        simulation.consumers.start(name="shipping", protocol="assign", reset="latest", commits="5s", client="java")


def test_dead_letters_do_not_expire_without_a_warning():
    with story("positions", 23) as simulation:
        simulation.positions.write_dead_letters()
        simulation.positions.watch_dead_letters()
        simulation.faults.skip(time="40d")


def test_a_snapshot_that_kafka_refuses_is_reported_in_an_event():
    with story("positions", 5) as simulation:
        simulation.positions.declare(name="invoices", start="Latest", every="1h")
        simulation.positions.take_right(topic="sluice-group-snapshots")
        simulation.faults.skip(time="2h")
