"""What the independent checker says of replays that went wrong, since none of the others should."""

import pytest

from harness.replay_checks.checker import Found, differences

A, B, C = ((key, b"value", 5, ()) for key in (b"a", b"b", b"c"))


@pytest.mark.parametrize(
    ("found", "wrong"),
    [
        ({0: [A, B], 1: [C]}, None),
        ({0: [A], 1: [C]}, "partition 0: 1 records for 2, 1 missing, 0 too many, other than expected from number 1 on"),
        ({0: [A, A, B], 1: [C]}, "partition 0: 3 records for 2, 0 missing, 1 too many"),
        ({0: [B, A], 1: [C]}, "0 missing, 0 too many, other than expected from number 0 on"),
        ({0: [A, B]}, "partition 1: 0 records for 1, 1 missing"),
        ({0: [A, B], 1: [C], 2: [C]}, "partition 2: 1 records for 0, 0 missing, 1 too many"),
    ],
)
def test_a_record_that_is_missing_twice_or_elsewhere_is_told(found: Found, wrong: str | None) -> None:
    told = differences(found, {0: [A, B], 1: [C]})
    assert told == [] if wrong is None else wrong in "".join(told)
