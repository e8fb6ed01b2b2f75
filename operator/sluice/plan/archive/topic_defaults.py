"""The brokers' defaults that decide which records a topic accepts and keeps."""

from collections.abc import Iterable, Mapping
from typing import Final

from sluice.plan.kafka_types import ConfigValue

DEFAULTED_SETTINGS: Final = (
    "cleanup.policy",
    "retention.bytes",
    "retention.ms",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "max.compaction.lag.ms",
    "message.timestamp.type",
    "max.message.bytes",
)


def find_topic_defaults(configs: Iterable[Mapping[str, ConfigValue]]) -> dict[str, str]:
    """The defaults that these topics use. Unlike brokers, topics are visible to Sluice on a hosted Kafka service."""
    defaults = {}
    for config in configs:
        for key in DEFAULTED_SETTINGS:
            setting = config.get(key)
            if setting is not None and not setting.overridden and setting.value is not None:
                defaults[key] = setting.value
    return defaults
