"""Dead letters that keep the timestamp of an old record, from which Kafka counts their retention."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from sluice.api.objects import Key

DAY_MS = 86_400_000
GROUP = Key("ConsumerGroup", "shop", "billing")


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster], 1) as running:
        yield running


def apply_all(simulation, *, orders=None, letters=None, format_="Connect", home="shop"):
    config = {"retention.ms": "30d"} if orders is None else orders
    simulation.apply("Topic", "shop", "orders", {"clusterRef": CLUSTER_REF, "config": config})
    simulation.apply("Topic", home, "orders-dlq", {"clusterRef": CLUSTER_REF, "config": letters or {}})
    watched = {"topic": "orders-dlq"} | ({"format": format_} if format_ else {})
    simulation.apply(*GROUP, {"clusterRef": CLUSTER_REF, "topics": ["orders"], "deadLetters": watched})
    simulation.wait(40)


def read_days(simulation):
    limit = int(simulation.kafka.topics["orders-dlq"].setting("retention.ms"))
    return limit if limit < 0 else limit / DAY_MS


@pytest.mark.parametrize(
    ("settings", "days"),
    [
        ({}, 44),
        ({"format_": None}, 44),
        ({"orders": {"cleanup.policy": "compact"}}, -1),
        ({"format_": "Spring"}, 7),
        ({"letters": {"message.timestamp.type": "LogAppendTime"}}, 7),
    ],
)
def test_a_topic_without_a_retention_keeps_the_oldest_possible_dead_letter_for_a_week(simulation, settings, days):
    apply_all(simulation, **settings)

    assert read_days(simulation) == days
    assert simulation.get_condition(GROUP, "DeadLettersKept")["status"] == "True"


def test_the_longer_retention_outlasts_a_shorter_origin_and_the_group(simulation):
    apply_all(simulation)

    apply_all(simulation, orders={"retention.ms": "1d"})
    simulation.delete(GROUP)
    simulation.wait(130)

    assert read_days(simulation) == 44
    simulation.expect_ready(Key("Topic", "shop", "orders-dlq"))


def test_a_longer_retention_in_kafka_stays(simulation):
    simulation.kafka.create_topic("orders-dlq", 1, {"retention.ms": str(90 * DAY_MS)})

    apply_all(simulation)

    assert read_days(simulation) == 90


@pytest.mark.parametrize(
    "settings",
    [{"letters": {"retention.ms": "7d"}}, {"letters": {"retention.ms": "7d"}, "format_": None}, {"home": "kafka"}],
)
def test_a_retention_that_isnt_the_groups_to_change_is_reported_before_any_loss(simulation, settings):
    apply_all(simulation, **settings)

    condition = simulation.get_condition(GROUP, "DeadLettersKept")

    assert read_days(simulation) == 7
    assert condition["reason"] == "DeadLettersExpireEarly"
    assert f"Set its retention.ms to {44 * DAY_MS}" in condition["message"]


def test_a_retention_below_a_week_is_reported_for_dead_letters_with_new_timestamps(simulation):
    apply_all(simulation, letters={"retention.ms": "1d"}, format_="Spring")

    condition = simulation.get_condition(GROUP, "DeadLettersKept")

    assert f"Set its retention.ms to {7 * DAY_MS}" in condition["message"]
