"""Whether a broker's lag is falling."""

from datetime import UTC, datetime, timedelta

from sluice.plan.cluster.upgrade.lag_trend import CatchUpTrend
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.follower_lag import LaggingReplica, total_lags

BEGIN = datetime(2027, 1, 1, tzinfo=UTC)


def measure_each_minute(*lags):
    """The trend of broker 1. None: its lag couldn't be measured."""
    trend = CatchUpTrend()
    for minute, lag in enumerate(lags):
        trend = trend.add({} if lag is None else {1: lag}, BEGIN + timedelta(minutes=minute))
    return trend


def test_a_lag_that_falls_is_progress_even_after_a_burst_of_writes():
    assert measure_each_minute(100, 99).gaining == {1}
    assert measure_each_minute(100, 900, 890, 880, 870, 860, 850).gaining == {1}


def test_a_lag_that_stays_or_grows_is_no_progress_even_if_it_dips():
    assert not measure_each_minute(100, 50, 50, 50, 50, 50, 50).gaining
    assert not measure_each_minute(100, 200, 300, 400, 500, 490).gaining


def test_the_first_measurement_proves_no_stall_and_a_missing_one_no_progress():
    assert measure_each_minute(100).gaining == {1}
    assert not measure_each_minute(100, 90, None).gaining
    assert not measure_each_minute(100, None, 100).gaining


def test_old_measurements_are_dropped():
    assert len(measure_each_minute(*range(1000)).measurements) == 6


def test_a_brokers_lag_is_the_sum_of_the_lags_that_are_known():
    places = [TopicPartition("orders", index) for index in range(3)]
    lagging = [LaggingReplica(place, broker, leader=0) for place in places for broker in (1, 2)]
    ends = {0: dict.fromkeys(places, 100), 1: {places[0]: 10, places[1]: 70}}
    assert total_lags(lagging, ends) == {1: 120}
