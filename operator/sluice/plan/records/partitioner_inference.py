"""Infers the partitioner of a topic's producers from the partitions in which some of its keys were found."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.api.choices import Partitioner

HASHES: Final = (Partitioner.MURMUR2, Partitioner.CRC32, Partitioner.FNV1A)
_KEYS_FOR_A_STRAY: Final = 10
"""A partitioner is taken for that of the topic's producers if it misses at most one in so many keys."""
_GOOD_ODDS: Final = 1000
"""A sample is good evidence if a wrong partitioner fits it by chance at most once in so many times."""
_FEWEST_FOR_GROWTH: Final = 3
"""One or two misplaced keys fit some smaller number of partitions by chance."""

type HashKey = Callable[[bytes, Partitioner], int]


class PlacedKey(NamedTuple):
    """A key's number by each of `HASHES`, and the partition in which it was found."""

    hashes: tuple[int, ...]
    partition: int

    def place(self, partitioner: Partitioner, partitions: int) -> int:
        """The partition that one of `HASHES` selects for the key."""
        return self.hashes[HASHES.index(partitioner)] % partitions


@dataclass(frozen=True)
class KeySample:
    """Some keys of a topic that has so many ``partitions``, and the partitioners that explain where they are.

    Attributes:
        fitting: in the order of `HASHES`. All fit a sample without keys, and none fits a custom partitioner.
        misses: the number of keys that aren't where the first of ``fitting`` puts them today.
        previous: a smaller number of partitions that explains those keys.
    """

    partitions: int
    keys: frozenset[PlacedKey] = frozenset()
    fitting: tuple[Partitioner, ...] = HASHES
    misses: int = 0
    previous: int | None = None

    @property
    def is_good_evidence(self) -> bool:
        """Whether so many keys fit that chance is no explanation."""
        choices, hits = self.partitions, len(self.keys) - self.misses
        if self.previous == 1:  # which explains any key in partition 0
            hits = sum(key.partition > 0 for key in self.keys)
        elif self.previous is not None:
            choices, hits = self.previous, len(self.keys)
        return hits * math.log(choices) >= math.log(_GOOD_ODDS)

    @property
    def candidates(self) -> tuple[Partitioner, ...]:
        """Those of ``fitting`` that a replay may rely on. A few keys fit a smaller number of partitions by chance."""
        return self.fitting if self.previous is None or self.is_good_evidence else ()

    @property
    def has_split_key(self) -> bool:
        """Whether a key was found in two partitions."""
        return len({key.hashes for key in self.keys}) < len(self.keys)

    @property
    def spans_growth(self) -> bool:
        """Whether some keys were placed before partitions were added, and others afterwards."""
        if self.previous is None or self.misses < _FEWEST_FOR_GROWTH or not self.is_good_evidence:
            return False
        return bool(_list_misses(self.keys, self.fitting[0], self.previous))


def infer_partitioner(places: Iterable[tuple[bytes | None, int]], partitions: int, hash_key: HashKey) -> KeySample:
    """Find the partitioners that fit some records, of which ``places`` has the key and the partition."""
    keys = frozenset(
        PlacedKey(tuple(hash_key(key, partitioner) for partitioner in HASHES), partition)
        for key, partition in set(places)
        if key and partition < partitions  # clients spread empty keys as they like
    )
    missed = {partitioner: _list_misses(keys, partitioner, partitions) for partitioner in HASHES}
    fewest = min(map(len, missed.values()))
    if fewest * _KEYS_FOR_A_STRAY <= len(keys):
        best = tuple(partitioner for partitioner in HASHES if len(missed[partitioner]) == fewest)
        is_grown = fewest >= _FEWEST_FOR_GROWTH
        previous = _find_count(missed[best[0]], best[0], partitions) if is_grown else None
        return KeySample(partitions, keys, best, fewest, previous)

    # The misplaced keys may have been written when the topic had fewer partitions. A count that explains all keys is
    # less likely to be chance than one that explains only those.
    for explained in ({one: list(keys) for one in HASHES}, missed):
        counts = {one: count for one in HASHES if (count := _find_count(explained[one], one, partitions))}
        if fitting := tuple(counts):
            return KeySample(partitions, keys, fitting, len(missed[fitting[0]]), counts[fitting[0]])
    return KeySample(partitions, keys, (), fewest)


def _list_misses(keys: Iterable[PlacedKey], partitioner: Partitioner, partitions: int) -> list[PlacedKey]:
    return [key for key in keys if key.place(partitioner, partitions) != key.partition]


def _find_count(keys: Sequence[PlacedKey], partitioner: Partitioner, below: int) -> int | None:
    """The smallest number of partitions with which a partitioner puts all ``keys`` where they are, or None."""
    counts = range(max(key.partition for key in keys) + 1, below)
    return next(
        (count for count in counts if all(key.place(partitioner, count) == key.partition for key in keys)), None
    )
