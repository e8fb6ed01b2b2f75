"""Gives a standby's topics the primary's settings, as far as they don't delete or reject records."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Final

from sluice.engine.restore.targets import (
    find_lifted_settings,
    find_refused_settings,
    raise_first_error,
    read_own_defaults,
)
from sluice.engine.standby.step import StandbyPass
from sluice.engine.topic.min_isr_changes import check_min_isr_changes
from sluice.plan.erasure.compaction_settings import LOWERED
from sluice.plan.external_kafka.internal_topic_settings import IN_SYNC
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.restore.targets import warn_of_settings
from sluice.plan.standby.record import KeyRemoval, StandbyTopic
from sluice.plan.standby.topics import list_standby_settings
from sluice.plan.topic.record_lifetime import MAX_LAG

_EVERY: Final = timedelta(minutes=5)
"""The primary's changes are applied immediately. This interval is for changes that somebody makes on the standby."""


async def learn_broker_settings(step: StandbyPass) -> None:
    """Find out which defaults this Kafka cluster has, and which of its limits can be lifted."""
    if step.is_due("brokers", _EVERY):
        step.known.defaults = await read_own_defaults(step.current.admin)
        step.known.lifted = await find_lifted_settings(step.current)
        step.note_done("brokers")


async def apply_standby_settings(step: StandbyPass, found: Mapping[str, TopicDescription]) -> None:
    """Change the settings of the ``found`` topics. A setting that this Kafka cluster rejects causes a warning."""
    admin = step.current.admin
    topics = step.record.topics
    if not step.is_due("settings", _EVERY, topics):
        return

    changes: dict[str, dict[str, str | None]] = {}
    configs = await admin.describe_topic_configs(dict.fromkeys(found))
    for name, config in configs.items():
        if topic_changes := _list_changes(step, topics[name], found[name], config):
            changes[name] = topic_changes
    # `refused` contains pairs of a setting's name and its value.
    refused = await find_refused_settings(admin, changes)

    # If Kafka refuses the settings that make compaction remove an erased key, the topic is filled again instead.
    if uncompactable := [topics[name] for name in changes if refused & _list_lowered_settings(topics[name]).items()]:
        to_refill = [replace(topic, key_removal=KeyRemoval.REFILLING) for topic in uncompactable]
        await step.save(step.record.with_topics(*to_refill))
        await apply_standby_settings(step, found)
        return

    minimums = {name: changed[IN_SYNC] for name, changed in changes.items() if IN_SYNC in changed}
    waiting = await check_min_isr_changes(step.current.cluster, admin, minimums)
    for name in waiting:
        del changes[name][IN_SYNC]
    with step.collect_problems():
        raise_first_error(await admin.alter_topic_configs(_without_refused(changes, refused)))
        if configs.keys() == found.keys() and not waiting:  # a broker may not know a new topic yet
            step.note_done("settings", topics)
    replicas = {name: topic.replication_factor for name, topic in found.items()}
    step.known.warnings["settings"] = warn_of_settings(
        [topics[name].as_restored() for name in sorted(found)], replicas, refused
    ) + [problem.message for problem in waiting.values()]


def _list_changes(
    step: StandbyPass, topic: StandbyTopic, described: TopicDescription, config: Mapping[str, ConfigValue]
) -> dict[str, str | None]:
    """The settings of a topic that have to change. None removes a setting."""
    wanted = list_standby_settings(topic, step.known.lifted, described.replication_factor)
    wanted |= _list_lowered_settings(topic)
    present = {key: setting.value for key, setting in config.items() if setting.overridden and not setting.read_only}
    if topic.is_journal and IN_SYNC in present:  # the operator raises it when brokers are added
        wanted[IN_SYNC] = present[IN_SYNC] or ""
    return {key: wanted.get(key) for key in sorted({*wanted, *present}) if wanted.get(key) != present.get(key)}


def _without_refused(
    changes: Mapping[str, Mapping[str, str | None]], refused: Collection[tuple[str, str]]
) -> dict[str, dict[str, str | None]]:
    accepted = {}
    for name, settings in changes.items():
        if remaining := {key: value for key, value in settings.items() if (key, value) not in refused}:
            accepted[name] = remaining
    return accepted


def _list_lowered_settings(topic: StandbyTopic) -> dict[str, str]:
    if topic.key_removal is KeyRemoval.COMPACTING:
        return {key: value for key, value in LOWERED.items() if key != MAX_LAG}
    return LOWERED if topic.key_removal is KeyRemoval.ROLLING else {}
