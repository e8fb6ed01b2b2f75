"""Asks every broker which dynamic settings it uses."""

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.cluster.config.broker_config import DYNAMIC_KEYS
from sluice.plan.cluster.config.client_limits import MARKERS
from sluice.plan.cluster.config.settings_in_effect import BrokerSettings
from sluice.plan.cluster.config.thread_counts import KAFKA_DEFAULTS
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.replicas.cordons import CORDON, MARKER

ANSWER_SECONDS: Final = 5.0
"""Kafka lists a dead broker until its session expires. Waiting for it would delay the failover."""


async def read_broker_settings(admin: KafkaAdmin, brokers: Collection[int]) -> BrokerSettings:
    """Read the stored defaults, and the values that these brokers use for them, for thread counts and for limits.

    Raises:
        KafkaError: no broker answers, or Kafka refuses.
    """
    defaults = await admin.describe_broker_defaults()
    keys = sorted(
        (defaults.keys() & DYNAMIC_KEYS) | KAFKA_DEFAULTS.keys() | {CORDON, MARKER, *MARKERS, *MARKERS.values()}
    )

    async def ask(broker: int) -> Mapping[str, ConfigValue] | None:
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                return await admin.describe_settings_in_effect(broker, keys)
        except KafkaUnreachableError, TimeoutError:
            return None

    asked = sorted(brokers)
    answers = dict(zip(asked, await asyncio.gather(*map(ask, asked)), strict=True))
    answered = {broker: values for broker, values in answers.items() if values is not None}
    return BrokerSettings(defaults, answered, frozenset(answers.keys() - answered.keys()))
