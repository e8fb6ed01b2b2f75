"""Dead letters of Spring Cloud Stream: their origin, their reason, and the headers that a Redrive removes."""

import struct

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.api.dead_letters import find_root_cause
from sluice.plan.browse.dead_letter_failure_text import RecordFailure, read_failure
from sluice.plan.group.dead_letters import failure_reason
from sluice.worker.selection.dead_letter_origin import RecordOrigin, failure_header_prefixes, find_failure
from tests.support.cloud_stream import WRAPPER, make_cloud_stream_headers
from tests.unit.worker.selection.dead_letters import SPRING, headers_of, read

FIRST = make_cloud_stream_headers("orders", 2, 17, 1234, "shop.NoStock")


def read_reason(headers):
    return failure_reason(SPRING, [(name.encode(), value) for name, value in headers])


def read_time(headers):
    return find_failure(SPRING, [(name.encode(), value) for name, value in headers]).time_ms


def test_a_record_that_failed_twice_has_its_first_origin_and_its_latest_reason():
    headers = [*FIRST, *make_cloud_stream_headers("retry", 0, 3, 9999, "shop.BadCard")]
    assert read(SPRING, headers) == RecordOrigin("orders", 2)
    assert read_time(headers) == 1234
    assert read_reason(headers) == "shop.BadCard"
    assert read_failure(headers) == RecordFailure("orders", 2, 17, "shop.BadCard: Listener failed; it went wrong")


def test_without_a_cause_the_reason_is_the_exception_itself():
    headers = [header for header in FIRST if header[0] != "x-exception-stacktrace"]
    assert read_reason(headers) == WRAPPER


def test_a_redrive_removes_the_frameworks_headers_and_keeps_those_that_only_look_alike():
    headers = [*FIRST, ("x-original-url", b"/pay"), ("x-exception-id", b"7")]
    kept = [name for name, _ in headers if not name.startswith(failure_header_prefixes(SPRING))]
    assert kept == ["x-original-url", "x-exception-id"]


def test_an_applications_own_headers_of_these_names_are_no_origin():
    own = [
        ("x-original-topic", b"legacy"),
        ("x-original-partition", b"1"),
        ("x-original-timestamp", struct.pack(">q", 5)),
    ]
    assert read(SPRING, own) is None
    assert read_failure(own) is None
    letter = [*own, *headers_of(SPRING, RecordOrigin("orders", 2))]
    assert read(SPRING, letter) == RecordOrigin("orders", 2)
    assert read_time(letter) is None
    assert read_failure(letter).topic == "orders"


@pytest.mark.parametrize(
    ("trace", "cause"),
    [
        (b"a.W: failed\n\tat x\n", None),
        (b"a.W\r\nCaused by: a.Outer$Inner\r\n\tat x\r\n", b"a.Outer$Inner"),
        (b"a.W\nCaused by: a.B: no\n\tSuppressed: a.C\n\tCaused by: a.D\n", b"a.B"),
        (b"a.W: the card\nCaused by: 4111 1111\n", None),
    ],
)
def test_the_root_cause_is_the_class_of_the_last_cause(trace, cause):
    assert find_root_cause(trace) == cause


@settings(max_examples=100, derandomize=True)
@given(st.lists(st.sampled_from([b"Caused by: ", b"\n", b"a.B", b":", b" "]) | st.binary(max_size=4)).map(b"".join))
def test_whatever_a_stack_trace_contains_its_cause_is_one_word_of_it(trace):
    cause = find_root_cause(trace)
    assert cause is None or (b"Caused by: " + cause in trace and cause.split() == [cause])
