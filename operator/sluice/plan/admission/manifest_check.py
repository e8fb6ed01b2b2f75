"""Runs admission on manifests and their changes without a cluster, assuming that no other objects exist.

The rules are the webhook's own (see `sluice.plan.admission.review`). This module adds the CRD's validation, and the
findings that only a view of all manifests allows, such as two objects with one name in Kafka.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from typing import Any, Final, NamedTuple, assert_never

from jsonpointer import JsonPointer
from pydantic import ValidationError

from sluice.api.base import problems
from sluice.api.body import Body, annotations_of
from sluice.api.objects import KINDS, AnyResource, InvalidSpecError, Key, cluster_key, clusters_of, key_of, parse
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.admission.crd_validation import FieldFault, FieldPath, apply_crd, find_broken_rules
from sluice.plan.admission.lookups import (
    LOOKUPS,
    AdmissionLookup,
    UncheckedRule,
    find_unchecked_cluster_state,
    find_unchecked_encryption,
    find_unchecked_requests,
    find_unchecked_templates,
    find_unchecked_window,
    find_unchecked_zones,
)
from sluice.plan.admission.possible_states import PossibleState, list_possible_states
from sluice.plan.admission.request_annotations import review_requests
from sluice.plan.admission.review import build_view, warn_of_admitted_spec, warn_of_cluster_deletion
from sluice.plan.admission.rules import ClusterView, check_topic_schema, has_new_schema, list_refusals
from sluice.plan.admission.spec_mistakes import explain_mistyped_values, quote_settings
from sluice.plan.ownership import allows_namespace, name_in_kafka
from sluice.plan.renames import GRACE_TEXT
from sluice.plan.replay.planning.expression_checks import (
    add_dead_letter_topic,
    check_expressions,
    has_expressions,
    list_topics_with_values,
)
from sluice.plan.schema.compatibility import check_schema_change
from sluice.plan.tenant.prefixes import fold_topic_name
from sluice.plan.tenant.sharing import explain_new_sharing
from sluice.plan.topic.unconfirmed_changes import warn_of_more_partitions
from sluice.plan.user.renames import explain_other_credentials
from sluice.schema.schema import Schema

_READY: Final = {"observedGeneration": 1, "conditions": [{"type": "Ready", "status": "True"}]}
_FIELD: Final = re.compile(r"\bspec(\.\w+)+")
_SCHEMA: Final = ("spec", "schema")
_TTL_IN_GIT: Final = (
    "if a GitOps tool applies this manifest, remove spec.ttlSecondsAfterFinished. The tool would create the ReplayJob "
    "again each time that Sluice deletes it, and a replay that has failed would continue"
)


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


_Review = Callable[[Body, Body | None], Iterable[ManifestFinding]]
"""Applies some rules to an object and its previous version, both with their status."""


def store_manifest(body: Body) -> tuple[Body, list[ManifestFinding]]:
    """A manifest as the mutating webhook and the CRD leave it, and the errors that end its check there."""
    if isinstance(spec := body.get("spec"), dict):
        # `quote_settings` returns JSON patches, whose paths have the form /spec/FIELD/NAME.
        for change in list(quote_settings(spec)):
            _, field, name = JsonPointer(change["path"]).parts
            spec = {**spec, field: {**spec[field], name: change["value"]}}
        body = {**body, "spec": spec}
    stored, faults = apply_crd(body)
    return stored, [*_rate(explain_mistyped_values(spec), [])] or [*map(_describe_fault, faults)]


def _describe_fault(fault: FieldFault) -> ManifestFinding:
    field = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in fault.path)[1:]
    message = f"{field}: {fault.message}" if field else fault.message
    return ManifestFinding(CheckLevel.WARNING if fault.is_old else CheckLevel.ERROR, message, fault.path)


def _report_unchecked_versions(spec: ReplayJobSpec, topic: str, *, has_definition: bool) -> Iterator[ManifestFinding]:
    """A finding if a replay's expressions depend on versions of a topic's schema that only its registry has."""
    if not has_definition or (spec.target_ and spec.target_.migrations):
        why = f"the versions of topic {topic} are in the registry, so expressions weren't checked against them"
        yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "source"))


def _rate(refusals: list[str], warnings: list[str], path: FieldPath = ()) -> Iterator[ManifestFinding]:
    for level, messages in ((CheckLevel.ERROR, refusals), (CheckLevel.WARNING, warnings)):
        for message in dict.fromkeys(messages):
            named = _FIELD.search(message)
            yield ManifestFinding(level, message, path or (tuple(named[0].split(".")) if named else ()))


def _count_errors(findings: Iterable[ManifestFinding]) -> int:
    return sum(finding.level is CheckLevel.ERROR for finding in findings)


def _review_crd_rules(body: Body, old: Body | None) -> Iterable[ManifestFinding]:
    return map(_describe_fault, find_broken_rules(body, old))


def _review_admission_rules(view: ClusterView, body: Body, old: Body | None) -> Iterable[ManifestFinding]:
    return _rate(list_refusals(body, old, view), [])


def _mark_unchecked(rules: Iterable[UncheckedRule]) -> Iterator[ManifestFinding]:
    return (ManifestFinding(CheckLevel.UNCHECKED, rule.message, rule.path) for rule in rules)


def _find_claim(body: Body) -> tuple[object, ...]:
    """An object's name in Kafka. Objects that have the same are rivals, or one is the other's successor."""
    return (body["kind"], *clusters_of(body), name_in_kafka(body)) if KINDS[body["kind"]].name_field else key_of(body)


class _ManifestObjects:
    """The manifests as the `KnownObjects` of admission. A MessagingCluster with an invalid spec counts as missing."""

    def __init__(self, bodies: Mapping[Key, Body]) -> None:
        self._bodies = bodies
        self.parsed: dict[Key, AnyResource] = {}
        self._by_kind: dict[str, list[Body]] = defaultdict(list)
        self._referring: dict[tuple[Key, str], list[Body]] = defaultdict(list)
        self._named: dict[tuple[Key, str, str], list[Body]] = defaultdict(list)
        for key, body in bodies.items():
            with suppress(InvalidSpecError):  # `check_object` reports it
                self.parsed[key] = parse(body)
                self._by_kind[key.kind].append(body)
            for cluster in set(clusters_of(body)):
                self._referring[cluster, key.kind].append(body)
                self._named[cluster, key.kind, fold_topic_name(name_in_kafka(body))].append(body)

    def get(self, key: Key) -> Body | None:
        return self._bodies[key] if key in self.parsed else None

    def resource(self, key: Key) -> AnyResource | None:
        return self.parsed.get(key)

    def list(self, kind: str) -> Sequence[Body]:
        return self._by_kind.get(kind, ())

    def of_cluster(self, cluster: Key, kind: str) -> Sequence[Body]:
        return self._referring.get((cluster, kind), ())

    def named_like(self, cluster: Key, kind: str, name: str) -> Sequence[Body]:
        return self._named.get((cluster, kind, fold_topic_name(name)), ())


class ManifestChange:
    """Objects before and after a change, which have passed `store_manifest`. The previous ones count as applied.

    ``invalid``: previous manifests that haven't. Their objects count as new, but are held to the previous schema.
    """

    def __init__(
        self, new: Mapping[Key, Body], old: Mapping[Key, Body], invalid: Mapping[Key, Body], now: datetime
    ) -> None:
        self._invalid = invalid
        self._now = now
        self._with_status = {key for key, body in old.items() if body.get("status")}
        # Admission expects stored objects. So previous objects count as ready unless they have a status, and new ones
        # get creation times in the order of their manifests.
        self._old = {key: self._add_state(body, 0, body.get("status") or _READY) for key, body in old.items()}
        self._new = {
            key: self._add_state(body, 0, self._old[key]["status"]) if key in old else self._add_state(body, at, {})
            for at, (key, body) in enumerate(new.items(), 1)
        }
        # A claim is a name in Kafka. A new object with the claim of a removed one is that object under a new name.
        self._predecessors = {_find_claim(body): body for key, body in self._old.items() if key not in new}
        self._objects = _ManifestObjects(self._new)
        self._parsed = self._objects.parsed
        # Of several objects with one claim, one that existed before is the owner, and otherwise the first.
        self._owners: dict[object, Key] = {}
        for key, body in sorted(self._new.items(), key=lambda item: item[0] not in old):
            self._owners.setdefault(_find_claim(body), key)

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
        broken_rules = self._review_in_each_state(_review_crd_rules, body, old)
        yield from broken_rules
        yield from _rate(list(self._check_cluster_fit(key)), [])
        if _count_errors(broken_rules):
            return
        if key.kind == "ReplayJob" and "ttlSecondsAfterFinished" in body["spec"]:
            yield ManifestFinding(CheckLevel.WARNING, _TTL_IN_GIT, ("spec", "ttlSecondsAfterFinished"))
        if self.is_changed(key):
            try:
                KINDS[key.kind].spec.model_validate(body["spec"])
            except ValidationError as error:
                yield from _rate(problems(error), [])
                return
            yield from self._check_spec(key, body, old)
        yield from self._check_requests(body, old)

    def _review_in_each_state(self, review: _Review, body: Body, old: Body | None) -> list[ManifestFinding]:
        """Run a ``review`` of the change from ``old`` to ``body``, and return its findings.

        Manifests don't show an object's live status. So after an error, the review is repeated with each status that
        the object might have. An error that doesn't occur with all of them is only a warning.
        """
        findings = list(review(body, old))
        errors = _count_errors(findings)
        if old is None or not errors:
            return findings
        for state in self._list_states(body, old):
            status = {**old["status"], **state.status}
            remaining = list(review({**body, "status": status}, {**old, "status": status}))
            # A rule may still refuse the change, but with other values in its message.
            if _count_errors(remaining) < errors:
                findings = [_soften_if_lifted(finding, remaining, state) for finding in findings]
        return findings

    def _list_states(self, body: Body, old: Body) -> Iterable[PossibleState]:
        if key_of(old) in self._with_status:
            return ()
        had_cluster = next(clusters_of(old), None) in self._old
        return list_possible_states(body, old, had_cluster=had_cluster)

    def _check_spec(self, key: Key, body: Body, old: Body | None) -> Iterator[ManifestFinding]:
        """The findings of the validating webhook, which is called only for a new or changed spec.

        The webhook skips its lookups after a refusal. Here they run anyway, so that one run shows all mistakes.
        """
        view = build_view(body, old, self._objects)
        # Only a DeletedTopic's live status shows whether its window is open, and a missing cluster may be in another
        # repository. So both are reported as unchecked, and kept out of the review.
        known = replace(view, windows=(), missing_clusters={})
        refusals = self._review_in_each_state(partial(_review_admission_rules, known), body, old)
        yield from refusals
        if not _count_errors(refusals):
            yield from _rate([], warn_of_admitted_spec(body, old, known, self._now))
        if (owner := self._owners[_find_claim(body)]) != key:
            yield from _rate([f"{owner} also uses the name {name_in_kafka(body)} in Kafka: remove one of the two"], [])
        for missing, advice in sorted(view.missing_clusters.items()):
            why = f"{missing} isn't among the valid manifests, so its namespaces, tenants and limits are unknown"
            yield ManifestFinding(CheckLevel.UNCHECKED, f"{why}. {advice}" if advice else why, ("spec", "clusterRef"))
        if key.kind == "MessagingCluster" and old:
            yield from _mark_unchecked(find_unchecked_cluster_state(body, old, self._parsed[key]))
        if key.kind == "Topic" and old is None and view.cluster is not None:
            yield from _mark_unchecked(find_unchecked_window(self._parsed[key], view.cluster))
        for lookup in LOOKUPS.get(key.kind, ()):
            yield from self._look_up(lookup, key, body, old)
        if key.kind == "Topic" and (previous := self._find_previous(body, old)):
            yield from _find_waiting_changes(body["spec"], previous["spec"], is_renamed=old is None)

    def _look_up(self, lookup: AdmissionLookup, key: Key, body: Body, old: Body | None) -> Iterable[ManifestFinding]:
        """Run one of the webhook's lookups on the manifests, or report it as unchecked if it needs a cluster."""
        match lookup:
            case AdmissionLookup.SCHEMA:
                if old is not None:
                    return self._review_in_each_state(self._check_schema, body, old)
                return self._check_schema(body, self._find_previous(body, old) or self._recover_schema(body))
            case AdmissionLookup.EXPRESSIONS:
                return self._check_expressions(key, is_new=old is None)
            case AdmissionLookup.POD_TEMPLATES:
                return _mark_unchecked(find_unchecked_templates(body, old))
            case AdmissionLookup.ENCRYPTION:
                return _mark_unchecked(find_unchecked_encryption(body, old))
            case AdmissionLookup.ZONES:
                return _mark_unchecked(find_unchecked_zones(body, old))
            case AdmissionLookup.SHARING:
                why = explain_new_sharing(body, old)
                return _rate([why] if why else [], [])
            case _:
                assert_never(lookup)

    def _check_requests(self, body: Body, old: Body | None) -> Iterator[ManifestFinding]:
        """The findings of the mutating webhooks, which are called for changed annotations too."""
        # The chart doesn't call them for an annotation that is added with an empty value, as a template may leave it.
        # The exception is a new Erasure, for which they are always called.
        if old is not None or body["kind"] != "Erasure":
            kept = {name: text for name, text in annotations_of(body).items() if text or annotations_of(old).get(name)}
            body = {**body, "metadata": {**body["metadata"], "annotations": kept}}
        yield from _rate(*review_requests(body, old, self._now))
        yield from _mark_unchecked(find_unchecked_requests(body, old))

    def _find_previous(self, body: Body, old: Body | None) -> Body | None:
        """An object's previous manifest, or for a renamed object the removed one with the same name in Kafka."""
        return old or self._predecessors.get(_find_claim(body))

    def _check_expressions(self, key: Key, *, is_new: bool) -> Iterator[ManifestFinding]:
        """The findings about a ReplayJob's expressions, by the schemas of the Topics among the manifests."""
        spec = self._parsed[key].spec
        if not has_expressions(spec):
            return
        if group := spec.source.dead_letters_of:
            spec = add_dead_letter_topic(spec, self._new.get(Key("ConsumerGroup", key.namespace, group)))
        schemas: dict[str, Schema] = {}
        in_registry: list[str] = []
        for name in list_topics_with_values(spec):
            topic = self._find_parsed_topic(cluster_key(spec.cluster_ref, key.namespace), name)
            if topic is None:
                why = f"no valid manifest defines a Topic for {name}, so expressions weren't checked against its schema"
                yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "source"))
                continue
            declared = topic.spec.schema_
            if declared is None:
                continue
            if declared.definition is not None:
                schemas[name] = Schema.of(declared, keeps_earlier=True)
            if declared.registry:
                in_registry.append(name)
                yield from _report_unchecked_versions(spec, name, has_definition=name in schemas)
        found = check_expressions(spec, schemas, in_registry)
        yield from _rate(*(found if is_new else found.for_existing_job()))

    def _find_parsed_topic(self, cluster: Key, name: str) -> AnyResource | None:
        """The valid Topic among the manifests that manages the topic ``name`` of a cluster."""
        owner = self._owners.get(("Topic", cluster, name))
        return self._parsed.get(owner) if owner else None

    def _recover_schema(self, body: Body) -> Body | None:
        """A Topic with the schema of its invalid previous manifest, if that differs and can be read."""
        spec = self._invalid.get(key_of(body), {}).get("spec")
        if not isinstance(spec, dict) or spec.get("schema") in (None, body["spec"].get("schema")):
            return None
        stored, faults = apply_crd({**body, "spec": {**body["spec"], "schema": spec["schema"]}})
        return None if faults else stored

    def _check_cluster_fit(self, key: Key) -> Iterator[str]:
        """The refusals of a reconciler after a change of an object, or of its cluster alone."""
        for cluster in filter(None, map(self._parsed.get, clusters_of(self._new[key]))):
            if (
                not self.is_changed(key)
                and self.is_changed(cluster.key)
                and not allows_namespace(cluster, key.namespace)
            ):
                yield f"{cluster.key} doesn't allow namespace {key.namespace}: allow it, or remove this object"
            uses_registry = key.kind == "Topic" and "registry" in self._new[key]["spec"].get("schema", {})
            if uses_registry and cluster.spec.schema_registry is None and any(map(self.is_changed, (key, cluster.key))):
                yield f"spec.schema.registry needs spec.schemaRegistry in {cluster.key}: set it there"

    def _check_schema(self, body: Body, old: Body | None) -> Iterator[ManifestFinding]:
        """The findings for a Topic whose ``spec.schema`` is new or has changed."""
        if not has_new_schema(body, old):
            return
        refusals, warnings = check_topic_schema(body, old, self._now)
        spec = self._parsed[key_of(body)].spec.schema_
        with suppress(InvalidSpecError):  # then `check_topic_schema` has compared with nothing either
            verdict = check_schema_change(spec, parse(old).spec.schema_ if old else None)
            # The change depends on the records in the topic, which manifests don't show, so the check is incomplete.
            if verdict.unless_gone and verdict.describe_wait() in warnings:
                warnings.remove(verdict.describe_wait())
                why = f"{verdict.describe_wait()}. If such records exist, {verdict.unless_gone[0][1].message}"
                if not refusals:
                    yield ManifestFinding(CheckLevel.INCOMPLETE, why, _SCHEMA)
        yield from _rate(refusals, warnings, _SCHEMA)
        if spec.registry and not refusals:
            old_schema = (old or {}).get("spec", {}).get("schema")
            compared = (
                "only with the previous manifest"
                if spec.definition and old_schema and "definition" in old_schema
                else "with no earlier version"
            )
            why = f"the versions of subject {spec.subject_for(name_in_kafka(body))} are in the registry"
            yield ManifestFinding(CheckLevel.UNCHECKED, f"{why}, so the schema was compared {compared}", _SCHEMA)

    def check_removal(self, key: Key) -> Iterator[ManifestFinding]:
        """The findings about deleting an object that only the previous manifests contain."""
        yield self._describe_removal(key)
        if key.kind == "MessagingCluster":
            yield from _rate([], warn_of_cluster_deletion(key, self._objects))

    def _describe_removal(self, key: Key) -> ManifestFinding:
        body = self._old[key]
        name, spec = name_in_kafka(body), body["spec"]
        successor = self._owners.get(_find_claim(body))
        if successor is not None and key.kind != "DeletedTopic":
            effect = self._describe_rename(body, successor)
        elif spec.get("deletionPolicy") == "Delete":
            effect = f"deleting this object also {_describe_deleted_data(body)}"
        elif key.kind == "Topic":
            effect = f"topic {name} stays in Kafka, but is no longer managed. Its records aren't moved to another topic"
        else:
            effect = ("a GitOps tool with pruning enabled will delete this object") + (
                ", but its data is kept" if "deletionPolicy" in spec else ""
            )
        return ManifestFinding(CheckLevel.WARNING, f"removed: {effect}")

    def _describe_rename(self, old: Body, successor: Key) -> str:
        """The takeover from a removed object, and the loss if the successor is too late or can't take over."""
        takes_over = f"{successor} takes over {name_in_kafka(old)} in Kafka"
        if old["kind"] == "Topic" and old["spec"].get("deletionPolicy") != "Delete":
            return f"{takes_over}, and the topic keeps its records"
        loss = _describe_late_loss(old)
        if (why := self._explain_unfit_successor(old, successor)) is not None:
            return f"{successor} can't take over from this object, because {why}. Deleting this object {loss}"
        has_day = (
            old["spec"].get("deletionPolicy") == "Delete" and not {"deletionWindow", "retention"} & old["spec"].keys()
        )
        limit = "a day" if has_day else GRACE_TEXT
        return (
            f"{takes_over} only if it is created before this object is deleted, or under Argo CD within {limit} "
            f"afterwards. Otherwise, deleting this object {loss}"
        )

    def _explain_unfit_successor(self, old: Body, successor: Key) -> str | None:
        if successor.namespace != old["metadata"]["namespace"] and old["kind"] == "User":
            return "it is in another namespace"
        if old["kind"] == "User" and successor in self._parsed:
            with suppress(InvalidSpecError):
                return explain_other_credentials(parse(old), self._parsed[successor])
        return None


def _describe_deleted_data(body: Body) -> str:
    """The effect of ``deletionPolicy: Delete``, and its prevention."""
    name = name_in_kafka(body)
    data = {"Topic": f"topic {name} with all its records", "ConsumerGroup": f"group {name} with its offsets"}
    when = f" after {body['spec']['deletionWindow']}" if "deletionWindow" in body["spec"] else ""
    return f"deletes {data.get(body['kind'], 'its data')}{when}. To prevent that, first apply deletionPolicy: Retain"


def _describe_late_loss(old: Body) -> str:
    """The effect of deleting an object whose successor doesn't take over."""
    if old["kind"] == "User":
        return "ends its clients' access, and any credentials that Sluice has issued for it stop working"
    if old["spec"].get("deletionPolicy") == "Delete":
        return _describe_deleted_data(old)
    return "discards its status, so that startPosition applies again to partitions without a committed offset"


def _soften_if_lifted(
    finding: ManifestFinding, remaining: Sequence[ManifestFinding], state: PossibleState
) -> ManifestFinding:
    """Turn an error into a warning if it isn't among the findings that remain in another state."""
    if finding.level is not CheckLevel.ERROR or finding in remaining:
        return finding
    message = f"this change is rejected unless {state.description}: {finding.message}"
    return ManifestFinding(CheckLevel.WARNING, message, finding.path)


def _find_waiting_changes(spec: Body, old: Body, *, is_renamed: bool) -> Iterator[ManifestFinding]:
    """Changes of a Topic that are admitted, but then aren't applied, or may wait for a confirmation."""
    partitions = spec.get("partitions", 0)
    if is_renamed and 0 < partitions < old.get("partitions", 0):  # under the same name, a rule of the CRD applies
        why = f"set partitions back to {old['partitions']}: the topic has that many, and Kafka can't remove any"
        yield ManifestFinding(CheckLevel.ERROR, why, ("spec", "partitions"))
    if is_renamed and (warning := warn_of_more_partitions(spec, old.get("partitions"))):  # otherwise admission warns
        yield ManifestFinding(CheckLevel.WARNING, warning, ("spec", "partitions"))
    for name in ("retention.ms", "retention.bytes", "cleanup.policy"):
        if spec.get("config", {}).get(name) != old.get("config", {}).get(name):
            why = (
                f"{name} changes: if the topic then keeps fewer records, confirm the change in "
                "spec.allowShorterRetention"
            )
            yield ManifestFinding(CheckLevel.UNCHECKED, why, ("spec", "config", name))
