"""A compacted topic whose history outgrows its data, and what a restore of it has to read."""

import random
from unittest.mock import patch

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.archive import KEEP
from harness.simulation.subjects.ages.traffic import CUSTOMERS

_SMALL_LIMITS = (
    None,
    {"MANY_CHUNKS": 1, "MANY_CHUNKS_PAUSE_MS": 0},
    {"MANY_BYTES": 1000, "MANY_BYTES_PAUSE_MS": 0},
)
"""The real limits take gigabytes or five days. The ratio of history to data remains the real one."""
_READ_FACTOR = 5
"""A full copy, and twice its size in history on each side of the start of a round."""
_SETTLED = -3
"""A full copy starts at one restore point, and may be finished only after the next one."""


class CompactedHistory(Subject):
    """The seed chooses whether the limits for early full copies are small enough for ``customers`` to reach them."""

    name = "full_copies"

    def prepare(self):
        simulation = self.simulation
        chance = random.Random(f"full copies {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.limits = chance.choice(_SMALL_LIMITS)
        if self.limits:
            simulation.keep(patch.multiple("sluice.plan.archive.full_copy_schedule", **self.limits))

    def compare(self):
        """Call it after the points' comparison. A lost pack makes a restore read older copies."""
        simulation = self.simulation
        if not self.limits or len(simulation.points.offered) < -_SETTLED or simulation.losses.affects(CUSTOMERS):
            return
        reader = simulation.archive.read_independently()
        topic = simulation.kafka.topics[CUSTOMERS]
        settled = simulation.points.offered[_SETTLED]
        newest = simulation.points.offered[-1]
        read = 0
        for partition in topic.partitions:
            _, end = settled.spans[partition.place]
            chunks = reader.list_restored_chunks(topic.id, partition.index, newest.commit)
            read += sum(chunk["size"] for chunk in chunks if chunk["end"] <= end)
        size = simulation.traffic.find_largest_size(since=settled.time - KEEP)
        if read > _READ_FACTOR * size:
            details = f"it reads {read} bytes from before commit {settled.commit}, and Kafka had at most {size}"
            simulation.violate("a restore of a compacted topic reads a few times its size", details)
