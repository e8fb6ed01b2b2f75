"""Kubernetes nodes, as far as the placement of Kafka's nodes depends on them."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import labels_of, spec_of

_CONTROL_PLANE: Final = "node-role.kubernetes.io/control-plane"


@dataclass(frozen=True, slots=True)
class Machine:
    """A Kubernetes node. ``is_reserved``: a taint reserves it for Kubernetes' control plane."""

    name: str
    labels: Mapping[str, str]
    is_reserved: bool = False


def parse_machine(body: Mapping[str, Any]) -> Machine:
    """The machine that a Node object describes."""
    taints = spec_of(body).get("taints") or ()
    is_reserved = any(taint["key"] == _CONTROL_PLANE for taint in taints)
    return Machine(body["metadata"]["name"], labels_of(body), is_reserved)


def matches_term(machine: Machine, term: Mapping[str, Any]) -> bool:
    """Whether a machine matches a node selector term."""
    fields = {"metadata.name": machine.name}
    return all(_matches(machine.labels, expression) for expression in term.get("matchExpressions") or ()) and all(
        _matches(fields, expression) for expression in term.get("matchFields") or ()
    )


def _matches(values: Mapping[str, str], expression: Mapping[str, Any]) -> bool:
    value, listed = values.get(expression["key"]), expression.get("values") or []
    match expression["operator"]:
        case "In":
            return value in listed
        case "NotIn":
            return value not in listed
        case "Exists":
            return value is not None
        case "DoesNotExist":
            return value is None
        case comparison:  # Gt or Lt
            if value is None or not value.removeprefix("-").isdecimal():
                return False
            return int(value) > int(listed[0]) if comparison == "Gt" else int(value) < int(listed[0])
