"""Reading the RetentionHolds of clusters, as far as permissions allow."""

from collections.abc import Collection
from typing import TYPE_CHECKING, NamedTuple

from sluice.api.base import API_VERSION
from sluice.api.body import Body
from sluice.api.objects import Key, clusters_of
from sluice.kube.errors import ForbiddenError, NotFoundError
from sluice.plan.browse.hold_views import HoldSummary, summarise_hold

if TYPE_CHECKING:
    from sluice.kube.client import Kube


class VisibleHolds(NamedTuple):
    """Holds, and whether they are certainly all that exist."""

    holds: tuple[HoldSummary, ...]
    is_complete: bool


async def read_holds(kube: Kube, namespace: str, clusters: Collection[Key]) -> VisibleHolds:
    """The holds on topics of these clusters: from all namespaces, or else from this one and those of the clusters."""
    bodies = await _list_if_allowed(kube, None)
    is_complete = bodies is not None
    if bodies is None:
        bodies = []
        for scope in sorted({namespace, *(cluster.namespace for cluster in clusters)}):
            bodies += await _list_if_allowed(kube, scope) or ()
    summaries = (summarise_hold(body) for body in bodies if next(clusters_of(body), None) in clusters)
    return VisibleHolds(tuple(filter(None, summaries)), is_complete)


async def _list_if_allowed(kube: Kube, namespace: str | None) -> list[Body] | None:
    try:
        return list(await kube.list(API_VERSION, "RetentionHold", namespace))
    except NotFoundError:  # without the CRD, there are no holds
        return []
    except ForbiddenError as error:
        if error.code == 401:
            raise
        return None
