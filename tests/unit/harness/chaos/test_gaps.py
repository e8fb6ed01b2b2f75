"""How long a partition went without an acknowledgement."""

import pytest

from harness.chaos import writers


def test_the_longest_gap_since_a_moment_is_of_any_partition_and_may_still_go_on(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = [0.0]
    monkeypatch.setattr("harness.chaos.writers.time.monotonic", lambda: clock[0])
    gaps = writers.Gaps()
    for moment, partition in ((0.0, 0), (0.0, 1), (0.1, 0), (4.1, 0), (10.0, 1), (10.0, 0)):
        clock[0] = moment
        gaps.note(partition)
    assert gaps.longest(0.0) == 10.0
    assert gaps.longest(7.0) == 3.0, "what was before doesn't count"
    clock[0] = 15.0
    assert gaps.longest(9.0) == 5.0, "nobody has answered since"
