"""Finds mistakes in specs that the CRDs accept, or that they would reject without explaining the solution.

A new mistake is refused if it can't work. A stored one gets a warning, except that an ambiguous duration or a group's
own dead-letter topic has to be fixed with the next edit of the spec.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from jsonpointer import JsonPointer

from sluice.api.body import spec_of, status_of
from sluice.api.choices import AuthenticationType, Delivery
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import MILLISECONDS, count_days, find_ambiguous_durations, milliseconds
from sluice.api.objects import KINDS, OLDER_THAN_CRDS, Cluster, DeletedTopic, Resource
from sluice.api.reading import read_what_is_known
from sluice.api.topic import DEFAULT_REPLICAS
from sluice.api.topic_settings import normalize_settings
from sluice.plan.cluster.config.broker_config import dynamic_config
from sluice.plan.cluster.config.setting_names import (
    describe_misplaced_settings,
    find_misplaced_settings,
    warn_of_unknown_settings,
)
from sluice.plan.cluster.listeners.listener_choice import listener_problem
from sluice.plan.cluster.listeners.listener_spellings import find_foreign_spellings
from sluice.plan.group.dead_letters import find_own_topic_problem
from sluice.plan.text import format_count
from sluice.plan.topic.config_validation import find_doubtful_limits, find_faults
from sluice.plan.topic.delivery import REPLICATED, explain_unsafe_replication
from sluice.plan.user.ineffective_acls import find_range_problems
from sluice.versions import DEFAULT_KAFKA_VERSION, KAFKA_VERSIONS

Part = Mapping[str, Any]

_KEEPING: Final = ("keep", "atLeast", "atMost", "deletionWindow")
"""Duration fields that lose records if they are shorter than intended."""
_BOUNDS: Final = ("from", "to", "snapshotAt", "startPosition")
"""Fields whose ``time`` is a timestamp. Elsewhere it may be a name that users chose, such as a header's."""
_WITHOUT_ZONE: Final = re.compile(r"(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d)(:\d\d(?:\.\d{1,9})?)?)?", re.ASCII)
_CONFIGS: Final = ("config", "allowShorterRetention")
_EDITED_IN_INCIDENTS: Final = ("MessagingCluster", "Archive", "ReplayJob", "User")
"""A failover, a takeover, a suspension and the removal of an ACL edit these specs, so no old mistake may block them."""


@dataclass
class SpecMistakes:
    """The refusals and warnings for mistakes in a spec that the CRD doesn't catch."""

    refusals: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)

    def add(self, sentence: str | None, *, refuses: bool) -> None:
        """Add a message as a refusal or a warning; ignore None."""
        if sentence is not None:
            (self.refusals if refuses else self.warnings).append(sentence)


def find_spec_mistakes(
    body: Part,
    old: Part | None,
    cluster: Cluster | None,
    windows: Sequence[DeletedTopic] = (),
    brokers: int | None = None,
) -> SpecMistakes:
    """Find mistakes that the CRD accepts, such as misspelt settings. ``windows``: DeletedTopics of a Topic's name."""
    mistakes = SpecMistakes()
    spec = spec_of(body)
    before = spec_of(old or {})
    if "deletionTimestamp" in body["metadata"] or body["kind"] == "DeletedTopic":  # which repeats its Topic's values
        return mistakes
    # A mistake that an earlier spec already had is only a warning. For a new Topic, these are the specs that the
    # DeletedTopics of its name remember.
    accepted = []
    if old:
        accepted = [before]
    elif body["kind"] == "Topic":
        accepted = [window.spec.former.spec for window in windows]
    must_fix = bool(old) and spec != before and body["kind"] not in _EDITED_IN_INCIDENTS
    for sentence in _find_ambiguous(body["kind"], spec):
        was_accepted = any(sentence in _find_ambiguous(body["kind"], previous) for previous in accepted)
        mistakes.add(sentence, refuses=must_fix or not was_accepted)
    match body["kind"]:
        case "Topic":
            _check_config(mistakes, spec, accepted, cluster)
            _check_delivery(mistakes, body, accepted, cluster, brokers)
            mistakes.warnings += _find_misread_units(spec, before, "spec.{}")
        case "MessagingCluster":
            _check_broker_config(mistakes, body, before)
            old_classes = {class_.get("name"): class_ for class_ in _list_classes(before)}
            for class_ in _list_classes(spec):
                where = f"{{}} of retention class {class_['name']}"
                mistakes.warnings += _find_misread_units(class_, old_classes.get(class_["name"], {}), where)
        case "ConsumerGroup":
            mistakes.add(_find_own_topic(spec), refuses=spec != before)
        case "User" if cluster is not None:
            _check_user(mistakes, spec, before, cluster)
    return mistakes


def describe_stored_mistakes(resource: Resource[Any, Any]) -> Iterator[str]:
    """Warnings for the condition ``Ready`` of any kind: fields and settings without effect, and ambiguous durations."""
    if resource.unknown:
        yield f"{', '.join(f'spec.{name}' for name in resource.unknown)} has no effect: {OLDER_THAN_CRDS}"
    if resource.spec is not None:
        yield from find_ambiguous_durations(resource.spec)
    if isinstance(resource.spec, MessagingClusterSpec) and (note := describe_misplaced_settings(resource.spec.config)):
        yield note


def explain_default_replicas(body: Part, old: Part | None, brokers: int | None) -> Iterator[str]:
    """The warning for a new Topic without ``replicas`` on few brokers. It may still adopt a topic that exists."""
    if old is None and "replicas" not in body["spec"] and brokers is not None and brokers < DEFAULT_REPLICAS:
        yield (
            f"spec.replicas is {DEFAULT_REPLICAS} unless you set it, but the cluster has "
            f"{format_count(brokers, 'broker')}, so Sluice can't create this topic: set spec.replicas: {brokers}, "
            "unless the topic exists already"
        )


def _find_ambiguous(kind: str, spec: Part) -> list[str]:
    parsed = read_what_is_known(KINDS[kind].spec, spec)
    return [] if parsed is None else list(find_ambiguous_durations(parsed))


def _check_config(mistakes: SpecMistakes, spec: Part, accepted: Iterable[Part], cluster: Cluster | None) -> None:
    config = _read_config(spec)
    stored = {setting for previous in accepted for setting in _read_config(previous).items()}
    version = _find_known_version(cluster)
    for fault in find_faults(config, version):
        is_certain = version is not None or fault.everywhere
        doubt = "" if is_certain else ". Ignore this warning if your Kafka cluster accepts the setting"
        is_new = (fault.name, config[fault.name]) not in stored
        mistakes.add(f"spec.config: {fault.sentence}{doubt}", refuses=is_certain and is_new)
    mistakes.warnings += [f"spec.config: {sentence}" for sentence in find_doubtful_limits(config)]


def _check_broker_config(mistakes: SpecMistakes, body: Part, before: Part) -> None:
    config = spec_of(body).get("config") or {}
    stored = before.get("config") or {}
    for name, sentence in find_misplaced_settings(config).items():
        is_unchanged = name in stored and str(stored[name]) == str(config[name])
        mistakes.add(sentence, refuses=not is_unchanged)
    mistakes.warnings += warn_of_unknown_settings(body)


def _check_delivery(
    mistakes: SpecMistakes, body: Part, accepted: Iterable[Part], cluster: Cluster | None, brokers: int | None
) -> None:
    """Refuse new settings that are unsafe for ``delivery``. A cluster that may have one broker gets a warning.

    A problem that one of the ``accepted`` earlier specs had too is only a warning. ``brokers`` is the number of
    brokers, or None if it isn't known. The result is added to ``mistakes``.
    """
    is_own = cluster is not None and cluster.spec.external is None
    defaults = dynamic_config(cluster.spec.config, brokers) if cluster and is_own and brokers else {}
    present_replicas = status_of(body).get("replicas") or DEFAULT_REPLICAS

    def explain(spec: Part) -> str | None:
        if spec.get("delivery") not in REPLICATED:
            return None
        replicas = min(spec.get("replicas") or present_replicas, brokers or DEFAULT_REPLICAS)
        return explain_unsafe_replication(Delivery(spec["delivery"]), replicas, defaults | _read_config(spec), brokers)

    problem = explain(spec_of(body))
    mistakes.add(problem, refuses=(brokers or 0) > 1 and problem not in map(explain, accepted))


def _find_known_version(cluster: Cluster | None) -> str | None:
    """The cluster's version of Kafka; None for other versions, images and products, whose settings may differ."""
    if cluster is None or cluster.spec.external is not None or cluster.spec.image is not None:
        return None
    version = cluster.spec.version or cluster.status.version or DEFAULT_KAFKA_VERSION
    return version if version in KAFKA_VERSIONS else None


def _read_config(spec: Part) -> dict[str, str]:
    return normalize_settings({name: str(value) for name, value in (spec.get("config") or {}).items()})


def _list_classes(spec: Part) -> Sequence[Part]:
    return (spec.get("retention") or {}).get("classes") or ()


def _find_misread_units(part: Part, before: Part, where: str) -> Iterator[str]:
    """Warnings about changed durations that may be shorter than they were meant.

    Users may write ``6m`` for months, or expect ``7y`` to include leap days, of which the advice adds one for every
    four years, rounded up. ``where`` is a format string that turns a field's name into its place.
    """
    for name in _KEEPING:
        if (text := part.get(name)) is None or text == before.get(name):
            continue
        if re.fullmatch(r"[1-9][0-9]{0,2}m", text):
            number = int(text[:-1])
            yield (
                f"{where.format(name)} is {format_count(number, 'minute')}. For {format_count(number, 'month')}, set"
                f" {count_days(number)}d"
            )
        elif name == "atLeast" and re.fullmatch(r"[1-9][0-9]?y", text):
            yield (
                f"{where.format(name)} is {milliseconds(text) // MILLISECONDS['d']} days, since {text} has no leap"
                f" days. For calendar years, set {text}{-(-int(text[:-1]) // 4)}d"
            )


def _find_own_topic(spec: Part) -> str | None:
    return find_own_topic_problem((spec.get("deadLetters") or {}).get("topic"), spec.get("topics") or ())


def _check_user(mistakes: SpecMistakes, spec: Part, before: Part, cluster: Cluster) -> None:
    if (listener := spec.get("listener")) is not None and spec.get("authentication") in set(AuthenticationType):
        is_new = any(spec.get(name) != before.get(name) for name in ("listener", "authentication"))
        mistakes.add(listener_problem(cluster, listener, AuthenticationType(spec["authentication"])), refuses=is_new)
    stored = find_range_problems(_list_hosts(before), cluster)
    for problem in find_range_problems(_list_hosts(spec), cluster):
        mistakes.add(problem, refuses=cluster.spec.external is None and problem not in stored)


def _list_hosts(spec: Part) -> list[str]:
    return [acl.get("host", "*") for acl in spec.get("acls") or ()]


def quote_settings(spec: object) -> Iterator[dict[str, str]]:
    """JSON Patch operations that turn Kafka settings into strings where YAML has read booleans, floats or lists."""
    if not isinstance(spec, Mapping):
        return
    for name in _CONFIGS:
        settings = spec.get(name)
        if not isinstance(settings, Mapping):
            continue
        for key, value in settings.items():
            if (text := _format_setting(value)) is not None:
                path = JsonPointer.from_parts(["spec", name, key]).path
                yield {"op": "replace", "path": path, "value": text}


def _format_setting(value: object) -> str | None:
    """The text for a value that the schema would refuse; None for others, and for one without a clear meaning."""
    if isinstance(value, list):
        return ",".join(value) if value and all(isinstance(item, str) for item in value) else None
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    # The API server prints a large float without a point, and refuses it as an integer.
    is_large = isinstance(value, int) and abs(value) >= 2**53
    return json.dumps(value) if isinstance(value, bool | float) or is_large else None


def explain_mistyped_values(spec: object) -> list[str]:
    """Refusals with a remedy, for values in an unvalidated spec that the CRD would refuse without one."""
    return [*times_without_zone(spec), *find_foreign_spellings(spec)]


def times_without_zone(part: object, path: str = "spec") -> Iterator[str]:
    """A refusal for each timestamp in an unvalidated spec that lacks a time zone."""
    if isinstance(part, list):
        for number, item in enumerate(part):
            yield from times_without_zone(item, f"{path}[{number}]")
    elif isinstance(part, Mapping):
        for name, value in part.items():
            if name in _BOUNDS and isinstance(value, Mapping):
                yield from _check_time_zone(value.get("time"), f"{path}.{name}.time")
            yield from times_without_zone(value, f"{path}.{name}")


def _check_time_zone(time: object, path: str) -> Iterator[str]:
    found = _WITHOUT_ZONE.fullmatch(time) if isinstance(time, str) else None
    if found:
        complete = f"{found[1]}T{found[2] or '00:00'}{found[3] or ':00'}"
        yield f"{path} {time} has no time zone: set {complete}Z for UTC, or add an offset, as in {complete}+01:00"
