"""Applies the dynamic settings that are the defaults of all brokers, which Kafka changes without a restart."""

import asyncio
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.api.upgrade import Upgrade
from sluice.engine.runtime.holds import all_overrides
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.min_isr_changes import check_min_isr_changes
from sluice.engine.topic.observation import add_defaults, find_ever_written
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.broker_settings import read_broker_settings
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.cluster.config import broker_config, client_limits, thread_counts
from sluice.plan.cluster.config.settings_in_effect import (
    BrokerSettings,
    ignored_settings_problem,
    warn_of_own_settings,
    warn_of_own_thread_counts,
)
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.replicas import throttles
from sluice.plan.replicas.cordons import ObservedCordons, read_cordons
from sluice.plan.topic import default_retention, requesters
from sluice.plan.topic.default_retention import DEFAULTS, DefaultsVerdict
from sluice.plan.topic.min_isr_changes import ALL_TOPICS, MIN_ISR

_PAUSE_SECONDS: Final = 0.25
_MOST_LOOKS: Final = 16
"""Kafka answers a change before brokers have applied it, so they are asked again after a pause. This is enough to take
a thread count from 1 to its limit in one reconciliation."""
_PATIENT_LOOKS: Final = 4
"""Looks after which a broker that ignores a default is no longer taken to be just late."""


@dataclass(frozen=True, kw_only=True)
class ConfigResult:
    """The result of applying dynamic broker config.

    Attributes:
        rates: the replication throttle rates among the defaults.
        unverified: brokers that aren't known to use the defaults. They must get no replicas.
        warnings: sentences for the Ready condition.
        changed: the names of the defaults that were changed just now.
        tightened: the limits that have to pass a trial on one broker first.
    """

    rates: Mapping[str, str]
    problems: Sequence[Problem]
    unverified: frozenset[int] = frozenset()
    warnings: Sequence[str] = ()
    cordons: ObservedCordons = field(default_factory=ObservedCordons)
    changed: Collection[str] = ()
    settings: BrokerSettings | None = None
    tightened: Mapping[str, str] = field(default_factory=dict)


async def apply_dynamic_config(
    context: Context, cluster: Cluster, admin: KafkaAdmin, brokers: int, serving: Collection[int] = ()
) -> ConfigResult:
    """Apply the dynamic settings of ``spec.config``, except tightened limits and unconfirmed losses of records.

    Args:
        brokers: the number of brokers that the replication defaults follow.
        serving: ids of the brokers whose values in effect are checked.

    Raises:
        KafkaError: Kafka doesn't answer.
    """
    settings = await read_broker_settings(admin, serving)
    before = settings.defaults
    # Thread counts come first: a broker that is stuck on one refuses every other change.
    settings, problems = await _set_thread_counts(context, cluster, admin, settings, serving)
    tightened = _find_limits_to_try(cluster, brokers, before)
    changed, refusals = await _set_defaults(context, cluster, admin, brokers, settings.defaults, tightened)
    thread_changes = {key for key in thread_counts.KAFKA_DEFAULTS if before.get(key) != settings.defaults.get(key)}
    if changed:
        settings = await read_broker_settings(admin, serving)
    for _ in range(_PATIENT_LOOKS):
        if not settings.ignored:
            break
        settings = await _look_again(admin, serving)
    problems += [*refusals, *filter(None, [ignored_settings_problem(settings)])]
    rates = {key: settings.defaults[key].value or "" for key in throttles.RATES if key in settings.defaults}
    warnings = [*warn_of_own_settings(settings), *warn_of_own_thread_counts(settings)]
    return ConfigResult(
        rates=rates,
        problems=problems,
        unverified=settings.unverified,
        warnings=warnings,
        cordons=read_cordons(settings.brokers),
        changed=changed | thread_changes,
        settings=settings,
        tightened=tightened,
    )


def _find_limits_to_try(cluster: Cluster, brokers: int, defaults: Mapping[str, ConfigValue]) -> dict[str, str]:
    policy = cluster.spec.upgrade or Upgrade()
    # Kafka shows whether a cluster is new. The status can't, because a cluster from a backup has none.
    is_new = "unclean.leader.election.enable" not in defaults
    if is_new or brokers < 2 or not policy.analysis.clients.enabled or not policy.canary.soak_seconds:
        return {}
    return client_limits.find_tightened(cluster.spec.config, defaults)


async def _look_again(admin: KafkaAdmin, serving: Collection[int]) -> BrokerSettings:
    await asyncio.sleep(_PAUSE_SECONDS)
    return await read_broker_settings(admin, serving)


async def _set_thread_counts(
    context: Context, cluster: Cluster, admin: KafkaAdmin, settings: BrokerSettings, serving: Collection[int]
) -> tuple[BrokerSettings, list[Problem]]:
    """Change the brokers' thread counts to those in ``spec.config``, and return their settings and the problems.

    Kafka can at most double or halve a count at a time, so this takes several steps, and reads the settings again after
    each. It stops early if a broker doesn't respond (``settings.silent``).
    """
    config = cluster.spec.config
    problems = list(thread_counts.list_invalid_counts(config))
    _report_dropped_defaults(context, cluster, settings)
    for _ in range(_MOST_LOOKS):
        step = thread_counts.plan_thread_step(config, settings.defaults, settings.brokers, complete=not settings.silent)
        if not step:
            return settings, problems
        try:
            for broker, changes in step.brokers.items():
                await _change_own_counts(admin, broker, changes, settings.defaults)
            if step.defaults:
                await admin.alter_broker_configs(step.defaults)
        except KafkaRefusedError as error:
            return settings, [*problems, _describe_refusal(error)]
        settings = await _look_again(admin, serving)
        if settings.silent:
            break
    message = (
        "Sluice is changing the brokers' thread counts to the values in spec.config. This takes several steps, "
        "because Kafka can at most double or halve a count at a time"
    )
    return settings, [*problems, Problem(Reason.SETTINGS_NOT_IN_EFFECT, message, waiting=True)]


async def _change_own_counts(
    admin: KafkaAdmin, broker: int, changes: Mapping[str, str | None], defaults: Mapping[str, ConfigValue]
) -> None:
    """Set or remove the thread counts of one broker. A removal is left to a later step if the broker is late.

    A broker that hasn't heard of the new ``defaults`` yet would refuse to fall back to the earlier ones.
    """
    removed = [key for key, value in changes.items() if value is None]
    if removed:
        known = await admin.describe_broker_defaults(node=broker)
        if any(known.get(key) != defaults.get(key) for key in removed):
            return
    await admin.alter_broker_configs(changes, broker=broker)


def _report_dropped_defaults(context: Context, cluster: Cluster, settings: BrokerSettings) -> None:
    """Publish an Event for each broker that is about to be repaired, since it may have deleted records already."""
    for broker, keys in settings.ignored.items():
        if thread_counts.KAFKA_DEFAULTS.keys() & set(keys):
            message = (
                f"broker {broker} ignored the cluster's settings, because it started with different thread counts: "
                f"{settings.describe(broker, keys)}. Sluice is fixing this without a restart"
            )
            context.events.publish(cluster, "Warning", Reason.SETTINGS_NOT_IN_EFFECT, message)


async def _set_defaults(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    brokers: int,
    present: Mapping[str, ConfigValue],
    held: Collection[str],
) -> tuple[set[str], list[Problem]]:
    """Store the dynamic defaults of all brokers. Returns the names of those that have changed, and why others haven't.

    ``present`` are the defaults that Kafka has now, and ``brokers`` is the number that replication defaults follow. A
    change of the default retention is assessed first: ``verdict.kept`` has the values that must not change yet, and
    ``verdict.cuts`` describes the confirmed changes that delete records. The ``held`` keys remain as they are.
    """
    config = cluster.spec.config
    wanted = broker_config.dynamic_config(config, brokers)
    changes = broker_config.dynamic_changes(wanted, present)
    verdict = DefaultsVerdict()
    if changes.keys() & set(DEFAULTS.values()):
        verdict = await _assess_changes(context, cluster, admin, changes)
        # Set the kept values explicitly: a node's own file may have others, now or after its next restart.
        changes = broker_config.dynamic_changes({**wanted, **verdict.kept}, present)
    changes = {key: value for key, value in changes.items() if key not in held}
    changed: set[str] = set()
    problems = [verdict.problem] if verdict.problem is not None else []
    if MIN_ISR in changes and (waiting := await check_min_isr_changes(cluster, admin, {ALL_TOPICS: changes[MIN_ISR]})):
        del changes[MIN_ISR]
        problems += waiting.values()
    parts = deque(broker_config.order_alterations(changes, config))
    while parts:
        part = parts.popleft()
        is_retention = bool(part.keys() & set(DEFAULTS.values()))
        shortens = is_retention and bool(verdict.cuts)
        try:
            if shortens:  # the audit log gets no entry on a change that Kafka refuses
                await admin.alter_broker_configs(part, validate_only=True)
                await _audit_shortening(context, cluster, admin, verdict)
            await admin.alter_broker_configs(part)
        except KafkaRefusedError as error:
            if is_retention or len(part) == 1:
                problems.append(_describe_refusal(error))
            else:  # one wrong value must not keep the others from being applied
                parts.extend({key: value} for key, value in part.items())
            continue
        changed.update(part)
        if shortens:
            message = (
                "Sluice shortened the default retention as confirmed in spec.allowShorterRetention, so Kafka will "
                f"delete records: {', '.join(verdict.cuts)}"
            )
            context.events.publish(cluster, "Warning", "RetentionShortened", message)
    return changed, problems


def _describe_refusal(error: KafkaRefusedError) -> Problem:
    return Problem(error.reason, f"Kafka rejected spec.config: {error.message}")


async def _audit_shortening(context: Context, cluster: Cluster, admin: KafkaAdmin, verdict: DefaultsVerdict) -> None:
    confirmations = requesters.own_confirmations(context.index.get(cluster.key))
    detail = requesters.shortening_detail("the cluster's default retention", verdict.cuts, confirmations)
    entry = AuditEntry(
        fact=AuditFact.RETENTION_SHORTENED, detail=detail, distinct=f"{cluster.generation} {verdict.cuts}"
    )
    await context.audit.try_write([(cluster, entry)], cluster, admin)


async def _assess_changes(
    context: Context, cluster: Cluster, admin: KafkaAdmin, changes: Mapping[str, str | None]
) -> DefaultsVerdict:
    """The verdict on these changes: the records that topics would lose, and whether the loss is allowed."""
    topics = await admin.describe_topics()
    configs = await admin.describe_topic_configs(dict.fromkeys(topics, sorted(DEFAULTS)))
    await add_defaults(admin, await admin.describe_cluster(), configs.values())
    spec = cluster.spec
    overrides = all_overrides(context.index)
    own = {name: overrides.own(cluster.key, topics[name], config) for name, config in configs.items()}
    losses = default_retention.find_retention_cuts(changes, own)
    topics_to_check = [topics[name] for name in default_retention.unconfirmed_losses(spec, losses)]
    return default_retention.assess_default_change(spec, losses, await find_ever_written(admin, topics_to_check))
