"""Current and previous revision of a node's StatefulSet, stored on it by the same write that changes it.

So a node can be rolled back no matter when the operator dies, and a crashed node returns with its current revision.
"""

import copy
import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.manifests import labels, names
from sluice.manifests.first_start import find_machine_spread, set_machine_spread
from sluice.manifests.statefulset import files_of, revision_of

_KEPT: Final = ("name", "namespace", "labels", "ownerReferences")
_TLS_VOLUME: Final = "tls"


@dataclass(frozen=True, kw_only=True)
class PreviousRevision:
    """A node's revision before its upgrade at ``since``, and whether the node worked and lagged then."""

    since: datetime
    design: str | None
    origin: str | None
    template: MutableBody
    worked: bool = True
    lagged: bool = False


def design_of(stateful_set: Mapping[str, Any]) -> str | None:
    """A node's design: the hash of its pod template without its certificate; None if the StatefulSet lacks it."""
    return _annotation(stateful_set, labels.DESIGN_ANNOTATION)


def has_same_design(first: Mapping[str, Any], second: Mapping[str, Any]) -> bool:
    """Whether two StatefulSets of a node differ in no more than its certificate."""
    if revision_of(first) == revision_of(second):
        return True
    return design_of(first) is not None and design_of(first) == design_of(second)


def previous_revision(stateful_set: Mapping[str, Any]) -> PreviousRevision | None:
    """The node's previous revision, as long as a rollback is possible."""
    text = (stateful_set["metadata"].get("annotations") or {}).get(labels.PREVIOUS_ANNOTATION)
    if not text:
        return None
    try:
        read = json.loads(text)
        since = datetime.fromisoformat(read["since"])
        template = dict(read["template"])
        return PreviousRevision(
            since=since,
            design=read["design"],
            origin=read["origin"],
            template=template,
            worked=read.get("worked", True),
            lagged=read.get("lagged", False),
        )
    except ValueError, KeyError, TypeError:
        return None  # a damaged annotation allows no rollback, as for a new node


def upgraded_revision(
    target: MutableBody, present: Mapping[str, Any], since: datetime, *, worked: bool = True, lagged: bool = False
) -> MutableBody:
    """Return the ``target`` StatefulSet with an annotation that stores the pod template for a rollback.

    That is the template of the ``present`` StatefulSet, unless it belongs to an unfinished upgrade. In that case the
    template from before that upgrade is kept, because only it is known to work. ``since`` is the time of this upgrade,
    and ``worked`` and ``lagged`` describe the node's health before it.
    """
    origin = _annotation(present, labels.ORIGIN_ANNOTATION)
    proven = previous_revision(present) or PreviousRevision(
        since=since, design=design_of(present), origin=origin, template=_template(present)
    )
    kept = {
        "since": since.isoformat(),
        "design": proven.design,
        "origin": proven.origin,
        "template": proven.template,
        "worked": worked,
        "lagged": lagged,
    }
    return _add_annotations(
        target, {labels.PREVIOUS_ANNOTATION: json.dumps(kept, sort_keys=True, separators=(",", ":"))}
    )


def carry_previous(target: MutableBody, present: Mapping[str, Any]) -> MutableBody:
    """The ``target`` StatefulSet, with the rollback annotation of the ``present`` StatefulSet."""
    text = present["metadata"]["annotations"][labels.PREVIOUS_ANNOTATION]
    return _add_annotations(target, {labels.PREVIOUS_ANNOTATION: text})


def mark_restarting(stateful_set: MutableBody) -> MutableBody:
    """The StatefulSet with the annotation that its node worked until a restart, and hasn't come back from it."""
    if is_restarting(stateful_set):
        return stateful_set
    return _add_annotations(stateful_set, {labels.RESTARTING_ANNOTATION: "true"})


def is_restarting(stateful_set: Mapping[str, Any]) -> bool:
    """Whether a StatefulSet has the annotation of `mark_restarting`."""
    return _annotation(stateful_set, labels.RESTARTING_ANNOTATION) is not None


def rollback_revision(target: MutableBody, previous: PreviousRevision, lasting: Collection[str] = ()) -> MutableBody:
    """The StatefulSet that rolls a node back to its ``previous`` pod template.

    It mounts the TLS Secret of ``target``, unless its previous TLS Secret is one of ``lasting``.
    """
    return _with_template(target, previous.template, previous.design, previous.origin, lasting)


def kept_revision(target: MutableBody, present: MutableBody, lasting: Collection[str] = ()) -> MutableBody:
    """Return the StatefulSet to apply for a node that keeps its ``present`` pod template.

    The result is scaled like ``target``, and has no annotations of a rollback or a restart. It mounts the TLS Secret of
    ``target``, unless the present TLS Secret is among the names in ``lasting``, which may remain in use.
    """
    present_secret = tls_secret_of(present["spec"]["template"])
    same_keys = present_secret == tls_secret_of(target["spec"]["template"]) or present_secret in lasting
    same_replicas = present["spec"].get("replicas") == target["spec"]["replicas"]
    same_spread = find_machine_spread(present["spec"]["template"]) == find_machine_spread(target["spec"]["template"])
    if (
        same_keys
        and same_spread
        and same_replicas
        and _annotation(present, labels.PREVIOUS_ANNOTATION) is None
        and not is_restarting(present)
    ):
        return present
    origin = _annotation(present, labels.ORIGIN_ANNOTATION)
    return _with_template(target, _template(present), design_of(present), origin, lasting)


def templates_of(stateful_set: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """A node's StatefulSet and, if it can be rolled back, a stub StatefulSet with its previous pod template."""
    previous = previous_revision(stateful_set)
    if previous:
        return [stateful_set, {"spec": {"template": previous.template}}]
    return [stateful_set]


def all_files_of(stateful_set: Mapping[str, Any]) -> set[str]:
    """Names of the ConfigMaps and Secrets that a node's StatefulSet mounts now, or would mount after a rollback."""
    return set[str]().union(*map(files_of, templates_of(stateful_set)))


def stamp_origin(target: MutableBody, *, asked: str, release: str) -> MutableBody:
    """The ``target`` StatefulSet, annotated with hashes of the user's spec (``asked``) and of Sluice's release.

    If only the release's hash changes, nobody asked for the restart, and it waits for a maintenance window. If neither
    changes, something else has, such as an address: waiting would leave clients with a wrong one.
    """
    return _add_annotations(target, {labels.ORIGIN_ANNOTATION: f"{asked} {release}"})


def release_of(stateful_set: Mapping[str, Any]) -> str:
    """The hash of the release that made a StatefulSet; empty if it is unknown."""
    return (_annotation(stateful_set, labels.ORIGIN_ANNOTATION) or "").partition(" ")[2]


def only_release_differs(present: Mapping[str, Any], target: Mapping[str, Any]) -> bool:
    """Whether two StatefulSets of a node come from the same spec, but from different releases; False if unknown."""
    before, _, present_release = (_annotation(present, labels.ORIGIN_ANNOTATION) or "").partition(" ")
    target_spec_hash, _, makes = (_annotation(target, labels.ORIGIN_ANNOTATION) or "").partition(" ")
    return bool(before) and before == target_spec_hash and present_release != makes


def _with_template(
    target: MutableBody, template: MutableBody, design: str | None, origin: str | None, lasting: Collection[str]
) -> MutableBody:
    """Return the ``target`` StatefulSet with another pod ``template``, and with only that template's annotations.

    ``design`` is the template's hash without its certificate, and ``origin`` identifies the spec and release that it
    was built from. The template gets the TLS Secret of ``target``, unless its own Secret is in ``lasting``.
    """
    template = copy.deepcopy(template)
    pod_annotations = template["metadata"].setdefault("annotations", {})
    target_secret = tls_secret_of(target["spec"]["template"])
    if tls_secret_of(template) not in {target_secret, *lasting}:
        # The revision is a hash of the template without this annotation, so it has to be calculated again.
        pod_annotations.pop(labels.REVISION_ANNOTATION, None)
        for volume in template["spec"]["volumes"]:
            if volume["name"] == _TLS_VOLUME:
                volume["secret"]["secretName"] = target_secret
        pod_annotations[labels.REVISION_ANNOTATION] = names.content_hash(template)
    set_machine_spread(template, find_machine_spread(target["spec"]["template"]))
    annotations = {labels.REVISION_ANNOTATION: pod_annotations[labels.REVISION_ANNOTATION]}
    if design is not None:
        annotations[labels.DESIGN_ANNOTATION] = design
    if origin is not None:
        annotations[labels.ORIGIN_ANNOTATION] = origin
    meta = {key: value for key, value in target["metadata"].items() if key in _KEPT}
    return {
        **target,
        "metadata": {**meta, "annotations": annotations},
        "spec": {**target["spec"], "template": template},
    }


def _annotation(stateful_set: Mapping[str, Any], name: str) -> str | None:
    value = (stateful_set["metadata"].get("annotations") or {}).get(name)
    return None if value is None else str(value)


def _add_annotations(target: MutableBody, notes: Mapping[str, str]) -> MutableBody:
    meta = target["metadata"]
    return {**target, "metadata": {**meta, "annotations": {**(meta.get("annotations") or {}), **notes}}}


def _template(stateful_set: Mapping[str, Any]) -> MutableBody:
    """A copy of a StatefulSet's pod template that can be applied again."""
    template: MutableBody = copy.deepcopy(dict(stateful_set["spec"]["template"]))
    template["metadata"].pop("creationTimestamp", None)
    set_machine_spread(template, None)
    return template


def tls_secret_of(pod: Mapping[str, Any]) -> str | None:
    """Name of the Secret with the node's certificate that a pod or pod template mounts."""
    for volume in pod["spec"].get("volumes") or ():
        if volume["name"] == _TLS_VOLUME:
            return str(volume["secret"]["secretName"])
    return None
