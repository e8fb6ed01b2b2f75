"""The independent checker of replays, which compares a target's records with the expected records.

Each check is noted with what was done to the replay meanwhile; `tests.support.checks` makes a table of them.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from harness.scenarios.kafka import Content, Read  # with librdkafka, which other tests do without

Found = Mapping[int, Sequence["Content"]]
"""Records by partition, in order; offsets don't matter."""
EXACT: Final = "exact"


@dataclass(frozen=True)
class Check:
    """What was done to a replay, how many records were to be there, and what was wrong with them."""

    faults: str
    records: int
    result: str = EXACT


noted: Final[list[Check]] = []
"""Checks of the test that runs."""


def check(found: Found, expected: Found, faults: str = "") -> None:
    """Insist that the ``expected`` records were ``found``, each once and in order.

    ``faults`` says in words what was done meanwhile.
    """
    wrong = differences(found, expected)
    noted.append(Check(faults, sum(map(len, expected.values())), "; ".join(wrong) or EXACT))
    assert not wrong, "; ".join(wrong)


def differences(found: Found, expected: Found) -> list[str]:
    """How they differ, partition by partition."""
    faults = []
    for partition in sorted(found.keys() | expected.keys()):
        ours, theirs = list(found.get(partition, ())), list(expected.get(partition, ()))
        if ours == theirs:
            continue
        missing, surplus = Counter(theirs) - Counter(ours), Counter(ours) - Counter(theirs)
        same = next((n for n, pair in enumerate(zip(ours, theirs, strict=False)) if pair[0] != pair[1]), None)
        first = min(len(ours), len(theirs)) if same is None else same
        faults.append(
            f"partition {partition}: {len(ours)} records for {len(theirs)}, {sum(missing.values())} missing,"
            f" {sum(surplus.values())} too many, other than expected from number {first} on"
        )
    return faults


def by_partition(reads: Iterable[Read]) -> dict[int, list[Content]]:
    """What was read of a topic, as it is checked."""
    found: dict[int, list[Content]] = {}
    for read in sorted(reads, key=lambda read: (read.partition, read.offset)):
        found.setdefault(read.partition, []).append(read.content)
    return found
