"""The partition of a key that ``topic produce`` writes: by the Topic's partitioner, or by where the topic's keys are.

Compaction and order hold within a partition only. So a tombstone in another partition than its record deletes nothing.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from sluice.api.choices import Partitioner
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.records.partitioner_inference import HASHES, HashKey, KeySample, infer_partitioner
from sluice.plan.text import format_count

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
        hash_key: HashKey,
        initial_partitions: int | None = None,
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
        inferred = infer_partitioner(((one.key, one.partition) for one in sample or ()), partitions, hash_key)
        self._earlier_counts = [
            count for count in (initial_partitions, inferred.previous) if count and count < partitions
        ]
        if declared is None and sample is None:
            self._reason = (
                "The topic's records can't be read, so keys were placed by Murmur2, Java's default. If the topic's "
                f"producers use another partitioner, set {_DECLARE}"
            )
        elif declared is None and self._seen:
            self._fitting, self._reason = inferred.fitting, _describe_inference(inferred)
        # The partitioners with which a line's own partition may agree, and the number of lines that do.
        self._agreeing = Counter(dict.fromkeys(self._fitting if declared or self._seen else HASHES, 0))

    def learn(self, places: Iterable[tuple[bytes, int]]) -> None:
        """Note keys for which the input specifies a partition. They decide between partitioners that fit the topic."""
        if len(self._agreeing) > 1:
            for key, partition in places:
                self._agreeing.update(
                    [one for one in self._agreeing if self._hash(key, one) % self._count == partition]
                )

    def is_earlier_partition(self, key: bytes, partition: int) -> bool:
        """Whether a key belonged to this partition when the topic had fewer partitions."""
        hashes = [self._hash(key, one) for one in self._agreeing if one is not Partitioner.CUSTOM]
        return any(number % count == partition for number in hashes for count in self._earlier_counts)

    def find_contradiction(self, key: bytes, partition: int) -> int | None:
        """The partition that a key belongs to, if that isn't ``partition`` and the key has no known records there."""
        seen = self._seen.get(key, set())
        if self._count == 1 or partition in seen:
            return None
        if self._declared is Partitioner.CUSTOM or not self._agreeing:
            return min(seen, default=None)
        best = max(self._agreeing.values())
        expected = [self._hash(key, one) % self._count for one, lines in self._agreeing.items() if lines == best]
        return None if partition in expected else expected[0]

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


def _describe_inference(sample: KeySample) -> str:
    """A note on the partitioner that fits a sample. It is empty if Java's default explains all keys."""
    if not sample.fitting:
        return (
            "No known partitioner matches the topic's records, so each key was written to the partition that "
            "already contains it"
        )
    partitioner = sample.fitting[0]
    if sample.previous is not None:
        return (
            f"Keys were placed by {partitioner}. Some existing records were placed when the topic had "
            f"{format_count(sample.previous, 'partition')}, so older records of a key may be in another partition"
        )
    if partitioner is Partitioner.MURMUR2 and not sample.misses:
        return ""
    share = f"{len(sample.keys) - sample.misses:,} of {format_count(len(sample.keys), 'key')}"
    return f"Keys were placed by {partitioner}, which fits {share} in the topic. To be sure, set {_DECLARE}"
