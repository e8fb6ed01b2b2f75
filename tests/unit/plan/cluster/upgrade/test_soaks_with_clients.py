"""Upgrades of a cluster with clients: the sampling before the canary, the clock of a soak, pauses and rollbacks."""

from dataclasses import replace
from datetime import datetime, timedelta

import pytest

from sluice.api.upgrade import Upgrade, UpgradePhase
from sluice.plan.cluster.upgrade.load_analysis import NodeLoad, NodeLoads
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults
from sluice.plan.cluster.upgrade.steps import AdvanceNode, RecordUpgrade, SampleBaseline, SoakNodes
from sluice.plan.times import format_time
from tests.unit.plan.cluster.upgrade.played_clients import CLOSED, LOGINS, TOO_LARGE, PlayedClients, commits, ends
from tests.unit.plan.cluster.upgrade.upgrade_fleet import WELL, Fleet

DEADLINE = 120


@pytest.fixture
def clients():
    return PlayedClients()


@pytest.fixture
def fleet(clients):
    return Fleet(["bc"] * 3, sample=clients.sample, policy=make_policy())


def make_policy(canary=60, **fields):
    return Upgrade.model_validate({"canary": {"soakSeconds": canary}, "progressDeadlineSeconds": DEADLINE, **fields})


def run(fleet, seconds, until=lambda: False):
    """Decide and act for this long, or until a condition is true. Returns the messages of the Events."""
    end = fleet.now + timedelta(seconds=seconds)
    messages = []
    while fleet.now < end and not until():
        decision = fleet.look()
        if isinstance(decision, RecordUpgrade) and decision.message:
            messages.append(decision.message)
    return messages


def restart_canary(fleet):
    """Returns the time of the restart."""
    run(fleet, 60, until=lambda: fleet.order)
    assert fleet.order == [1]
    return fleet.now.timestamp()


def time_until_next_node(fleet, limit=3000):
    begun, upgraded = fleet.now, len(fleet.order)
    run(fleet, limit, until=lambda: len(fleet.order) > upgraded or fleet.record.phase is not UpgradePhase.PROGRESSING)
    return (fleet.now - begun).total_seconds()


def test_the_canary_is_a_broker_that_leads_busy_partitions_and_coordinates_a_group(fleet, clients):
    clients.coordinators = {"billing": 2}
    clients.offsets += [*ends("a", 1), *ends("b", 1)]
    messages = run(fleet, 600)
    assert fleet.order == [2, 1, 0]
    assert messages[1].endswith("nodes upgraded. Clients kept using topic orders and group billing on broker 2")
    assert fleet.record.clients == "clients kept using topic orders and group billing on broker 2"


def test_the_canary_waits_for_the_samples(fleet):
    fleet.observed = {"samples": ()}
    run(fleet, 60)
    assert fleet.decide().client_seconds == 60
    assert not fleet.order


@pytest.mark.parametrize("trouble", ["a node is down", "partitions refuse writes", "a sick leader", "no soaks"])
def test_no_sampling_delays_a_repair_or_an_upgrade_without_soaks(fleet, trouble):
    fleet.observed = {"samples": ()}
    if trouble == "a node is down":
        fleet.bad = {"old": {1}}
    elif trouble == "partitions refuse writes":
        fleet.lagging = {1: 1, 2: 1}
    elif trouble == "a sick leader":
        fleet.nodes[0].sick_since = fleet.now
    else:
        fleet.policy = make_policy(0, soakSeconds=0)
    fleet.look()
    assert isinstance(fleet.look(), AdvanceNode)


def test_a_repair_reports_that_clients_were_not_checked(fleet):
    fleet.bad = {"old": {1}}
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.record.clients.startswith("clients weren't checked, because Sluice couldn't sample them")


def test_a_single_broker_reports_that_clients_were_not_checked():
    fleet = Fleet(["bc"], policy=make_policy())
    fleet.play(UpgradePhase.COMPLETE)
    assert "no unchanged broker" in fleet.record.clients


def test_samples_from_before_a_long_wait_are_replaced(fleet):
    fleet.look()
    fleet.look()
    assert fleet.record.baseline.sampled_at
    fleet.observed = {"samples": ()}
    fleet.now += timedelta(minutes=6)
    assert isinstance(fleet.decide(), SampleBaseline)


def test_a_refusal_with_silence_is_rolled_back_after_the_soak_with_the_recent_settings(fleet, clients):
    fleet.observed = {"settings": {"max.connections.per.ip": format_time(fleet.now)}}
    changed = restart_canary(fleet)
    clients.fail(1, CLOSED, changed)
    clients.stop(ends("orders"), changed)
    assert 60 < time_until_next_node(fleet) < 90
    fleet.observed = {"samples": ()}
    fleet.play(UpgradePhase.ROLLED_BACK, looks=10)
    assert fleet.order == [1]
    listener, topic, setting = fleet.record.evidence
    assert ("listener tls" in listener, "topic orders" in topic, "max.connections.per.ip" in setting) == (True,) * 3


def test_the_check_can_be_turned_off(fleet, clients):
    fleet.policy = make_policy(analysis={"clients": {"enabled": False}})
    clients.fail(1, TOO_LARGE, restart_canary(fleet))
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.record.clients is None


def test_the_last_soak_does_not_judge_clients(fleet, clients):
    run(fleet, 600, until=lambda: len(fleet.order) == 3)
    clients.fail(0, TOO_LARGE, fleet.now.timestamp())
    fleet.play(UpgradePhase.COMPLETE)


def test_a_refusal_alone_pauses_beyond_the_deadline_and_the_upgrade_continues_when_it_ends(fleet, clients):
    changed = restart_canary(fleet)
    clients.fail(1, CLOSED, changed, until=changed + 600)
    [paused] = run(fleet, 590)
    assert paused.startswith("the upgrade is paused, because clients fail")
    assert fleet.record.clients_failing_since
    assert "kubectl sluice upgrade accept" in fleet.decide().why
    assert run(fleet, 70)[0].startswith("the upgrade continues")
    assert fleet.record.clients_failing_since is None
    fleet.play(UpgradePhase.COMPLETE)


@pytest.mark.parametrize("symptom", ["failed logins", "silence"])
def test_failed_logins_and_silence_on_the_canary_are_rolled_back_after_the_deadline(fleet, clients, symptom):
    changed = restart_canary(fleet)
    if symptom == "silence":
        clients.stop(ends("orders", 1), changed)
    else:
        clients.fail(1, LOGINS, changed)
    assert 60 + DEADLINE < time_until_next_node(fleet) < 100 + DEADLINE
    assert (fleet.record.phase, fleet.record.clients_failing_since) == (UpgradePhase.ROLLING_BACK, None)


@pytest.mark.parametrize("silent", [ends("orders"), commits("billing", "orders")])
@pytest.mark.parametrize("delay", [0, 25])
def test_a_canary_with_which_a_topic_or_group_falls_silent_pauses_and_is_rolled_back(fleet, clients, silent, delay):
    clients.stop(silent, restart_canary(fleet) + delay)
    [paused] = run(fleet, DEADLINE)
    assert paused.startswith("the upgrade is paused")
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.order == [1]


def test_a_silent_canary_continues_when_the_records_come_back(fleet, clients):
    changed = restart_canary(fleet)
    clients.stop(ends("orders"), changed, until=changed + 120)
    paused, continued = run(fleet, 150)[:2]
    assert paused.startswith("the upgrade is paused")
    assert continued.startswith("the upgrade continues")
    fleet.play(UpgradePhase.COMPLETE)


def test_the_retry_after_a_job_has_ended_no_longer_expects_its_records(fleet, clients):
    clients.stop(ends("orders"), restart_canary(fleet))
    fleet.play(UpgradePhase.ROLLED_BACK)

    fleet.retry = "again"

    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.record.clients.startswith("no client with steady traffic")


def test_a_group_that_rebalances_at_the_end_of_the_soak_only_delays_the_verdict(fleet, clients):
    changed = restart_canary(fleet)
    clients.stop(commits("billing", "orders"), changed + 35, until=changed + 85)
    messages = run(fleet, 600)
    assert fleet.record.phase is UpgradePhase.COMPLETE
    assert not any("paused" in message for message in messages)


def test_failures_that_begin_late_in_the_soak_are_observed_until_they_have_lasted(fleet, clients):
    clients.fail(1, TOO_LARGE, restart_canary(fleet) + 42)
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.order == [1]


def test_a_long_soak_reports_failing_clients_after_a_minute_and_rolls_back_at_its_end(fleet, clients):
    fleet.policy = make_policy(300)
    clients.fail(1, TOO_LARGE, restart_canary(fleet))
    run(fleet, 90)
    assert fleet.record.clients_failing_since
    assert 200 < time_until_next_node(fleet) < 240
    assert fleet.record.phase is UpgradePhase.ROLLING_BACK


def test_offsets_that_cannot_be_read_are_no_success(fleet, clients):
    restart_canary(fleet)
    clients.error = "no response"
    run(fleet, 600)
    assert fleet.decide().paused
    assert "can't be read: no response" in fleet.decide().why
    assert (fleet.order, fleet.record.clients_failing_since) == ([1], None)


@pytest.mark.parametrize("when", ["before the canary", "in the soak"])
def test_counters_are_judged_although_offsets_cannot_be_read(fleet, clients, when):
    clients.error = "no response" if when == "before the canary" else ""
    clients.fail(1, TOO_LARGE, restart_canary(fleet))
    clients.error = "no response" if when == "in the soak" else ""
    fleet.play(UpgradePhase.ROLLED_BACK)


def test_a_pause_does_not_end_because_the_rest_of_the_topic_falls_silent_too(fleet, clients):
    changed = restart_canary(fleet)
    clients.stop(ends("orders", 1), changed)
    clients.stop(ends("orders", 0, 2), changed + 55)
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.record.evidence[0].endswith("since the change of broker 1")


def test_a_long_soak_does_not_pass_because_the_refused_client_has_given_up(fleet, clients):
    fleet.policy = make_policy(300)
    changed = restart_canary(fleet)
    clients.fail(1, LOGINS, changed, until=changed + 120)
    clients.stop(ends("orders"), changed)
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.order == [1]


@pytest.mark.parametrize("soak", [1, 10, 20])
def test_a_soak_with_time_for_few_samples_still_ends_in_a_verdict(fleet, clients, soak):
    fleet.policy = make_policy(soak)
    clients.fail(1, TOO_LARGE, restart_canary(fleet))
    assert time_until_next_node(fleet) < 60
    assert fleet.record.phase is UpgradePhase.ROLLING_BACK


def test_an_offset_that_stopped_in_one_soak_is_not_expected_in_the_next(fleet, clients):
    fleet.policy = Upgrade.model_validate({"canary": {"steps": [{"count": 1}]}})
    changed = restart_canary(fleet)
    clients.stop(ends("orders"), changed, until=changed + 40)
    time_until_next_node(fleet)
    clients.stop(ends("orders"), fleet.now.timestamp())
    clients.fail(2, CLOSED, fleet.now.timestamp())
    run(fleet, 200)
    assert (fleet.record.phase, bool(fleet.record.clients_failing_since)) == (UpgradePhase.PROGRESSING, True)


@pytest.mark.parametrize("trouble", ["down", "sick", "out of sync"])
def test_another_nodes_trouble_only_pauses(fleet, clients, trouble):
    changed = restart_canary(fleet)
    run(fleet, 20)
    clients.fail(1, CLOSED, changed)
    clients.stop(ends("orders"), changed)
    if trouble == "down":
        fleet.stop(2, 900)
    elif trouble == "sick":
        fleet.nodes[2].sick_since = fleet.now
    else:
        fleet.lagging = {0: 1, 2: 1}
    run(fleet, 600)
    assert fleet.record.phase is UpgradePhase.PROGRESSING
    assert "That may be because" in fleet.decide().why


def test_failures_during_another_nodes_absence_do_not_count_when_it_has_returned(fleet, clients):
    changed = restart_canary(fleet)
    run(fleet, 20)
    fleet.stop(2, 100)
    back = fleet.now.timestamp() + 105
    clients.fail(1, CLOSED, changed, until=back)
    clients.stop(ends("orders"), changed, until=back + 10)
    fleet.play(UpgradePhase.COMPLETE)


def test_an_acceptance_ends_the_pause_of_its_upgrade_and_leaves_the_other_checks_on(fleet, clients):
    clients.fail(1, CLOSED, restart_canary(fleet))
    fleet.observed = {"accept": "2020-01-01T00:00:00Z"}
    run(fleet, 300)
    assert fleet.record.clients_failing_since
    fleet.observed = {"accept": fleet.record.started_at}
    time_until_next_node(fleet)
    assert (fleet.order, fleet.record.clients_failing_since) == ([1, 2], None)
    assert "accepted" in fleet.record.clients
    fleet.measured = {**fleet.measured, 2: ProbeResults(WELL.seconds, failures=9)}
    fleet.play(UpgradePhase.ROLLED_BACK)


@pytest.mark.parametrize("then", ["retry", "another change"])
def test_the_acceptance_of_a_rolled_back_upgrade_applies_only_to_its_retry(fleet, clients, then):
    clients.fail(1, TOO_LARGE, restart_canary(fleet))
    fleet.play(UpgradePhase.ROLLED_BACK)
    fleet.observed = {"accept": fleet.record.started_at}
    if then == "retry":
        fleet.retry = "again"
    else:
        fleet.target = "newer"
    run(fleet, 60, until=lambda: fleet.record.phase is UpgradePhase.PROGRESSING)
    assert bool(fleet.record.client_failures_accepted) == (then == "retry")


@pytest.mark.parametrize("wait", ["catching up", "leadership"])
def test_the_soak_runs_in_full_after_the_canary_serves(fleet, wait):
    fleet.policy = make_policy(300, progressDeadlineSeconds=600)
    restart_canary(fleet)
    if wait == "catching up":
        fleet.lagging = {1: 1}
    else:
        fleet.observed = {"awaiting_leadership": {1}}
    run(fleet, 320)
    assert fleet.record.soak is None
    fleet.lagging, fleet.observed = {}, {}
    assert 300 < time_until_next_node(fleet) < 330


def test_elections_that_keep_failing_delay_the_soak_only_until_the_deadline(fleet):
    fleet.observed = {"awaiting_leadership": {1}}
    restart_canary(fleet)
    assert DEADLINE + 60 < time_until_next_node(fleet) < DEADLINE + 100


@pytest.mark.parametrize(("node", "remaining"), [(1, 300), (2, 200)])
def test_only_an_upgraded_nodes_restart_stops_the_clock_and_no_restart_resets_it(fleet, node, remaining):
    fleet.policy = make_policy(600)
    restart_canary(fleet)
    run(fleet, 60, until=lambda: fleet.record.soak)
    run(fleet, 400)
    fleet.stop(node, 100)
    assert remaining - 10 < time_until_next_node(fleet) < remaining + 30


def test_the_time_before_a_restart_that_the_operator_has_missed_does_not_count(fleet):
    fleet.policy = make_policy(600)
    restart_canary(fleet)
    run(fleet, 60)
    fleet.stop(1, 500)
    fleet.now += timedelta(seconds=600)
    assert time_until_next_node(fleet) > 600


def test_a_kubernetes_node_whose_clock_is_ahead_does_not_make_the_clock_stop_and_start(fleet):
    restart_canary(fleet)
    fleet.nodes[1].ready_since += timedelta(seconds=30)
    run(fleet, 60, until=lambda: fleet.record.soak)
    assert datetime.fromisoformat(fleet.record.soak.since) >= fleet.nodes[1].ready_since
    assert isinstance(fleet.decide(), SoakNodes)


@pytest.mark.parametrize(("busy", "passes"), [(0.92, True), (0.99, False)])
@pytest.mark.parametrize("hot", [0, 1])
def test_a_broker_that_was_always_the_busiest_passes_unless_it_gets_busier(fleet, clients, hot, busy, passes):
    clients.busy = {hot: 0.92}
    loads = {node: NodeLoad(1 - busy if node == hot else 0.9, 0, 0) for node in range(3)}
    fleet.window = {"loads": NodeLoads(loads)}
    fleet.play(UpgradePhase.COMPLETE if passes else UpgradePhase.ROLLED_BACK)
    assert passes or "its value before the upgrade was 92 %" in fleet.record.evidence[0]


@pytest.mark.parametrize(("seconds", "passes"), [(0.3, True), (0.7, False)])
@pytest.mark.parametrize("is_new_operator", [False, True])
def test_a_broker_that_was_always_the_slowest_is_compared_with_itself(fleet, seconds, passes, is_new_operator):
    if is_new_operator:
        fleet.look()  # the upgrade begins before the probe has any results
    slow = ProbeResults({"end_to_end": [0.2] * 5})
    fleet.observed = {"measured_before": {**fleet.measured, 1: slow}}
    fleet.measured = {**fleet.measured, 1: replace(slow, seconds={"end_to_end": [seconds] * 5})}
    fleet.play(UpgradePhase.COMPLETE if passes else UpgradePhase.ROLLED_BACK)


@pytest.mark.parametrize("upgraded", [1, 2])
def test_an_upgraded_broker_that_stays_a_sick_leader_fails_also_between_soaks(fleet, upgraded):
    run(fleet, 600, until=lambda: len(fleet.order) == upgraded)
    fleet.vetoes = {0: "not now"}
    run(fleet, 12)
    fleet.nodes[fleet.order[-1]].sick_since = fleet.now
    assert 30 <= time_until_next_node(fleet) <= 40
    assert "can't stay in sync" in fleet.record.evidence[0]


@pytest.mark.parametrize("excuse", ["an unchanged broker is sick too", "its upgrade was days ago"])
def test_a_sick_leader_is_not_blamed_on_the_change_if(fleet, excuse):
    fleet.vetoes = {2: "not now"}
    run(fleet, 200)
    if excuse == "its upgrade was days ago":
        fleet.now += timedelta(days=2)
    else:
        fleet.nodes[0].sick_since = fleet.now
    fleet.nodes[1].sick_since = fleet.now
    run(fleet, 200)
    assert fleet.record.phase is UpgradePhase.PROGRESSING
