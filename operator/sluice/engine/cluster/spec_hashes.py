"""Hashes of a cluster's spec: what was asked for, and by which release of Sluice."""

from __future__ import annotations

from typing import Any, Final

from sluice import __version__
from sluice.api.cluster import MessagingClusterSpec, NodePool
from sluice.engine.runtime.settings import Settings
from sluice.manifests import names
from sluice.plan.cluster import broker_config
from sluice.plan.cluster.token_listeners import of_nodes
from sluice.plan.cluster.upgrade import steps

_OF_SERVICES: Final = frozenset(
    {"annotations", "externalTrafficPolicy", "loadBalancerClass", "loadBalancerSourceRanges", "certificate"}
)
"""Fields of a listener that its Services have, or that brokers reload."""


def target_of(spec: MessagingClusterSpec, version: str, settings: Settings) -> str:
    """The goal of an upgrade, as `sluice.plan.cluster.upgrade.steps` reads it, whatever nodes and addresses there are.

    What doesn't restart nodes isn't in it.
    """
    pools = [_of_pool(pool) for pool in spec.node_pools or ()]
    spec_hash = names.content_hash({"version": version, "image": spec.image, **_of_all(spec), "pools": pools})
    return steps.as_target(spec_hash, release_of(settings))


def asked_of(spec: MessagingClusterSpec, pool: NodePool) -> str:
    """Hash of what the user asks of a pool's nodes that restarts them, whatever a release of Sluice makes of it."""
    versions = {"version": spec.version, "image": spec.image}
    return names.content_hash({**versions, **_of_all(spec), "pool": _of_pool(pool)})


def _of_all(spec: MessagingClusterSpec) -> dict[str, Any]:
    return {
        "config": broker_config.static(spec.config),
        "template": spec.template.said(),
        "listeners": [
            {key: value for key, value in of_nodes(listener).items() if key not in _OF_SERVICES}
            for listener in spec.listeners
        ],
        **({} if spec.keys is None else {"logins": True}),
    }


def _of_pool(pool: NodePool) -> dict[str, Any]:
    return {key: value for key, value in pool.said().items() if key not in ("replicas", "storage")}


def release_of(settings: Settings) -> str:
    """Hash of what makes nodes of it: a release, with the images that it is installed with."""
    return names.content_hash({"version": __version__, "image": settings.broker_image})
