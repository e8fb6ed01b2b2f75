"""Reads one object's Events, because only there does Kubernetes report why it rejects a pod or can't mount a volume."""

import logging
from collections.abc import Mapping
from typing import Any

from sluice.kube.client import Kube
from sluice.kube.errors import KubeError

logger = logging.getLogger(__name__)


async def list_events(kube: Kube, about: Mapping[str, Any]) -> list[dict[str, Any]]:
    """List the Kubernetes Events about an object; empty if they can't be read.

    Events only explain. Many clusters keep them in a separate etcd, whose failure mustn't stop a failover.
    """
    meta = about["metadata"]
    try:
        listing = await kube.listing(
            "events.k8s.io/v1", "Event", meta["namespace"], fields={"regarding.uid": meta["uid"]}
        )
    except KubeError as error:
        logger.warning("can't read the Events of %s %s: %s", about["kind"], meta["name"], error)
        return []
    return listing.bodies
