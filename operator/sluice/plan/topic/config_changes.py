"""Configuration of a topic: what must be changed, and which of it would have Kafka remove records."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from sluice.api.topic import (
    RETENTION_KEYS,
    UNCLEAN_ELECTION,
    TopicSpec,
)
from sluice.api.topic_settings import split_list
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.record_lifetime import MIN_LAG, REMOTE_STORAGE

BOOLEANS: Final = frozenset({"true", "false"})
_TOGETHER: Final = RETENTION_KEYS | {MIN_LAG}


def wanted_config(spec: TopicSpec) -> dict[str, str]:
    """The spec's topic config, without unclean leader election, which older CRDs accepted."""
    return {key: value for key, value in spec.config.items() if key != UNCLEAN_ELECTION or value == "false"}


def config_keys(spec: TopicSpec, managed: Iterable[str]) -> list[str]:
    """The topic config keys to read from Kafka: the spec's, and the ``managed`` ones that Sluice set before.

    Retention keys are read together, since the effect of each depends on the others.
    """
    keys = {*wanted_config(spec), *managed}
    if spec.retention:
        keys.add(REMOTE_STORAGE)
    return sorted(keys | RETENTION_KEYS if keys & _TOGETHER else keys)


def config_changes(
    spec: TopicSpec, managed: Sequence[str], current: Mapping[str, ConfigValue]
) -> dict[str, str | None]:
    """Keys to set, or to reset to the cluster's default (None)."""
    changes: dict[str, str | None] = {
        key: value
        for key, value in sorted(wanted_config(spec).items())
        if not has_config_value(value, current.get(key))
    }
    for key in sorted(set(managed) - wanted_config(spec).keys()):
        if key in current and current[key].overridden:
            changes[key] = None
    return changes


def has_config_value(wanted: str | None, found: ConfigValue | None) -> bool:
    """Whether a key has the wanted value; None: the cluster's default.

    A value that only happens to be the default doesn't count: the default may change.
    """
    if wanted is None:
        return found is None or not found.overridden
    return found is not None and found.overridden and found.value is not None and is_same_value(wanted, found.value)


def select_retention(changes: Mapping[str, str | None]) -> dict[str, str | None]:
    """The config changes that affect retention or compaction."""
    return {key: value for key, value in changes.items() if key in _TOGETHER}


def split_changes(changes: Mapping[str, str | None]) -> list[dict[str, str | None]]:
    """Changes in parts that can be applied without each other.

    Retention is one part, since the effect of each of its keys depends on the others.
    """
    parts: list[dict[str, str | None]] = [{key: value} for key, value in changes.items() if key not in _TOGETHER]
    if retention := select_retention(changes):
        parts.append(retention)
    return parts


def describe_ignored_keys(name: str, values: Mapping[str, str | None]) -> str:
    """The message about keys that keep ``values`` though Kafka has accepted other values."""
    kept = ", ".join(f"{key} is still {'not set' if value is None else value}" for key, value in sorted(values.items()))
    return (
        f"Kafka accepted the configuration of topic {name}, but ignored part of it: {kept}. Some providers don't "
        "allow these keys to be changed: remove them from spec.config, or ask the provider. Sluice tries again when "
        "the spec changes"
    )


def managed_keys(spec: TopicSpec, managed: Iterable[str], refused: frozenset[str]) -> list[str]:
    """The config keys that Sluice resets when they leave the spec. A refused key counts only if it did before."""
    return sorted((wanted_config(spec).keys() - refused) | (set(managed) & refused))


def confirms(allowed: str, value: str) -> bool:
    """Whether the value in ``allowShorterRetention`` equals the new config value. The order of policies is ignored."""
    return is_same_value(allowed, value) or set(split_list(allowed)) == set(split_list(value))


def is_same_value(first: str, second: str) -> bool:
    """Whether two configuration values mean the same: Kafka gives them back in its own notation."""
    first, second = first.strip(), second.strip()
    if first == second:
        return True
    if first.lower() in BOOLEANS or second.lower() in BOOLEANS:
        return first.lower() == second.lower()
    if "," in first or "," in second:
        return [item.strip() for item in first.split(",")] == [item.strip() for item in second.split(",")]
    try:
        return int(first) == int(second)
    except ValueError:
        try:
            return float(first) == float(second)
        except ValueError:
            return False
