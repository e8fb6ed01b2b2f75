"""The archive writer's decisions about full copies (*bases*), encryption keys, and the contents of a restore point.

**Why bases exist.** An archive deletes commits that are older than ``keep``, but a restore needs everything that Kafka
contained. In a compacted topic, that can be a record that was written once, years ago. So before a record's copy
expires, the writer copies the record from Kafka again. Such a further copy is a *base*.

**When they are written.** A *round* of bases starts every 0.45 * ``keep``. It copies the offsets that were already
archived when the previous round started, as far as Kafka still has them. Leaving out the newer offsets means that a
topic whose retention is shorter than one round is never copied twice. For example, with ``keep: 30d`` and a partition
that keeps its records forever:

    ====  ===============  ===========================  =============
    day   archived up to   the round copies             ``base_mark``
    ====  ===============  ===========================  =============
    13.5  1000             nothing                      1000
    27    2000             [0, 1000)                    2000
    40.5  3000             [0, 2000)                    3000
    ====  ===============  ===========================  =============

A record from day 0 is copied again on day 27, three days before its first copy expires, and then in every round. The
progress is part of the `ArchivePosition` in each commit, so a new writer continues an unfinished base.
`full_copy_schedule` starts the rounds, and further bases of compacted topics.

**Missed tombstones.** Kafka removes a tombstone after ``delete.retention.ms``. If the writer is further behind than
that, the archive may contain a key's value but not the tombstone, and a restore would bring the deleted key back. The
writer then immediately copies the whole partition again (`begin_repair`), and restore points wait for that base. This
is different from the repair of damaged chunks in `plan.archive.repairs`, which also writes bases.

`worker.archiver.next_commit_state` applies these decisions, and `archive.catalog.duplicate_copy_choice` chooses
between the resulting copies.
"""

from collections.abc import Container, Iterable
from datetime import UTC, datetime, timedelta
from typing import Final

from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, KeyId
from sluice.plan.archive.internal_topics import INTERNAL_TOPICS
from sluice.plan.kafka_types import AclBinding, TopicDescription

BASE_SHARE: Final = 0.45
"""The time between two rounds of bases, as a share of ``keep``.

A record is copied again by the second round after it was archived. Two rounds take 0.9 * ``keep``, which leaves a tenth
of ``keep`` for the copying itself.
"""
DEFAULT_DELETE_RETENTION_MS: Final = 86_400_000
WRITER_NOTICE: Final = timedelta(minutes=10)
"""The time that a writer is given to learn of an erased or replaced key, and to commit what it has encrypted."""
LONGEST_TRANSACTION_MS: Final = 900_000
"""Kafka's default for ``transaction.max.timeout.ms``."""
MARKERS: Final = ("Login:", "LastRevocation:", "OldCertificate:", "RevokedPassword:", "Token:", "TokensBefore:")
"""Prefixes of the pseudo-principals of `sluice.plan.user`. Their ACLs grant nothing."""
_PROTECTING: Final = frozenset({"Alter", "AlterConfigs", "Delete"})


def select_recorded_acls(acls: Iterable[AclBinding]) -> list[AclBinding]:
    """The ACLs in which Sluice records logins, token subjects and revocations, and the Deny ACLs of holds."""
    return sorted(acl for acl in acls if acl.principal.startswith(MARKERS) or _is_of_hold(acl))


def _is_of_hold(acl: AclBinding) -> bool:
    denies_all = (acl.pattern, acl.principal, acl.host, acl.permission) == ("Literal", "User:*", "*", "Deny")
    return denies_all and acl.resource in ("Topic", "Cluster") and acl.operation in _PROTECTING


def is_restorable(name: str) -> bool:
    """Whether a topic's records can belong in another Kafka."""
    return name not in (RECORD_TOPIC, OFFSET_MAP_TOPIC) and name not in INTERNAL_TOPICS


def list_other_topics(in_kafka: Iterable[TopicDescription], names: Container[str], known: Container[str]) -> list[str]:
    """Return the names of the restorable topics in Kafka that aren't in ``names``.

    Topics whose ids aren't ``known`` come first, because the operator hasn't seen them yet.
    """
    others = (
        topic for topic in in_kafka if topic.name not in names and not topic.internal and is_restorable(topic.name)
    )
    return [topic.name for topic in sorted(others, key=lambda topic: (topic.id in known, topic.name))]


def format_key_day(time_ms: int) -> str:
    """Return the day (UTC) whose encryption keys are used for records that are archived at this time."""
    return datetime.fromtimestamp(time_ms / 1000, UTC).date().isoformat()


def find_open_day(after: datetime) -> str:
    """Return the earliest day whose encryption keys a writer may still use after a commit at this time."""
    return f"{(after - WRITER_NOTICE).astimezone(UTC):%Y-%m-%d}"


def choose_keys(keys: Iterable[KeyId], day: str) -> dict[str, KeyId]:
    """Return the newest encryption key of ``day`` for each topic id.

    A key of an earlier day is never a fallback, because an erasure or the expiry may be about to destroy it.
    """
    return {key.topic_id: key for key in sorted(key for key in keys if key.day == day)}


def is_base_round_due(last_ms: int, now_ms: int, keep_seconds: int) -> bool:
    """Return whether the next round of bases is due, given the start of the previous round."""
    return now_ms - last_ms >= BASE_SHARE * keep_seconds * 1000


def has_open_base(position: ArchivePosition) -> bool:
    """Return whether the partition has an unfinished base."""
    return position.base_offset < position.base_end


def is_repairing(position: ArchivePosition) -> bool:
    """Return whether the unfinished base was started by `begin_repair`.

    No flag is stored for this. A regular base ends at or before ``base_mark``, and only a repair ends after it.
    """
    return has_open_base(position) and position.base_end > position.base_mark


def begin_base(position: ArchivePosition) -> ArchivePosition:
    """Start a round: copy everything below the previous mark, and move the mark to the current offset.

    A partition whose base is unfinished skips the round.
    """
    if has_open_base(position):
        return position
    return position._replace(base_offset=0, base_end=position.base_mark, base_mark=position.offset)


def begin_repair(position: ArchivePosition) -> ArchivePosition:
    """Start a base of the whole partition after missed tombstones. Kafka no longer has the keys that they deleted."""
    return position._replace(base_offset=0, base_end=position.offset)


def restart_base(position: ArchivePosition) -> ArchivePosition:
    """Restart an unfinished base after a long pause. It may have copied values whose tombstones are now gone."""
    return position._replace(base_offset=0) if has_open_base(position) else position


def may_miss_tombstones(position: ArchivePosition, now_ms: int, delete_retention_ms: int) -> bool:
    """Return whether Kafka may already have removed a tombstone that the writer hasn't read yet."""
    return now_ms - position.caught_up_ms > delete_retention_ms


def find_compacted_topics(commit: ArchiveCommit) -> dict[str, int]:
    """Return ``delete.retention.ms`` for each topic id that a commit or its restore point shows as compacted."""
    if not commit.point:
        return dict(commit.compacted)
    by_settings = {
        topic.topic_id: int(topic.config.get("delete.retention.ms") or DEFAULT_DELETE_RETENTION_MS)
        for topic in commit.point.topics
        if "compact" in topic.config.get("cleanup.policy", "")
    }
    return {**by_settings, **commit.compacted}


def move_back(position: ArchivePosition, offset: int, epoch: int) -> ArchivePosition:
    """Return the position after Kafka has lost the records from ``offset`` on, as in an unclean election."""
    # The mark of a repair has to stay below its end, or `is_repairing` wouldn't recognize it.
    mark = min(position.base_mark, offset - 1 if is_repairing(position) else offset)
    base_end = min(position.base_end, offset)
    return ArchivePosition(
        offset, epoch, min(position.base_offset, base_end), base_end, max(0, mark), position.caught_up_ms
    )
