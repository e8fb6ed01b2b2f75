"""Eight parallel clients of the API server, and a watch that notices when objects reach the expected state."""

import asyncio
import json
import ssl
import time
from collections.abc import Awaitable, Callable, Iterable
from http import HTTPStatus
from types import TracebackType
from typing import Any, Final

import aiohttp
from kubernetes.aio.client.configuration import Configuration
from kubernetes.aio.config import load_kube_config

from sluice.api.base import API_VERSION
from sluice.kube.client import path_of

CLIENTS: Final = 8
PATIENCE: Final = 1800.0
"""The timeout of a measurement, in seconds."""


async def side_by_side(acts: Iterable[Callable[[], Awaitable[Any]]]) -> float:
    """Send these requests with eight clients, and return the time at which the first request started."""
    waiting = iter(acts)
    begun = time.monotonic()

    async def client() -> None:
        for act in waiting:
            await act()

    async with asyncio.TaskGroup() as group:
        for _ in range(CLIENTS):
            group.create_task(client())
    return begun


class Expected:
    """The state that a watch should see for some objects, and the time at which the last object reached it."""

    def __init__(self, names: Iterable[str], condition: Callable[[str, dict[str, Any]], bool]) -> None:
        self.missing = set(names)
        self.met: asyncio.Future[float] = asyncio.get_running_loop().create_future()
        """The time at which the last object reached the state."""
        self._condition = condition

    def see(self, type_: str, body: dict[str, Any]) -> None:
        """Process one event of the watch."""
        name = body["metadata"]["name"]
        if name in self.missing and self._condition(type_, body):
            self.missing.remove(name)
            if not self.missing:
                self.met.set_result(time.monotonic())


class Watch:
    """A watch of one kind in one namespace, from now on."""

    def __init__(self, kubeconfig: str, kind: str, namespace: str) -> None:
        self._kubeconfig = kubeconfig
        self._path = path_of(API_VERSION, kind, namespace)
        self._expected: list[Expected] = []
        self._session: aiohttp.ClientSession
        self._task: asyncio.Task[None]

    async def __aenter__(self) -> Watch:
        """Start the watch."""
        configuration = Configuration()
        await load_kube_config(config_file=self._kubeconfig, client_configuration=configuration, persist_config=False)
        trust = ssl.create_default_context(cafile=configuration.ssl_ca_cert)
        trust.load_cert_chain(configuration.cert_file, configuration.key_file)
        timeout = aiohttp.ClientTimeout(total=None)
        self._session = aiohttp.ClientSession(
            configuration.host, connector=aiohttp.TCPConnector(ssl=trust), timeout=timeout, read_bufsize=2**20
        )
        async with self._session.get(self._path, params={"limit": "1"}) as answer:
            version = (await answer.json())["metadata"]["resourceVersion"]
        self._task = asyncio.create_task(self._follow(version))
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop the watch."""
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)
        await self._session.close()

    def ready(self, names: Iterable[str], generation: int = 1) -> Expected:
        """Expect these objects to become ``Ready`` for a generation of their spec."""

        def condition(_: str, body: dict[str, Any]) -> bool:
            status = body.get("status") or {}
            told = {(found["type"], found["status"]) for found in status.get("conditions") or ()}
            return ("Ready", "True") in told and status.get("observedGeneration", 0) >= generation

        return self._expect(names, condition)

    def gone(self, names: Iterable[str]) -> Expected:
        """Expect these objects to be deleted."""
        return self._expect(names, lambda type_, _: type_ == "DELETED")

    async def last(self, expected: Expected) -> float:
        """The time at which the last object reached the expected state.

        Raises:
            RuntimeError: an object doesn't reach the state, or the watch has ended.
        """
        either: set[asyncio.Future[Any]] = {self._task, expected.met}
        await asyncio.wait(either, timeout=PATIENCE, return_when=asyncio.FIRST_COMPLETED)
        if self._task.done():
            raise RuntimeError("the watch has ended") from self._task.exception()
        if not expected.met.done():
            some = ", ".join(sorted(expected.missing)[:3])
            raise RuntimeError(f"{len(expected.missing)} objects aren't as expected, among them {some}")
        return expected.met.result()

    def _expect(self, names: Iterable[str], condition: Callable[[str, dict[str, Any]], bool]) -> Expected:
        expected = Expected(names, condition)
        self._expected = [expected]
        return expected

    async def _follow(self, version: str) -> None:
        """The API server ends a watch now and then."""
        while True:
            query = {"watch": "1", "resourceVersion": version, "allowWatchBookmarks": "true"}
            async with self._session.get(self._path, params=query) as answer:
                if answer.status == HTTPStatus.TOO_MANY_REQUESTS:  # its cache of a new kind is still being filled
                    await asyncio.sleep(1)
                    continue
                answer.raise_for_status()
                async for line in answer.content:
                    event = json.loads(line)
                    if event["type"] == "ERROR":
                        raise RuntimeError(f"the watch has failed: {event['object']}")
                    version = event["object"]["metadata"]["resourceVersion"]
                    if event["type"] != "BOOKMARK":
                        for expected in self._expected:
                            expected.see(event["type"], event["object"])
