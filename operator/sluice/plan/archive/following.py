"""Decisions of an archive's writer: where partitions begin, gaps, bases, keys, and the ACLs of a restore point."""

from __future__ import annotations

from collections.abc import Container, Iterable
from datetime import UTC, datetime, timedelta
from typing import Final

from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, KeyId
from sluice.plan.archive.internal_topics import INTERNAL_TOPICS
from sluice.plan.kafka_types import AclBinding, TopicDescription

BASE_SHARE: Final = 0.45
"""The interval of bases as a share of ``keep``. A record is copied again within two rounds, so before it expires."""
DEFAULT_DELETE_RETENTION_MS: Final = 86_400_000
WRITER_NOTICE: Final = timedelta(minutes=10)
"""Time in which a writer hears of an erased key or a replaced one, and commits what it has sealed."""
LONGEST_TRANSACTION_MS: Final = 900_000
"""Kafka's default for ``transaction.max.timeout.ms``."""
_MARKERS: Final = ("Login:", "LastRevocation:", "RevokedPassword:", "Token:", "TokensBefore:")
"""Prefixes of the pseudo-principals of `sluice.plan.user`. Their ACLs grant nothing."""
_PROTECTING: Final = frozenset({"Alter", "AlterConfigs", "Delete"})


def select_recorded_acls(acls: Iterable[AclBinding]) -> list[AclBinding]:
    """The ACLs in which Sluice records logins, token subjects and revocations, and the Deny ACLs of holds."""
    return sorted(acl for acl in acls if acl.principal.startswith(_MARKERS) or _is_of_hold(acl))


def _is_of_hold(acl: AclBinding) -> bool:
    denies_all = (acl.pattern, acl.principal, acl.host, acl.permission) == ("Literal", "User:*", "*", "Deny")
    return denies_all and acl.resource in ("Topic", "Cluster") and acl.operation in _PROTECTING


def is_restorable(name: str) -> bool:
    """Whether a topic's records can belong in another Kafka."""
    return name != RECORD_TOPIC and name not in INTERNAL_TOPICS


def list_other_topics(in_kafka: Iterable[TopicDescription], names: Container[str], known: Container[str]) -> list[str]:
    """Kafka's topics but ``names``. Those come first whose ids aren't ``known``: the operator hasn't seen them yet."""
    others = (one for one in in_kafka if one.name not in names and not one.internal and is_restorable(one.name))
    return [topic.name for topic in sorted(others, key=lambda topic: (topic.id in known, topic.name))]


def format_key_day(time_ms: int) -> str:
    """The day whose keys seal what is archived at this time."""
    return datetime.fromtimestamp(time_ms / 1000, UTC).date().isoformat()


def find_open_day(after: datetime) -> str:
    """The first day whose keys a writer may use once it has a commit of this time."""
    return f"{(after - WRITER_NOTICE).astimezone(UTC):%Y-%m-%d}"


def choose_keys(keys: Iterable[KeyId], day: str) -> dict[str, KeyId]:
    """The key to write with, by topic id. An earlier day's never serves: an erasure or expiry may destroy it."""
    return {key.topic_id: key for key in sorted(key for key in keys if key.day == day)}


def is_base_round_due(last_ms: int, now_ms: int, keep_seconds: int) -> bool:
    """Whether the next round of bases begins."""
    return now_ms - last_ms >= BASE_SHARE * keep_seconds * 1000


def has_open_base(position: ArchivePosition) -> bool:
    """Whether offsets are left to be copied a second time."""
    return position.base_offset < position.base_end


def is_repairing(position: ArchivePosition) -> bool:
    """Whether the open base makes up for missed tombstones. Only such a base ends after the mark."""
    return has_open_base(position) and position.base_end > position.base_mark


def begin_base(position: ArchivePosition) -> ArchivePosition:
    """The position after a round begins: all below the mark is copied again. An open base is finished first."""
    if has_open_base(position):
        return position
    return position._replace(base_offset=0, base_end=position.base_mark, base_mark=position.offset)


def begin_repair(position: ArchivePosition) -> ArchivePosition:
    """The position after tombstones may have been missed: all is copied again, without the keys that they removed."""
    return position._replace(base_offset=0, base_end=position.offset)


def restart_base(position: ArchivePosition) -> ArchivePosition:
    """The position after a long pause: an open base may have copied keys whose tombstones are gone by now."""
    return position._replace(base_offset=0) if has_open_base(position) else position


def may_miss_tombstones(position: ArchivePosition, now_ms: int, delete_retention_ms: int) -> bool:
    """Whether Kafka may have removed a tombstone from ``position`` on. It keeps each for ``delete.retention.ms``."""
    return now_ms - position.caught_up_ms > delete_retention_ms


def find_compacted_topics(commit: ArchiveCommit) -> dict[str, int]:
    """The ``delete.retention.ms`` of each topic id that a commit, or its point's settings, show to be compacted."""
    by_settings = {
        topic.topic_id: int(topic.config.get("delete.retention.ms") or DEFAULT_DELETE_RETENTION_MS)
        for topic in (commit.point.topics if commit.point else ())
        if "compact" in topic.config.get("cleanup.policy", "")
    }
    return {**by_settings, **commit.compacted}


def move_back(position: ArchivePosition, offset: int, epoch: int) -> ArchivePosition:
    """The position after Kafka has lost the records from ``offset`` on."""
    mark = min(position.base_mark, offset - 1 if is_repairing(position) else offset)
    base_end = min(position.base_end, offset)
    return ArchivePosition(
        offset, epoch, min(position.base_offset, base_end), base_end, max(0, mark), position.caught_up_ms
    )
