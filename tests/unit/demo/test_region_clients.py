"""The check of a switchover finds each kind of violation. Each letter is a record of one partition."""

import pytest

from harness.scenarios.kafka import Read
from harness.scenarios.region_clients import Acknowledgement, ConsumedBatch, RegionClients, count_violations


def make_clients(written: str, time: float, committed: str, uncommitted: str = "") -> RegionClients:
    clients = RegionClients({}, "region", "topic", "group")
    clients.acknowledged = [Acknowledgement(letter.encode(), time) for letter in written]
    for letters, is_committed in ((committed, True), (uncommitted, False)):
        clients.consumed.append(ConsumedBatch([letter.encode() for letter in letters], is_committed))
    return clients


@pytest.mark.parametrize(
    ("log", "opened", "read_next", "expected"),
    [
        ("abcdef", 2, "bcdef", {}),
        ("abcdef", 2, "cdef", {}),  # the commit of b was reported as failed, but stored
        ("abcdxef", 2, "bcdxef", {}),  # likewise the write of x
        ("abcef", 2, "bcef", {"lost": 1}),
        ("abcddef", 2, "bc", {"doubled": 1}),
        ("abcedf", 2, "bcedf", {"out of order": 1}),
        ("abcdef", 0, "bcdef", {"acknowledged too late": 4}),
        ("abcdef", 2, "ef", {"skipped": 2}),
        ("abcdef", 2, "abcdef", {"repeated": 1}),
    ],
)
def test_each_violation_is_counted(log: str, opened: float, read_next: str, expected: dict[str, int]) -> None:
    clients = [make_clients("abcd", 1, "a", "b"), make_clients("ef", opened, read_next)]
    reads = [Read(0, 2 * index, None, letter.encode(), 0, ()) for index, letter in enumerate(log)]
    assert {kind: count for kind, count in count_violations(clients, reads).items() if count} == expected
