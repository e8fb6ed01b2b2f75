"""The labels of Kubernetes nodes. There may be thousands, so all clusters share one list, which is read seldom."""

import asyncio
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.cluster.nodes.kubernetes_nodes import Machine, parse_machine

MAX_AGE: Final = timedelta(minutes=10)
_MIN_AGE: Final = timedelta(seconds=10)
"""The list isn't read again sooner, even if it lacks a machine: a pod can outlast its Node object."""


class MachineCache:
    """The machines of the Kubernetes cluster, by name."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube
        self._lock = asyncio.Lock()
        self._read_at: datetime | None = None
        self._machines: Mapping[str, Machine] | None = None

    async def read(
        self, now: datetime, needed: Iterable[str] = (), *, fresh: bool = False
    ) -> Mapping[str, Machine] | None:
        """All machines; None if the operator may not list them, as with ``watchNamespaces``.

        The list is read again early if it lacks one of the ``needed`` machines, or if it has to be ``fresh``.
        """
        async with self._lock:
            known = self._machines
            is_urgent = fresh or (known is not None and not known.keys() >= set(needed))
            if self._read_at is None or now - self._read_at >= (_MIN_AGE if is_urgent else MAX_AGE):
                try:
                    bodies = (await self._kube.listing("v1", "Node", keep=_reduce)).bodies
                    self._machines = {machine.name: machine for machine in map(parse_machine, bodies)}
                except ForbiddenError:
                    self._machines = None
                self._read_at = now
            return self._machines


def _reduce(body: Mapping[str, Any]) -> dict[str, Any]:
    """Drop the status and the managed fields, which are most of a Node object."""
    meta = body["metadata"]
    return {"metadata": {"name": meta["name"], "labels": meta.get("labels")}, "spec": body.get("spec")}
