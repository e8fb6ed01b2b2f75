"""Reads the settings of target topics that workers follow: largest batch, compression and compaction."""

from collections.abc import Collection, Sequence
from typing import Final

from sluice.api.topic import CLEANUP_POLICY
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.records.compression import CODEC_NAMES, NONE
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.replay.planning.plan_input import DEFAULT_MAX_BATCH_BYTES
from sluice.plan.settings.temporary_topic_overrides import OwnSettings

_LIMIT: Final = "max.message.bytes"
_COMPRESSION: Final = "compression.type"
_CODECS: Final = {name: codec for codec, name in CODEC_NAMES.items()} | {"uncompressed": NONE}


async def batch_limit(admin: KafkaAdmin, topic: str) -> int:
    """Read a topic's current ``max.message.bytes``, so that raising it helps a replay that is tried again."""
    configs = (await admin.describe_topic_configs({topic: [_LIMIT]})).get(topic, {})
    value = configs[_LIMIT].value if _LIMIT in configs else None
    return DEFAULT_MAX_BATCH_BYTES if value is None else int(value)


async def read_codecs(admin: KafkaAdmin, topics: Sequence[str]) -> dict[str, int]:
    """The codecs of the topics that don't keep the compression of their producers."""
    configs = await admin.describe_topic_configs({topic: [_COMPRESSION] for topic in topics})
    names = {topic: config[_COMPRESSION].value for topic, config in configs.items() if _COMPRESSION in config}
    return {topic: _CODECS[name] for topic, name in names.items() if name in _CODECS}


async def read_own_settings(
    admin: KafkaAdmin, topics: Collection[TopicDescription], keys: Sequence[str], own: OwnSettings
) -> dict[str, dict[str, str]]:
    """Some settings of each topic, by its name, without the temporary changes that Sluice has made."""
    configs = await admin.describe_topic_configs({topic.name: keys for topic in topics})
    found = {topic.name: own(topic, configs.get(topic.name, {})) for topic in topics}
    return {name: {key: one.value for key, one in found[name].items() if one.value is not None} for name in found}


async def find_compacted(admin: KafkaAdmin, names: Sequence[str], own: OwnSettings) -> tuple[str, ...]:
    """The topics that are compacted by their own ``cleanup.policy``, whatever a hold has set meanwhile."""
    configs = await read_own_settings(admin, (await admin.describe_topics(list(names))).values(), [CLEANUP_POLICY], own)
    return tuple(sorted(name for name, config in configs.items() if "compact" in config.get(CLEANUP_POLICY, "")))
