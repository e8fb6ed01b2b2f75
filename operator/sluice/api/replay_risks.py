"""The values of ``spec.accept`` of a ReplayJob. Commands load this module, so it has no models."""

from enum import StrEnum


class Risk(StrEnum):
    """The code of a plan's warning that refuses the replay, unless the ReplayJob accepts it."""

    OFFSET_LOOKS_LIKE_TIME = "OffsetLooksLikeTime"
    START_DELETED = "StartDeleted"
    UNDATED_RECORDS = "UndatedRecords"
    EMPTY_UNDATED_RANGE = "EmptyUndatedRange"
    END_NOT_REACHED = "EndNotReached"
    OTHER_TOPIC_UNREAD = "OtherTopicUnread"
    TOMBSTONES_MISSING = "TombstonesMissing"
    COPIED_BEFORE = "CopiedBefore"
    COPIED_BEFORE_RESTORE = "CopiedBeforeRestore"
    UNKNOWN_COPIES = "UnknownCopies"
    WAITING_AGAIN = "WaitingAgain"
    FIELDS_DROPPED = "FieldsDropped"
    VALUES_UNCONVERTED = "ValuesUnconverted"
    SCHEMA_IDS_UNCHANGED = "SchemaIdsUnchanged"
    SHORT_RETENTION = "ShortRetention"
    KEYS_SPLIT = "KeysSplit"
    STATE_NOT_RESET = "StateNotReset"
    RECORDS_SKIPPED = "RecordsSkipped"
    """Refuses nothing: a Rewind skips records only on request, and accepting this code is one such request."""
    SHARED_DEAD_LETTERS = "SharedDeadLetters"
