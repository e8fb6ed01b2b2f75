"""The topic settings by which an erasure forces Kafka to compact a topic."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import status_of
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import Key, key_of
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.config_changes import has_config_value
from sluice.plan.topic.record_lifetime import MAX_LAG, MIN_LAG

DIRTY_RATIO: Final = "min.cleanable.dirty.ratio"
TOMBSTONES_KEPT: Final = "delete.retention.ms"
ROLL_MS: Final = 5_000
"""The lowered ``max.compaction.lag.ms``: Kafka rolls a segment at a record this much newer than its first."""
LOWERED: Final = {DIRTY_RATIO: "1.0E-18", MIN_LAG: "0", MAX_LAG: str(ROLL_MS)}
"""The values during an erasure. The ratio is nearly 0, and so odd that it is never mistaken for a topic's own."""


def settings_to_lower(config: Mapping[str, ConfigValue]) -> list[FormerSetting]:
    """The topic's compaction settings that are too high for an erasure, with their present values."""
    return [
        FormerSetting(name=name, value=setting.value, overridden=setting.overridden)
        for name, low in LOWERED.items()
        if (setting := config.get(name)) is not None
        and setting.value is not None
        and (name == DIRTY_RATIO or int(setting.value) > int(low))
    ]


def has_erasure_settings(config: Mapping[str, ConfigValue]) -> bool:
    """Whether the topic's compaction settings are lowered by an erasure."""
    return has_config_value(LOWERED[DIRTY_RATIO], config.get(DIRTY_RATIO))


def undo_erasure_settings(config: Mapping[str, str], previous: Mapping[str, str]) -> Mapping[str, str]:
    """A topic's own settings, with the ``previous`` ones in place of any that an erasure has lowered."""
    lowered = {
        key for key, low in LOWERED.items() if key in config and has_config_value(low, ConfigValue(config[key], True))
    }
    if DIRTY_RATIO not in lowered:
        return config
    others = {key: value for key, value in config.items() if key not in lowered}
    return others | {key: value for key, value in previous.items() if key in lowered}


def erasure_settings(previous: Iterable[FormerSetting], *, compacting: bool, rolling: bool) -> dict[str, str | None]:
    """The value that each of the ``previous`` settings needs at this stage of an erasure; None: the cluster's default.

    ``max.compaction.lag.ms`` is lowered only while Kafka has to close a segment (``rolling``), because a busy topic
    gets a new segment each time that lag has passed. The other settings are lowered while ``compacting``. A setting
    that isn't lowered gets its previous value.
    """
    return {
        setting.name: LOWERED[setting.name]
        if (rolling if setting.name == MAX_LAG else compacting)
        else (setting.value if setting.overridden else None)
        for setting in previous
    }


def settings_to_restore(
    previous: Sequence[FormerSetting], config: Mapping[str, ConfigValue], *, compacting: bool, rolling: bool
) -> dict[str, str | None]:
    """The previous values that a finished erasure gives back to a topic whose settings are now ``config``.

    ``compacting`` and ``rolling`` are the stages of other erasures in the topic. A setting that they need remains
    lowered.

    A setting with neither the lowered nor the previous value is left alone: it was changed later, which an Erasure
    restored from a backup doesn't know.
    """
    needed_by_others = erasure_settings(previous, compacting=compacting, rolling=rolling)
    return {
        key: original
        for key, original in erasure_settings(previous, compacting=False, rolling=False).items()
        if needed_by_others[key] == original
        and any(has_config_value(value, config.get(key)) for value in (LOWERED[key], original))
    }


@dataclass(frozen=True)
class LoweredSettings:
    """Settings of a topic that an Erasure has changed, with the values that they get back."""

    by: Key
    previous: Mapping[str, ConfigValue]


def lowered_topics(erasures: Iterable[Mapping[str, Any]]) -> dict[str, LoweredSettings]:
    """The settings that these Erasures (unparsed objects) have lowered, by topic id."""
    return {
        status["plan"]["topicId"]: LoweredSettings(
            key_of(body),
            {setting["name"]: ConfigValue(setting["value"], setting["overridden"]) for setting in previous},
        )
        for body in erasures
        if (previous := (status := status_of(body)).get("formerSettings"))
    }
