"""Consumers that only seem to be too slow, or stuck."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.lag import ANALYTICS, CLICKS, GROUP, TRACKER


def test_nobody_is_slowed_for_consumers_that_work_off_a_quiet_partition_first():
    with story("lag", 1) as simulation:
        simulation.lag.produce(partitions=(1,), timestamps="now")
        simulation.lag.flood(records=900, watched="0s")
        simulation.lag.set_objective(limit="records", start="Earliest")
        simulation.consumers.start(name=ANALYTICS)
        simulation.lag.watch(time="7m")
        assert "while the group is catching up" in simulation.get_condition(GROUP, "Backpressure")["message"]
        assert not [one for one in simulation.find_notices(TRACKER) if one.reason == "Slowed"]


def test_nobody_is_slowed_for_consumers_that_have_just_worked_off_a_partition_up_to_an_open_transaction():
    with story("lag", 1) as simulation:
        simulation.lag.produce(partitions=(1,), timestamps="now", then=0)
        simulation.lag.flood(records=900, watched="0s", then=20)
        simulation.lag.produce(partitions=(0, 1), timestamps="now", then=0)
        simulation.lag.begin_transaction(watched="0s")
        simulation.lag.set_objective(limit="records", start="Earliest")
        simulation.consumers.start(name=ANALYTICS)
        flooded = simulation.kafka.find_partition(CLICKS, 0)
        simulation.wait(550)
        while simulation.consumers.get_offsets(ANALYTICS)[flooded.place] < flooded.stable_end:
            simulation.wait(5)
        # The other partition still has a few records before the transaction, so it isn't blocked yet.
        simulation.consumers.pause(name=ANALYTICS, time="1m", then=90)
        assert not [one for one in simulation.find_notices(TRACKER) if one.reason == "Slowed"]


def test_consumers_that_start_inside_an_open_transaction_are_not_blamed():
    with story("lag", 1) as simulation:
        simulation.lag.begin_transaction(watched="0s", then=20)
        simulation.consumers.start(name=ANALYTICS)
        simulation.lag.set_objective(limit="records", start="Client")
        simulation.lag.watch(time="7m")
        assert simulation.get_condition(GROUP, "Stuck")["reason"] == "OpenTransaction"
        assert not [one for one in simulation.find_notices(TRACKER) if one.reason == "Slowed"]


def test_consumers_that_hang_behind_a_transactions_marker_are_offered_the_record_after_it():
    with story("lag", 1) as simulation:
        simulation.consumers.start(name=ANALYTICS)
        simulation.lag.set_objective(limit="records", start="Client")
        simulation.lag.begin_transaction(watched="0s", then=20)
        simulation.lag.produce(partitions=(), timestamps="now")
        simulation.lag.end_transaction(commit=True, then=60)
        simulation.consumers.pause(name=ANALYTICS, time="8m", then=0)
        simulation.lag.produce(partitions=(0,), timestamps="now", then=400)
        (stuck,) = simulation.get_status(GROUP)["stuck"]
        assert stuck["nextRecord"] == stuck["offset"] + 1
        assert f"--to {stuck['offset'] + 2} " in simulation.get_condition(GROUP, "Stuck")["message"]


def test_a_slowed_user_that_is_newer_than_the_backup_has_its_limit_until_its_principal_is_removed():
    with story("lag", 1) as simulation:
        simulation.gitops.prune(target="User/billing/tracker")
        simulation.gitops.back_up()
        simulation.gitops.apply_again(target="User/billing/tracker")
        simulation.lag.set_objective(limit="records", start="Earliest")
        simulation.lag.watch(time="7m")
        simulation.gitops.restore(statuses=False)
        simulation.gitops.apply_again(target="User/billing/tracker")
        message = simulation.get_condition(TRACKER)["message"]
        assert "Only Users in namespace kafka can take over a principal" in message
        assert "adoptExisting" not in message
        assert "producer_byte_rate" in simulation.kafka.quotas[TRACKER.name]

        simulation.gitops.prune(target="User/billing/tracker")
        adopter = TRACKER._replace(namespace=CLUSTER.namespace)
        simulation.apply(
            *adopter, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "adoptExisting": True}
        )
        simulation.wait(5)
        simulation.delete(adopter)
        simulation.wait(5)
        simulation.gitops.apply_again(target="User/billing/tracker")
        assert simulation.is_ready(TRACKER)
        assert not simulation.kafka.quotas.get(TRACKER.name)


def test_a_paused_group_is_not_reported_as_within_its_objective():
    with story("lag", 1) as simulation:
        simulation.lag.produce(partitions=(0, 1), timestamps="now")
        simulation.consumers.start(name=ANALYTICS)
        simulation.lag.set_objective(limit="records", start="Earliest")
        simulation.wait(40)
        before = simulation.get_condition(GROUP, "LagWithinObjective")
        assert before["status"] == "True", before
        simulation.gitops.pause(target="/".join(GROUP), then=0)
        simulation.wait(20)
        assert simulation.get_condition(GROUP, "LagWithinObjective")["reason"] == "Paused"
