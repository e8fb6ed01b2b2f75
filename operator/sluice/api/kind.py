"""The declaration of a kind. Each stands at the end of the module with its models, and `objects.KINDS` lists them."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.base import Model, Status, cel


@dataclass(frozen=True)
class Kind:
    """A custom resource kind of Sluice: its names, and the models of its spec and status.

    Attributes:
        whole: refuse to act on a spec with unknown fields, since these may restrict what is to be done.
        noun: its word in messages and commands, and in the names of its workers.
        name_field: the field with the name that an object claims in Kafka, in its spec and in its status.
        kept_event: the reason of the Event that says that a deleted object has left something in Kafka.
        columns: its own columns of ``kubectl get``.
        last_columns: columns that were added after a release. They follow Age, so that no other column moves.
        object_rules: CEL rules that need the object's name or status.
    """

    kind: str
    plural: str
    short: str
    spec: type[Model]
    status: type[Status]
    whole: bool = False
    noun: str = ""
    name_field: str = ""
    kept_event: str = ""
    columns: tuple[Mapping[str, Any], ...] = ()
    last_columns: tuple[Mapping[str, Any], ...] = ()
    object_rules: tuple[Mapping[str, Any], ...] = ()


def keep_cluster_rule(kind: str, *traces: str) -> Mapping[str, Any]:
    """The CEL rule that forbids changing ``spec.clusterRef``, unless Sluice has never found that cluster.

    ``traces`` are fields that the status has once the object has something in Kafka.
    """
    untouched = " && ".join(f"!has(oldSelf.status.{name})" for name in traces)
    return cel(
        "!has(oldSelf.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef ||"
        " (has(oldSelf.status) && has(oldSelf.status.conditions) &&"
        f" {untouched} && oldSelf.status.conditions.exists(c, c.type == 'Ready' && c.reason == 'ClusterNotFound'))",
        f"clusterRef can't be changed after Sluice has found the cluster: create another {kind}",
        field_path=".spec.clusterRef",
    )


def printer_column(
    name: str, path: str, kind: str = "string", *, wide: bool = False, text: str | None = None
) -> dict[str, Any]:
    """A column of ``kubectl get``; ``wide``: only with ``-o wide``."""
    column: dict[str, Any] = {"name": name, "type": kind, "jsonPath": path}
    if wide:
        column["priority"] = 1
    if text:
        column["description"] = text
    return column


CLUSTER_COLUMN: Final = printer_column("Cluster", ".spec.clusterRef.name")
