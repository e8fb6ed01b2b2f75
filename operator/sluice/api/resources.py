"""Requests and limits of replay workers, and Kubernetes' quantities."""

import re
from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final, Self

from pydantic import model_validator

from sluice.api.kubernetes import ResourceRequirements
from sluice.api.quantity import parse_quantity as parse_quantity

LEAST_WORKER_MEMORY: Final = "320Mi"
"""A worker's buffers, and the largest batch that it unpacks, fit into this limit."""
_RESOURCE: Final = re.compile(r"cpu|memory|ephemeral-storage|hugepages-.+|.+/.+")


class WorkerResources(ResourceRequirements):
    """Requests and limits of a worker's container."""

    @model_validator(mode="after")
    def _check_amounts(self) -> Self:
        requests, limits = _parse_amounts("requests", self.requests), _parse_amounts("limits", self.limits)
        if "memory" in limits and limits["memory"] < parse_quantity(LEAST_WORKER_MEMORY):
            raise ValueError(
                f"limits.memory is {(self.limits or {})['memory']}, which is too low: Kubernetes would kill a worker "
                f"whose buffers are full. Set at least {LEAST_WORKER_MEMORY}"
            )
        for name, amount in requests.items():
            if amount > limits.get(name, amount):
                raise ValueError(f"requests.{name} is above limits.{name}: lower the request, or raise the limit")
        return self

    def lay_over(self, defaults: WorkerResources) -> WorkerResources:
        """Fill in missing requests and limits from ``defaults``. A default yields if a request exceeds its limit."""
        own_requests, own_limits = self.requests or {}, self.limits or {}
        requests, limits = {**(defaults.requests or {}), **own_requests}, {**(defaults.limits or {}), **own_limits}
        for name in requests.keys() & limits.keys():
            if parse_quantity(requests[name]) > parse_quantity(limits[name]):
                requests[name] = limits[name] = own_limits.get(name, requests[name])
        return WorkerResources(requests=requests, limits=limits)


def _parse_amounts(part: str, amounts: Mapping[str, Any] | None) -> dict[str, Decimal]:
    parsed = {}
    for name, value in (amounts or {}).items():
        if not _RESOURCE.fullmatch(name):
            raise ValueError(f"{part}.{name} isn't a Kubernetes resource: use cpu, memory or ephemeral-storage")
        try:
            parsed[name] = parse_quantity(value)
        except ValueError:
            raise ValueError(
                f"{part}.{name} is {value}, which isn't a valid Kubernetes quantity: use values such as 500m or 2 for "
                "CPU, and 512Mi or 2Gi for memory"
            ) from None
    return parsed


USUAL_WORKER_RESOURCES: Final = WorkerResources(
    requests={"cpu": "100m", "memory": "160Mi"}, limits={"memory": LEAST_WORKER_MEMORY}
)
