"""The dashboard's choice of namespace and cluster, and its overview. Both need only Kubernetes."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from aiohttp import web

from sluice.api.base import API_VERSION
from sluice.api.body import MutableBody, status_of
from sluice.api.objects import KINDS, Key, clusters_of, key_of
from sluice.api.reasons import Reason
from sluice.browse.cluster_and_topic_lookup import find_missing_clusters
from sluice.browse.holds import read_holds
from sluice.cli.dashboard.replay_form import PageScope
from sluice.cli.dashboard.requests_and_responses import answer_with, read_form
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, NotFoundError
from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.browse.hold_views import HoldSummary
from sluice.plan.browse.object_views import ObjectTrouble, summarise_object
from sluice.plan.doctor.object_advice import is_finished

_CLUSTER: Final = "MessagingCluster"


async def list_where_allowed(kube: Kube, kind: str, namespace: str) -> tuple[list[MutableBody], list[str]]:
    """The objects of all namespaces or, with a note, of this one."""
    try:
        return await kube.list(API_VERSION, kind, None), []
    except ForbiddenError:
        return await kube.list(API_VERSION, kind, namespace), [
            f"you don't have permission to list the {kind}s of other namespaces"
        ]


class _Overview(NamedTuple):
    """The objects that concern a namespace by kind, the clusters that don't, and notes on what couldn't be read."""

    shown: dict[str, list[MutableBody]]
    other_clusters: list[MutableBody]
    notes: list[str]


class ObjectRoutes:
    """Answers the page's requests about namespaces and their objects."""

    def __init__(self, kube: Kube, namespace: str, preferred_cluster: Key | None = None) -> None:
        self._kube = kube
        self._preferred_cluster = preferred_cluster
        self._namespace = namespace

    def routes(self) -> list[web.RouteDef]:
        """The paths and their handlers."""
        return [web.get("/api/scope", self._list_scopes), web.get("/api/overview", self._summarise)]

    async def _list_scopes(self, request: web.Request) -> web.Response:
        """The namespaces, if the person may list them, and the clusters.

        The page opens the first cluster, so those that the namespace has or uses come first, and missing ones last.
        Among the namespace's own clusters, the one that ``--user`` is for comes first.
        """
        namespace = (await read_form(request, PageScope)).namespace if request.query else self._namespace
        kinds = (_CLUSTER, "User", "Topic", "ConsumerGroup")
        (clusters, _), *other_listings = await asyncio.gather(*(self._list(kind, namespace) for kind in kinds))
        objects = [body for bodies, _ in other_listings for body in bodies]
        used = _list_used_clusters(objects)
        missing = find_missing_clusters(clusters, objects)
        keys = sorted(
            {*used, *map(key_of, clusters)},
            key=lambda key: (
                key in missing,
                key.namespace != namespace,
                key != self._preferred_cluster,
                key not in used,
                key,
            ),
        )
        namespaces = None
        with suppress(ForbiddenError):  # the page then has a field to type the name
            namespaces = [body["metadata"]["name"] for body in await self._kube.list("v1", "Namespace")]
        names = [f"{key.namespace}/{key.name}" for key in keys]
        not_found = [f"{key.namespace}/{key.name}" for key in sorted(missing)]
        return answer_with({"namespace": namespace, "namespaces": namespaces, "clusters": names, "missing": not_found})

    async def _summarise(self, request: web.Request) -> web.Response:
        """The objects of a namespace, the clusters that it has or uses, and their Archives; other clusters by name."""
        namespace = (await read_form(request, PageScope)).namespace
        now = datetime.now(UTC)
        shown, other_clusters, notes = await self._read_overview(namespace)
        troubled = []
        for bodies in shown.values():
            troubled += await _summarise_troubled(bodies, now)
        holds = await self._list_holds(namespace, shown)
        return answer_with(
            {
                "holds": [hold.as_json() for hold in holds],
                "clusters": [summarise_cluster(body, now).as_json() for body in shown[_CLUSTER]],
                "archives": [summarise_archive(body, now) for body in shown["Archive"]],
                "elsewhere": [summarise_object(body, now).as_json() for body in other_clusters],
                "troubled": troubled,
                "notes": notes,
            }
        )

    async def _list_holds(self, namespace: str, shown: Mapping[str, Sequence[MutableBody]]) -> list[HoldSummary]:
        """The holds of a namespace, and those of other namespaces on its topics or in its clusters."""
        clusters = {*map(key_of, shown[_CLUSTER]), *_list_used_clusters([*shown["Topic"], *shown["RetentionHold"]])}
        visible = await read_holds(self._kube, namespace, clusters)
        return [hold for hold in visible.holds if hold.concerns(namespace, shown["Topic"])]

    async def _read_overview(self, namespace: str) -> _Overview:
        """Read the objects of a namespace, the clusters that they use, and the Archives of those clusters."""
        listings = await asyncio.gather(*(self._list(kind, namespace) for kind in KINDS))
        shown: dict[str, list[MutableBody]] = {}
        notes_by_kind: dict[str, list[str]] = {}
        own_objects: list[MutableBody] = []
        for kind, (bodies, notes) in zip(KINDS, listings, strict=True):
            shown[kind] = bodies
            notes_by_kind[kind] = notes
            own_objects += [body for body in bodies if key_of(body).namespace == namespace]
        clusters = shown[_CLUSTER]
        await self._add_used_clusters(own_objects, clusters, notes_by_kind[_CLUSTER])

        # Clusters and Archives were listed in all namespaces, so keep only those that concern this one.
        own_or_used = {key_of(body) for body in own_objects} | _list_used_clusters(own_objects)
        other_clusters = [body for body in clusters if key_of(body) not in own_or_used]
        shown[_CLUSTER] = [body for body in clusters if key_of(body) in own_or_used]
        shown["Archive"] = [body for body in shown["Archive"] if not own_or_used.isdisjoint(clusters_of(body))]
        return _Overview(shown, other_clusters, [note for notes in notes_by_kind.values() for note in notes])

    async def _add_used_clusters(
        self, objects: list[MutableBody], clusters: list[MutableBody], notes: list[str]
    ) -> None:
        """Append the clusters that ``objects`` use to ``clusters``, or a note to ``notes`` if one can't be read.

        A person who may not list the clusters of other namespaces may still get the ones that their objects use.
        """
        for key in sorted(_list_used_clusters(objects) - set(map(key_of, clusters))):
            try:
                if cluster := await self._kube.get(API_VERSION, *key):
                    clusters.append(cluster)
            except ForbiddenError:
                notes.append(f"you don't have permission to read {key}")

    async def _list(self, kind: str, namespace: str) -> tuple[list[MutableBody], list[str]]:
        """Clusters and Archives, which serve other namespaces too, from all; other kinds from this one."""
        try:
            if kind in (_CLUSTER, "Archive"):
                return await list_where_allowed(self._kube, kind, namespace)
            return await self._kube.list(API_VERSION, kind, namespace), []
        except ForbiddenError as error:
            if error.code == 401:
                raise
            return [], [f"you don't have permission to list the {kind}s of namespace {namespace}"]
        except NotFoundError:
            return [], [f"Kubernetes has no kind {kind}: install or upgrade Sluice's CRDs"]


def list_troubles(body: Mapping[str, Any], now: datetime) -> list[ObjectTrouble]:
    """The troubles of an object. A replay that runs isn't ready yet, and that is no trouble."""
    return [trouble for trouble in summarise_object(body, now).troubles if trouble.reason != Reason.RUNNING]


def _list_used_clusters(bodies: Sequence[MutableBody]) -> set[Key]:
    return {key for body in bodies for key in clusters_of(body)}


async def _summarise_troubled(bodies: Sequence[MutableBody], now: datetime) -> list[dict[str, Any]]:
    """The objects that have a problem, apart from finished jobs and dry runs."""
    return [
        summarise_object(body, now).as_json()
        async for body in iterate_cooperatively(bodies)
        if not is_finished(body) and not body["spec"].get("dryRun") and list_troubles(body, now)
    ]


def summarise_archive(body: MutableBody, now: datetime) -> dict[str, Any]:
    """An Archive at a glance. ``keep`` is the one in force, which is the spec's until the first expiry."""
    status = status_of(body)
    verified: MutableBody = next(
        (condition for condition in status.get("conditions") or () if condition["type"] == "Verified"), {}
    )
    return {
        "object": summarise_object(body, now).as_json(),
        "url": body["spec"]["storage"]["url"],
        "topics": status.get("topics"),
        "restorePoint": status.get("restorePoint"),
        "keep": (status.get("retention") or body["spec"]).get("keep"),
        "verified": verified.get("message") or verified.get("reason"),
        "verifiedAt": (status.get("verification") or {}).get("completionTime"),
        "sound": {"True": True, "False": False}.get(verified.get("status", "")),
    }
