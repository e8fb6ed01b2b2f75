"""``kubectl sluice client``: starts a pod with a User's Secret, has ``kubectl exec`` enter it, and deletes it."""

import asyncio
import secrets
import shutil
import signal
import sys
import time
from contextlib import suppress
from typing import Final, NamedTuple

import typer

from sluice.api.body import MutableBody
from sluice.api.objects import Key
from sluice.browse.credentials import UserCredentials, read_credentials
from sluice.browse.session import BrowseError
from sluice.cli.kubernetes import describe_cli_error
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests import labels
from sluice.manifests.client_job import CLIENT_CONTAINER, CLIENT_LABEL, client_command_line, client_job
from sluice.manifests.pods import container_of
from sluice.plan.pod_start_problems import container_status, explain_wait, find_refusal

_PERMISSIONS: Final = (
    *((verb, "batch", "jobs") for verb in ("create", "get", "delete")),
    *((verb, "", "pods") for verb in ("get", "list")),
    ("create", "", "pods/exec"),
)
_PAUSE_SECONDS: Final = 0.25
_QUIET_SECONDS: Final = 5.0
"""Time after which the command says what the pod waits for."""


class ClientRequest(NamedTuple):
    """The command's arguments; an empty ``command`` is a shell. Durations are in seconds."""

    user: str
    command: list[str]
    image: str | None
    lifetime: int
    timeout: int
    context: str | None


async def run_client(kube: Kube, request: ClientRequest, namespace: str) -> int:
    """Run the shell or the command, and return its exit code."""
    if (kubectl := shutil.which("kubectl")) is None:
        fail("this command needs kubectl to open a shell in the pod, but kubectl isn't on the PATH: install it")
    try:
        credentials = await read_credentials(kube, Key("User", namespace, request.user))
    except BrowseError as error:
        fail(str(error))
    if missing := await _find_missing_permissions(kube, namespace):
        fail(f"you don't have the permissions to run the pod in namespace {namespace}: ask for {', '.join(missing)}")
    image, pull_secrets = await _find_image(kube, credentials, request.image)
    name = f"{CLIENT_LABEL}-{secrets.token_hex(4)}"
    job = client_job(name, namespace, credentials.secret_name, image, pull_secrets, request.lifetime)
    work = asyncio.create_task(_use_job(kube, job, kubectl, credentials, request))
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, work.cancel, number)
    try:
        return await work
    except asyncio.CancelledError as cancelled:
        return 128 + int(cancelled.args[0])
    finally:
        try:
            await kube.delete("batch/v1", "Job", namespace, name)
        except KubeError as error:
            typer.echo(
                f"Job {namespace}/{name} couldn't be deleted, and remains until its --lifetime ends: "
                f"{describe_cli_error(error)}",
                err=True,
            )


async def _use_job(
    kube: Kube, job: MutableBody, kubectl: str, credentials: UserCredentials, request: ClientRequest
) -> int:
    """Create the Job, run the shell or command in its pod with ``kubectl exec``, and return that exit code."""
    namespace = credentials.user.namespace
    ends = time.monotonic() + request.lifetime
    pod = await _wait_for_pod(kube, await kube.create(job), request.timeout)
    servers = ",".join(credentials.settings.bootstrap_servers)
    unreachable = (
        f"the pod can't connect to {servers}. If {credentials.cluster} is ready, a NetworkPolicy may be blocking the "
        f"pod: add the pods with the label {labels.NAME}={CLIENT_LABEL} of namespace {namespace} to the cluster's "
        "spec.networkPolicy.clientPeers, or to the listener's clientPeers if it has any, and check "
        "that namespace's rules for egress"
    )
    on_terminal = sys.stdin.isatty() and sys.stdout.isatty()
    if on_terminal and not request.command:
        typer.echo(f"Kafka's scripts connect as {credentials.user}. Try kafka-topics.sh --list", err=True)
    flags = [f"--namespace={namespace}"]
    if request.context:
        flags.append(f"--context={request.context}")
    command = client_command_line(request.command or ["bash"], unreachable)
    process = await asyncio.create_subprocess_exec(
        kubectl, "exec", *flags, "-qit" if on_terminal else "-qi", pod, "-c", CLIENT_CONTAINER, "--", *command
    )
    try:
        code = await process.wait()
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.wait()
    if code and time.monotonic() >= ends:
        typer.echo("the pod has reached the end of its --lifetime: set a longer one", err=True)
    return code if code >= 0 else 128 - code  # a negative code is a signal, which shells report as 128 + its number


async def _wait_for_pod(kube: Kube, job: MutableBody, seconds: int) -> str:
    """The name of the Job's pod, once it runs."""
    started_at = time.monotonic()
    printed = ""
    while True:
        pods = await kube.list("v1", "Pod", job["metadata"]["namespace"], job["spec"]["selector"]["matchLabels"])
        if pods and _is_running(pods[0]):
            return str(pods[0]["metadata"]["name"])
        waited = time.monotonic() - started_at
        if waited >= min(seconds, _QUIET_SECONDS):
            why = await _explain_delay(kube, job, pods)
            if waited >= seconds:
                fail(f"{why}. Correct that, or set a longer --timeout")
            if why != printed:
                typer.echo(why, err=True)
                printed = why
        await asyncio.sleep(_PAUSE_SECONDS)


def _is_running(pod: MutableBody) -> bool:
    state = container_status(pod, CLIENT_CONTAINER).get("state") or {}
    return "running" in state


async def _explain_delay(kube: Kube, job: MutableBody, pods: list[MutableBody]) -> str:
    """The reason that the Job's pod isn't running yet. Ends the command if the Job no longer exists."""
    if await kube.get("batch/v1", "Job", job["metadata"]["namespace"], job["metadata"]["name"]) is None:
        fail("the pod stopped before a shell could be opened: check --image and --lifetime")
    if pods:
        events = await _list_events(kube, pods[0])
        return f"the pod {explain_wait(pods[0], CLIENT_CONTAINER, events)}"
    refusal = find_refusal(await _list_events(kube, job))
    return f"the pod can't be created: {refusal or 'check the Events of its Job for the reason'}"


async def _list_events(kube: Kube, body: MutableBody) -> list[MutableBody]:
    meta = body["metadata"]
    try:
        fields = {"regarding.uid": meta["uid"]}
        return list((await kube.listing("events.k8s.io/v1", "Event", meta["namespace"], fields=fields)).bodies)
    except ForbiddenError:
        return []  # they only add detail to the reason


async def _find_missing_permissions(kube: Kube, namespace: str) -> list[str]:
    async def is_allowed(verb: str, group: str, path: str) -> bool:
        resource, _, subresource = path.partition("/")
        asked = {"namespace": namespace, "verb": verb, "group": group, "resource": resource, "subresource": subresource}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview"}
        return bool((await kube.create(review | {"spec": {"resourceAttributes": asked}}))["status"]["allowed"])

    answers = await asyncio.gather(*(is_allowed(*permission) for permission in _PERMISSIONS))
    return [f"{verb} on {path}" for (verb, _, path), allowed in zip(_PERMISSIONS, answers, strict=True) if not allowed]


async def _find_image(kube: Kube, credentials: UserCredentials, given: str | None) -> tuple[str, list[MutableBody]]:
    """The image, and the brokers' pull secrets if they are in the User's namespace."""
    cluster = credentials.cluster
    pods = []
    with suppress(ForbiddenError):
        pods = await kube.list("v1", "Pod", cluster.namespace, labels.brokers_selector(cluster.name))
    image = given or (container_of(pods[0], "kafka").get("image") if pods else None)
    if not image:
        fail(
            f"no broker pod of {cluster} was found, so Sluice doesn't know which image contains Kafka's scripts: "
            "specify a Sluice broker image with --image"
        )
    beside = pods and cluster.namespace == credentials.user.namespace
    return image, (pods[0]["spec"].get("imagePullSecrets") or []) if beside else []
