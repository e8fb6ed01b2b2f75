"""Runs the commands of a guide exactly as they are printed: with kubectl, the real operator and real workers.

The guides use plain names such as ``orders``, so each run has a Kafka and an API server of its own.

Times, hashes and durations differ in each run, so a test checks the facts in a command's output rather than its text.
With ``SLUICE_TEST_WRITE_GUIDES=1``, a test that passes also writes the output of its run into the guide.
"""

import asyncio
import json
import os
import re
import secrets
import shutil
import signal
import sys
from asyncio.subprocess import DEVNULL, PIPE, STDOUT
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final

import yaml

from harness.chart.helm import Helm
from harness.integration.admission import admission
from harness.integration.replay_world import job_of, pod
from harness.integration.replica import running_replica
from harness.integration.served_crds import serve_crds
from harness.integration.shared_api_server import start_shared_api_server
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, create_namespace
from harness.local_kubernetes.embedded import binaries
from harness.manual.docs import ROOT
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, key_of
from tests.integration.support.billing import EXAMPLE

NAMESPACE: Final = "shop"
GROUP = Key("ConsumerGroup", NAMESPACE, "billing")
PEOPLE: Final = ("on-call", "team-lead")
"""Users of Kubernetes. Both have all permissions, since other tests are about the chart's roles."""

_BROKER: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:admin",
}
_OPERATOR: Final = ("harness.integration.sluice_command", "operator")
_COMMAND: Final = re.compile(r"^\$ (?P<command>(?:.*\\\n)*.*)\n(?P<output>(?:(?!\$ |```).*\n)*)", re.MULTILINE)


class WorkedExample:
    """The commands that follow a ``$`` in a guide. A test has to run all of them, in their order.

    Attributes:
        folder: the commands' working directory, a copy of the example consumer's.
    """

    def __init__(self, page: Path, here: World, kafka: KafkaCluster, folder: Path, people: Mapping[str, Path]) -> None:
        self.here, self.kafka, self.folder = here, kafka, folder
        self._page, self._people = page, people
        self._text = page.read_text(encoding="utf-8")
        self._left = list(_COMMAND.finditer(self._text))
        self._done: list[tuple[re.Match[str], str]] = []

    async def run(
        self,
        expected: str,
        *,
        code: int = 0,
        user: str = PEOPLE[0],
        edit: Callable[[str], str] = str,
        shorten: Callable[[str], str] = str,
    ) -> str:
        """Run the guide's next command, which has to contain ``expected``, and return all that it prints.

        ``edit`` fills in what a reader copies from earlier output. ``shorten`` selects what the guide shows.
        """
        found = self._left.pop(0)
        command = edit(found["command"])
        assert expected in command, f"the next command of {self._page.name} is: {command}"
        output = await self.shell(command, code=code, user=user)
        self._done.append((found, f"$ {command}\n{shorten(output)}"))
        return output

    async def shell(self, command: str, *, code: int = 0, user: str = PEOPLE[0]) -> str:
        """Run any command, and return all that it prints."""
        programs = (Path(sys.executable).parent, binaries.any_kubectl().parent, os.environ["PATH"])
        environment = os.environ | {
            "PATH": os.pathsep.join(map(str, programs)),
            "KUBECONFIG": str(self._people[user]),
            "KUBECACHEDIR": str(self.folder.parent / "kubectl-cache"),
            "COLUMNS": "120",
            "PYTHONUNBUFFERED": "1",  # so that both streams are in the order that a terminal shows
        }
        process = await asyncio.create_subprocess_exec(
            *("bash", "-o", "pipefail", "-c", command),
            cwd=self.folder,
            env=environment,
            stdin=DEVNULL,
            stdout=PIPE,
            stderr=STDOUT,
            start_new_session=True,
        )
        try:
            printed, _ = await asyncio.wait_for(process.communicate(), PATIENCE)
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        output = "".join(f"{line.rstrip()}\n" for line in printed.decode().splitlines())
        print(f"$ {command}\n{output}")
        assert process.returncode == code, output
        return output

    def finish(self) -> None:
        """Check that no command is left, and update the guide if that was requested."""
        assert [found["command"] for found in self._left] == []
        if os.environ.get("SLUICE_TEST_WRITE_GUIDES"):
            text = self._text
            for found, session in reversed(self._done):
                text = text[: found.start()] + session + text[found.end() :]
            self._page.write_text(text, encoding="utf-8")


@asynccontextmanager
async def open_worked_example(guide: str, folder: Path, **cluster_spec: Any) -> AsyncIterator[WorkedExample]:
    """The namespace ``shop`` with the external cluster ``demo``, whose Kafka enforces ACLs, and a running operator."""
    tokens = {user: secrets.token_hex(16) for user in PEOPLE}
    token_file = folder / "tokens.csv"
    token_file.write_text("".join(f"{token},{user},{user},system:masters\n" for user, token in tokens.items()))
    async with AsyncExitStack() as stack:
        kafka = stack.enter_context(
            start_cluster(folder / "kafka", config=_BROKER, tls=True, scram={"admin": "secret"})
        )
        (folder / "api").mkdir()
        flags = [f"--token-auth-file={token_file}"]
        kubeconfig = stack.enter_context(start_shared_api_server(folder / "api", flags=flags))
        here = await stack.enter_async_context(World(kubeconfig, NAMESPACE, kafka.bootstrap))
        await serve_crds(here.as_user)
        await create_namespace(here.as_user, NAMESPACE)
        await _apply_cluster(here, kafka, cluster_spec)

        replica = stack.enter_context(
            running_replica(kubeconfig, NAMESPACE, folder, lease_seconds=120, module=_OPERATOR)
        )
        await eventually(replica.ready, "the operator is ready", pause=0.5)
        chart = Helm(binaries.helm(), folder).render()
        await stack.enter_async_context(admission(here.kube, NAMESPACE, replica, chart, folder))

        people = {user: _write_kubeconfig(kubeconfig, folder / f"{user}.kubeconfig", tokens[user]) for user in PEOPLE}
        working = shutil.copytree(EXAMPLE, folder / "example")
        example = WorkedExample(ROOT / "docs" / "guides" / guide, here, kafka, working, people)
        async with asyncio.TaskGroup() as tasks:
            kubelet = tasks.create_task(_run_workers(here, kafka, folder))
            yield example
            kubelet.cancel()
        example.finish()


async def _apply_cluster(here: World, kafka: KafkaCluster, spec: Mapping[str, Any]) -> None:
    assert kafka.ca is not None
    await here.make_secret("admin", {"username": "admin", "password": "secret", "ca.crt": kafka.ca.ca_pem})
    external = {
        "bootstrapServers": [kafka.bootstrap_of("SCRAM")],
        "tls": {"caSecretRef": {"name": "admin", "key": "ca.crt"}},
        "authentication": {"type": "SCRAM-SHA-512", "secretName": "admin"},
    }
    await here.apply("MessagingCluster", CLUSTER, {"external": external, "probe": {"enabled": False}, **spec})


def _write_kubeconfig(administrators: Path, path: Path, token: str) -> Path:
    body = yaml.safe_load(administrators.read_text())
    body["users"][0]["user"] = {"token": token}
    body["contexts"][0]["context"]["namespace"] = NAMESPACE
    path.write_text(yaml.safe_dump(body))
    return path


async def _run_workers(here: World, kafka: KafkaCluster, folder: Path) -> None:
    """Do a kubelet's part: run the worker of each replay that the operator starts."""
    finished: set[str] = set()
    while True:
        for body in await here.list("ReplayJob", API_VERSION):
            key = key_of(body)
            is_due = key.name not in finished and body.get("status", {}).get("phase") == "Running"
            if is_due and (await job_of(here, key))[1] is not None:
                worker = await pod(here, key, folder / f"worker-{key.name}", kafka)
                code, summary = await asyncio.to_thread(worker.run)
                assert code == 0, summary
                finished.add(key.name)
        await asyncio.sleep(0.5)


def last_line(output: str) -> str:
    *before, last = output.splitlines(keepends=True)
    return f"…\n{last}" if before else last


def first_paragraph(output: str) -> str:
    return output.partition("\n\n")[0] + "\n…\n"


async def wait_for_status(example: WorkedExample, key: Key, text: str) -> dict[str, Any]:
    """An object's status, once it contains this text."""
    status: dict[str, Any] = {}

    async def has_text() -> bool:
        nonlocal status
        status = await example.here.status(key)
        return text in json.dumps(status)

    await eventually(has_text, lambda: f"{text} in {status}", pause=0.5)
    return status
