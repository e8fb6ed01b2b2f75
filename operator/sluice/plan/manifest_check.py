"""The check of manifests and their change without a cluster: admission, with the manifests as all that exists."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any, Final, NamedTuple

from pydantic import ValidationError

from sluice.api.base import problems
from sluice.api.objects import KINDS, AnyResource, Body, InvalidSpecError, Key, cluster_key, clusters_of, key_of, parse
from sluice.plan.admission import ClusterView, check_topic_schema, find_warnings, list_refusals
from sluice.plan.crd_validation import FieldFault, FieldPath, apply_crd, find_broken_rules
from sluice.plan.hold.refusal import explain_refused_hold
from sluice.plan.ownership import allows_namespace, find_meant_cluster, name_in_kafka
from sluice.plan.replay.planning.expression_checks import (
    add_dead_letter_topic,
    check_expressions,
    has_expressions,
    list_topics_with_values,
)
from sluice.plan.schema.compatibility import check_schema_change
from sluice.plan.spec_mistakes import quote_settings, times_without_zone
from sluice.plan.tenant.prefixes import fold_topic_name
from sluice.schema.schema import Schema

_READY: Final = {"observedGeneration": 1, "conditions": [{"type": "Ready", "status": "True"}]}
_FIELD: Final = re.compile(r"\bspec(\.\w+)+")
_SCHEMA: Final = ("spec", "schema")


class CheckLevel(StrEnum):
    """The weight of a finding. ``incomplete`` and ``unchecked`` both say what wasn't judged; only the first fails."""

    ERROR = "error"
    INCOMPLETE = "incomplete"
    WARNING = "warning"
    UNCHECKED = "unchecked"


class ManifestFinding(NamedTuple):
    """A finding about an object, and the field that it is about."""

    level: CheckLevel
    message: str
    path: FieldPath = ()


def store_manifest(body: Body) -> tuple[Body, list[ManifestFinding]]:
    """A manifest as the mutating webhook and the CRD leave it, and the errors that end its check there."""
    if isinstance(spec := body.get("spec"), dict):
        for change in list(quote_settings(spec)):
            _, _, field, name = (step.replace("~1", "/").replace("~0", "~") for step in change["path"].split("/"))
            spec = {**spec, field: {**spec[field], name: change["value"]}}
        body = {**body, "spec": spec}
    stored, faults = apply_crd(body)
    return stored, [*_rate(list(times_without_zone(spec)), [])] or [*map(_describe_fault, faults)]


def _describe_fault(fault: FieldFault) -> ManifestFinding:
    field = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in fault.path)[1:]
    message = f"{field}: {fault.message}" if field else fault.message
    return ManifestFinding(CheckLevel.WARNING if fault.is_old else CheckLevel.ERROR, message, fault.path)


def _rate(refusals: list[str], warnings: list[str], path: FieldPath = ()) -> Iterator[ManifestFinding]:
    for level, messages in ((CheckLevel.ERROR, refusals), (CheckLevel.WARNING, warnings)):
        for message in dict.fromkeys(messages):
            named = _FIELD.search(message)
            yield ManifestFinding(level, message, path or (tuple(named[0].split(".")) if named else ()))


def _find_claim(body: Body) -> tuple[object, ...]:
    """An object's name in Kafka. Objects that have the same are rivals, or one is the other's successor."""
    return (body["kind"], *clusters_of(body), name_in_kafka(body)) if KINDS[body["kind"]].name_field else key_of(body)


class ManifestChange:
    """Objects before and after a change, which have passed `store_manifest`. The former ones count as applied.

    ``invalid``: former manifests that haven't. Their objects count as new, but are held to the former schema.
    """

    def __init__(
        self, new: Mapping[Key, Body], old: Mapping[Key, Body], invalid: Mapping[Key, Body], now: datetime
    ) -> None:
        self._invalid = invalid
        self._now = now
        self._old = {key: self._add_state(body, 0, body.get("status") or _READY) for key, body in old.items()}
        self._new = {
            key: self._add_state(body, 0, self._old[key]["status"]) if key in old else self._add_state(body, at, {})
            for at, (key, body) in enumerate(new.items(), 1)
        }
        self._predecessors = {_find_claim(body): body for key, body in self._old.items() if key not in new}
        self._clusters = [body for key, body in new.items() if key.kind == "MessagingCluster"]
        self._parsed: dict[Key, AnyResource] = {}
        self._owners: dict[object, Key] = {}
        self._similar: dict[str, list[AnyResource]] = defaultdict(list)
        for key, body in sorted(self._new.items(), key=lambda item: item[0] not in old):
            self._owners.setdefault(_find_claim(body), key)
            with suppress(InvalidSpecError):  # `check_object` reports it
                self._parsed[key] = parse(body)
                self._similar[fold_topic_name(name_in_kafka(body))].append(self._parsed[key])

    @staticmethod
    def _add_state(body: Body, age: int, status: Any) -> Body:
        created = datetime.fromtimestamp(age, UTC).isoformat()
        metadata = {"generation": 1, **body["metadata"], "uid": "", "creationTimestamp": created}
        return {**body, "metadata": metadata, "status": status if isinstance(status, dict) else _READY}

    def is_changed(self, key: Key) -> bool:
        """Whether an object is new, or has another spec."""
        return key not in self._old or self._old[key]["spec"] != self._new[key]["spec"]

    def check_object(self, key: Key) -> Iterator[ManifestFinding]:
        """The findings about one of the objects after the change."""
        body, old = self._new[key], self._old.get(key)
        faults = find_broken_rules(body, old)
        yield from map(_describe_fault, faults)
        yield from _rate(list(self._check_cluster_fit(key)), [])
        if not self.is_changed(key) or not all(fault.is_old for fault in faults):
            return
        try:
            KINDS[key.kind].spec.model_validate(body["spec"])
        except ValidationError as error:
            yield from _rate(problems(error), [])
            return
        yield from self._admit(body, old)
        if (owner := self._owners[_find_claim(body)]) != key:
            yield from _rate([f"{owner} has the name {name_in_kafka(body)} in Kafka too: remove one of the two"], [])
        for missing in sorted(set(clusters_of(body)) - self._parsed.keys()):
            why = f"{missing} isn't among the valid manifests, so its namespaces, tenants and limits are unknown"
            meant = find_meant_cluster(missing, key.namespace, self._clusters)
            yield ManifestFinding(CheckLevel.UNCHECKED, f"{why}. {meant}" if meant else why, ("spec", "clusterRef"))
        if key.kind == "MessagingCluster" and old and body["spec"].get("version") != old["spec"].get("version"):
            why = "spec.version changes: only the cluster's status says how far back it may go"
            yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "version"))
        if key.kind == "MessagingCluster" and old:
            yield from _find_changed_zones(body["spec"], old["spec"])
        if key.kind == "ReplayJob":
            yield from self._check_expressions(key, is_new=old is None)
        if key.kind == "Topic":
            former = old or self._predecessors.get(_find_claim(body))
            yield from self._check_schema(body, former or self._recover_schema(body))
            yield from _find_waiting_changes(body["spec"], former["spec"]) if former else ()

    def _check_expressions(self, key: Key, *, is_new: bool) -> Iterator[ManifestFinding]:
        """The findings about a ReplayJob's expressions, by the schemas of the Topics among the manifests."""
        spec, schemas, unlisted = self._parsed[key].spec, {}, []
        if not has_expressions(spec):
            return
        if group := spec.source.dead_letters_of:
            spec = add_dead_letter_topic(spec, self._new.get(Key("ConsumerGroup", key.namespace, group)))
        for name in list_topics_with_values(spec):
            owner = self._owners.get(("Topic", cluster_key(spec.cluster_ref, key.namespace), name))
            topic = self._parsed.get(owner) if owner else None
            if (declared := topic and topic.spec.schema_) and declared.definition is not None:
                schemas[name] = Schema.of(declared, keeps_earlier=True)
            unlisted += [name] if declared and declared.registry else []
            if topic is None:
                why = f"no valid manifest has the Topic of {name}, so expressions weren't checked against its schema"
                yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "source"))
            elif name in unlisted and (name not in schemas or (spec.target_ and spec.target_.migrations)):
                why = f"the versions of topic {name} are in the registry, so expressions weren't checked against them"
                yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "source"))
        refusals, warnings = check_expressions(spec, schemas, unlisted)
        yield from _rate(refusals, warnings) if is_new else _rate([], refusals + warnings)

    def _recover_schema(self, body: Body) -> Body | None:
        """A Topic with the schema of its invalid former manifest, if that differs and can be read."""
        spec = self._invalid.get(key_of(body), {}).get("spec")
        if not isinstance(spec, dict) or spec.get("schema") in (None, body["spec"].get("schema")):
            return None
        stored, faults = apply_crd({**body, "spec": {**body["spec"], "schema": spec["schema"]}})
        return None if faults else stored

    def _admit(self, body: Body, old: Body | None) -> Iterator[ManifestFinding]:
        key = key_of(body)
        cluster, target, *_ = *map(self._parsed.get, clusters_of(body)), None, None
        similar = self._similar[fold_topic_name(name_in_kafka(body))]
        claim = _find_claim(body)[:-1]
        neighbours = [other for other in similar if _find_claim(self._new[other.key])[:-1] == claim]
        users = (
            [other for other in self._new.values() if key in clusters_of(other)]
            if key.kind == "MessagingCluster"
            else []
        )
        topics = [other for other in users if other["kind"] == "Topic"]
        view = ClusterView(cluster, neighbours, target, topics, dependents=users)
        refusals = list_refusals(body, old, view)
        if key.kind == "RetentionHold" and old is None:
            refusals += filter(None, [explain_refused_hold(self._parsed[key].spec, self._now)])
        yield from _rate(refusals, [] if refusals else find_warnings(body, old, view))

    def _check_cluster_fit(self, key: Key) -> Iterator[str]:
        """The refusals of a reconciler after a change of an object, or of its cluster alone."""
        for cluster in filter(None, map(self._parsed.get, clusters_of(self._new[key]))):
            if (
                not self.is_changed(key)
                and self.is_changed(cluster.key)
                and not allows_namespace(cluster, key.namespace)
            ):
                yield f"{cluster.key} doesn't allow namespace {key.namespace}: allow it, or remove this object"
            follows = key.kind == "Topic" and "registry" in self._new[key]["spec"].get("schema", {})
            if follows and cluster.spec.schema_registry is None and any(map(self.is_changed, (key, cluster.key))):
                yield f"spec.schema.registry needs spec.schemaRegistry in {cluster.key}: set it there"

    def _check_schema(self, body: Body, old: Body | None) -> Iterator[ManifestFinding]:
        schema, had = body["spec"].get("schema"), (old or {}).get("spec", {}).get("schema")
        if schema in (None, had):
            return
        refusals, warnings = check_topic_schema(body, old, self._now)
        spec = self._parsed[key_of(body)].spec.schema_
        with suppress(InvalidSpecError):  # then `check_topic_schema` has compared with nothing either
            verdict = check_schema_change(spec, parse(old).spec.schema_ if old else None)
            if verdict.unless_gone and verdict.describe_wait() in warnings:
                warnings.remove(verdict.describe_wait())
                why = f"{verdict.describe_wait()}. With such records, {verdict.unless_gone[0][1].message}"
                yield from [] if refusals else [ManifestFinding(CheckLevel.INCOMPLETE, why, _SCHEMA)]
        yield from _rate(refusals, warnings, _SCHEMA)
        if spec.registry and not refusals:
            compared = (
                "only with the former manifest" if spec.definition and had and "definition" in had else "with nothing"
            )
            why = f"the versions of subject {spec.subject_for(name_in_kafka(body))} are in the registry"
            yield ManifestFinding(CheckLevel.UNCHECKED, f"{why}, so the schema was compared {compared}", _SCHEMA)

    def describe_removal(self, key: Key) -> ManifestFinding:
        """The effects of deleting an object that only the former manifests have."""
        body = self._old[key]
        name, spec = name_in_kafka(body), body["spec"]
        if (successor := self._owners.get(_find_claim(body))) is not None:
            effect = f"{successor} takes over {name} in Kafka. Apply it before this one is deleted"
        elif spec.get("deletionPolicy") == "Delete":
            what = f"topic {name} with all its records" if key.kind == "Topic" else "its data"
            when = f" after {spec['deletionWindow']}" if "deletionWindow" in spec else ""
            effect = f"deleting it deletes {what}{when}. To prevent that, first apply deletionPolicy: Retain"
        elif key.kind == "Topic":
            effect = f"topic {name} stays in Kafka, but is no longer managed. No record moves to another topic"
        else:
            effect = "a tool that prunes deletes it" + (", and its data stays" if "deletionPolicy" in spec else "")
        return ManifestFinding(CheckLevel.WARNING, f"removed: {effect}")


def _find_changed_zones(spec: Body, old: Body) -> Iterator[ManifestFinding]:
    """Existing pools whose ``zones`` may now lack the zone of a volume, which only Kubernetes knows."""
    before = {pool["name"]: pool for pool in old.get("nodePools") or ()}
    for number, pool in enumerate(spec.get("nodePools") or ()):
        if "zones" not in pool or (former := before.get(pool["name"])) is None:
            continue
        had = former.get("zones") or [former.get("rack")]
        if not set(had) <= set(pool["zones"]) or former.get("rackTopologyKey") != pool.get("rackTopologyKey"):
            why = f"zones of node pool {pool['name']} change: that is refused if one of its volumes is in another zone"
            yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "nodePools", number, "zones"))


def _find_waiting_changes(spec: Body, old: Body) -> Iterator[ManifestFinding]:
    """Changes of a Topic that are admitted, but then aren't applied, or may wait for a consent."""
    partitions = spec.get("partitions", 0)
    if 0 < partitions < old.get("partitions", 0):  # under the same name, the CRD has refused it
        why = f"its topic has {old['partitions']} partitions, and Kafka can't remove any: keep that number"
        yield ManifestFinding(CheckLevel.ERROR, why, ("spec", "partitions"))
    if partitions > old.get("partitions", partitions) and spec.get("allowPartitions") != partitions:
        why = f"more partitions move keys: if the topic was ever written to, set spec.allowPartitions: {partitions}"
        yield ManifestFinding(CheckLevel.WARNING, why, ("spec", "partitions"))
    for name in ("retention.ms", "retention.bytes", "cleanup.policy"):
        if spec.get("config", {}).get(name) != old.get("config", {}).get(name):
            why = f"{name} changes: if that keeps fewer records, it needs a consent in spec.allowShorterRetention"
            yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "config", name))
