"""The range of a topic that is read: offsets of each partition, and the times of the records that count."""

from dataclasses import dataclass, replace
from typing import Any, NamedTuple


class PartitionSpan(NamedTuple):
    """The offsets ``[start, end)`` of a partition."""

    partition: int
    start: int
    end: int


@dataclass(frozen=True, kw_only=True)
class ResolvedRange:
    """A range as a replay's plan would freeze it. Of its ``spans``, records in ``[from_ms, to_ms)`` count.

    Attributes:
        spans: one for each partition, also if it is empty.
        start: ``--from`` of a replay of this range, with relative times made absolute; None: Earliest.
        end: its ``--to``; None: Latest.
        read_to_end: whether a range that ends at a time is read to the end of the partitions, to find late records.
        grows: whether a replay that is planned later takes newer records too.
        expired: whether Kafka has deleted the records at which the range was asked to begin.
        undated: whether the range starts at a time, and may lack records that have no timestamp.
        from_offset: ``--from`` if it is an offset, which may be beyond the end of the ``spans``; otherwise 0.
        pinned: whether an open transaction hides the end of the range.
        notes: sentences about records that the range may lack.
        partitions: the partitions to which the range was limited; None: all, including those that are added later.
    """

    topic_id: str
    spans: tuple[PartitionSpan, ...]
    from_ms: int | None = None
    to_ms: int | None = None
    start: str | None = None
    end: str | None = None
    read_to_end: bool = True
    grows: bool = True
    expired: bool = False
    pinned: bool = False
    notes: tuple[str, ...] = ()
    partitions: tuple[int, ...] | None = None
    undated: bool = False
    from_offset: int = 0

    @property
    def offsets(self) -> int:
        """The number of offsets. Markers, aborted and compacted records, and those of other times have one too."""
        return sum(span.end - span.start for span in self.spans)

    def with_note(self, note: str) -> ResolvedRange:
        """A copy with one more note."""
        return replace(self, notes=(*self.notes, note))

    def as_json(self) -> dict[str, Any]:
        """The range, for programs."""
        spans = [span._asdict() for span in self.spans]
        return {"from": self.start, "to": self.end, "partitions": spans, "grows": self.grows, "notes": list(self.notes)}


def clamp_span(partition: int, start: int, end: int, earliest: int, stable: int) -> PartitionSpan:
    """The part of ``[start, end)`` that a partition has; an empty span within it if it has none."""
    start, end = (min(max(bound, earliest), stable) for bound in (start, end))
    return PartitionSpan(partition, start, max(start, end))
