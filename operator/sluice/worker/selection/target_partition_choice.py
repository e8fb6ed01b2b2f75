"""Choice of each record's target partition, where its source partition has several."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.replay.position.offset_metadata import InvalidSample
from sluice.schema.format_interface import Violation

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Ints, Mask
    from sluice.kafka.records.columns import RecordColumns
    from sluice.worker.selection.share_group_originals import OriginalRestorer


@dataclass(frozen=True, slots=True)
class RoutedRecords:
    """Result of routing: indexes of the records to write, their target partitions, and counts of the rest.

    ``exhausted`` to ``foreign``, and ``copies``, are as in `Counts`. ``repeated``: dead letters whose
    record a later one stands for. ``wrong``: those of the records that would have been routed whose values aren't what
    they should be where they go, and why. ``codecs``: of each written record; -1 for that of the source's batch.
    """

    columns: RecordColumns
    chosen: Ints
    destinations: Ints
    exhausted: int = 0
    unroutable: int = 0
    unresolvable: int = 0
    foreign: int = 0
    repeated: int = 0
    copies: int = 0
    codecs: Ints | None = None
    samples: tuple[InvalidSample, ...] = ()
    wrong: Sequence[tuple[int, Violation]] = ()
    unsent: Sequence[int] = ()
    """Indexes of the dead letters that still wait, although they were chosen."""


class Routing(Protocol):
    """Routes records to target partitions."""

    @property
    def destinations(self) -> int:
        """Number of target partitions."""

    @property
    def originals(self) -> OriginalRestorer | None:
        """The records that those of the source stand for; None if each stands for itself."""

    def limit(self, destination: int) -> int | None:
        """The largest batch that a target partition takes, in bytes; None: as the plan says of the target."""

    def route(self, columns: RecordColumns, chosen: Ints) -> RoutedRecords:
        """Target partitions of the ``chosen`` records."""

    def find_foreign(self, columns: RecordColumns, among: Mask) -> Mask | None:
        """Mask of the dead letters of other groups; None if there can't be any."""


@dataclass(frozen=True, slots=True)
class KeyRouting:
    """Routes by key, as the target's writers do. Keyless records go by the number of their ``source`` partition."""

    placement: KeyPlacement
    source: int
    originals: None = None

    @property
    def destinations(self) -> int:
        """Number of target partitions."""
        return self.placement.partitions

    def limit(self, destination: int) -> int | None:
        """Always None: the plan's batch size limit applies to every partition of the target topic."""

    def find_foreign(self, columns: RecordColumns, among: Mask) -> Mask | None:
        """Always None, since a Copy reads no dead letters."""

    def route(self, columns: RecordColumns, chosen: Ints) -> RoutedRecords:
        """Target partitions of the ``chosen`` records; every record gets one."""
        import numpy as np  # which a replay of whole batches does without

        from sluice.kafka.records.key_hashes import find_partitions

        target_partitions = np.full(len(chosen), self.placement.place_keyless(self.source), np.int64)
        keyed = np.nonzero(columns.key_sizes[chosen] >= 0)[0]
        target_partitions[keyed] = find_partitions(columns, chosen[keyed], self.placement)
        return RoutedRecords(columns, chosen, target_partitions)
