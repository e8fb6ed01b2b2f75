"""Stories of rebalances by traffic, their previews, and the advice to start one."""

import json

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from sluice.engine.cluster.replicas.rebalance_previews import RebalancePreviews
from sluice.plan.replicas.rebalance_report import preview_name

SIX_BROKERS = 11
"""The seed of a cluster with two brokers in each of three zones."""
ANNOTATION = "sluice.dev/rebalance"


def list_events(simulation, text):
    return [one.text for one in simulation.find_notices(CLUSTER) if one.source == "event" and text in one.text]


def read_placements(simulation):
    return {partition.place: list(partition.replicas) for partition in simulation.kafka.list_partitions()}


def overload_a_broker(simulation, rate=50_000):
    simulation.balancing.overload(simulation.cluster.list_brokers()[0], rate)
    simulation.cluster.pass_time(400, jumps=(60,))


@pytest.mark.parametrize("disturbance", [None, "death", "drain", "upgrade", "zone"])
def test_a_rebalance_by_traffic_ends_and_reports_what_it_has_reached(disturbance):
    with story("production", SIX_BROKERS) as simulation:
        node = simulation.cluster.list_brokers()[0]
        simulation.balancing.preview_and_rebalance(node=node, by="traffic", exclude="clicks", disturbance=disturbance)
        assert "% of the average" in list_events(simulation, "With the traffic that was measured for")[-1]


def test_a_rebalance_that_exclusions_keep_from_balancing_says_so():
    with story("production", SIX_BROKERS) as simulation:
        node = simulation.cluster.list_brokers()[0]
        simulation.balancing.preview_and_rebalance(node=node, by="traffic", exclude="ord*", disturbance=None)
        [result] = list_events(simulation, "aren't fully balanced")
        assert "topic orders is excluded" in result


def test_a_rebalance_gives_a_broker_no_larger_share_because_its_volume_has_grown():
    with story("production", SIX_BROKERS) as simulation:
        node, other, *_ = simulation.cluster.list_brokers()
        simulation.balancing.rebalance_beside_grown_volume(node=node)
        assert simulation.kafka.brokers[node].disk_bytes > 1.8 * simulation.kafka.brokers[other].disk_bytes
        assert simulation.get_status(CLUSTER)["rebalance"]
        assert simulation.cluster.is_settled()


def test_after_a_restart_a_rebalance_waits_for_its_measurement_and_then_ignores_a_load_that_keeps_changing():
    with story("production", SIX_BROKERS) as simulation:
        overload_a_broker(simulation)
        before, balancing = read_placements(simulation), simulation.balancing
        simulation.operator.kill()
        simulation.wait(10)
        assert balancing.run_command("--by", "traffic").exit_code == 0
        simulation.wait(5)
        assert "waiting: Sluice is measuring the traffic" in simulation.get_condition(CLUSTER)["message"]
        assert simulation.is_ready(CLUSTER)
        assert read_placements(simulation) == before
        simulation.wait(35)
        assert read_placements(simulation) != before
        for partition in simulation.kafka.topics["orders"].partitions:
            balancing.rates = {partition.place: 500_000, ("orders", (partition.index + 1) % 12): 500_000}
            simulation.cluster.pass_time(60, until=simulation.cluster.is_settled)
        assert simulation.cluster.is_settled()
        [result] = list_events(simulation, "With the traffic that was")
        assert "measured for 3" in result
        assert "seconds until" in result


def test_a_preview_leaves_nothing_behind_and_prints_the_command_that_starts_its_plan():
    with story("production", SIX_BROKERS) as simulation:
        overload_a_broker(simulation)
        plan = simulation.balancing.preview("--by", "traffic", "--exclude", "cl*,drafts")
        expected = f"kubectl sluice rebalance {CLUSTER.name} --by traffic --exclude 'cl*' --exclude drafts"
        assert plan["command"] == f"{expected} -n {CLUSTER.namespace}"
        assert plan["excludedTopics"] == 2
        simulation.wait(2)
        assert simulation.kubernetes.peek("ConfigMap", CLUSTER.namespace, preview_name(CLUSTER.name)) is None

        started = simulation.balancing.run_command("--by", "traffic", "--exclude", "cl*,drafts", "-o", "json")
        assert json.loads(started.stdout)["request"].endswith(" by=traffic exclude=cl*,drafts")
        simulation.cluster.settle()
        partitions, rates = list(simulation.kafka.list_partitions()), simulation.balancing.rates
        assert all(partition.leader == partition.replicas[0] for partition in partitions)
        # The rebalance plans again, and may choose other partitions for the same result.
        for broker in plan["brokers"]:
            led = sum(rates.get(one.place, 0) for one in partitions if one.leader == broker["id"])
            assert led == pytest.approx(broker["after"]["producedBytesPerSecond"], rel=0.1)


def test_an_exclusion_that_matches_no_topic_stops_the_command_and_is_reported_for_a_request_from_git():
    with story("production", SIX_BROKERS) as simulation:
        result = simulation.balancing.run_command("--exclude", "order")
        assert result.exit_code == 1
        assert "no topic matches the exclusion order" in result.output
        assert ANNOTATION not in simulation.get(CLUSTER)["metadata"].get("annotations", {})

        simulation.annotate(CLUSTER, {ANNOTATION: "1 exclude=order"})
        simulation.cluster.settle()
        assert len(list_events(simulation, "o topic matches the exclusion order")) == 2


def test_an_operator_that_knows_no_options_is_never_sent_any(monkeypatch):
    async def ignore(*_):
        return False

    monkeypatch.setattr(RebalancePreviews, "answer", ignore)
    with story("production", SIX_BROKERS) as simulation:
        result = simulation.balancing.run_command("--exclude", "orders")
        assert result.exit_code == 1
        assert "may be from an earlier release" in result.output
        assert not any(ANNOTATION in name for name in simulation.get(CLUSTER)["metadata"].get("annotations", {}))


def test_a_malformed_request_is_rejected_and_never_runs_if_it_is_stored_anyway():
    with story("production", SIX_BROKERS) as simulation:
        assert simulation.annotate(CLUSTER, {ANNOTATION: "1 exlude=orders"}) is None
        assert '"exlude=orders" is not an option' in simulation.notices[-1].text

        simulation.kubernetes.merge(*CLUSTER, {"metadata": {"annotations": {ANNOTATION: "1 exlude=orders"}}})
        simulation.cluster.wait(time="3m")
        assert "is invalid, so Sluice doesn't rebalance" in simulation.get_condition(CLUSTER)["message"]
        assert not list_events(simulation, "balance")


def test_advice_appears_once_changes_no_condition_or_exit_code_and_ends_with_the_rebalance():
    with story("production", SIX_BROKERS) as simulation:
        commands = (("status",), ("doctor", CLUSTER.name))

        def run_commands():
            return [simulation.command(*words, "-n", CLUSTER.namespace) for words in commands]

        codes, conditions = [one.exit_code for one in run_commands()], simulation.get_status(CLUSTER)["conditions"]
        overload_a_broker(simulation, rate=100_000)
        assert "rebalanceAdvice" not in simulation.get_status(CLUSTER), "it may be a burst"
        simulation.cluster.pass_time(1500, jumps=(100,))
        assert simulation.get_status(CLUSTER)["conditions"] == conditions
        for result, code in zip(run_commands(), codes, strict=True):
            assert f"rebalance {CLUSTER.name} --by traffic -n {CLUSTER.namespace} --dry-run" in result.output
            assert result.exit_code == code

        advice = simulation.get_status(CLUSTER)["rebalanceAdvice"]
        simulation.balancing.rates = dict.fromkeys(simulation.balancing.rates, 130_000)
        simulation.operator.kill()
        assert not simulation.cluster.pass_time(
            1500, jumps=(100,), until=lambda: simulation.get_status(CLUSTER).get("rebalanceAdvice") != advice
        )

        simulation.balancing.run_command("--by", "traffic", "--exclude", "orders")
        simulation.cluster.settle()
        simulation.cluster.pass_time(1500, jumps=(100,))
        assert "rebalanceAdvice" not in simulation.get_status(CLUSTER), "the busy topic was left out on purpose"
