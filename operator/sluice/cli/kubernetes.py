"""The CLI's access to the Kubernetes API: with kubectl's kubeconfig, under a field manager of its own."""

import asyncio
import os
import re
import secrets
import shlex
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from datetime import UTC, datetime
from typing import Any, Final, cast

import typer
import yaml
from kubernetes.aio.config import ConfigException
from kubernetes.aio.config.kube_config import list_kube_config_contexts

from sluice.api.base import API_VERSION, CLI_FIELD_MANAGER
from sluice.api.objects import KINDS, Cluster, InvalidSpecError, Key, Resource, clusters_of, parse
from sluice.cli.replay.flag_names import add_flag_names
from sluice.cli.usage_errors_and_suggestions import fail, list_place_flags
from sluice.kube.client import Kube
from sluice.kube.errors import AlreadyExistsError, ForbiddenError, KubeError, NotFoundError
from sluice.kube.oidc_login import ExpiredLoginError

_SERVER_PREFIXES: Final = re.compile(r'admission webhook "[^"]*" denied the request: |Invalid value: "object": ')
"""Prefixes that the API server adds to Sluice's messages."""

_NAMESPACE: Final = re.compile(r"/namespaces/([^/]+)/replayjobs")
"""The namespace in the path of the refused request, with which an error's text begins."""


@contextmanager
def _explain_kubeconfig_errors(context: str | None) -> Iterator[None]:
    """End the command with a message if the kubeconfig is missing or unusable."""
    try:
        yield
    except ExpiredLoginError as error:
        renewal = shlex.join(["kubectl", "auth", "whoami", *list_place_flags(None, context)])
        fail(f"can't connect to Kubernetes: {error}. To get a new token, run {renewal}, and then try again")
    except UnicodeDecodeError:
        fail("can't connect to Kubernetes: the kubeconfig isn't valid UTF-8. Save it in UTF-8")
    except (ConfigException, yaml.YAMLError, OSError) as error:
        fail(f"can't connect to Kubernetes: {error} (does kubectl work with this KUBECONFIG?)")


def _kubeconfig() -> str | None:
    """Path of the kubeconfig that the environment names now; the library reads it only once, as it is imported."""
    path = os.environ.get("KUBECONFIG")
    return path if path is None else os.path.expanduser(path)


def current_namespace(context: str | None) -> str:
    """Namespace of the kubeconfig's context, as kubectl takes it.

    Raises:
        typer.Exit: there is no kubeconfig, or it can't be used.
    """
    with _explain_kubeconfig_errors(context):
        contexts, current = list_kube_config_contexts(_kubeconfig())
    chosen = next((c for c in contexts if c["name"] == context), current) if context else current
    return str(chosen["context"].get("namespace") or "default")


@asynccontextmanager
async def open_kubernetes(context: str | None) -> AsyncIterator[Kube]:
    """Connect to the kubeconfig's API server. An API error within the block ends the command with a message.

    Raises:
        typer.Exit: there is no kubeconfig, or the API server refuses or doesn't answer.
    """
    with _explain_kubeconfig_errors(context):
        kube = await Kube.connect(
            kubeconfig=_kubeconfig(), context=context, field_manager=CLI_FIELD_MANAGER, is_paced=False
        )
    try:
        yield kube
    except KubeError as error:
        fail(describe_cli_error(error))
    finally:
        await kube.close()


def with_kubernetes[*Arguments, T](
    work: Callable[[Kube, *Arguments, str], Awaitable[T]],
) -> Callable[[*Arguments, str | None, str | None], T]:
    """Turn ``async work(kube, …, namespace)`` into ``work(…, namespace, context)``, which a command can call.

    That connects by the kubeconfig's context, and takes the context's namespace unless one is given.
    """

    async def connect(own: tuple[*Arguments], namespace: str, context: str | None) -> T:
        async with open_kubernetes(context) as kube:
            return await work(kube, *own, namespace)

    def run(*arguments: *tuple[*Arguments, str | None, str | None]) -> T:
        namespace = arguments[-2]
        context = arguments[-1]
        return asyncio.run(connect(arguments[:-2], namespace or current_namespace(context), context))

    return run


async def list_visible(kube: Kube, kinds: Collection[str], namespace: str, missing: str) -> list[Mapping[str, Any]]:
    """List these kinds in all namespaces. If that is forbidden, print ``missing`` and list only ``namespace``."""
    try:
        return [body for kind in kinds for body in await kube.list(API_VERSION, kind, None)]
    except ForbiddenError:
        typer.echo(missing, err=True)
        return [body for kind in kinds for body in await kube.list(API_VERSION, kind, namespace)]


async def get_resource(
    kube: Kube, kind: str, namespace: str, name: str, *, to_stop: bool = False
) -> Resource[Any, Any]:
    """Read and parse one of Sluice's objects. With ``to_stop``, parse as much of an invalid spec as possible.

    Raises:
        typer.Exit: the object doesn't exist, or can't be parsed.
    """
    body = await kube.get(API_VERSION, kind, namespace, name)
    if body is None:
        remedy = await _suggest_remedy(kube, Key(kind, namespace, name))
        fail(f"{kind} {namespace}/{name} doesn't exist: {remedy}")
    try:
        parsed = parse(body, to_act=False, to_stop=to_stop)
    except InvalidSpecError as error:
        fail(f"{kind} {namespace}/{name} can't be read by this version: {error}")
    if parsed.unknown:
        fields = ", ".join(f"spec.{field}" for field in parsed.unknown)
        typer.echo(
            f"this version of kubectl sluice doesn't support {fields}, so the output is incomplete: upgrade kubectl "
            "sluice",
            err=True,
        )
    return parsed


async def wait_for_resource[ResourceT: Resource[Any, Any]](
    kube: Kube,
    resource: ResourceT,
    is_done: Callable[[ResourceT], bool],
    seconds: float,
    *,
    poll_seconds: float,
    on_wait: Callable[[ResourceT], None] = lambda _: None,
) -> ResourceT:
    """Read an object again until it ``is_done`` or ``seconds`` have passed, and return its last state in both cases.

    ``on_wait`` is called with each state after which the command continues to wait.

    Raises:
        typer.Exit: the object was deleted, or can't be parsed.
    """
    deadline = time.monotonic() + seconds
    while not is_done(resource) and time.monotonic() < deadline:
        on_wait(resource)
        await asyncio.sleep(poll_seconds)
        resource = cast(ResourceT, await get_resource(kube, *resource.key))
    return resource


async def _suggest_remedy(kube: Kube, missing: Key) -> str:
    """Advice for a user who has named an object that doesn't exist."""
    kind, namespace, name = missing
    elsewhere = f"specify another namespace with -n (kubectl get {KINDS[kind].plural}.sluice.dev -A lists them)"
    if kind == "MessagingCluster" and (used := await find_namesake(kube, missing)):
        return f"the objects of namespace {namespace} use {used.namespace}/{name}, so specify that cluster"
    if kind != "ConsumerGroup":
        return elsewhere
    with suppress(ForbiddenError):  # the hint is optional
        for other in await kube.list(API_VERSION, kind, namespace):
            if other["spec"].get("groupId") == name:
                return f"that is the groupId of ConsumerGroup {other['metadata']['name']}, so use that name"
    return (
        f"if group {name} exists only in Kafka, create a ConsumerGroup object for it, or generate one with kubectl "
        f"sluice import CLUSTER. To see the groups, run kubectl sluice group list. Otherwise {elsewhere}"
    )


async def find_namesake(kube: Kube, cluster: Key) -> Key | None:
    """A cluster of the same name in another namespace, which objects of this cluster's namespace use."""
    for kind in KINDS:
        with suppress(ForbiddenError, NotFoundError):  # the hint is optional
            for body in await kube.list(API_VERSION, kind, cluster.namespace):
                for used in clusters_of(body):
                    if used.name == cluster.name and used != cluster:
                        return used
    return None


async def require_namespace(kube: Kube, namespace: str) -> None:
    """End the command if a namespace doesn't exist, and warn if the user may not find that out.

    Raises:
        typer.Exit: it doesn't exist.
    """
    try:
        body = await kube.get("v1", "Namespace", None, namespace)
    except ForbiddenError:
        typer.echo(
            f"you don't have permission to read namespace {namespace}, so Sluice can't check whether it exists",
            err=True,
        )
        return
    if body is None:
        fail(f"namespace {namespace} doesn't exist: specify another one (kubectl get namespaces)")


def new_request_token(reason: str = "") -> str:
    """A unique annotation value, with the time and the reason. The operator acts once on each such value."""
    from sluice.plan.replay.suspend_resume_cancel import control_token

    return " ".join([control_token(datetime.now(UTC), secrets.token_hex(4)), *reason.split()])


async def annotate_resource(kube: Kube, resource: Resource[Any, Any], annotations: Mapping[str, str]) -> None:
    """Add annotations to an object. The patch has its UID, so it never hits a new object of the same name."""
    patch = {"metadata": {"uid": resource.uid, "annotations": dict(annotations)}}
    await kube.patch(API_VERSION, resource.key.kind, resource.key.namespace, resource.key.name, patch)


def describe_cli_error(error: KubeError) -> str:
    """The error as a message for the user, with the remedy if one is known."""
    from sluice.plan.doctor.webhook import WEBHOOK_NOT_REACHED

    details = error.body.get("details") or {}
    kind = details.get("kind")
    name = details.get("name")
    if isinstance(error, AlreadyExistsError) and kind == "replayjobs":
        there = f" -n {resource[1]}" if (resource := _NAMESPACE.search(str(error))) else ""
        return add_flag_names(
            f"ReplayJob {name} already exists: to see its state, run kubectl sluice replay watch {name}{there}. If it "
            f"was refused or has failed, delete it (kubectl delete replayjob.sluice.dev {name}{there}), and try again. "
            "Choose another name or spec.runId only for a new replay, which can copy the same records a second time"
        )
    if isinstance(error, NotFoundError) and kind == "namespaces":
        return f"namespace {name} doesn't exist: specify another one with -n"
    message = str(error.body.get("message") or error)
    if failed := WEBHOOK_NOT_REACHED.search(message):
        return (
            f"the request was refused, because the API server can't call the operator's webhook: {failed[1]}. Start "
            "the operator, or allow traffic to the webhook's port in your firewall or service mesh"
        )
    return _SERVER_PREFIXES.sub("", message)


async def list_cluster_users(kube: Kube, cluster: Cluster) -> tuple[list[dict[str, Any]], bool]:
    """The cluster's Users, and whether there may be more in namespaces that the caller can't list."""
    is_shared = bool(cluster.spec.allowed_namespaces)
    is_partial = False
    try:
        bodies = await kube.list(API_VERSION, "User", None if is_shared else cluster.namespace)
    except ForbiddenError:
        if not is_shared:
            raise
        bodies = await kube.list(API_VERSION, "User", cluster.namespace)
        is_partial = True
    own = [body for body in bodies if cluster.key in clusters_of(body) and "deletionTimestamp" not in body["metadata"]]
    return own, is_partial
