"""``sluice status``: every object of Sluice in a namespace, whether it is ready, and if not, why."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from rich.table import Table

from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, ready_condition
from sluice.cli.kubernetes import current_namespace, kubernetes
from sluice.cli.printing import printed, show

Body = Mapping[str, Any]


def run(namespace: str | None, everywhere: bool, context: str | None, output: str | None = None) -> int:
    """Show the objects of a namespace, or of all; the exit code says whether all are ready."""
    scope = None if everywhere else namespace or current_namespace(context)
    bodies = asyncio.run(_objects(scope, context))
    if output is not None:
        print(printed({"apiVersion": "v1", "kind": "List", "items": [_for_programs(body) for body in bodies]}, output))
    elif not bodies:
        print("no object of Sluice " + ("anywhere" if scope is None else f"in namespace {scope}"))
    else:
        show(overview(bodies, with_namespace=everywhere))
    return 0 if all(ready_condition(body).get("status") == "True" for body in bodies) else 1


def overview(found: Sequence[Body], *, with_namespace: bool) -> Table:
    """A row for each object."""
    table = Table(*(["NAMESPACE"] if with_namespace else []), "KIND", "NAME", "READY", "REASON", "MESSAGE", box=None)
    for body in found:
        condition = ready_condition(body)
        metadata = body["metadata"]
        table.add_row(
            *([metadata["namespace"]] if with_namespace else []),
            body["kind"],
            metadata["name"],
            condition.get("status", "Unknown"),
            condition.get("reason", "Waiting"),
            condition.get("message", "the operator hasn't looked at it yet"),
        )
    return table


def _for_programs(body: Body) -> Body:
    """An object without its managed fields, which kubectl get leaves out as well."""
    return {**body, "metadata": {name: value for name, value in body["metadata"].items() if name != "managedFields"}}


async def _objects(namespace: str | None, context: str | None) -> list[Body]:
    async with kubernetes(context) as kube:
        # One after the other: five small lists, in the order of the kinds.
        return [body for kind in KINDS for body in await kube.list(API_VERSION, kind, namespace)]
