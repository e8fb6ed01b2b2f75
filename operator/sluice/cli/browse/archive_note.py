"""The note that an Archive may have the records which a search or a tail no longer finds in Kafka."""

from __future__ import annotations

from sluice.api.base import API_VERSION
from sluice.api.objects import InvalidSpecError, clusters_of, parse
from sluice.cli.browse.connect import Connected
from sluice.kube.errors import KubeError
from sluice.plan.archive.selection import may_have_records
from sluice.plan.browse.search_range import ResolvedRange


async def add_archive_note(connected: Connected, found: ResolvedRange) -> ResolvedRange:
    """Name an Archive of the topic. Only the operator can open its bucket, so this goes by the Archive's spec."""
    kube, place = connected.kube, connected.place
    if kube is None or place is None:
        return found
    try:
        bodies = await kube.list(API_VERSION, "Archive", place.cluster.namespace)
        archives = [parse(body, to_act=False) for body in bodies if place.cluster in clusters_of(body)]
    except (KubeError, InvalidSpecError):  # few people may list Archives, and the other note says what is missing
        return found
    labels = {} if place.body is None else place.body["metadata"].get("labels") or {}
    for archive in archives:
        if may_have_records(archive, place.name, labels, found.from_ms):
            return found.with_note(
                f"{archive.key} may still have records from there: replay create --archive {archive.name} reads them"
            )
    return found
