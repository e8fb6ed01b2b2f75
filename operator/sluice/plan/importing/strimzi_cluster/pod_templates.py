"""The pod template of a converted node pool."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.containers import OWN_VARIABLE_PREFIXES, OWN_VARIABLES
from sluice.manifests import labels
from sluice.plan.importing.strimzi_cluster.report import FieldOutcome, FieldReport, copy_marks
from sluice.plan.importing.strimzi_fields import StrimziFields
from sluice.plan.importing.strimzi_objects import get_part, is_strimzi_mark

_SAME_IN_POD: Final = ("tolerations", "priorityClassName", "securityContext", "volumes")
_FOREIGN_VARIABLES: Final = (*OWN_VARIABLE_PREFIXES, "STRIMZI_")
_UNKNOWN_PODS: Final = (
    "it selects pods by labels of Strimzi's that match none of the new nodes. Unless the template has other rules,"
    f" Sluice spreads its nodes by default. For your own rule, select {labels.CLUSTER} or {labels.POOL}"
)


class _UntranslatableError(Exception):
    """A selector has a label of Strimzi's without a counterpart."""


@dataclass(frozen=True)
class LabelTranslation:
    """The labels of the new cluster's pods, by the key and value of the label that the old pods have instead."""

    cluster: str
    labels: Mapping[tuple[str, str], tuple[str, str]]


def convert_pod_template(
    pod: StrimziFields, container: StrimziFields, translation: LabelTranslation, report: FieldReport
) -> dict[str, Any]:
    """A pool's ``template``, from Strimzi's templates for the pod and for its container."""
    template: dict[str, Any] = copy_marks(pod.inside("metadata"), report, reserved=[labels.NAME])
    template |= {name: pod.take(name) for name in _SAME_IN_POD}
    template["imagePullSecrets"] = [secret.require_text("name") for secret in pod.each("imagePullSecrets")]
    affinity = pod.inside("affinity")
    rules = {name: _translate_field(affinity, name, translation, report) for name in affinity.list_names()}
    template["affinity"] = drop_empty(rules)
    template["topologySpreadConstraints"] = _translate_field(pod, "topologySpreadConstraints", translation, report)
    template["env"] = _convert_variables(container, report)
    template["volumeMounts"] = container.take("volumeMounts")
    template["containerSecurityContext"] = container.take("securityContext")
    return drop_empty(template)


def drop_empty(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields that are neither unset nor an empty list or object."""
    return {name: value for name, value in fields.items() if value not in (None, [], {})}


def _convert_variables(container: StrimziFields, report: FieldReport) -> list[dict[str, Any]]:
    variables = []
    for variable in container.each("env"):
        name = variable.require_text("name")
        fields = {key: variable.take(key) for key in variable.list_names()}
        if name in OWN_VARIABLES or name.startswith(_FOREIGN_VARIABLES):
            advice = (
                "this variable is reserved for Sluice, or only Strimzi's image reads it. Use the pool's jvm, or config"
            )
            report.add_path(FieldOutcome.MISSING, variable.owner, variable.path, advice)
        else:
            variables.append(fields)
    return variables


def _translate_field(fields: StrimziFields, name: str, translation: LabelTranslation, report: FieldReport) -> Any:
    try:
        return _translate_selectors(fields.take(name), translation)
    except _UntranslatableError:
        report.add(FieldOutcome.MISSING, fields, name, _UNKNOWN_PODS)
        return None


def _translate_selectors(part: Any, translation: LabelTranslation) -> Any:
    """A copy in which each ``labelSelector`` selects the new cluster's pods instead of the old cluster's."""
    if isinstance(part, list):
        return [_translate_selectors(entry, translation) for entry in part]
    if not isinstance(part, Mapping):
        return part
    copy = {name: _translate_selectors(value, translation) for name, value in part.items()}
    if selector := get_part(part, "labelSelector"):
        copy["labelSelector"] = _translate_selector(StrimziFields(selector, "labelSelector"), translation)
    if any(is_strimzi_mark(str(key)) for key in StrimziFields(part, "template.pod").take_list("matchLabelKeys")):
        raise _UntranslatableError
    return copy


def _translate_selector(selector: StrimziFields, translation: LabelTranslation) -> dict[str, Any]:
    """A label selector for the new cluster's pods, or the original if it uses none of the old cluster's labels.

    Each entry of ``matchLabels`` is first written as an expression, so that both forms are translated in the same way.
    """
    original = {name: selector.peek(name) for name in selector.list_names()}
    equal = selector.inside("matchLabels")
    requirements = [{"key": key, "operator": "In", "values": [equal.take(key)]} for key in equal.list_names()]
    requirements += [
        {name: entry.take(name) for name in entry.list_names()} for entry in selector.each("matchExpressions")
    ]
    translated = [_translate_requirement(requirement, translation) for requirement in requirements]
    if translated == requirements:
        return original
    return original | {"matchLabels": labels.nodes_selector(translation.cluster), "matchExpressions": translated}


def _translate_requirement(requirement: Mapping[str, Any], translation: LabelTranslation) -> Mapping[str, Any]:
    """Translate one expression of a label selector from Strimzi's labels to Sluice's. Other labels remain as they are.

    `_UntranslatableError` is raised unless all of its values have a translation, and these share one key.
    """
    key = str(requirement.get("key"))
    values = StrimziFields(requirement, "labelSelector.matchExpressions").take_list("values")
    found = [translation.labels.get((key, str(value))) for value in values]
    known = [label for label in found if label is not None]
    if not known and not is_strimzi_mark(key):
        return requirement
    new_keys = {new_key for new_key, _ in known}
    if len(known) < len(found) or len(new_keys) != 1:
        raise _UntranslatableError
    return {**requirement, "key": new_keys.pop(), "values": [value for _, value in known]}
