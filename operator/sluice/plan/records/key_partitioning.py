"""Chooses the partition for a record's key, in copies, Redrives and ``topic produce``.

A key belongs where the topic's own writers put it. `sluice.kafka.records.key_partition` has their hashes.
"""

from dataclasses import dataclass

from sluice.api.choices import Partitioner


@dataclass(frozen=True, slots=True)
class KeyPlacement:
    """The way in which a topic's writers spread keys over its partitions.

    Attributes:
        known: the writers' partitioner, such as the one that the Topic declares; None if Sluice doesn't know it.
    """

    partitions: int
    known: Partitioner | None = None

    @property
    def partitioner(self) -> Partitioner:
        """The partitioner by which Sluice places keys: the known one, or else Java's default."""
        return self.known or Partitioner.MURMUR2

    @property
    def can_place_keys(self) -> bool:
        """Whether Sluice can compute the partition of a key."""
        return self.partitions == 1 or self.known is not Partitioner.CUSTOM

    def place_keyless(self, previous_partition: int) -> int:
        """The partition of a record without a key. Records of one previous partition stay together, and so in order."""
        return previous_partition % self.partitions

    def matches(self, other: KeyPlacement) -> bool:
        """Whether each key has the same partition number in both topics, as far as Sluice knows."""
        partitioners = {self.known, other.known} - {None}
        return self.partitions == other.partitions and len(partitioners) <= 1


def must_redrive_by_key(origin: KeyPlacement | None, target: KeyPlacement) -> bool:
    """Whether a dead letter's key chooses its partition, instead of the number that it had in its origin.

    A known hash is right whatever has happened to the origin, which may have grown since the record failed. Without
    one, the previous number is better than a guess, unless the two topics differ. ``origin`` is None if it doesn't
    exist.
    """
    has_known_hash = target.known not in (None, Partitioner.CUSTOM)
    return has_known_hash or origin is None or not origin.matches(target)
