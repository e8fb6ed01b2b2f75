"""The phases of an Erasure, and the places that may keep a key. Commands load them without the kind's models."""

from enum import StrEnum


class ErasurePhase(StrEnum):
    """Phase of an erasure. Each phase is also the reason of the condition `Ready`."""

    SEARCHING = "Searching"
    AWAITING_APPROVAL = "AwaitingApproval"
    COMPACTING = "Compacting"
    VALUES_ERASED = "ValuesErased"
    EXPIRING = "Expiring"
    ERASED = "Erased"
    KEY_NOT_FOUND = "KeyNotFound"
    WRITTEN_AGAIN = "WrittenAgain"
    NOT_ERASED = "NotErased"
    REFUSED = "Refused"


class CopyPlace(StrEnum):
    """The kind of place that may contain an erased key."""

    TOPIC = "Topic"
    ARCHIVE = "Archive"
    STANDBY = "Standby"
    OTHER = "Other"
