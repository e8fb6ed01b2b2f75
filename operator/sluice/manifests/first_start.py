"""The spread constraint that puts a node on another machine than its peers, until the node has a volume.

The scheduler counts machines that a bound volume rules out. So a lasting constraint would keep nodes that share a
machine from starting again as soon as there is an emptier one. The constraint is therefore no part of a node's
revision, and leaves the StatefulSet without a restart.
"""

from typing import Final

from sluice.api.body import Body, MutableBody, annotations_of
from sluice.manifests import labels

_CONSTRAINTS: Final = "topologySpreadConstraints"


def find_machine_spread(pod: Body) -> MutableBody | None:
    """The constraint of a pod or a pod template, if it has Sluice's."""
    if labels.FIRST_START_ANNOTATION not in annotations_of(pod):
        return None
    return next((one for one in pod["spec"].get(_CONSTRAINTS, ()) if one["whenUnsatisfiable"] == "DoNotSchedule"), None)


def set_machine_spread(template: MutableBody, spread: MutableBody | None) -> None:
    """Put the constraint into a pod template, or remove it with None."""
    present = find_machine_spread(template)
    constraints = [one for one in template["spec"].pop(_CONSTRAINTS, ()) if one is not present]
    annotations = template["metadata"].setdefault("annotations", {})
    annotations.pop(labels.FIRST_START_ANNOTATION, None)
    if spread is not None:
        constraints.append(spread)
        annotations[labels.FIRST_START_ANNOTATION] = "true"
    if constraints:
        template["spec"][_CONSTRAINTS] = constraints
