"""Lowers a topic's compaction settings for its erasures, and restores them after the last erasure.

Each erasure keeps the previous values in its status from before the lowering until they are restored.
"""

from collections.abc import Mapping, Sequence

from sluice.api.body import status_of
from sluice.api.erasure import ErasureStatus
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import Erasure, cluster_key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.holds import all_overrides
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.config_changes import apply_config_changes
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.erasure.compaction_settings import (
    DIRTY_RATIO,
    LOWERED,
    erasure_settings,
    has_erasure_settings,
    settings_to_lower,
    settings_to_restore,
)
from sluice.plan.erasure.refusal import ErasureTarget
from sluice.plan.settings.temporary_topic_overrides import overridden_keys
from sluice.plan.topic.config_changes import has_config_value


def previous_settings(erasure: Erasure, target: ErasureTarget) -> list[FormerSetting]:
    """The topic settings that a new erasure has to restore afterwards.

    Raises:
        WaitingError: the topic shows lowered settings, and no erasure knows the previous ones.
    """
    if target.previous:
        return settings_to_lower(target.previous)
    if has_erasure_settings(target.config):
        raise WaitingError(
            Reason.PROGRESSING,
            f"topic {erasure.spec.topic} still has the settings of an earlier erasure. If this persists, set the "
            f"topic's {DIRTY_RATIO} and its compaction lags back to their previous values",
            retry_after=5.0,
        )
    return settings_to_lower(target.config)


async def explain_refused_settings(admin: KafkaAdmin, name: str, previous: Sequence[FormerSetting]) -> str | None:
    """Try the lowered compaction settings in a dry run; return why Kafka refuses them, or None.

    Raises:
        KafkaUnreachableError: Kafka doesn't answer.
    """
    lowered = erasure_settings(previous, compacting=True, rolling=True)
    error = (await admin.alter_topic_configs({name: lowered}, validate_only=True)).get(name)
    if isinstance(error, KafkaRefusedError):
        return (
            f"Kafka refuses the settings that force the compaction of topic {name} ({', '.join(lowered)}):"
            f" {error.message}"
        )
    if error is not None:
        raise error
    return None


async def apply_erasure_settings(context: Context, erasure: Erasure, admin: KafkaAdmin, target: ErasureTarget) -> None:
    """Set the compaction settings that the topic's running erasures need now.

    Raises:
        KafkaError: Kafka doesn't answer, or refuses or ignores a setting.
    """
    values = erasure_settings(erasure.status.former_settings, **_find_needs(context, erasure))
    changes = {key: value for key, value in values.items() if not has_config_value(value, target.config.get(key))}
    await _alter(context, erasure, admin, changes)


async def restore_topic_settings(context: Context, erasure: Erasure, admin: KafkaAdmin) -> None:
    """Restore the settings that a finished erasure has lowered, except those that another erasure still needs.

    A value is set even if a broker shows it already, since that broker may not have learned of the lowering.
    """
    name = erasure.spec.topic
    plan = erasure.status.plan
    topic = (await admin.each_topic([name])).all().get(name)
    if topic is None or plan is None:
        return
    restored = await context.restores.read(cluster_key(erasure.spec.cluster_ref, erasure.namespace))
    if topic.id != restored.current_id(plan.topic_id):  # a restore from an archive keeps the lowered settings
        return
    config = (await admin.describe_topic_configs({name: list(LOWERED)})).get(name)
    if config is not None:
        values = settings_to_restore(erasure.status.former_settings, config, **_find_needs(context, erasure))
        await _alter(context, erasure, admin, values)


async def _alter(context: Context, erasure: Erasure, admin: KafkaAdmin, values: Mapping[str, str | None]) -> None:
    plan = erasure.status.plan
    if plan is not None:  # a deletion window restores its own settings
        cluster = cluster_key(erasure.spec.cluster_ref, erasure.namespace)
        overrides = all_overrides(context.index).of(cluster, erasure.spec.topic, plan.topic_id, {})
        values = {key: to for key, to in values.items() if key not in overridden_keys("DeletedTopic", overrides)}
    if values:
        for error in (await apply_config_changes(admin, {erasure.spec.topic: values})).values():
            raise error


def _find_needs(context: Context, erasure: Erasure) -> dict[str, bool]:
    running = [peer.compaction for peer in _erasures_of_topic(context, erasure) if peer.compaction and not peer.result]
    return {"compacting": bool(running), "rolling": any(state.rolling_since is not None for state in running)}


def _erasures_of_topic(context: Context, erasure: Erasure) -> list[ErasureStatus]:
    """Statuses of all erasures of the same topic, this one's included."""
    erasures = (
        get_readable(context, key_of(body))
        for body in context.index.list(erasure.key.kind)
        if status_of(body).get("formerSettings")
    )
    mine = erasure.status.plan
    return [other.status for other in erasures if other and mine and other.status.plan.topic_id == mine.topic_id]
