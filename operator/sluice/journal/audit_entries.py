"""The kinds of entries in the audit log, and their JSON encoding."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final

from sluice.journal.internal_topic import compact_json
from sluice.plan.records.record_redaction import strip_record_text

_ID_DIGITS: Final = 16


class AuditFact(StrEnum):
    """Kinds of audit log entries."""

    PLANNED = "Planned"
    APPROVED = "Approved"
    GLASS_BROKEN = "GlassBroken"
    STARTED = "Started"
    SUSPEND = "Suspend"
    RESUME = "Resume"
    CANCEL = "Cancel"
    REVOKE = "Revoke"
    UNDO = "Undo"
    PACE_CHANGED = "PaceChanged"
    COMPLETED = "Completed"
    ALREADY_COMPLETED = "AlreadyCompleted"
    FAILED = "Failed"
    REFUSED = "Refused"
    CANCELLED = "Cancelled"
    UNDONE = "Undone"
    DELETED = "Deleted"
    """The object was deleted before the replay had ended."""
    FACTS_LOST = "FactsLost"
    """Earlier entries of the audit log are lost (`job` is the object for which Sluice noticed the loss)."""
    UNCLEAN_ELECTION_ALLOWED = "UncleanElectionAllowed"
    """Records of a partition are about to be discarded (`job` is the MessagingCluster)."""
    UNCLEAN_ELECTION = "UncleanElection"
    """Records of a partition were discarded (`job` is the MessagingCluster)."""
    NODE_RESTARTED = "NodeRestarted"
    """A node's pod was deleted at a user's request (`job` is the MessagingCluster)."""
    DRAIN_REQUESTED = "DrainRequested"
    UNDRAIN_REQUESTED = "UndrainRequested"
    STRAY_DELETION_REQUESTED = "StrayDeletionRequested"
    """Stray folders are about to be deleted at a user's request (`job` is the MessagingCluster)."""
    LOGIN_ROTATED = "LoginRotated"
    """A User got a new login (`job` is the User)."""
    LOGINS_REVOKED = "LoginsRevoked"
    REVOCATION_FOLLOWED = "RevocationFollowed"
    """A standby has carried out a revocation of its primary (`job` is the standby's MessagingCluster)."""
    LOGIN_ENDED = "LoginEnded"
    PASSWORD_CHANGED = "PasswordChanged"  # noqa: S105 - a name
    """A login gets a password that somebody has written into the Secret (`job` is the User)."""
    KEYS_ROTATED = "KeysRotated"
    """A CA or the brokers' certificates are replaced (`job` is the MessagingCluster)."""
    WINDOW_OPENED = "WindowOpened"
    """A topic stays for its deletion window (`job` is the Topic that was deleted)."""
    WINDOW_CANCELLED = "WindowCancelled"
    TOPIC_RESTORED = "TopicRestored"
    TOPIC_DELETED = "TopicDeleted"
    RETENTION_SHORTENED = "RetentionShortened"
    """Kafka is about to get settings that delete records (`job` is the Topic or the MessagingCluster)."""
    RECORDS_TRIMMED = "RecordsTrimmed"
    """Sluice has deleted records for `untilConsumedBy` (`job` is the Topic)."""
    TOPIC_LOST = "TopicLost"
    """Somebody else deleted a topic in its window."""
    HELD = "Held"
    """A hold is in place (`job` is the RetentionHold)."""
    HOLD_RELEASED = "HoldReleased"
    HOLD_EXPIRED = "HoldExpired"
    ERASURE_STARTED = "ErasureStarted"
    """Tombstones are about to be written (`job` is the Erasure)."""
    ERASURE_CERTIFICATE = "ErasureCertificate"
    ARCHIVE_CREATED = "ArchiveCreated"
    """An archive follows its first Kafka (`job` is the Archive)."""
    TIMELINE_BEGUN = "TimelineBegun"
    ARCHIVE_TAKEN_OVER = "ArchiveTakenOver"
    ROOT_KEY_ROTATED = "RootKeyRotated"
    ROOT_KEY_VERSIONS_DESTROYED = "RootKeyVersionsDestroyed"
    ARCHIVE_KEYS_REPLACED = "ArchiveKeysReplaced"
    COMMIT_SEEN = "CommitSeen"
    SWITCHOVER_ACCEPTED = "SwitchoverAccepted"
    """A primary is about to be closed for its standby (`job` is the Archive)."""
    PRIMARY_REOPENED = "PrimaryReopened"
    PRIMARY_REPLACED = "PrimaryReplaced"
    BREAK_GLASS_EXTENDED = "BreakGlassExtended"
    """A failover gives up more than when its approvals were skipped (`job` is the standby's MessagingCluster)."""


REPLAY_FACTS: Final = frozenset(
    {
        *(AuditFact.PLANNED, AuditFact.APPROVED, AuditFact.GLASS_BROKEN, AuditFact.STARTED, AuditFact.PACE_CHANGED),
        *(AuditFact.SUSPEND, AuditFact.RESUME, AuditFact.CANCEL, AuditFact.REVOKE, AuditFact.UNDO),
        *(AuditFact.COMPLETED, AuditFact.ALREADY_COMPLETED, AuditFact.FAILED, AuditFact.REFUSED, AuditFact.CANCELLED),
        *(AuditFact.UNDONE, AuditFact.DELETED, AuditFact.FACTS_LOST),
    }
)
"""The entries that a ReplayJob can have. Erasures and restores use some of them too."""


@dataclass(frozen=True, kw_only=True)
class AuditEntry:
    """A fact for the audit log about an object, before the time and the object's name and UID are added.

    Attributes:
        distinct: tells facts of one kind about one object apart.
        at: when it happened, unless that is now.
        job: namespace/name, unless it is the object's.
    """

    fact: AuditFact
    detail: Mapping[str, Any]
    distinct: str = ""
    run: str = ""
    plan_hash: str = ""
    at: str | None = None
    job: str | None = None


@dataclass(frozen=True, kw_only=True)
class AuditRecord:
    """A complete entry of the audit log.

    ``job`` is the object's namespace/name, ``run`` a replay's run name. ``distinct`` tells facts of one kind apart.
    """

    fact: AuditFact
    at: str
    job: str
    uid: str
    run: str
    plan_hash: str
    distinct: str = ""
    detail: Mapping[str, Any] = field(default_factory=dict)

    @property
    def id(self) -> str:
        """A hash that identifies the fact regardless of writer and time, so that readers can drop duplicates."""
        parts = [self.uid, self.run, self.fact.value, self.plan_hash, self.distinct]
        return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:_ID_DIGITS]

    def to_json(self) -> str:
        """Serialize the entry for the audit topic, without any text from Kafka records: that topic is kept for ever."""
        return compact_json(
            {
                **{
                    name: strip_record_text(value) if isinstance(value, str) else value
                    for name, value in self.detail.items()
                },
                "id": self.id,
                "fact": self.fact.value,
                "at": self.at,
                "job": self.job,
                "uid": self.uid,
                "run": self.run,
                "planHash": self.plan_hash,
            }
        )
