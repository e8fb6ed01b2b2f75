"""Reads the settings of target topics that workers follow: largest batch, compression and compaction."""

from collections.abc import Sequence
from typing import Final

from sluice.api.topic import CLEANUP_POLICY
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.records.compression import CODEC_NAMES, NONE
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


async def find_compacted(admin: KafkaAdmin, names: Sequence[str], own: OwnSettings) -> tuple[str, ...]:
    """The topics that are compacted by their own ``cleanup.policy``, whatever a hold has set meanwhile."""
    topics = await admin.describe_topics(list(names))
    configs = await admin.describe_topic_configs({name: [CLEANUP_POLICY] for name in topics})
    policies = {name: own(topics[name], config).get(CLEANUP_POLICY) for name, config in configs.items()}
    return tuple(sorted(name for name, policy in policies.items() if policy and "compact" in (policy.value or "")))
