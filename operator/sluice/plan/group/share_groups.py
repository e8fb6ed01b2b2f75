"""Decisions about share groups: the group configuration that a spec requests, and whether Kafka supports it."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.api.choices import StartFrom
from sluice.api.duration import milliseconds
from sluice.api.group import ConsumerGroupSpec
from sluice.api.group_share import IsolationLevel, Share
from sluice.plan.group.lag import Lag
from sluice.plan.group.members import NO_GROUP
from sluice.plan.kafka_types import SHARE, ConfigValue

FEATURE: Final = "share.version"
DEAD_LETTER_LEVEL: Final = 2
TOPIC_SWITCH: Final = "errors.deadletterqueue.group.enable"
"""Configuration of a topic that share groups may write dead letters to."""
BROKER_PREFIX: Final = "errors.deadletterqueue.topic.name.prefix"
DEFAULT_PREFIX: Final = "dlq."
TOO_OLD: Final = (
    "this Kafka cluster is too old for Sluice to manage share groups: upgrade to Kafka 4.2 or later, or delete this"
    " object"
)

_RESET: Final = "share.auto.offset.reset"
_DELIVERIES: Final = "share.delivery.count.limit"
_LOCK_DURATION: Final = "share.record.lock.duration.ms"
_LOCKS: Final = "share.partition.max.record.locks"
ISOLATION: Final = "share.isolation.level"
DEAD_LETTER_TOPIC: Final = "errors.deadletterqueue.topic.name"
FIELDS: Final[Mapping[str, str]] = {
    _RESET: "spec.startPosition",
    _DELIVERIES: "spec.share.deliveryCountLimit",
    _LOCK_DURATION: "spec.share.lockDuration",
    _LOCKS: "spec.share.maxLocks",
    ISOLATION: "spec.share.isolationLevel",
    DEAD_LETTER_TOPIC: "spec.deadLetters",
}
"""The field of the spec behind each key of a group's configuration."""
_SINCE: Final = {_DELIVERIES: "4.3", _LOCKS: "4.3", DEAD_LETTER_TOPIC: "4.4"}
_LEVELS: Final = {IsolationLevel.READ_COMMITTED: "read_committed", IsolationLevel.READ_UNCOMMITTED: "read_uncommitted"}


class ShareOffset(NamedTuple):
    """A share group's stored start offset, and the number of unfinished offsets from there on (None: unknown)."""

    start: int
    lag: int | None


class SharePosition(NamedTuple):
    """An offset before which a share group has finished all records.

    Attributes:
        stored: Kafka's answer that it comes from.
        caught_up: the partition's end when the group last had no lag.
    """

    offset: int
    stored: ShareOffset
    caught_up: int = 0


def share_position(stored: ShareOffset, end: int | None, before: SharePosition | None) -> SharePosition:
    """The position of a share group, given the partition's end from just before Kafka's answer.

    Kafka stores a start offset before it applies the acknowledgements that move it. So the stored one stays behind for
    as long as no record follows, and the age of its record would count as lag once one does.

    The result therefore also remembers ``caught_up``, the partition's end when the group last had no lag.
    """
    caught_up = before.caught_up if before is not None and before.stored.start <= stored.start else 0
    if end is None or stored.lag is None:
        return SharePosition(max(stored.start, caught_up), stored, caught_up)
    caught_up = caught_up if stored.lag else end
    return SharePosition(max(stored.start, min(caught_up, end - stored.lag)), stored, caught_up)


def share_lag(from_start: Lag, position: SharePosition | None) -> Lag:
    """A share group's lag, without the records behind its start offset that it has finished already."""
    lag = None if position is None else position.stored.lag
    if lag is None or from_start.records is None or lag >= from_start.records:
        return from_start
    return from_start._replace(records=lag, seconds=from_start.seconds if lag else 0.0)


def share_group_settings(spec: ConsumerGroupSpec, *, unstarted: bool) -> dict[str, str]:
    """The group's configuration. ``unstarted``: a partition of its first start has no start offset yet.

    After the first start the reset is ``earliest``, so that no record of a later partition is missed.
    """
    share = spec.share or Share()
    reset = None
    if spec.start_position.from_ is not StartFrom.CLIENT:
        reset = "latest" if unstarted else "earliest"
    wanted = {
        _RESET: reset,
        _DELIVERIES: share.delivery_count_limit,
        _LOCK_DURATION: share.lock_duration and milliseconds(share.lock_duration),
        _LOCKS: share.max_locks,
        ISOLATION: _LEVELS[share.isolation_level or IsolationLevel.READ_COMMITTED],
        DEAD_LETTER_TOPIC: spec.dead_letters and spec.dead_letters.topic,
    }
    return {key: str(value) for key, value in wanted.items() if value is not None}


@dataclass(frozen=True)
class SettingsPlan:
    """Changes of a group's configuration.

    Attributes:
        changes: new values; None removes a key.
        owned: the keys that Sluice has set once the changes are made.
        unknown: wanted keys that this Kafka doesn't have.
    """

    changes: Mapping[str, str | None]
    owned: frozenset[str]
    unknown: tuple[str, ...]


def plan_settings(
    wanted: Mapping[str, str], present: Mapping[str, ConfigValue], owned: Collection[str]
) -> SettingsPlan:
    """The changes that lead to ``wanted``. Only keys that Sluice has set (``owned``) are removed."""
    known = {key: value for key, value in wanted.items() if key in present}
    changes: dict[str, str | None] = {
        key: value for key, value in known.items() if present[key].value != value or not present[key].overridden
    }
    # Also if a key seems to be unset: the broker that answered may not have heard of it yet.
    changes |= dict.fromkeys(key for key in owned if key not in wanted and key in present)
    return SettingsPlan(changes, frozenset(known), tuple(key for key in wanted if key not in present))


def explain_wrong_type(spec: ConsumerGroupSpec, name: str, protocol: str) -> str | None:
    """The reason to refuse an object whose group has another type in Kafka, or None."""
    if not spec.is_share and protocol == SHARE:
        return f"{name} is a share group: delete this object, and create it again with type: Share"
    if spec.is_share and protocol not in (SHARE, NO_GROUP):
        return (
            f"group {name} already exists in Kafka, but isn't a share group: delete it in Kafka"
            " (kafka-consumer-groups.sh --delete), or create a ConsumerGroup with another spec.groupId"
        )
    return None


def describe_config_change(key: str, value: str | None) -> str:
    """One change of a group's configuration."""
    return f"remove {key} of the group" if value is None else f"set {key} of the group to {value}"


def describe_unknown_key(key: str) -> str:
    """The message for a key that a Kafka doesn't have."""
    return (
        f"{FIELDS[key]} has no effect, because this Kafka cluster doesn't support the group setting {key}: upgrade to"
        f" Kafka {_SINCE.get(key, '4.2')}, or remove the field"
    )


def explain_lost_dead_letters(topic: str, level: int, switch: ConfigValue | None, prefix: str) -> str | None:
    """The reason that Kafka writes no dead letters to a topic, or None. Brokers tell that only in their logs.

    Args:
        topic: the dead-letter topic.
        level: the cluster's `FEATURE` level.
        switch: the topic's `TOPIC_SWITCH`; None if the topic doesn't exist.
        prefix: the brokers' `BROKER_PREFIX`.
    """
    if level < DEAD_LETTER_LEVEL:
        why = (
            f"the cluster's {FEATURE} feature level is {level}: finalize the upgrade to Kafka 4.4, which raises it to 2"
        )
    elif not topic.startswith(prefix):
        why = (
            f"the topic's name doesn't start with {prefix!r} (the brokers' {BROKER_PREFIX}): choose a name with this"
            " prefix"
        )
    elif switch is None:
        why = f'the topic doesn\'t exist: create it with {TOPIC_SWITCH}: "true" in its config'
    elif (switch.value or "").strip().lower() != "true":
        why = f'the topic isn\'t enabled for dead letters: set {TOPIC_SWITCH}: "true" in its config'
    else:
        return None
    return f"Kafka drops the group's dead letters instead of writing them to topic {topic}, because {why}"
