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


def test_until_consumed_by_keeps_young_records_without_a_timestamp():
    with story("positions", 1) as simulation:
        simulation.consumed_records.write_for_group(name="invoices", ages=("undated", "now"), fate="consumed", then=0)


def test_a_start_at_a_time_whose_records_are_deleted_is_reported():
    with story("starts", 2) as simulation:
        simulation.records.write(kind="backfill", first=2, end=None)
        simulation.records.delete_beginning(place=("events", 1), left=0)
        simulation.rewinds.rewind_and_start_late(place=("visits", 0))
        simulation.groups.rewind_to_snapshot(by="time", gap=("30m", "10m"), expiry=(False, None))
        simulation.records.kill_operator_after(writes=7)
        simulation.rewinds.rewind_and_start_late(place=("events", 0), then=0)
        simulation.records.write(kind="live among a backfill", first=1, end=None)
        simulation.rewinds.rewind(
            to="10m", scope="all", commits="not everywhere", only_back=False, how="manifest", then=0.01
        )
        simulation.rewinds.rewind(to="-2", scope="all", commits="not everywhere", only_back=False, how="manifest")
        simulation.records.write(kind="backfill", first=3, end="commit")
        simulation.records.write(kind="partly undated", first=0, end="commit")
        simulation.records.write(kind="backfill", first=2, end="abort")
        simulation.records.pass_time(time="3h", then=0.01)
        simulation.records.write(kind="partly undated", first=0, end=None)
        simulation.cluster.restrict_as_a_service()
        simulation.rewinds.rewind(
            to="Earliest", scope="some partitions", commits="not everywhere", only_back=True, how="manifest"
        )
        simulation.groups.start(start="10d", topics=("events",), has_id=True)


def test_a_start_at_a_time_skips_no_live_records_among_backfilled_ones():
    with story("starts", 4) as simulation:
        simulation.rewinds.rewind(
            to="10m", scope="some partitions", commits="not everywhere", only_back=True, how="with members"
        )
        simulation.records.write(kind="live among a backfill", first=1, end="commit")
        simulation.rewinds.rewind(
            to="10m", scope="one topic", commits="everywhere at the end", only_back=False, how="manifest"
        )


def test_no_producer_is_slowed_for_the_lag_that_a_replay_causes():
    with story("pace", 4) as simulation:
        simulation.backpressure.backfill(way="Copy", follows_advice=False)
