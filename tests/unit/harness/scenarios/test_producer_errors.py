"""The error of a producer is found however the client library has wrapped it."""

import pytest
from confluent_kafka import KafkaError, KafkaException

from harness.scenarios.kafka import read_producer_error

REFUSED = KafkaException(KafkaError(KafkaError.CLUSTER_AUTHORIZATION_FAILED))


def test_a_fatal_error_is_found_behind_the_system_error_of_a_delivery_callback():
    wrapped = SystemError("returned a result with an exception set")
    wrapped.__cause__ = REFUSED
    assert read_producer_error(wrapped).name() == read_producer_error(REFUSED).name() == "CLUSTER_AUTHORIZATION_FAILED"


def test_a_fatal_error_that_the_library_has_overwritten_still_counts_as_one():
    error = read_producer_error(SystemError("not a BaseException subclass"))
    assert (error.name(), error.str()) == ("_FATAL", "not a BaseException subclass")


def test_a_defect_in_a_callback_is_not_taken_for_an_error_of_kafka():
    wrapped = SystemError("returned a result with an exception set")
    wrapped.__cause__ = KeyError("orders")
    with pytest.raises(SystemError):
        read_producer_error(wrapped)
