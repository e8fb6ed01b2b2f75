"""Stores the progress of the long checks that a standby makes before it deletes its copy of a topic.

The progress is only in memory, so a restarted operator reads the archive again.
"""

from dataclasses import dataclass, field
from typing import Final

from sluice.archive.catalog.chunk_walk import DamagedOffsets
from sluice.plan.archive.commits import PartitionId
from sluice.plan.standby.key_removal import KeyRemovalProgress

TURN_SECONDS: Final = 3.0
"""The time for which one reconciliation continues each kind of read."""


@dataclass
class RefillVerification:
    """The ``offsets`` up to which a topic's archived partitions are readable, and the first ``damage``."""

    offsets: dict[PartitionId, int] = field(default_factory=dict)
    damage: DamagedOffsets | None = None


@dataclass(kw_only=True)
class CopyChecks:
    """The checks of one standby.

    Attributes:
        refills: by the topic's id in the archive.
        erasures: by the topic's id on the standby.
        enlarging_map: the ids on the standby of the topics that were last found to prevent trimming the offset map.
        removed: the names of the topics that were deleted for a refill, and haven't been created again yet.
        has_replaced_workers: a failover has deleted the workers, to find out whether a refill would get new ones.
        losses_commit: the archive commit up to which all copied partitions were searched for losses of the primary.
        announced: the names of the kept copies whose deletion for an Erasure was announced.
    """

    refills: dict[str, RefillVerification] = field(default_factory=dict)
    erasures: dict[str, KeyRemovalProgress] = field(default_factory=dict)
    enlarging_map: set[str] = field(default_factory=set)
    removed: set[str] = field(default_factory=set)
    has_replaced_workers: bool = False
    losses_commit: int = 0
    announced: set[str] = field(default_factory=set)
