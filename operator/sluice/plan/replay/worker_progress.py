"""The progress of a single worker, which shows whether it has recovered from a failure."""

from collections.abc import Mapping

from sluice.plan.replay.progress import CommittedPosition


def read_worker_progress[P](positions: Mapping[P, CommittedPosition], shards: Mapping[P, int], worker: int) -> object:
    """A value that changes when a worker copies, scans or pauses, but not when it only repeats a commit."""
    return {place: (at.offset, at.note, at.pause) for place, at in positions.items() if shards.get(place) == worker}
