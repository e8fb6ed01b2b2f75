"""Warnings in the plans of replays. Each has a code, and a sentence that is made from its values.

Decisions read the code, and never the sentence. To add a warning, add a code here, and write its sentence beside the
code that finds the problem, as a function with the decorator `warning_sentence`.

Workers load this module: it does without the models of the API.
"""

import functools
import inspect
from annotationlib import Format
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import IntEnum, StrEnum
from typing import Self


class Weight(IntEnum):
    """The harm of overlooking a warning. A failure weighs less than silent harm, because it reports itself."""

    NOTE = 0
    FAILURE = 1
    """The replay may fail, or be refused."""
    HARM = 2
    """Consumers may get records twice, out of order or altered, or somebody gets more access than expected."""
    LOSS = 3
    """Records that the user may expect won't reach the consumers."""


class WarningCode(StrEnum):
    """The kinds of warnings, each with its weight. Plans store the values, so these must never change."""

    weight: Weight

    def __new__(cls, value: str, weight: Weight = Weight.NOTE) -> Self:
        """Create a member from its stored value and its weight."""
        member = str.__new__(cls, value)
        member._value_ = value
        member.weight = weight
        return member

    # The range.
    START_DELETED = "StartDeleted", Weight.LOSS
    DELETED_START_SKIPPED = "DeletedStartSkipped", Weight.LOSS
    UNDATED_RECORDS = "UndatedRecords", Weight.LOSS
    END_NOT_REACHED = "EndNotReached", Weight.LOSS
    END_AFTER_LATEST = "EndAfterLatest", Weight.LOSS
    OPEN_TRANSACTION = "OpenTransaction", Weight.LOSS
    EMPTY_RANGE = "EmptyRange", Weight.LOSS
    EMPTY_UNDATED_RANGE = "EmptyUndatedRange", Weight.LOSS
    OFFSET_LOOKS_LIKE_TIME = "OffsetLooksLikeTime", Weight.LOSS
    LATE_RECORDS_UNREAD = "LateRecordsUnread", Weight.LOSS
    EMPTY_PARTITIONS = "EmptyPartitions", Weight.NOTE
    OLDER_RECORDS_EXPIRED = "OlderRecordsExpired", Weight.NOTE
    WAITS_FOR_TRANSACTION = "WaitsForTransaction", Weight.NOTE
    LONG_READ = "LongRead", Weight.NOTE
    SNAPSHOT_CHOSEN = "SnapshotChosen", Weight.NOTE

    # Archives and restores.
    ARCHIVE_GAPS = "ArchiveGaps", Weight.LOSS
    OTHER_TOPIC_UNREAD = "OtherTopicUnread", Weight.LOSS
    OTHER_TOPIC_LEFT_OUT = "OtherTopicLeftOut", Weight.LOSS
    PURGED_RECORDS = "PurgedRecords", Weight.LOSS
    POINTERS_OUTDATED = "PointersOutdated", Weight.NOTE
    TOMBSTONES_MISSING = "TombstonesMissing", Weight.HARM
    TOMBSTONES_MAY_BE_MISSING = "TombstonesMayBeMissing", Weight.HARM
    COPIED_BEFORE_RESTORE = "CopiedBeforeRestore", Weight.HARM

    # The target.
    SHORT_RETENTION = "ShortRetention", Weight.LOSS
    DELETED_WHEN_CONSUMED = "DeletedWhenConsumed", Weight.LOSS
    TIMESTAMPS_REPLACED = "TimestampsReplaced", Weight.HARM
    KEYS_SPLIT = "KeysSplit", Weight.HARM
    PARTITION_NUMBERS_KEPT = "PartitionNumbersKept", Weight.NOTE
    REPEATS_ALLOWED = "RepeatsAllowed", Weight.HARM
    TIMESTAMPS_REJECTED = "TimestampsRejected", Weight.FAILURE
    KEYS_REQUIRED = "KeysRequired", Weight.FAILURE
    HEADERS_MAY_NOT_FIT = "HeadersMayNotFit", Weight.FAILURE
    RECOMPRESSED = "Recompressed", Weight.NOTE
    DISTRIBUTED_BY_KEY = "DistributedByKey", Weight.NOTE
    PARTITIONS_MERGED = "PartitionsMerged", Weight.NOTE
    BACKPRESSURE_BYPASSED = "BackpressureBypassed", Weight.NOTE

    # The selection.
    EXPRESSION_MISTAKE = "ExpressionMistake", Weight.LOSS
    SUPERSEDED_MAY_BE_COPIED = "SupersededMayBeCopied", Weight.HARM
    PRESENT_MAY_BE_COPIED = "PresentMayBeCopied", Weight.HARM
    TOO_MANY_KEYS = "TooManyKeys", Weight.FAILURE
    KEYLESS_SKIPPED = "KeylessSkipped", Weight.NOTE
    TARGET_READ_FIRST = "TargetReadFirst", Weight.NOTE

    # Schemas and migrations.
    VERSION_NOT_CONVERTIBLE = "VersionNotConvertible", Weight.LOSS
    VERSION_UNREADABLE = "VersionUnreadable", Weight.LOSS
    VERSION_DIFFERS = "VersionDiffers", Weight.HARM
    FIELDS_DROPPED = "FieldsDropped", Weight.HARM
    MORE_VERSIONS = "MoreVersions", Weight.HARM
    VERSION_UNCHECKED = "VersionUnchecked", Weight.HARM
    VALUES_UNCONVERTED = "ValuesUnconverted", Weight.HARM
    SCHEMA_IDS_UNCHANGED = "SchemaIdsUnchanged", Weight.HARM
    SCHEMA_IDS_UNCHECKED = "SchemaIdsUnchecked", Weight.HARM
    SCHEMAS_CHANGED = "SchemasChanged", Weight.NOTE
    NOT_VALIDATED = "NotValidated", Weight.NOTE

    # Other replays, and earlier specs of the same ReplayJob.
    COPIED_BEFORE = "CopiedBefore", Weight.HARM
    COPIED_UNLESS_PRESENT = "CopiedUnlessPresent", Weight.HARM
    REPEATS_POSSIBLE = "RepeatsPossible", Weight.HARM
    MORE_COPIES = "MoreCopies", Weight.HARM
    UNKNOWN_COPIES = "UnknownCopies", Weight.HARM
    OTHER_EXPRESSION_RULES = "OtherExpressionRules", Weight.HARM
    CONTINUED_AFTER_SKIPS = "ContinuedAfterSkips", Weight.LOSS
    CONTINUED = "Continued", Weight.NOTE

    # Redrives.
    KEYS_UNROUTABLE = "KeysUnroutable", Weight.FAILURE
    SENT_ELSEWHERE = "SentElsewhere", Weight.LOSS
    SHARED_DEAD_LETTERS = "SharedDeadLetters", Weight.LOSS
    OTHER_GROUPS_RECEIVE = "OtherGroupsReceive", Weight.HARM
    WAITING_AGAIN = "WaitingAgain", Weight.HARM
    DEAD_LETTERS_LEFT_OUT = "DeadLettersLeftOut", Weight.NOTE
    DEAD_LETTERS_TAKEN = "DeadLettersTaken", Weight.NOTE
    POSITIONS_NOT_WAITING = "PositionsNotWaiting", Weight.NOTE

    # Rewinds.
    RECORDS_SKIPPED = "RecordsSkipped", Weight.LOSS
    NO_COMMITTED_OFFSET = "NoCommittedOffset", Weight.LOSS
    OLDER_RECORDS_READ = "OlderRecordsRead", Weight.HARM
    CONSUMED_AGAIN = "ConsumedAgain", Weight.HARM
    STATE_NOT_RESET = "StateNotReset", Weight.HARM
    METADATA_DROPPED = "MetadataDropped", Weight.HARM
    CONSUMERS_UNDETECTABLE = "ConsumersUndetectable", Weight.HARM
    APPROVAL_BEFORE_STOP = "ApprovalBeforeStop", Weight.HARM
    APPROVAL_NEEDED = "ApprovalNeeded", Weight.NOTE
    APPROVAL_AFTER_STOP = "ApprovalAfterStop", Weight.HARM
    APPROVED_TARGET_KEPT = "ApprovedTargetKept", Weight.HARM
    GROUP_ACTIVE = "GroupActive", Weight.FAILURE
    PLAN_REPLACED = "PlanReplaced", Weight.NOTE
    MOVED_TO_START = "MovedToStart", Weight.NOTE
    MOVED_TO_END = "MovedToEnd", Weight.NOTE
    MOVED_TO_NEAREST = "MovedToNearest", Weight.NOTE
    END_IS_STABLE_OFFSET = "EndIsStableOffset", Weight.NOTE
    OFFSETS_NOT_MOVED = "OffsetsNotMoved", Weight.NOTE
    NOT_REACHED = "NotReached", Weight.NOTE
    ALREADY_PAST = "AlreadyPast", Weight.NOTE

    # The workers' access, and estimates.
    SHARED_CREDENTIALS = "SharedCredentials", Weight.HARM
    ACCESS_NOT_LIMITED = "AccessNotLimited", Weight.HARM
    CREDENTIALS_WITHHELD = "CredentialsWithheld", Weight.FAILURE
    QUOTA_NOT_SET = "QuotaNotSet", Weight.NOTE
    NO_ESTIMATE = "NoEstimate", Weight.NOTE

    UNCLASSIFIED = "Unclassified", Weight.FAILURE
    """A warning that another release has stored, and on which no decision depends."""


@dataclass(frozen=True)
class ReplayWarning:
    """A warning in a replay's plan.

    ``values`` are those from which ``text`` was made. A plan stores only the code and the text, so the values are
    empty in a warning that was read from a plan, and don't count when warnings are compared.
    """

    code: WarningCode
    text: str
    values: Mapping[str, object] = field(default_factory=dict, compare=False)

    def about_topic(self, topic: str | None) -> ReplayWarning:
        """The warning for one of a replay's several source topics. None stands for the only topic."""
        if topic is None:
            return self
        return replace(self, text=f"{topic}: {self.text}", values={**self.values, "source": topic})

    def about_cluster(self, label: str | None) -> ReplayWarning:
        """The warning for one of a replay's two clusters. None stands for the only cluster."""
        if label is None:
            return self
        return replace(self, text=f"{self.text} ({label})", values={**self.values, "cluster": label})


def warning_sentence[**Values](code: WarningCode) -> Callable[[Callable[Values, str]], Callable[Values, ReplayWarning]]:
    """Decorate a function that makes a sentence from values, so that it returns the whole warning."""

    def decorate(describe: Callable[Values, str]) -> Callable[Values, ReplayWarning]:
        # An annotation may refer to a class that is imported only for type checking.
        signature = inspect.signature(describe, annotation_format=Format.FORWARDREF)

        @functools.wraps(describe)
        def build_warning(*args: Values.args, **kwargs: Values.kwargs) -> ReplayWarning:
            values = signature.bind(*args, **kwargs).arguments
            return ReplayWarning(code, describe(*args, **kwargs), values)

        return build_warning

    return decorate


def sort_by_weight(warnings: Iterable[ReplayWarning]) -> list[ReplayWarning]:
    """The warnings without duplicates, the heaviest first. Warnings of the same weight keep their order."""
    return sorted(dict.fromkeys(warnings), key=lambda warning: -warning.code.weight)


def list_texts(warnings: Iterable[ReplayWarning]) -> list[str]:
    """The sentences of warnings, for people to read."""
    return [warning.text for warning in warnings]
