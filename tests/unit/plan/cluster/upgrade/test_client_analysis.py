"""The verdict on a canary by refusals and silences. Broker 1 gets the change in second 1000."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.plan.cluster.upgrade import baseline, client_samples
from sluice.plan.cluster.upgrade.client_analysis import assess_clients, describe_recent_settings
from sluice.plan.cluster.upgrade.client_counters import ClientCounters, is_client_error
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.times import format_time
from tests.unit.plan.cluster.upgrade.played_clients import (
    CLOSED,
    DENIED,
    LOGINS,
    TOO_LARGE,
    PlayedClients,
    commits,
    ends,
)
from tests.unit.plan.cluster.upgrade.upgrade_fleet import BEGIN, Fleet

CHANGE = 1000
ROLL_BACK, PAUSE_UNTIL_DEADLINE, PAUSE, PASS = AnalysisResult


@pytest.fixture
def clients():
    return PlayedClients()


def measure_before(sample, seconds=60):
    fleet = Fleet(["bc"] * 3)
    samples = [sample(at) for at in range(CHANGE - seconds, CHANGE + 1, 10)]
    return baseline.add_samples(None, samples, [fleet.member(node) for node in fleet.nodes], 60, BEGIN)


def assess_canary(clients, *, seconds=60, every=10, before=None, sample=None, upgraded=frozenset({1})):
    samples = [(sample or clients.sample)(at) for at in range(CHANGE + 30, CHANGE + 31 + seconds, every)]
    before = before or measure_before(sample or clients.sample)
    verdict = assess_clients(samples, before, upgraded, {0, 1, 2} - upgraded)
    return verdict.result, "; ".join(verdict.why)


def test_a_pass_names_the_clients_that_tested_the_canary(clients):
    assert assess_canary(clients) == (PASS, "clients kept using topic orders and group billing on broker 1")


def test_a_pass_does_not_claim_that_a_client_which_stopped_early_kept_using_the_canary(clients):
    stopped = "the traffic of group billing stopped there during the soak"
    clients.stop(commits("billing", "orders"), CHANGE + 35)
    assert assess_canary(clients) == (PASS, f"clients kept using topic orders on broker 1; {stopped}")
    clients.stop(ends("orders"), CHANGE + 35)
    assert assess_canary(clients)[1].startswith(
        "no client with steady traffic tested broker 1 to the end of the soak; the"
    )


def test_an_idle_cluster_passes_and_says_that_no_client_tested_the_canary(clients):
    clients.stop(ends("orders"), 0)
    assert assess_canary(clients) == (PASS, "no client with steady traffic tested broker 1")


@pytest.mark.parametrize("silent", [ends("orders", 1), ends("orders"), ends("orders", 2)])
def test_a_refusal_with_any_silence_fails(clients, silent):
    clients.fail(1, CLOSED, CHANGE)
    clients.stop(silent, CHANGE)
    result, why = assess_canary(clients)
    assert result is ROLL_BACK
    assert "60 closed connections on listener tls in 60 s; records have stopped arriving in topic orders" in why
    assert "billing" not in why, "no records wait for the group"


def test_a_refusal_with_a_silent_group_fails_and_names_the_group(clients):
    clients.fail(1, LOGINS, CHANGE)
    clients.fail(1, CLOSED, CHANGE)
    clients.stop(commits("billing", "orders"), CHANGE)
    result, why = assess_canary(clients)
    assert result is ROLL_BACK
    assert "failed logins" in why
    assert "closed" not in why
    assert "group billing has stopped committing" in why


@pytest.mark.parametrize(
    ("failure", "result"), [(TOO_LARGE, ROLL_BACK), (LOGINS, PAUSE_UNTIL_DEADLINE), (CLOSED, PAUSE), (DENIED, PAUSE)]
)
def test_a_refusal_alone_is_weighed_by_its_kind(clients, failure, result):
    clients.fail(1, failure, CHANGE)
    found, why = assess_canary(clients)
    assert found is result
    assert f"{failure.error}" in why
    assert "on listener tls in" in why
    assert "topic orders" in why


@pytest.mark.parametrize("first", range(0, 15, 3))
@pytest.mark.parametrize("every", [10, 12, 15])
def test_a_client_that_tries_only_every_fifteen_seconds_is_noticed(clients, first, every):
    clients.fail(1, TOO_LARGE, CHANGE + first, every=15)
    assert assess_canary(clients, every=every)[0] is ROLL_BACK


@pytest.mark.parametrize(("since", "until"), [(0, 50), (0, 65), (55, 200), (50, 70)])
def test_failures_in_a_part_of_the_soak_are_no_refusal(clients, since, until):
    clients.fail(1, TOO_LARGE, CHANGE + since, CHANGE + until)
    assert assess_canary(clients)[0] is PASS


def test_two_failures_are_no_refusal_even_if_few_samples_show_them_throughout(clients):
    clients.fail(1, TOO_LARGE, CHANGE + 10, every=30)
    assert assess_canary(clients, every=30)[0] is PASS


def test_failures_that_the_canary_had_before_are_no_refusal_until_they_are_far_more(clients):
    clients.fail(1, LOGINS, 0)
    clients.fail(1, LOGINS, CHANGE)
    assert assess_canary(clients)[0] is PASS
    clients.fail(1, LOGINS, CHANGE, every=0.5)
    assert assess_canary(clients)[0] is PAUSE_UNTIL_DEADLINE


def test_failures_that_begin_on_all_brokers_are_no_refusal(clients):
    for broker in range(3):
        clients.fail(broker, TOO_LARGE, CHANGE)
    assert assess_canary(clients)[0] is PASS


def test_a_failing_client_that_moves_to_the_canary_is_no_refusal(clients):
    clients.fail(0, TOO_LARGE, 0, CHANGE)
    clients.fail(1, TOO_LARGE, CHANGE)
    assert assess_canary(clients)[0] is PASS


def test_failures_that_move_between_unchanged_brokers_do_not_hide_a_refusal(clients):
    clients.fail(0, TOO_LARGE, 0, CHANGE, every=2)
    clients.fail(2, TOO_LARGE, CHANGE, every=2)
    clients.fail(1, TOO_LARGE, CHANGE)
    assert assess_canary(clients)[0] is ROLL_BACK


def test_rare_failures_are_known_although_an_idle_cluster_is_sampled_briefly(clients):
    clients.stop(ends("orders"), 0)
    clients.fail(1, LOGINS, 0, every=15)
    assert clients.sample(CHANGE - 10).nodes[1].clients == clients.sample(CHANGE).nodes[1].clients
    assert assess_canary(clients, before=measure_before(clients.sample, 10))[0] is PASS


@pytest.mark.parametrize(("created_per_second", "result"), [(0, PAUSE), (6, PASS)])
def test_accepted_connections_are_a_refusal_only_if_they_are_never_created(clients, created_per_second, result):
    def sample(at):
        plain = clients.sample(at)
        counters = ClientCounters({}, {"tls": created_per_second * at}, {"tls": 7 if at > CHANGE else 0})
        return replace(plain, nodes={**plain.nodes, 1: replace(plain.nodes[1], clients=counters)})

    assert assess_canary(clients, sample=sample)[0] is result


def test_the_counters_of_a_restarted_broker_are_not_compared_with_those_of_its_previous_process(clients):
    for broker in range(3):
        clients.fail(broker, LOGINS, CHANGE)

    def sample(at):
        plain = clients.sample(at)
        if at < CHANGE + 60:
            return plain
        counters = ClientCounters({LOGINS: at - CHANGE - 60})
        restarted = {id_: replace(plain.nodes[id_], started=CHANGE + 55, clients=counters) for id_ in (0, 2)}
        return replace(plain, nodes={**plain.nodes, **restarted})

    assert assess_canary(clients, sample=sample)[0] is PASS


@pytest.mark.parametrize("silent", [ends("orders", 1), commits("billing", "orders", 1)])
def test_silence_on_the_canary_alone_pauses_until_the_deadline(clients, silent):
    clients.stop(silent, CHANGE)
    result, why = assess_canary(clients)
    assert result is PAUSE_UNTIL_DEADLINE
    assert "(orders-1), although the partitions on unchanged brokers continue" in why


@pytest.mark.parametrize("silent", [ends("orders"), commits("billing", "orders"), ends("orders", 0, 1)])
def test_a_topic_or_group_that_falls_silent_with_the_canary_pauses_until_the_deadline(clients, silent):
    clients.stop(silent, CHANGE)
    result, why = assess_canary(clients)
    assert result is PAUSE_UNTIL_DEADLINE
    assert why.endswith("since the change of broker 1")


def test_a_refusal_that_health_checks_hide_is_noticed_by_its_silence(clients):
    clients.fail(1, CLOSED, 0)
    clients.fail(1, CLOSED, CHANGE)
    clients.stop(ends("orders"), CHANGE)
    result, why = assess_canary(clients)
    assert result is PAUSE_UNTIL_DEADLINE
    assert why.startswith("records have stopped arriving in topic orders")


@pytest.mark.parametrize(
    ("silent", "upgraded"), [(ends("orders", 0), {1}), (ends("orders"), {1, 2}), (commits("billing", "orders"), {1, 2})]
)
def test_silence_on_other_brokers_or_in_a_later_soak_passes_and_is_mentioned(clients, silent, upgraded):
    clients.stop(silent, CHANGE)
    result, why = assess_canary(clients, upgraded=upgraded)
    assert result is PASS
    assert why.endswith("but Sluice saw no lasting refusal")


def test_the_canary_of_a_second_change_answers_for_silence_beside_a_broker_that_has_both_changes(clients):
    clients.stop(ends("orders"), CHANGE)
    samples = [clients.sample(at) for at in range(CHANGE, CHANGE + 61, 10)]
    verdict = assess_clients(samples, measure_before(clients.sample), {1, 2}, {0}, inherited={2})
    assert verdict.result is PAUSE_UNTIL_DEADLINE


def test_errors_are_not_reported_as_a_number_of_requests(clients):
    clients.fail(1, DENIED, CHANGE)
    assert "returned 60 TOPIC_AUTHORIZATION_FAILED errors for Produce requests" in assess_canary(clients)[1]


def test_one_silent_partition_is_not_local_while_the_canary_serves_another_of_its_topic(clients):
    clients.offsets = ends("orders", 0, 1, 2, 3)
    clients.stop(ends("orders", 1), CHANGE)

    def sample(at):
        plain = clients.sample(at)
        return replace(plain, leaders={**plain.leaders, TopicPartition("orders", 3): 1})

    assert assess_canary(clients, sample=sample)[0] is PASS


def test_a_group_gets_time_for_the_sessions_of_dead_members(clients):
    clients.stop(commits("billing", "orders", 1), CHANGE)
    assert assess_canary(clients, seconds=40)[0] is PASS


def test_an_offset_that_has_paused_before_the_change_is_never_silent(clients):
    clients.stop(ends("orders", 1), CHANGE - 30, CHANGE - 10)
    before = measure_before(clients.sample)
    clients.stop(ends("orders", 1), CHANGE)
    assert assess_canary(clients, before=before)[0] is PASS


def test_an_offset_is_steady_although_the_last_sample_comes_too_soon_for_it(clients):
    clients.stop(commits("billing", "orders"), 55)
    steady = client_samples.find_steady_offsets([clients.sample(at) for at in (0, 11, 22, 33, 44, 55, 60)])
    assert steady == set(clients.offsets)


def test_a_deleted_topic_is_not_silent(clients):
    before = measure_before(clients.sample)
    clients.offsets = []
    clients.fail(1, CLOSED, CHANGE)
    assert assess_canary(clients, before=before)[0] is PAUSE


@pytest.mark.parametrize("when", ["before", "in the soak"])
def test_unread_counters_are_reported_and_offsets_still_count(clients, when):
    clients.fail(1, LOGINS, 0)
    clients.unread = {1} if when == "before" else set()
    before = measure_before(clients.sample)
    clients.unread ^= {1}
    result, why = assess_canary(clients, before=before)
    assert result is PASS
    assert "only offsets were checked" in why
    clients.stop(ends("orders", 1), CHANGE)
    assert assess_canary(clients, before=before)[0] is PAUSE_UNTIL_DEADLINE


def test_unknown_error_codes_count_but_not_those_of_elections_transactions_or_administration():
    assert is_client_error("Produce", "AN_ERROR_OF_KAFKA_9")
    assert not is_client_error("Produce", "NOT_LEADER_OR_FOLLOWER")
    assert is_client_error("Produce", "NOT_ENOUGH_REPLICAS")
    assert not is_client_error("OffsetFetch", "UNSTABLE_OFFSET_COMMIT")
    assert not is_client_error("ApiVersions", "UNSUPPORTED_VERSION")
    assert not is_client_error("DescribeGroups", "GROUP_ID_NOT_FOUND")


def test_only_settings_of_the_last_week_are_listed_with_the_latest_first():
    ages = {"log.retention.ms": 8, "message.max.bytes": 6, "max.connections.per.ip": 1}
    changed = {name: format_time(BEGIN - timedelta(days=days)) for name, days in ages.items()}
    [message] = describe_recent_settings(changed, BEGIN)
    assert message.endswith("max.connections.per.ip (2026-11-24T00:00:00Z), message.max.bytes (2026-11-19T00:00:00Z)")
    assert describe_recent_settings(changed, BEGIN + timedelta(days=7)) == []


def test_the_sample_of_a_huge_cluster_is_bounded_and_has_the_largest_topics():
    partitions = tuple(
        PartitionDescription(id=number, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for number in range(200)
    )
    names = [*(f"topic-{number}" for number in range(500)), "__consumer_offsets", "sluice-probe"]
    sizes = {"topic-499": 10, "__consumer_offsets": 20, "sluice-probe": 20}
    topics = client_samples.choose_topics((TopicDescription(name, "", partitions) for name in names), sizes)
    places = client_samples.choose_partitions(topics)
    assert places[0] == TopicPartition("topic-499", 0)
    assert (len(places), len({place.topic for place in places})) == (2000, 100)
    everything = [TopicPartition(name, number) for name in ("topic-499", "topic-498") for number in range(200)]
    chosen = client_samples.choose_commits({f"group-{number}": everything for number in range(101)}, set(places))
    assert (len(chosen), len({one.group for one in chosen})) == (2000, 101)
    assert {one.place for one in chosen} <= set(places)


def test_sampling_ends_early_only_if_nothing_grows_or_offsets_stay_unreadable(clients):
    def has_enough(seconds):
        return baseline.has_enough_samples([clients.sample(at) for at in range(0, seconds + 1, 10)], 60)

    assert [has_enough(seconds) for seconds in (0, 50, 60)] == [False, False, True]
    clients.stop(ends("orders"), 0)
    assert [has_enough(seconds) for seconds in (0, 10)] == [False, True]
    clients.error = "no response"
    assert [has_enough(seconds) for seconds in (10, 20)] == [False, True]
    assert measure_before(clients.sample).steady_offsets is None
