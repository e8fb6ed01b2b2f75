"""The quota by which Kafka limits a replay's workers to ``spec.pace.bytesPerSecond``."""

from typing import Final

from sluice.api.choices import OnInvalid
from sluice.api.replay import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.worker.selection.pass_through_or_repack import MOST_TOGETHER

_ROOM: Final = 10
"""The quota is a tenth above the limit: Kafka counts whole requests, while workers count only the batches."""
_TOGETHER_SECONDS: Final = 20
"""Time in which the quota must admit one burst of all workers: a third of their transaction timeout."""


def worker_quota(spec: ReplayJobSpec) -> float | None:
    """The ``producer_byte_rate`` quota of a replay's workers; None without ``spec.pace.bytesPerSecond``.

    Workers that distribute records write in bursts until they learn of a new limit, which takes a minute. The quota
    applies at once and must admit a burst, or Kafka would throttle the transaction until it times out. Reads have no
    quota: they exceed the writes only if records are left out, and then they have to.
    """
    limit = spec.pace.bytes_per_second if spec.pace else None
    if limit is None:
        return None
    least = spec.parallelism * MOST_TOGETHER // _TOGETHER_SECONDS if _writes_together(spec) else 0
    return float(max(limit + limit // _ROOM, least))


def _writes_together(spec: ReplayJobSpec) -> bool:
    """Whether records are distributed, to partitions or between the target and the dead-letter topic."""
    if spec.mode is Mode.REDRIVE or (spec.validation and spec.validation.on_invalid is OnInvalid.DEAD_LETTER):
        return True
    return spec.target.partitioning is TargetPartitioning.BY_KEY
