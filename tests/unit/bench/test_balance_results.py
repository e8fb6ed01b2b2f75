"""The balance benchmark's load needs moves, and its figures notice a rebalance that didn't work."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace

import pytest

from bench.balance.brokers import BrokerTraffic, ByteCounters, parse_counters, traffic_between
from bench.balance.clients import count_lost, count_repeated
from bench.balance.results import ClientAccount, ClusterLoad, RebalanceOutcome, list_missed
from bench.balance.workload import BROKERS, PARTITIONS, Place, best_by_leaders

RATES = {one.place: one.bytes_per_second for one in PARTITIONS}
UNEVEN = {one.place: one.replicas for one in PARTITIONS}
EVEN = {place: (place[1] % 4, (place[1] + 1) % 4) for place in RATES}
NOTHING = {"moves": 0, "leaderChanges": 0, "bytesToMove": 0, "limits": []}


def load_of(replicas: Mapping[Place, tuple[int, ...]]) -> ClusterLoad:
    """The benchmark's traffic with this placement, and partitions of 1,000 bytes."""
    written = {id_: sum(RATES[place] for place, on in replicas.items() if id_ in on) for id_ in BROKERS}
    led = {id_: sum(RATES[place] for place, on in replicas.items() if id_ == on[0]) for id_ in BROKERS}
    disks = {id_: sum(1000 for on in replicas.values() if id_ in on) for id_ in BROKERS}
    return ClusterLoad(BrokerTraffic(written, led), disks, replicas, RATES, 32)


def outcome_of(before: ClusterLoad, after: ClusterLoad) -> RebalanceOutcome:
    return RebalanceOutcome(before, after, NOTHING, NOTHING, NOTHING, 24_000, 20, ClientAccount(10, 0, 0, []))


def test_the_load_is_as_hard_as_intended_and_its_goal_can_be_met() -> None:
    outcome = outcome_of(load_of(UNEVEN), load_of(EVEN))
    assert outcome.list_setup_faults() == []
    assert list_missed(outcome.figures()) == []
    assert outcome.figures()["moved_share"] == 0.25


def test_a_cluster_that_needed_no_rebalance_proves_nothing() -> None:
    assert outcome_of(load_of(EVEN), load_of(EVEN)).list_setup_faults() == [
        "no broker had most of the traffic",
        "changing leaders might have been enough",
        "the traffic was already even",
    ]


def test_uneven_disks_and_a_producer_that_has_slowed_down_spoil_a_run() -> None:
    before = replace(load_of(UNEVEN), disks={0: 2000, 1: 1000, 2: 1000, 3: 1000})
    trickle = dict.fromkeys(BROKERS, 100.0)
    after = replace(load_of(EVEN), traffic=BrokerTraffic(trickle, trickle))
    assert outcome_of(before, after).list_setup_faults() == [
        "the disks weren't even before the rebalance",
        "the traffic wasn't the same before and after the rebalance",
    ]


def test_changed_leaders_alone_miss_the_goal() -> None:
    swapped = {place: on[::-1] if place[1] % 3 else on for place, on in UNEVEN.items()}
    assert list_missed(outcome_of(load_of(UNEVEN), load_of(swapped)).figures()) == ["traffic_imbalance"]


def test_errors_losses_and_a_second_plan_that_only_changes_a_leader_miss_their_goals() -> None:
    outcome = replace(
        outcome_of(load_of(UNEVEN), load_of(EVEN)),
        clients=ClientAccount(10, 1, 0, ["Broker: Not enough in-sync replicas"]),
        second_preview=NOTHING | {"leaderChanges": 1},
    )
    assert list_missed(outcome.figures()) == ["client_errors", "lost_records", "second_plan_moves"]


def test_two_brokers_that_have_all_replicas_lead_twice_the_mean_at_best() -> None:
    assert best_by_leaders(RATES, dict.fromkeys(RATES, (0, 1))) == pytest.approx(2)


def test_a_record_is_lost_if_either_reading_misses_it() -> None:
    first, second, third = (("busy", 0, number) for number in range(3))
    consumed, stored = Counter([first, first, second]), Counter([first, third])
    assert count_lost([first, second, third], consumed, stored) == 2
    assert count_repeated(consumed, stored) == 1


def test_traffic_includes_replication_and_counts_no_topic_twice() -> None:
    prefix = "kafka_server_brokertopicmetrics"
    page = (
        f"{prefix}_bytesinpersec_total 1100.0\n"
        f'{prefix}_bytesinpersec_total{{topic="busy"}} 900.0\n'
        f"{prefix}_replicationbytesinpersec_total 3000.0\n"
        f"{prefix}_reassignmentbytesinpersec_total 0.0\n"
    )
    traffic = traffic_between({0: ByteCounters(5, 100, 1000, 0)}, {0: parse_counters(page, 15)})
    assert (traffic.led, traffic.written) == ({0: 100}, {0: 300})
