"""Ends a Redrive's partition before the first dead letter whose offset the worker couldn't record."""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from sluice.kafka.records.batch import AbortedTransaction
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.selected_batches import OutputBatch


@dataclass(slots=True)
class RecordingLimit:
    """``selected`` has the offsets that will be handled when all batches that were selected so far are committed."""

    selected: HandledOffsets
    most_ranges: int
    rejections: int = 0
    is_reached: bool = False

    def select(
        self, selection: PartitionSelection, data: memoryview, position: int, aborted: Sequence[AbortedTransaction]
    ) -> Iterator[OutputBatch]:
        """The result of `PartitionSelection.output_batches`, as far as its offsets can be recorded."""
        together: list[OutputBatch] = []
        for batch in selection.output_batches(data, position, aborted):
            together.append(batch)
            if not batch.ends:
                continue
            selected = self.selected.advance(batch.next_offset, batch.passed_over)
            if not selected.fits(self.most_ranges, self.rejections):
                # Routed batches can only be committed together, so the part that fits is selected again.
                if (end := self._find_end(position, batch)) > position:
                    yield from replace(selection, end=end).output_batches(data, position, aborted)
                self.is_reached = True
                return
            self.selected, position = selected, batch.next_offset
            yield from together
            together = []

    def _find_end(self, position: int, batch: OutputBatch) -> int:
        """The last position on the way to the end of ``batch`` at which the handled offsets fit."""
        ends = range(position + 1, batch.next_offset)
        return position + bisect_left(
            ends,
            True,
            key=lambda end: not self.selected.advance(end, batch.passed_over).fits(self.most_ranges, self.rejections),
        )
