"""Computes the most data that a restore of quiet partitions has to read with ``keep: 400d``.

The computation uses the archive writer's own schedule of full copies.
"""

from typing import Final, NamedTuple

from bench.archive.following import PARTITIONS_OF_A_TOPIC
from bench.archive.quiet_history import COMMIT_MS, TABLE_BATCHES, make_quiet_batch
from harness.archive_checks.full_copy_model import DAY_MS, ModelledPartition, run_schedule

_KEEP_MS: Final = 400 * DAY_MS
_STEP_MS: Final = 3_600_000
_SEGMENT_MS: Final = 7 * DAY_MS
_ROUNDS: Final = 2


class WorstMoment(NamedTuple):
    """The ``commits`` with first copies that a restore reads, and each partition's batches in the copy before them."""

    commits: int
    copied: int


def find_worst_moment(*, is_compacted: bool) -> WorstMoment:
    """The longest history and the largest copy, whether the partitions start new segments together or in turn."""
    moments = [
        *_list_moments(0, is_compacted=is_compacted),
        *_list_moments(_SEGMENT_MS // PARTITIONS_OF_A_TOPIC, is_compacted=is_compacted),
    ]
    return WorstMoment(max(moment.commits for moment in moments), max(moment.copied for moment in moments))


def _list_moments(segments_apart_ms: int, *, is_compacted: bool) -> list[WorstMoment]:
    """The moments just before a full copy that follows two others, until one of them is later than ``keep``."""
    batch_bytes = len(make_quiet_batch(0, 0, with_keys=is_compacted))
    partitions = [
        ModelledPartition(
            lambda _: batch_bytes * _STEP_MS // COMMIT_MS,
            updated=TABLE_BATCHES * batch_bytes,
            segment_ms=_SEGMENT_MS,
            may_clean=lambda _: is_compacted,
            rolled_ms=-number * segments_apart_ms,
        )
        for number in range(PARTITIONS_OF_A_TOPIC)
    ]
    steps = run_schedule(partitions, "compact" if is_compacted else "delete", _KEEP_MS, _STEP_MS)
    copies = (step for step in steps if step.copied_bytes)
    earlier = [next(copies) for _ in range(_ROUNDS)]
    moments: list[WorstMoment] = []
    while not moments or earlier[-1].time_ms < _KEEP_MS:
        last = earlier[-1]
        earlier.append(next(copies))
        history_bytes = earlier[-1].ends[0] - last.copied_ends[0]
        moments.append(WorstMoment(history_bytes // batch_bytes, last.copied_bytes // len(partitions) // batch_bytes))
    return moments
