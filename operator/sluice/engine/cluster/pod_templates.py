"""Validates users' pod templates with a dry run, and finds the objects that they refer to but that don't exist.

A node that needs a missing object isn't restarted.

Most of a template is passed on as it is, so only the API server can judge it: it is given a StatefulSet to try.
"""

import asyncio
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.cluster import NodePool
from sluice.api.containers import OWN_VOLUMES
from sluice.api.pods import PodTemplate
from sluice.engine.cluster.objects import ClusterObjects
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests import labels, revision
from sluice.manifests.node import Node
from sluice.manifests.pods import PodDependency, needs_of, own_needs_of
from sluice.manifests.statefulset import NodeFileSources, node_stateful_set
from sluice.plan.cluster.pods.template_changes import list_changed_templates

_SECONDS: Final = 3.0
"""Timeout of the dry runs during admission. After a timeout, the cluster's condition reports errors later."""
_POD: Final = "spec.template.spec."
_PLACES: Final = (
    (re.compile(r"containers\[0\]\.env\[(\d+)\]"), "env", 3),
    (re.compile(r"containers\[0\]\.volumeMounts\[(\d+)\]"), "volumeMounts", len(OWN_VOLUMES)),
    (re.compile(r"containers\[0\]\.securityContext"), "containerSecurityContext", 0),
    (re.compile(r"containers\[(\d+)\]"), "sidecars", 1),
    (re.compile(r"volumes\[(\d+)\]"), "volumes", len(OWN_VOLUMES)),
)
"""Fields of the pod, what they are in a template, and how many entries of Sluice's own come first."""
_UNKNOWN: Final = re.compile(r'unknown field "([^"]+)"')
_NO_QUANTITY: Final = "quantities must match"


@dataclass(frozen=True)
class TemplateTrial:
    """A StatefulSet for a dry run, and the field of the cluster's spec that its pod template comes from."""

    where: str
    stateful_set: MutableBody


def list_template_trials(body: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[TemplateTrial]:
    """Trials of a cluster's new or changed pod templates that have fields which only Kubernetes can validate."""
    return [
        TemplateTrial(placed.field, _stateful_set(body["metadata"]["namespace"], placed.pool, placed.template))
        for placed in list_changed_templates(body, old)
    ]


async def run_template_trials(kube: Kube, trials: Iterable[TemplateTrial]) -> list[str]:
    """Create the StatefulSets as dry runs, and return the API server's validation errors; none on a timeout."""
    try:
        async with asyncio.timeout(_SECONDS):
            return [sentence for trial in trials for sentence in await _refusals(kube, trial)]
    except TimeoutError:
        return []


def _stateful_set(namespace: str, pool: NodePool, template: PodTemplate) -> MutableBody:
    """The StatefulSet of a node, with a name that none has."""
    stateful_set = node_stateful_set(
        Node(cluster="trial", namespace=namespace, pool=pool, id=0),
        image="kafka",
        files=NodeFileSources("config", "tls", "identity"),
        template=template,
        client_ports={},
        memory_limit=None,
        owner={},
    )
    return {**stateful_set, "metadata": {"namespace": namespace, "generateName": "sluice-trial-"}}


async def _refusals(kube: Kube, trial: TemplateTrial) -> list[str]:
    """Create the trial StatefulSet as a dry run, and return a message for each field that Kubernetes rejects."""
    try:
        await kube.create(trial.stateful_set, dry_run=True)
    except KubeError as error:
        # Refusals by a policy or quota may not apply to the real StatefulSet, so they aren't reported.
        causes: Sequence[Mapping[str, str]] = ()
        if error.reason == "Invalid":
            details = error.body.get("details") or {}
            causes = details.get("causes") or ()
        # With status 400, Kubernetes couldn't decode the object, and returns only a message.
        decoding_error = str(error.body.get("message", "")) if error.code == 400 else ""
        if _NO_QUANTITY in decoding_error:  # Kubernetes doesn't say which
            return [
                f"{trial.where}: a value in resources or sizeLimit isn't a Kubernetes quantity. Use 64Mi or 1Gi "
                "instead of 64MB or 1GB, and 500m for half a CPU"
            ]
        unknown = _UNKNOWN.findall(decoding_error)
        return [
            *(f"{_place_in_spec(cause.get('field', ''), trial.where)}: {cause.get('message', '')}" for cause in causes),
            *(f"{_place_in_spec(field, trial.where)}: Kubernetes has no such field" for field in unknown),
        ]
    return []


def _place_in_spec(field: str, where: str) -> str:
    """The place in the cluster's spec that a field of the StatefulSet comes from."""
    in_pod = field.removeprefix(_POD).removeprefix("spec.template.")  # labels and annotations are beside the spec
    for place, name, own in _PLACES:
        path_match = place.match(in_pod)
        if path_match is not None:
            number = f"[{int(path_match[1]) - own}]" if path_match.groups() else ""
            return f"{where}.{name}{number}{in_pod[path_match.end() :]}"
    return f"{where}.{in_pod}"


async def note_missing_needs(objects: ClusterObjects, wanted: Iterable[MutableBody] = ()) -> None:
    """Set ``objects.absent`` to the objects that pods of the ``wanted``, present or previous templates would lack."""
    before = [template for body in objects.all("StatefulSet") for template in revision.templates_of(body)]
    bodies = [*wanted, *before]
    own = {need for body in bodies for need in own_needs_of(body) if not _is_usable(objects, need)}
    objects.absent = await find_missing_needs(objects.kube, objects.cluster.namespace, bodies) | own


def _is_usable(objects: ClusterObjects, need: PodDependency) -> bool:
    """Whether an object that Sluice creates for a pod exists. A claim doesn't count while it is marked as retired."""
    body = objects.get(need.kind, need.name)
    return body is not None and labels.RETIRED_ANNOTATION not in (body["metadata"].get("annotations") or {})


async def find_missing_needs(
    kube: Kube, namespace: str, bodies: Iterable[Mapping[str, Any]]
) -> frozenset[PodDependency]:
    """Return the objects, and the keys in them, that the pods of these StatefulSets need but that don't exist.

    A dependency with an empty key stands for the object itself. Objects that Sluice may not read count as present.
    """
    needs = {need for body in bodies for need in needs_of(body)}
    objects = sorted({(need.kind, need.name) for need in needs})
    answers = await asyncio.gather(*(_keys(kube, namespace, kind, name) for kind, name in objects))
    keys_by_object = dict(zip(objects, answers, strict=True))

    missing = set()
    for need in needs:
        keys = keys_by_object[need.kind, need.name]
        if keys is not None and need.key not in keys:
            missing.add(need)
    return frozenset(missing)


def explain_missing_needs(body: Mapping[str, Any] | None, missing: frozenset[PodDependency]) -> str:
    """Explain which of the ``missing`` dependencies keep the pod of this StatefulSet from starting; "" if none does.

    Objects that Sluice creates itself are reported in preference to those that the user's pod template refers to.
    """
    if body is None or not missing:
        return ""
    if own := sorted(own_needs_of(body) & missing):
        return f"its pod needs {', '.join(map(str, own))}, which Sluice can't create yet"
    lacking = sorted(needs_of(body) & missing)
    # If a whole object is missing, its keys aren't listed too.
    missing_objects = {(need.kind, need.name) for need in lacking if not need.key}
    absent = [str(need) for need in lacking if not need.key or (need.kind, need.name) not in missing_objects]
    if not absent:
        return ""
    return f"its pod template refers to {', '.join(absent)}, which doesn't exist: create it, or correct the template"


async def _keys(kube: Kube, namespace: str, kind: str, name: str) -> frozenset[str] | None:
    """Keys of an object's data, and "" for the object itself if it exists; None if the operator may not read it."""
    try:
        body = await kube.get("v1", kind, namespace, name)
    except ForbiddenError:
        return None
    return frozenset(() if body is None else ("", *(body.get("data") or ()), *(body.get("binaryData") or ())))
