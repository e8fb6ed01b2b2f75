"""Checks and creates a restore's topics with settings that keep all records, and applies their own settings last."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Final

from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.ignored_broker_settings import find_ignored_settings_error
from sluice.engine.topic.replication_factor import brokers_for_new_topics
from sluice.journal import audit
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import SETTING_REFUSED, KafkaError, KafkaRefusedError
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.kafka_types import ConfigValue, NewTopic, TopicDescription
from sluice.plan.restore import targets
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.inherited_defaults import (
    drop_lower_limits,
    inherit_defaults,
    warn_of_dropped_limits,
    warn_of_policy_after_holds,
)
from sluice.plan.restore.revocation_and_hold_acls import list_held_topics
from sluice.plan.text import name_items
from sluice.plan.times import truncate_to_ms

_TRIAL_TOPIC: Final = f"{RECORD_TOPIC}-trial"


async def require_empty_targets(current: RestorePass, plan: RestorePlan) -> dict[str, TopicDescription]:
    """The plan's topics that exist already. Raises `UserError` if one of them can't be restored into."""
    existing = await current.admin.describe_topics([topic.name for topic in plan.topics])
    # The cluster's own acts, such as a rotation of its keys, are audited at any time.
    written = await current.find_written(existing.values()) - {audit.TOPIC}
    why = targets.explain_unfit_targets(plan, existing, written)
    if why is not None:
        raise block_restore(why)
    return existing


async def find_lifted_settings(current: RestorePass) -> dict[str, str]:
    """Return the topic settings that let this Kafka cluster accept and keep old records during the restore.

    Each setting is tried in a dry run, and an optional one that Kafka rejects is left out. Raise `UserError` if Kafka
    rejects a required one.
    """
    replicas = min(3, len((await current.admin.describe_cluster()).active_brokers))
    lifted = {}
    for key, value in {**targets.NEEDED, **targets.HELPFUL}.items():
        trial = NewTopic(_TRIAL_TOPIC, 1, replicas, ((key, value),))
        error = (await current.admin.create_topics([trial], validate_only=True)).get(_TRIAL_TOPIC)
        if not _refuses_setting(error):
            lifted[key] = value
        elif key in targets.NEEDED:
            raise block_restore(
                f"this Kafka cluster rejects the topic setting {key}={value}, so it could delete or change records"
                " during the restore. Ask its administrators to allow the setting, or restore into another Kafka"
                f" cluster: {error}"
            )
    return lifted


async def add_tiered_storage(current: RestorePass, plan: RestorePlan) -> RestorePlan:
    """The plan with tiered storage for the topics that had it, or with a warning if this Kafka refuses that."""
    if not any(topic.had_tiered_storage for topic in plan.topics):
        return plan
    replicas = min(3, len((await current.admin.describe_cluster()).active_brokers))
    trial = NewTopic(_TRIAL_TOPIC, 1, replicas, tuple({**targets.NEEDED, **targets.TIERED}.items()))
    error = (await current.admin.create_topics([trial], validate_only=True)).get(_TRIAL_TOPIC)
    if _refuses_setting(error):
        return replace(plan, warnings=[*plan.warnings, targets.warn_of_tiered_topics(plan.topics, str(error))])
    return replace(plan, has_tiered_storage=True)


def _refuses_setting(error: KafkaError | None) -> bool:
    """Whether Kafka has refused a setting. Any other error is raised."""
    if error is not None and error.code not in SETTING_REFUSED:
        raise error
    return error is not None


def raise_first_error(errors: Mapping[str, KafkaError | None]) -> None:
    """Raise the first error of a request for several topics, if there is one."""
    error = next(filter(None, errors.values()), None)
    if error is not None:
        raise error


async def create_targets(current: RestorePass, plan: RestorePlan) -> dict[str, str]:
    """Create the plan's topics, or prepare the empty ones that exist. Returns their ids by name.

    Until the restore ends, the topics have temporary settings (``lifted``) that make Kafka accept and keep old records.
    """
    admin = current.admin
    lifted = await find_lifted_settings(current)
    existing = await require_empty_targets(current, plan)
    description = await admin.describe_cluster()
    error = await find_ignored_settings_error(current.cluster, admin, description)
    if error is not None:
        raise error

    new_topics = []
    changes = {}
    for topic in plan.topics:
        needed_settings = lifted | targets.TIERED if plan.is_tiered(topic) else lifted
        present = existing.get(topic.name)
        if present is not None:
            changes[topic.name] = targets.list_running_settings(topic, needed_settings, present.replication_factor)
        else:
            replicas = targets.count_replicas(topic, len(brokers_for_new_topics(current.cluster, description)))
            settings = targets.list_running_settings(topic, needed_settings, replicas)
            new_topics.append(NewTopic(topic.name, len(topic.ends), replicas, tuple(settings.items())))

    if changes:
        raise_first_error(await admin.alter_topic_configs(changes))
    if new_topics:
        raise_first_error(await admin.create_topics(new_topics))
        existing = await admin.describe_topics([topic.name for topic in plan.topics])
    if late := [topic.name for topic in plan.topics if topic.name not in existing]:
        raise WaitingError(
            Reason.RESTORING, f"Sluice is waiting for the brokers to report the new {name_items('topic', late)}"
        )
    return {name: found.id for name, found in existing.items()}


async def find_refused_settings(
    admin: KafkaAdmin, wanted: Mapping[str, Mapping[str, str | None]]
) -> set[tuple[str, str]]:
    """The keys and values that Kafka refuses among the ``wanted`` changes of topics. Nothing is changed."""
    refused: set[tuple[str, str]] = set()
    tried: set[tuple[str, str]] = set()
    errors = await admin.alter_topic_configs(wanted, validate_only=True)
    for name, error in errors.items():
        if not _refuses_setting(error):
            continue
        # Kafka refuses a topic's changes as a whole, so each of its settings is tried alone.
        settings = {(key, value) for key, value in wanted[name].items() if value is not None}
        for key, value in sorted(settings - tried):
            tried.add((key, value))
            alone = await admin.alter_topic_configs({name: {key: value}}, validate_only=True)
            if _refuses_setting(alone[name]):
                refused.add((key, value))
    return refused


async def read_own_defaults(admin: KafkaAdmin) -> dict[str, str]:
    """This Kafka's defaults for topics. One that remains unknown counts as different, which is the safe side."""
    config = (await admin.describe_topic_configs({RECORD_TOPIC: None})).get(RECORD_TOPIC, {})
    defaults = {key: setting.value for key, setting in config.items() if not setting.overridden}
    with suppress(KafkaRefusedError):  # that topic sets these two itself, and some services hide their brokers
        defaults[CLEANUP_POLICY] = await admin.describe_broker_value("log.cleanup.policy")
        defaults[targets.BATCH_LIMIT] = await admin.describe_broker_value("message.max.bytes")
    return {key: value for key, value in defaults.items() if value is not None}


async def apply_final_settings(
    current: RestorePass, plan: RestorePlan, existing: Mapping[str, TopicDescription]
) -> list[str]:
    """Replace the restored topics' temporary settings with those of the restore point.

    A setting that Kafka rejects is left out. Return warnings about settings that differ from the restore point, and
    about records that are going to expire now.
    """
    admin = current.admin
    replicas = {name: found.replication_factor for name, found in existing.items()}
    # The archived cluster may have had other defaults than this one, which its topics relied on.
    own_defaults = await read_own_defaults(admin)
    archived_defaults = drop_lower_limits(plan.defaults, own_defaults)
    topics = [
        replace(topic, config=inherit_defaults(topic.config, archived_defaults, own_defaults))
        for topic in plan.topics
        if topic.name in existing
    ]
    lifted = [*targets.NEEDED, *targets.HELPFUL, targets.LOCAL_RETENTION]
    present = await admin.describe_topic_configs({topic.name: lifted for topic in topics})

    def list_changes(without: set[tuple[str, str]]) -> dict[str, dict[str, str | None]]:
        by_topic = {}
        for topic in topics:
            if topic_changes := targets.plan_final_changes(topic, replicas[topic.name], present[topic.name], without):
                by_topic[topic.name] = topic_changes
        return by_topic

    refused = await find_refused_settings(admin, list_changes(without=set()))
    changes = list_changes(without=refused)
    raise_first_error(await admin.alter_topic_configs(changes))

    after = await admin.describe_topic_configs({topic.name: list(targets.NEEDED) for topic in topics})
    effective = {name: _find_effective_settings(name, config, changes.get(name, {})) for name, config in after.items()}
    now_ms = truncate_to_ms(current.context.clock())
    of_clients = {topic.name: topic.config for topic in topics if not topic.is_journal}
    return [
        *targets.warn_of_settings(topics, replicas, refused),
        *warn_of_dropped_limits(of_clients, plan.defaults, own_defaults),
        *targets.warn_of_expiry(topics, effective, now_ms),
        *warn_of_policy_after_holds(list_held_topics(plan), archived_defaults, own_defaults),
    ]


def _find_effective_settings(
    name: str, reported: Mapping[str, ConfigValue], changes: Mapping[str, str | None]
) -> dict[str, str]:
    """A topic's settings after the ``changes``, which the broker may not have ``reported`` yet.

    Raises:
        WaitingError: the broker still reports a removed setting, so the default that replaces it isn't known.
    """
    removed = {key for key, value in changes.items() if value is None}
    if any(setting.overridden for key, setting in reported.items() if key in removed):
        raise WaitingError(
            Reason.RESTORING, f"Sluice is waiting for the brokers to report the settings of topic {name}"
        )
    effective = {key: setting.value for key, setting in reported.items() if setting.value is not None}
    return effective | {key: value for key, value in changes.items() if value is not None}
