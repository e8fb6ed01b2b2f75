"""Checks changes of the brokers' default retention, which can be shortened only with a confirmation.

A change is judged topic by topic, as if it were made on each topic that uses the default
(`sluice.plan.topic.config_changes`).
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.broker_config import RETENTION_TIMES
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.text import join_some
from sluice.plan.topic.shorter_retention_confirmation import (
    RetentionCut,
    describe_retention_choice,
    find_cuts,
    unconfirmed_cuts,
)

DEFAULTS: Final[Mapping[str, str]] = {key: f"log.{key}" for key in (CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS)}
"""Brokers' keys for what topics keep by default, by the topics' own."""
_UNSET: Final[Mapping[str, str]] = {CLEANUP_POLICY: "delete", RETENTION_BYTES: "-1", RETENTION_MS: "604800000"}
"""Kafka's defaults for keys that aren't set."""
_NUMBER: Final = re.compile(r"[+-]?[0-9]{1,18}")

Losses = Mapping[str, Sequence[RetentionCut]]
"""Cuts of retention, by topic name."""


@dataclass(frozen=True)
class DefaultsVerdict:
    """The decision on a change of the brokers' default retention.

    Attributes:
        kept: broker settings that keep their old values, because the change would delete records without confirmation.
        problem: the reason, and the change that the spec needs.
        cuts: changes by which records go, and which the spec confirms.
    """

    kept: Mapping[str, str] = field(default_factory=dict)
    problem: Problem | None = None
    cuts: Sequence[str] = ()


def topic_defaults(config: Mapping[str, str | None]) -> dict[str, str]:
    """The default retention settings under their topic keys, as far as this broker config sets them.

    Kafka takes the finest unit that is set, and reports no default for a topic's key if it is in another unit.
    """
    defaults = {key: config.get(name) for key, name in DEFAULTS.items()}
    for name, unit in RETENTION_TIMES.items():
        if (value := config.get(name)) is not None:
            # What is no number stays as it is: Kafka says so.
            defaults[RETENTION_MS] = str(max(int(value) * unit, -1)) if _NUMBER.fullmatch(value.strip()) else value
            break
    return {key: value for key, value in defaults.items() if value is not None}


def find_default_retention(config: Mapping[str, str]) -> dict[str, str]:
    """The retention settings of a topic that sets none, on brokers with this config."""
    return {**_UNSET, **topic_defaults(config)}


def in_milliseconds(config: Mapping[str, str]) -> dict[str, str]:
    """The broker config with its retention time as ``log.retention.ms``, which brokers accept while they run.

    Hours and minutes would take effect whenever a node happens to restart.
    """
    rest = {key: value for key, value in config.items() if key not in RETENTION_TIMES}
    kept = topic_defaults(config).get(RETENTION_MS)
    return rest if kept is None else {**rest, DEFAULTS[RETENTION_MS]: kept}


def find_retention_cuts(changes: Mapping[str, str | None], topics: Mapping[str, Mapping[str, ConfigValue]]) -> Losses:
    """Cuts of topics' retention that these changes of the default of all brokers would cause.

    Args:
        changes: new values by brokers' keys; None if the key is no longer set.
        topics: each topic's values of `DEFAULTS`. (The probe's records don't count as a loss.)
    """
    new_defaults = {}
    for topic_key, broker_key in DEFAULTS.items():
        if broker_key in changes:
            value = changes[broker_key]
            new_defaults[topic_key] = _UNSET[topic_key] if value is None else value
    by_topic = {}
    for topic, config in topics.items():
        inherited = {key: value for key, value in new_defaults.items() if key in config and not config[key].overridden}
        if topic != PROBE_TOPIC and (cuts := find_cuts(inherited, config)):
            by_topic[topic] = cuts
    return by_topic


def unconfirmed_losses(spec: MessagingClusterSpec, found: Losses) -> Losses:
    """The retention cuts, by topic, that the cluster's ``allowShorterRetention`` doesn't cover."""
    allowed = topic_defaults(spec.allow_shorter_retention)
    return {topic: refused for topic, lost in found.items() if (refused := unconfirmed_cuts(lost, allowed))}


def assess_default_change(
    spec: MessagingClusterSpec, found: Losses, written: Mapping[str, bool | None]
) -> DefaultsVerdict:
    """Decide which changes of the default retention are applied, and which wait for confirmation.

    ``found`` has the cuts, which are the changes that would delete records, by topic. ``written`` shows whether each
    topic was ever written to, and is None for a topic if that is unknown. A default applies to the whole cluster, so
    one topic with an unconfirmed cut makes that setting wait for all topics.
    """
    never_written = {topic for topic, was_written in written.items() if was_written is False}
    unconfirmed = unconfirmed_losses(spec, found)
    refused = {topic: cuts for topic, cuts in unconfirmed.items() if topic not in never_written}
    # Many topics have the same cut, and the verdict names each setting once.
    refused_by_key = {cut.key: cut for cuts in refused.values() for cut in cuts}
    applied_by_key = {}
    for topic, cuts in found.items():
        if topic not in never_written:
            applied_by_key.update({cut.key: cut for cut in cuts if cut.key not in refused_by_key})
    problem = None
    if refused_by_key:
        is_loss_known = any(written.get(topic) for topic in refused)
        problem = _problem(spec, refused, refused_by_key, known=is_loss_known)
    return DefaultsVerdict(
        kept={DEFAULTS[key]: cut.old for key, cut in refused_by_key.items()},
        problem=problem,
        cuts=[str(_with_broker_key(cut, spec.config)) for cut in applied_by_key.values()],
    )


def _problem(spec: MessagingClusterSpec, refused: Losses, kept: Mapping[str, RetentionCut], *, known: bool) -> Problem:
    """The problem for a shorter default retention that isn't confirmed.

    ``refused`` has the cuts by topic, and ``kept`` has them by config key. ``known`` is False if Sluice couldn't check
    whether any of these topics contains records.
    """
    shown_cuts = [_with_broker_key(cut, spec.config) for cut in kept.values()]
    topics, changes = join_some(sorted(refused)), ", ".join(map(str, shown_cuts))
    if not known:
        return Problem(
            Reason.SHORTER_RETENTION_REFUSED,
            f"the cluster's default retention isn't shortened for now ({changes}). Some partitions of topics that use "
            f"the default ({topics}) have no reachable leader, so Sluice can't check whether they contain records "
            "that would be deleted. Sluice retries automatically",
            waiting=True,
        )
    return Problem(
        Reason.SHORTER_RETENTION_REFUSED,
        f"the cluster's shorter default retention needs confirmation: {changes}. "
        f"{describe_retention_choice(shown_cuts)}. Deleted records can't be restored. Topics that use the default and "
        f"contain records: {topics}",
    )


def _with_broker_key(cut: RetentionCut, config: Mapping[str, str]) -> RetentionCut:
    """The cut under its broker config key; a time is in the unit that the spec uses, if it is a whole number there."""
    if cut.key == RETENTION_MS and cut.new is not None:
        name = next((name for name in RETENTION_TIMES if name in config), DEFAULTS[RETENTION_MS])
        unit, times = RETENTION_TIMES[name], (int(cut.old), int(cut.new))
        if all(time < 0 or time % unit == 0 for time in times):
            old, new = (str(time // unit) for time in times)
            return RetentionCut(name, old, new)
    return RetentionCut(DEFAULTS[cut.key], cut.old, cut.new)
