"""A small async client of the Kubernetes API: it takes and returns dicts, classifies errors, and fences writes.

It uses only the configuration and HTTP layer of ``kubernetes.aio``, and builds no models, which saves memory.
"""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlencode

import aiohttp
import orjson
from kubernetes.aio.client.configuration import Configuration
from kubernetes.aio.config import load_incluster_config, refresh_token
from kubernetes.aio.config.kube_config import KUBE_CONFIG_DEFAULT_LOCATION, KubeConfigLoader, KubeConfigMerger
from multidict import CIMultiDict

from sluice.api.base import API_VERSION, FIELD_MANAGER
from sluice.api.body import MutableBody, metadata_of
from sluice.api.objects import KINDS
from sluice.kube.compare import needs_apply
from sluice.kube.connections import KubeConnections, impersonation_headers
from sluice.kube.errors import AlreadyExistsError, NotFoundError, UnavailableError, classify_api_error
from sluice.kube.oidc_login import find_valid_token
from sluice.proxies import describe_proxy_error, proxy_for

Query = Mapping[str, str] | Sequence[tuple[str, str]]

_TIMEOUT: Final = aiohttp.ClientTimeout(total=30)
PAGE: Final = 250
"""Objects in one page of a LIST."""
PLURALS: Final[dict[str, tuple[str, bool]]] = {
    # kind: (plural, namespaced)
    **{name: (f"{name.lower()}s", True) for name in KINDS},
    "Certificate": ("certificates", True),
    "CertificateRequest": ("certificaterequests", True),
    "ConfigMap": ("configmaps", True),
    "EndpointSlice": ("endpointslices", True),
    "Event": ("events", True),
    "Gateway": ("gateways", True),
    "Job": ("jobs", True),
    "Kafka": ("kafkas", True),
    "KafkaTopic": ("kafkatopics", True),
    "Lease": ("leases", True),
    "NetworkPolicy": ("networkpolicies", True),
    "PersistentVolumeClaim": ("persistentvolumeclaims", True),
    "Pod": ("pods", True),
    "PodDisruptionBudget": ("poddisruptionbudgets", True),
    "Role": ("roles", True),
    "RoleBinding": ("rolebindings", True),
    "Secret": ("secrets", True),
    "Service": ("services", True),
    "ServiceAccount": ("serviceaccounts", True),
    "DaemonSet": ("daemonsets", True),
    "Deployment": ("deployments", True),
    "StatefulSet": ("statefulsets", True),
    "TLSRoute": ("tlsroutes", True),
    "CustomResourceDefinition": ("customresourcedefinitions", False),
    "MutatingWebhookConfiguration": ("mutatingwebhookconfigurations", False),
    "Namespace": ("namespaces", False),
    "Node": ("nodes", False),
    "PersistentVolume": ("persistentvolumes", False),
    "SelfSubjectAccessReview": ("selfsubjectaccessreviews", False),
    "StorageClass": ("storageclasses", False),
    "SubjectAccessReview": ("subjectaccessreviews", False),
    "TokenReview": ("tokenreviews", False),
    "ValidatingAdmissionPolicy": ("validatingadmissionpolicies", False),
    "ValidatingWebhookConfiguration": ("validatingwebhookconfigurations", False),
}
"""Plural and scope of every kind that Sluice uses. The table saves discovery requests."""


class ObjectListing(NamedTuple):
    """The objects of a LIST, and its resource version: any other object was deleted by then, or is newer."""

    bodies: list[MutableBody]
    version: int


def version_of(metadata: Mapping[str, Any]) -> int:
    """The resource version of an object or a list, as a number; zero if it isn't numeric.

    Versions of one kind grow with each write: Kubernetes promises that since 1.35 (KEP-5504), and did it before.
    """
    version = metadata.get("resourceVersion", "")
    return int(version) if version.isdigit() else 0


def _read_kubeconfig(paths: str | None, context: str | None) -> tuple[KubeConfigLoader, Mapping[str, Any]]:
    """The loader for a context of the kubeconfig, and the settings of the context's user, which may be empty.

    The library ignores a user's settings for impersonation, and its ``load_kube_config`` doesn't return them.
    """
    merged = KubeConfigMerger(KUBE_CONFIG_DEFAULT_LOCATION if paths is None else paths).config
    # Without a base path, a relative path is resolved from the file in which it stands, as kubectl does.
    loader = KubeConfigLoader(merged, active_context=context, config_base_path=None)
    name = loader.current_context["context"].get("user")
    entry = merged["users"].get_with_name(name, safe=True) if name else None
    user = {} if entry is None else entry["user"].value
    if loader.provider == "oidc":
        # The loader shares these settings, and takes the token for a plain one, which it never refreshes.
        user["token"] = find_valid_token(user.pop("auth-provider"), time.time())
        loader.provider = None
    return loader, user


def _no_fence() -> None:
    """Allow every write: the default for the CLI, which needs no leadership."""


def _no_count(verb: str, kind: str, code: str) -> None:
    """Count nothing: the default for clients without metrics."""


class Kube:
    """Client of one API server.

    Every request is counted by ``count(verb, kind, code)``; every write asks ``fence()`` first, which raises
    when this process may not act (it isn't the leader).

    All methods raise the errors of :mod:`sluice.kube.errors`.
    """

    def __init__(
        self,
        configuration: Configuration,
        *,
        fence: Callable[[], None] = _no_fence,
        count: Callable[[str, str, str], None] = _no_count,
        field_manager: str = FIELD_MANAGER,
        is_paced: bool = True,
    ) -> None:
        self._configuration = configuration
        self._rest = KubeConnections(configuration, is_paced=is_paced)
        self._fence = fence
        self._count = count
        self._manager = field_manager
        self._refresher: asyncio.Task[None] | None = None
        self._as: list[tuple[str, str]] = []

    @classmethod
    async def connect(
        cls,
        *,
        kubeconfig: str | None = None,
        context: str | None = None,
        fence: Callable[[], None] = _no_fence,
        count: Callable[[str, str, str], None] = _no_count,
        field_manager: str = FIELD_MANAGER,
        is_paced: bool = True,
    ) -> Kube:
        """Client for the cluster that this pod runs in, or that the kubeconfig (``KUBECONFIG``) names.

        A pod reaches its own API server without a proxy. With a kubeconfig, the proxy is the one that kubectl uses.
        ``is_paced``: pause between new connections, so that a burst of requests doesn't delay other work.
        """
        configuration = Configuration()
        loader: KubeConfigLoader | None = None
        user: Mapping[str, Any] = {}
        if kubeconfig is None and "KUBERNETES_SERVICE_HOST" in os.environ and "KUBECONFIG" not in os.environ:
            load_incluster_config(client_configuration=configuration)
        else:
            loader, user = _read_kubeconfig(kubeconfig, context)
            await loader.load_and_set(configuration)
            configuration.proxy = configuration.proxy or proxy_for(configuration.host, os.environ)
        client = cls(configuration, fence=fence, count=count, field_manager=field_manager, is_paced=is_paced)
        client._as = impersonation_headers(user)
        # A credential plugin returns tokens that expire, so they are renewed in the background.
        if "exec" in user:
            client._refresher = asyncio.create_task(refresh_token(loader, configuration), name="kubeconfig token")
        return client

    async def close(self) -> None:
        """Close the connections."""
        if self._refresher is not None:
            self._refresher.cancel()
        await self._rest.close()

    def with_fence(self, fence: Callable[[], None]) -> Kube:
        """A client that shares these connections, and calls ``fence`` before each write, which raises to forbid it."""
        twin = Kube.__new__(Kube)
        twin.__dict__.update(self.__dict__)
        twin._fence = fence
        return twin

    async def get(self, api_version: str, kind: str, namespace: str | None, name: str) -> MutableBody | None:
        """The object, or None if there is none."""
        try:
            return await self._request("GET", kind, path_of(api_version, kind, namespace, name))
        except NotFoundError:
            return None

    async def list(
        self, api_version: str, kind: str, namespace: str | None = None, labels: Mapping[str, str] | None = None
    ) -> list[MutableBody]:
        """All objects, of one namespace or of all, that have the labels (value ``*``: the label with any value)."""
        return (await self.listing(api_version, kind, namespace, labels)).bodies

    async def listing(
        self,
        api_version: str,
        kind: str,
        namespace: str | None = None,
        labels: Mapping[str, str] | None = None,
        *,
        keep: Callable[[MutableBody], MutableBody] = lambda body: body,
        fields: Mapping[str, str] | None = None,
    ) -> ObjectListing:
        """List objects page by page, and return them with the list's resource version.

        ``keep`` reduces each object to the part that stays in memory. ``fields`` is a field selector.
        """
        query: dict[str, str] = {"limit": str(PAGE)}
        if labels:
            query["labelSelector"] = ",".join(k if v == "*" else f"{k}={v}" for k, v in labels.items())
        if fields:
            query["fieldSelector"] = ",".join(f"{path}={value}" for path, value in fields.items())
        bodies = []
        while True:
            page = await self._request("LIST", kind, path_of(api_version, kind, namespace), query=query)
            # Items of a list come without these two.
            bodies += [keep({"apiVersion": api_version, "kind": kind, **item}) for item in page.get("items") or ()]
            token = page["metadata"].get("continue")
            if not token:
                return ObjectListing(bodies, version_of(page["metadata"]))
            query["continue"] = token

    async def create(self, body: Mapping[str, Any], *, dry_run: bool = False) -> MutableBody:
        """Create the object. Sluice's own kinds are validated strictly, so that no unknown field is silently dropped.

        With ``dry_run``, the API server only validates the object, strictly.

        Raises:
            AlreadyExistsError: an object of that name exists.
        """
        query = {"fieldManager": self._manager}
        if dry_run:
            query["dryRun"] = "All"
        else:
            self._fence()
        if dry_run or body["apiVersion"] == API_VERSION:
            query["fieldValidation"] = "Strict"
        return await self._request("POST", body["kind"], self._path(body, named=False), query=query, body=body)

    async def apply(self, body: Mapping[str, Any]) -> MutableBody:
        """Server-side apply, forced: take over the fields in ``body``, and remove those that it no longer has."""
        self._fence()
        query = {"fieldManager": self._manager, "force": "true"}
        return await self._request(
            "PATCH", body["kind"], self._path(body), query=query, body=body, content="application/apply-patch+yaml"
        )

    async def ensure(self, desired: Mapping[str, Any]) -> bool:
        """Apply ``desired`` unless the apply would change nothing; True if the object was created or changed."""
        meta = desired["metadata"]
        actual = await self.get(desired["apiVersion"], desired["kind"], meta.get("namespace"), meta["name"])
        if actual is not None and not needs_apply(desired, actual, self._manager):
            return False
        written = await self.apply(desired)
        # The server normalises some values (quantities): an apply that changed nothing keeps the version.
        return actual is None or written["metadata"]["resourceVersion"] != actual["metadata"]["resourceVersion"]

    async def patch(
        self,
        api_version: str,
        kind: str,
        namespace: str | None,
        name: str,
        patch: Mapping[str, Any],
        *,
        subresource: str | None = None,
        dry_run: bool = False,
    ) -> MutableBody:
        """JSON merge patch (RFC 7386). ``metadata.uid`` and ``metadata.resourceVersion`` in it are preconditions.

        With ``dry_run``, the API server only returns the object as it would store it.

        Raises:
            NotFoundError: there is no such object.
            ConflictError: a precondition doesn't hold.
        """
        self._fence()
        path = path_of(api_version, kind, namespace, name) + (f"/{subresource}" if subresource else "")
        query = {"fieldManager": self._manager}
        if dry_run:
            query["dryRun"] = "All"
        return await self._request("PATCH", kind, path, query=query, body=patch, content="application/merge-patch+json")

    async def delete(
        self,
        api_version: str,
        kind: str,
        namespace: str | None,
        name: str,
        *,
        uid: str | None = None,
        resource_version: str | None = None,
        grace: int | None = None,
    ) -> bool:
        """Delete the object (and, in the background, what it owns); False if it wasn't there.

        ``grace``: a pod's grace period in seconds; None for the pod's own.

        Raises:
            ConflictError: the object's UID isn't ``uid``, or it has changed since ``resource_version``.
        """
        self._fence()
        options: MutableBody = {"propagationPolicy": "Background"}
        expected = {"uid": uid, "resourceVersion": resource_version}
        if preconditions := {name: value for name, value in expected.items() if value is not None}:
            options["preconditions"] = preconditions
        if grace is not None:
            options["gracePeriodSeconds"] = grace
        try:
            await self._request("DELETE", kind, path_of(api_version, kind, namespace, name), body=options)
        except NotFoundError:
            return False
        return True

    async def served_kinds(self, api_version: str) -> set[str]:
        """Kinds that the API server serves in this version of a group; none if it doesn't know the group."""
        try:
            resources = await self._request("GET", "APIResourceList", f"/apis/{api_version}")
        except NotFoundError:
            return set()
        return {resource["kind"] for resource in resources.get("resources") or ()}

    async def schemas(self, api_version: str) -> dict[str, MutableBody]:
        """Schemas of the kinds that the API server serves in this version of a group, by kind."""
        document = await self._request("GET", "OpenAPI", f"/openapi/v3/apis/{api_version}")
        return {
            entry["kind"]: schema
            for schema in document["components"]["schemas"].values()
            for entry in schema.get("x-kubernetes-group-version-kind") or ()
        }

    async def version(self) -> MutableBody:
        """The version information of the API server."""
        return await self._request("GET", "Version", "/version")

    async def page(self, path: str) -> str:
        """GET a path of the API server that isn't an object, and return the response as text."""
        return await self._text("Page", path)

    async def logs(self, namespace: str, pod: str, container: str, *, lines: int, previous: bool = False) -> str:
        """The last lines of a container's log; with ``previous``, those from before its last restart."""
        query = {
            "container": container,
            "tailLines": str(lines),
            "previous": str(previous).lower(),
            "timestamps": "true",
        }
        return await self._text("Pod", f"{path_of('v1', 'Pod', namespace, pod)}/log", query)

    @asynccontextmanager
    async def open_websocket(self, path: str, protocol: str) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
        """A WebSocket to a path of the API server. It is outside of the pool, where it would hold up requests."""
        async with aiohttp.ClientSession(timeout=_TIMEOUT) as session:
            try:
                stream = await session.ws_connect(
                    self._configuration.host + path,
                    protocols=[protocol],
                    timeout=aiohttp.ClientWSTimeout(ws_close=0.01),  # nothing depends on the answer to a close
                    headers=await self._identify(),
                    ssl=self._rest.ssl_context,
                    server_hostname=self._configuration.tls_server_name,
                    proxy=self._rest.proxy,
                    proxy_headers=self._rest.proxy_headers,
                )
            except aiohttp.WSServerHandshakeError as error:
                raise classify_api_error(error.status, "no WebSocket was opened", f"GET {path}") from error
            except (aiohttp.ClientError, TimeoutError, OSError) as error:
                raise self._explain_silence(f"GET {path}", error) from error
            async with stream:
                yield stream

    async def create_if_absent(self, body: Mapping[str, Any]) -> tuple[MutableBody, bool]:
        """Create the object, or read it if it exists; return the object, and whether this call created it."""
        meta = body["metadata"]
        while True:
            try:
                return await self.create(body), True
            except AlreadyExistsError:
                existing = await self.get(body["apiVersion"], body["kind"], meta.get("namespace"), meta["name"])
                if existing is not None:
                    return existing, False

    def _path(self, body: Mapping[str, Any], *, named: bool = True) -> str:
        meta = metadata_of(body)
        return path_of(body["apiVersion"], body["kind"], meta.get("namespace"), meta["name"] if named else None)

    async def _text(self, kind: str, path: str, query: Query = ()) -> str:
        return (await self._answer("GET", kind, path, query=query, accept="*/*")).decode("utf-8", "replace")

    async def _request(
        self,
        verb: str,
        kind: str,
        path: str,
        *,
        query: Query = (),
        body: Mapping[str, Any] | None = None,
        content: str = "application/json",
    ) -> MutableBody:
        result: MutableBody = orjson.loads(
            await self._answer(verb, kind, path, query=query, body=body, content=content)
        )
        return result

    async def _answer(
        self,
        verb: str,
        kind: str,
        path: str,
        *,
        query: Query = (),
        body: Mapping[str, Any] | None = None,
        content: str = "application/json",
        accept: str = "application/json",
    ) -> bytes:
        """Send one request to the API server, count it in the metrics, and return the response's body.

        Raises:
            KubeError: there was no response, or its status code isn't a success.
        """
        method = "GET" if verb == "LIST" else verb
        headers = await self._identify()
        headers.extend({"Accept": accept, "Content-Type": content})
        url = self._configuration.host + path + (f"?{urlencode(query)}" if query else "")
        code = 0
        try:
            response = await self._rest.request(method, url, headers=headers, body=body, _request_timeout=_TIMEOUT)
            code = response.status
            data: bytes = await response.read()
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise self._explain_silence(f"{verb} {path}", error) from error
        finally:
            self._count(verb, kind, str(code))
        if not 200 <= code < 300:
            raise classify_api_error(code, data.decode("utf-8", "replace"), f"{verb} {path}")
        return data

    async def _identify(self) -> CIMultiDict[str]:
        """The headers that say who asks."""
        headers = CIMultiDict([*self._as, ("User-Agent", f"sluice/{self._manager}")])
        # Tokens in files rotate; the configuration's hook reads them again when it is time.
        token = await self._configuration.get_api_key_with_prefix("BearerToken", alias="authorization")
        if token:
            headers["Authorization"] = token
        return headers

    def _explain_silence(self, asked: str, error: Exception) -> UnavailableError:
        why = describe_proxy_error(error, self._rest.proxy) or str(error) or type(error).__name__
        return UnavailableError(0, "Unreachable", f"{asked}: the Kubernetes API server doesn't answer: {why}")


def path_of(api_version: str, kind: str, namespace: str | None, name: str | None = None) -> str:
    """Path of an object, or of a collection where ``name`` is left out."""
    plural, namespaced = PLURALS[kind]
    root = f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"
    scope = f"/namespaces/{quote(namespace)}" if namespaced and namespace else ""
    return f"{root}{scope}/{plural}" + (f"/{quote(name)}" if name else "")
