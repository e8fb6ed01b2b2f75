"""Turns the old brokers' defaults into settings of each restored topic, where the new brokers' defaults differ.

Otherwise, brokers that keep records for a week would delete most of a topic that was kept for a year, and all of a
table that was compacted.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.plan.archive.commits import TopicAtPoint
from sluice.plan.text import name_items

Settings = Mapping[str, str]
_UNLIMITED: Final = {RETENTION_MS: "-1", RETENTION_BYTES: "-1"}
KEEP_ALL: Final = {CLEANUP_POLICY: "delete", **_UNLIMITED}
_HOW_TO_LIMIT: Final = (
    f"Before the disks fill up, set {CLEANUP_POLICY} and {RETENTION_MS} in the Topic objects, or with kafka-configs.sh"
)


def inherit_defaults(config: Settings, old: Settings, new: Settings) -> dict[str, str]:
    """A topic's own settings, and the ``old`` defaults that differ from the ``new`` ones or whose match is unknown."""
    differing = {key: value for key, value in old.items() if new.get(key) != value}
    return {**differing, **config}


def drop_lower_limits(old: Settings, new: Settings) -> dict[str, str]:
    """The ``old`` defaults, without limits that are below the ``new`` ones.

    A restore point may be older than its retention, and then longer defaults are the way to keep its records.
    """
    return {key: value for key, value in old.items() if not _is_lower(value, new.get(key, ""))}


def warn_of_dropped_limits(configs: Mapping[str, Settings], old: Settings, new: Settings) -> list[str]:
    """One warning about the limits that `drop_lower_limits` leaves out, if a topic in ``configs`` relied on them."""
    dropped = old.keys() - drop_lower_limits(old, new).keys()
    keys = sorted(key for key in dropped if any(key not in config for config in configs.values()))
    if not keys:
        return []
    names = [name for name, config in configs.items() if any(key not in config for key in keys)]
    limits = ", ".join(f"{key}={old[key]} (now {'unlimited' if new[key] == '-1' else new[key]})" for key in keys)
    return [
        (
            f"the old brokers had lower default limits, which Sluice doesn't restore: {limits}. This cluster's"
            f" defaults now apply to {name_items('topic', names)}, so Kafka may keep more data than before. To get the"
            " old limits back, set them in the Topic objects, or with kafka-configs.sh"
        )
    ]


def _is_lower(limit: str, other: str) -> bool:
    if not limit.isdecimal():
        return False
    return other == "-1" or (other.isdecimal() and int(limit) < int(other))


def keep_possible_table(config: Settings, old: Settings, *, was_compacted: bool) -> dict[str, str]:
    """A topic's settings, without retention limits if an unknown default may have compacted it.

    Sluice doesn't compact such a topic, because it may have stopped being compacted long ago.
    """
    if _may_be_table(config, old, was_compacted=was_compacted):
        return {**config, **_UNLIMITED}
    return dict(config)


def _may_be_table(config: Settings, old: Settings, *, was_compacted: bool) -> bool:
    return was_compacted and CLEANUP_POLICY not in config and CLEANUP_POLICY not in old


def assume_missing_defaults(config: Settings, old: Settings) -> dict[str, str]:
    """The ``old`` defaults for a topic of a standby. Those that are unknown get values that delete nothing."""
    if config.get(CLEANUP_POLICY) == "compact":  # Kafka ignores its retention limits
        return dict(old)
    return {**KEEP_ALL, **old}


def warn_of_unknown_defaults(
    topics: Iterable[TopicAtPoint], old: Settings, compacted: Collection[str], *, is_standby: bool
) -> list[str]:
    """Warnings about the ``topics`` that used a default which isn't among the ``old`` ones.

    ``old`` has the known defaults of the old brokers, and ``compacted`` has the ids of the topics that were compacted
    at some time.
    """
    tables = []
    others = []
    for topic in topics:
        if _may_be_table(topic.config, old, was_compacted=topic.topic_id in compacted):
            tables.append(topic.name)
        # Neither the topic nor the known defaults have a value for one of the settings that delete records.
        elif assume_missing_defaults(topic.config, old).keys() - old.keys() - topic.config.keys():
            others.append(topic.name)
    cause = "the restore point was written by release 0.4.0 or earlier, and doesn't include the old brokers' defaults"
    warnings = []
    if tables:
        warnings.append(
            f"{name_items('topic', tables, 'were')} compacted at some time, possibly by default, but {cause}. Sluice"
            f" therefore sets no {CLEANUP_POLICY}=compact, and makes the retention unlimited. {_HOW_TO_LIMIT}"
        )
    if others and is_standby:
        warnings.append(
            f"{cause}. Each retention limit that {name_items('topic', others)} didn't set is therefore unlimited."
            f" {_HOW_TO_LIMIT}"
        )
    elif others:
        warnings.append(
            f"{cause}. This cluster's defaults therefore apply to {name_items('topic', others)}, and may delete records"
            f" sooner. Check {CLEANUP_POLICY}, {RETENTION_MS} and {RETENTION_BYTES} there"
        )
    return warnings


def warn_of_policy_after_holds(held: Collection[str], old: Settings, new: Settings) -> list[str]:
    """A warning about ``held`` topics, which can't inherit the policy because a hold has emptied it."""
    policy = old.get(CLEANUP_POLICY)
    if not held or policy is None or policy == new.get(CLEANUP_POLICY):
        return []
    return [
        (
            f"the old brokers had the default {CLEANUP_POLICY}={policy}, but this cluster may have another default,"
            f" which could delete records of the held {name_items('topic', sorted(held))}. Before you release the"
            f" holds, set {CLEANUP_POLICY} in the Topic objects"
        )
    ]
