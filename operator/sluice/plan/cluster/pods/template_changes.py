"""Finds the pod templates of a MessagingCluster that the API server has to validate before the cluster is admitted."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from pydantic import ValidationError

from sluice.api.body import Body, spec_of
from sluice.api.cluster import MessagingClusterSpec, NodePool
from sluice.api.pods import PodTemplate
from sluice.api.reading import read

_CHECKED: Final = (
    "env",
    "volumes",
    "volume_mounts",
    "sidecars",
    "init_containers",
    "security_context",
    "container_security_context",
)
"""Fields that no earlier release has: without them, a cluster is admitted as before."""


class PlacedTemplate(NamedTuple):
    """A pod template, its ``path`` in the MessagingCluster, and a pool that uses it."""

    path: tuple[str | int, ...]
    pool: NodePool
    template: PodTemplate

    @property
    def field(self) -> str:
        """The path as messages write it, such as ``spec.nodePools[1].template``."""
        return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in self.path)[1:]


def list_changed_templates(body: Body, old: Body | None) -> list[PlacedTemplate]:
    """The new or changed pod templates that contain fields which only Kubernetes can validate."""
    before = {placed.path: placed.template for placed in _find_templates(old)} if old else {}
    return [
        placed
        for placed in _find_templates(body)
        if before.get(placed.path) != placed.template and any(getattr(placed.template, name) for name in _CHECKED)
    ]


def _find_templates(body: Body) -> Iterator[PlacedTemplate]:
    try:
        spec, _ = read(MessagingClusterSpec, spec_of(body))
    except ValidationError:  # `list_refusals` reports it
        return
    pools = spec.node_pools or []
    if common := [pool for pool in pools if pool.template is None]:
        yield PlacedTemplate(("spec", "template"), common[0], spec.template)
    for number, pool in enumerate(pools):
        if pool.template is not None:
            yield PlacedTemplate(("spec", "nodePools", number, "template"), pool, pool.template)
