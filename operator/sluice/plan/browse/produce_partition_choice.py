"""The partition of a key that ``topic produce`` writes: by the Topic's partitioner, or by where the topic's keys are.

Compaction and order hold within a partition only. So a tombstone in another partition than its record deletes nothing.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import Final

from sluice.api.choices import Partitioner
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.text import format_count

_HASHES: Final = (Partitioner.MURMUR2, Partitioner.CRC32, Partitioner.FNV1A)
_KEYS_FOR_A_STRAY: Final = 10
"""A partitioner is taken for that of the topic's writers if it misses at most one in so many keys."""
_DECLARE: Final = "spec.partitioner in the Topic"


class KeyPlacer:
    """Places the keys of one topic.

    Attributes:
        notes: sentences on what was assumed for the keys so far, each once.
    """

    def __init__(
        self,
        partitions: int,
        declared: Partitioner | None,
        sample: Sequence[RawRecord] | None,
        hash_key: Callable[[bytes, Partitioner], int],
    ) -> None:
        """Choose the partitioner: the one that the Topic has ``declared``, or else those that fit the ``sample``.

        ``sample`` contains some of the topic's last records, and is None if they can't be read.
        """
        self._count, self._declared, self._hash = partitions, declared, hash_key
        # The partitions in which each sampled key was found.
        self._seen: dict[bytes, set[int]] = defaultdict(set)
        for record in sample or ():
            if record.key and record.partition < partitions:  # clients spread empty keys as they like
                self._seen[record.key].add(record.partition)
        self.notes: dict[str, None] = {}
        # The partitioners that the producers may use, and a note for the user if that is an assumption.
        self._fitting: Sequence[Partitioner] = [declared or Partitioner.MURMUR2]
        self._reason = ""
        if declared is None and sample is None:
            self._reason = (
                "The topic's records can't be read, so keys were placed by Murmur2, Java's default. If the topic's "
                f"producers use another partitioner, set {_DECLARE}"
            )
        elif declared is None and self._seen:
            self._fitting, self._reason = self._infer()

    def _list_misses(self, partitioner: Partitioner, places: Sequence[tuple[bytes, int]]) -> list[tuple[int, int]]:
        """The hash and the actual partition of each key that isn't where this partitioner would put it."""
        hashes = [(self._hash(key, partitioner), partition) for key, partition in places]
        return [(hashed, partition) for hashed, partition in hashes if hashed % self._count != partition]

    def _infer(self) -> tuple[Sequence[Partitioner], str]:
        """Return the partitioners that explain where the sampled keys are, and a note for the user.

        The note is empty if Java's default explains all keys. The list is empty if no known partitioner fits.
        """
        places = [(key, partition) for key, partitions in self._seen.items() for partition in partitions]
        missed = {candidate: self._list_misses(candidate, places) for candidate in _HASHES}
        fewest = min(map(len, missed.values()))
        # A few misplaced keys are tolerated.
        if fewest * _KEYS_FOR_A_STRAY <= len(places):
            best = [candidate for candidate in _HASHES if len(missed[candidate]) == fewest]
            if best[0] is Partitioner.MURMUR2 and not fewest:
                return best, ""
            share = f"{len(places) - fewest:,} of {format_count(len(places), 'key')}"
            return best, f"Keys were placed by {best[0]}, which fits {share} in the topic. To be sure, set {_DECLARE}"
        # Otherwise, the misplaced keys may have been written when the topic had fewer partitions.
        for partitioner in _HASHES:
            for previous in range(1, self._count):
                if all(hashed % previous == partition for hashed, partition in missed[partitioner]):
                    return [partitioner], (
                        f"Keys were placed by {partitioner}. Some existing records were placed when the topic had "
                        f"{format_count(previous, 'partition')}, so older records of a key may be in another partition"
                    )
        return [], (
            "No known partitioner matches the topic's records, so each key was written to the partition that "
            "already contains it"
        )

    def find(self, key: bytes) -> int | None:
        """Return the partition of a key, or None if it can't be determined.

        If the partitioners that fit the topic disagree, Murmur2 wins. If none fits, the key goes where the sample has
        it.
        """
        if self._count == 1:
            return 0
        if self._declared is Partitioner.CUSTOM:
            return None
        found = {self._hash(key, partitioner) % self._count for partitioner in self._fitting} or self._seen.get(
            key, set()
        )
        if len(found) > 1 and Partitioner.MURMUR2 in self._fitting:
            return self._hash(key, Partitioner.MURMUR2) % self._count
        return next(iter(found)) if len(found) == 1 else None

    def place(self, key: bytes, *, is_tombstone: bool = False) -> int:
        """Return the partition for a key, and add what is uncertain about the choice to ``notes``.

        Raise `ValueError` if the partition can't be determined, or if a tombstone would miss the partitions in which
        the sampled records (``_seen``) have its key.
        """
        partition = self.find(key)
        if partition is None and self._declared is Partitioner.CUSTOM:
            raise ValueError("the Topic's partitioner is Custom: set --partition for this key")
        if partition is None:
            raise ValueError(
                "the keys in the topic don't show which partitioner its producers use, so this record might go to a "
                f"different partition than earlier records with the same key: set {_DECLARE}, or --partition (topic "
                "search --key shows the partition)"
            )
        if is_tombstone and partition not in (seen := self._seen.get(key, {partition})):
            raise ValueError(
                f"the tombstone would go to partition {partition} and delete nothing, since its key has records in"
                f" partition {min(seen)}: set --partition {min(seen)}, or correct {_DECLARE}"
            )
        if self._count > 1 and self._reason:
            self.notes[self._reason] = None
        # Several partitioners fit the sample, and they disagree about this key.
        if any(self._hash(key, partitioner) % self._count != partition for partitioner in self._fitting[1:]):
            few = (
                "The topic has too few keys to show which partitioner its producers use, so Murmur2, Java's "
                "default, was assumed"
            )
            self.notes[f"{few}. To be sure, set {_DECLARE}"] = None
        if self._seen.get(key, {partition}) != {partition}:
            elsewhere = (
                "A key has earlier records in another partition, and the new record doesn't replace or delete them"
            )
            self.notes[
                f"{elsewhere}: use topic search --key to find them, and --partition to write to their partition"
            ] = None
        return partition
