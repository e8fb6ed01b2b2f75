"""Whose fault an error is."""

import pytest
from kafka import errors as client_errors

from sluice.kafka.errors import (
    ADVICE,
    KafkaRefusedError,
    KafkaUnreachableError,
    check_error_code,
    classify_error,
    error_from_code,
)


def test_every_refusal_is_one_that_kafka_has() -> None:
    assert set(ADVICE) <= {found.message for found in client_errors.kafka_errors.values()}


@pytest.mark.parametrize("code", [17, 29, 38, 39, 40, 44, 73])
def test_refusals_need_a_person(code: int) -> None:
    assert isinstance(error_from_code(code, "topic orders"), KafkaRefusedError)


@pytest.mark.parametrize("code", [-1, 3, 5, 7, 15, 36, 41, 58, 60, 9999])
def test_everything_else_is_tried_again(code: int) -> None:
    assert isinstance(error_from_code(code, "topic orders"), KafkaUnreachableError)


def test_a_sentence_says_what_happened_and_what_to_do() -> None:
    error = error_from_code(40, "topic orders", "Unknown topic config name: no.such.")
    assert str(error) == (
        "topic orders: Kafka doesn't accept a configuration value; correct it (INVALID_CONFIG)."
        " Kafka's message: Unknown topic config name: no.such."
    )
    assert error.code == "INVALID_CONFIG"


def test_a_refusal_by_controllers_says_which_right_is_missing_and_no_more() -> None:
    inner = "Request(processor=2, session=org.apache.kafka.network.Session@46, envelope=Optional.empty)"
    detail = f"Request Request(buffer=HeapByteBuffer[pos=1], envelope=Optional[{inner}]) needs ALTER permission."
    assert str(error_from_code(31, "ACLs", detail)).endswith("Kafka's message: the request needs ALTER permission.")
    assert (
        error_from_code(31, "ACLs", f"Request {inner} is not authorized.").message
        == error_from_code(31, "ACLs").message
    )


def test_a_code_that_the_library_doesnt_know_is_told_by_its_number() -> None:
    assert "error 130" in str(error_from_code(130, "topic orders"))


def test_success_is_no_error() -> None:
    check_error_code(0, "anything")


def test_errors_of_the_library_are_told_apart() -> None:
    assert isinstance(classify_error(client_errors.KafkaTimeoutError("late"), "x"), KafkaUnreachableError)
    assert isinstance(classify_error(client_errors.NodeNotReadyError(1), "x"), KafkaUnreachableError)
    rejected = classify_error(client_errors.SaslAuthenticationFailedError("no"), "x")
    assert isinstance(rejected, KafkaUnreachableError), "what Kafka doesn't know yet it may hear of"
    assert "correct them in the Secret" in rejected.message
    refused = classify_error(client_errors.IncompatibleBrokerVersion("old"), "x")
    assert isinstance(refused, KafkaRefusedError)
    assert refused.code == "UNSUPPORTED_VERSION"
