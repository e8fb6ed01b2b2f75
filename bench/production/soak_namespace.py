"""A Kubernetes client with retries for the soak test's namespace. It avoids kubectl, which uses too much CPU."""

import asyncio
import base64
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from harness.scenarios import objects
from harness.scenarios.kubectl import Body, condition, is_ready, summary
from harness.waiting import PATIENCE
from sluice.api.objects import KINDS
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError

POLL_SECONDS: Final = 2.0


async def retry[T](request: Callable[[], Awaitable[T]]) -> T:
    """Repeat a request for up to `PATIENCE`, as a pipeline does: on a busy machine, a webhook may time out."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return await request()
        except KubeError as error:
            if time.monotonic() > deadline or (error.is_refusal and "failed calling webhook" not in str(error)):
                raise
        await asyncio.sleep(POLL_SECONDS)


class SoakNamespace:
    """Reads and writes the objects of one namespace. Waits raise TimeoutError with the object's conditions."""

    def __init__(self, kube: Kube, name: str) -> None:
        self.kube, self.name = kube, name

    async def apply(self, *bodies: Body) -> None:
        """Create or replace these objects."""
        for body in bodies:
            placed = {**body, "metadata": {**body["metadata"], "namespace": self.name}}
            await retry(lambda placed=placed: self.kube.apply(placed))  # type: ignore[misc]

    async def put_secret(self, name: str, texts: Mapping[str, str], type_: str = "Opaque") -> None:
        """Give a Secret exactly these keys."""
        data = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
        await self.apply(
            {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "type": type_, "data": data}
        )

    async def get(self, kind: str, name: str) -> Body | None:
        """The object, if it exists."""
        return await retry(lambda: self.kube.get(_version_of(kind), kind, self.name, name))

    async def list(self, kind: str) -> list[Body]:
        """All objects of a kind."""
        return await retry(lambda: self.kube.list(_version_of(kind), kind, self.name))

    async def patch(self, kind: str, name: str, patch: Mapping[str, Any]) -> None:
        """Change an object by a merge patch."""
        await retry(lambda: self.kube.patch(_version_of(kind), kind, self.name, name, patch))

    async def touch(self, kind: str, name: str) -> None:
        """Have an object reconciled now. By itself, the operator would read some Secrets less than 50 times an hour."""
        await self.patch(kind, name, {"metadata": {"annotations": {"example.com/changed": secrets.token_hex(4)}}})

    async def delete(self, kind: str, name: str) -> None:
        """Delete an object, and wait until it is gone."""
        await retry(lambda: self.kube.delete(_version_of(kind), kind, self.name, name))
        await self.wait(kind, name, lambda body: not body, "is gone")

    async def wait(
        self, kind: str, name: str, wanted: Callable[[Body], object], what: str, *, seconds: float = PATIENCE
    ) -> Body:
        """Wait until the object is as wanted. One that doesn't exist is empty."""
        deadline = time.monotonic() + seconds
        while not wanted((body := await self.get(kind, name)) or {}):
            if time.monotonic() > deadline:
                raise TimeoutError(f"waited {seconds:g} s until {kind} {name} {what}: {summary(body)}")
            await asyncio.sleep(POLL_SECONDS)
        return body or {}

    async def wait_ready(self, kind: str, name: str) -> Body:
        """Wait until the object is ready with its present spec."""
        return await self.wait(kind, name, lambda body: body and is_ready(body), "is ready")

    async def wait_for_reason(self, kind: str, name: str, reason: str, type_: str = "Ready") -> Body:
        """Wait until a condition has this reason."""
        return await self.wait(kind, name, lambda body: condition(body, type_).get("reason") == reason, f"is {reason}")


def status_of(body: Body) -> Body:
    """An object's status; empty if it has none yet."""
    return body.get("status") or {}


def _version_of(kind: str) -> str:
    return objects.API if kind in KINDS else "v1"
