"""The reason that an offset of a partition has no record to show."""

from dataclasses import dataclass
from enum import StrEnum

from sluice.plan.browse.positions import RecordPosition


class MissingRecordCause(StrEnum):
    """The reasons that an offset has no committed record."""

    DELETED = "Deleted"
    COMPACTED = "Compacted"
    ABORTED = "Aborted"
    MARKER = "Marker"
    OPEN_TRANSACTION = "OpenTransaction"
    NOT_WRITTEN = "NotWritten"


@dataclass(frozen=True)
class PartitionOffsets:
    """A partition's first offset, its last stable offset, and the offset that its next record will get."""

    earliest: int
    stable: int
    end: int

    def rule_out(self, offset: int) -> MissingRecordCause | None:
        """The cause if these offsets already show that ``offset`` can't be read; None if it has to be fetched."""
        if offset < self.earliest:
            return MissingRecordCause.DELETED
        if offset >= self.end:
            return MissingRecordCause.NOT_WRITTEN
        if offset >= self.stable:
            return MissingRecordCause.OPEN_TRANSACTION
        return None


@dataclass(frozen=True)
class MissingRecord:
    """A position without a committed record."""

    position: RecordPosition
    cause: MissingRecordCause
    offsets: PartitionOffsets

    def describe(self) -> str:
        """The message for a person."""
        position = self.position
        match self.cause:
            case MissingRecordCause.DELETED:
                return (
                    f"Kafka has deleted {position}, because of the topic's retention or on request. The partition now "
                    f"starts at offset {self.offsets.earliest}"
                )
            case MissingRecordCause.COMPACTED:
                return (
                    f"compaction has removed {position}. If it was a committed record, a later record with the same "
                    "key has replaced it, or it was an expired tombstone"
                )
            case MissingRecordCause.ABORTED:
                return f"{position} belongs to an aborted transaction, so it isn't a committed record"
            case MissingRecordCause.MARKER:
                return f"{position} isn't a record, but the marker that Kafka writes at the end of a transaction"
            case MissingRecordCause.OPEN_TRANSACTION:
                return (
                    f"{position} can't be read yet, because a transaction that started at offset "
                    f"{self.offsets.stable} is still open. Try again when the transaction has finished"
                )
            case MissingRecordCause.NOT_WRITTEN:
                return (
                    f"{position} hasn't been written yet. The partition's next record will get offset "
                    f"{self.offsets.end}"
                )
