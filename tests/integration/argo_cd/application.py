"""An Application with automated sync, pruning and self-healing, and the Git repository that it follows."""

import asyncio
import json
import os
from asyncio.subprocess import PIPE
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import yaml

from harness.integration.waiting import eventually
from harness.integration.world import Body, World
from harness.local_kubernetes.embedded.api import Api
from tests.integration.argo_cd.installation import ARGO_VERSION, ArgoCd, path_of

_AUTHOR: Final = ("-c", "user.name=Ann", "-c", "user.email=ann@example.com")


class Application:
    """Tests change Kubernetes through commits, and observe it in the Application's status.

    Objects are identified as ``Kind/name``.
    """

    def __init__(self, world: World, argo_cd: ArgoCd, repository: Path, name: str = "shop") -> None:
        self.argo_cd = argo_cd
        self._name = name
        self._world = world
        self._repository = repository
        self._api = Api(world.kubeconfig)
        self._collection = path_of("applications", argo_cd.namespace)

    async def create(self, *objects: Body) -> None:
        """Create the repository with these objects in its first commit, and then the Application."""
        self._repository.mkdir()
        await self._git("init", "--initial-branch=main")
        await self.commit(*objects)
        metadata = {
            "name": self._name,
            "namespace": self.argo_cd.namespace,
            "finalizers": ["resources-finalizer.argocd.argoproj.io"],
        }
        spec = {
            "project": "default",
            "source": {"repoURL": self._repository.as_uri(), "targetRevision": "main", "path": "."},
            "destination": {"server": self.argo_cd.server, "namespace": self._world.namespace},
            # Retries would hide a sync that succeeds only at the second attempt, and delay a failure by minutes.
            "syncPolicy": {"automated": {"prune": True, "selfHeal": True}, "retry": {"limit": 0}},
        }
        body = {"apiVersion": ARGO_VERSION, "kind": "Application", "metadata": metadata, "spec": spec}
        await asyncio.to_thread(self._api.create, self._collection, body)

    async def commit(self, *objects: Body, remove: Sequence[str] = ()) -> None:
        """Add or replace some objects and remove others, in one commit."""
        for body in objects:
            self._file_of(f"{body['kind']}/{body['metadata']['name']}").write_text(yaml.safe_dump(body))
        for name in remove:
            self._file_of(name).unlink()
        await self._git("add", "--all")
        await self._git("commit", "--message=Change the manifests")

    async def revert(self) -> None:
        """Revert the last commit."""
        await self._git("revert", "--no-edit", "HEAD")

    async def delete(self) -> None:
        """Delete the Application, and wait until Argo CD has deleted its objects."""
        await asyncio.to_thread(self._api.delete, f"{self._collection}/{self._name}")
        await self._wait_until(lambda body: not body, "the Application is deleted")

    async def remove_finalizer(self) -> None:
        """Allow the deletion of an Application whose controller is about to stop."""
        if await self._read():
            patch = {"metadata": {"finalizers": None}}
            await asyncio.to_thread(self._api.patch, f"{self._collection}/{self._name}", patch)

    async def wait_for(self, health: str, sync: str = "Synced") -> Body:
        """The status, once it shows this health and sync status for the last commit, and no sync is running."""
        revision = await self._git("rev-parse", "HEAD")

        def is_shown(body: Body) -> bool:
            status = body.get("status", {})
            compared = status.get("sync", {})
            shown = (compared.get("revision"), compared.get("status"), status.get("health", {}).get("status"))
            return shown == (revision, sync, health) and "operation" not in body

        body = await self._wait_until(is_shown, f"{revision} is {sync} and {health}")
        return dict(body["status"])

    async def wait_for_object(self, name: str, health: str, words: str) -> Body:
        """The status, once it shows this health for an object, with a message that contains ``words``."""

        def is_shown(body: Body) -> bool:
            shown = _index_health(body.get("status", {})).get(name, {})
            return shown.get("status") == health and words in shown.get("message", "")

        body = await self._wait_until(is_shown, f"{name} is {health} with {words!r}")
        return dict(body["status"])

    async def wait_for_failed_sync(self) -> str:
        """Argo CD's message, once the sync of the last commit has failed."""
        revision = await self._git("rev-parse", "HEAD")

        def has_failed(body: Body) -> bool:
            state = body.get("status", {}).get("operationState", {})
            return state.get("phase") == "Failed" and state["syncResult"]["revision"] == revision

        body = await self._wait_until(has_failed, f"the sync of {revision} has failed")
        return str(body["status"]["operationState"]["message"])

    async def _wait_until(self, condition: Callable[[Body], bool], what: str) -> Body:
        body: Body = {}

        async def is_met() -> bool:
            nonlocal body
            self.argo_cd.check()
            body = await self._read()
            return condition(body)

        await eventually(is_met, lambda: f"{what}: {json.dumps(body.get('status'), indent=1)}", pause=0.5)
        return body

    async def _read(self) -> Body:
        """The Application, or an empty body if it doesn't exist."""
        listed = await asyncio.to_thread(self._api.get, self._collection)
        return next((dict(body) for body in listed["items"] if body["metadata"]["name"] == self._name), {})

    def _file_of(self, name: str) -> Path:
        return self._repository / f"{name.replace('/', '-')}.yaml"

    async def _git(self, *arguments: str) -> str:
        # Without the developer's own configuration, which may sign commits or run hooks.
        environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
        process = await asyncio.create_subprocess_exec(
            "git", *_AUTHOR, *arguments, cwd=self._repository, env=environment, stdout=PIPE, stderr=PIPE
        )
        output, errors = await process.communicate()
        assert process.returncode == 0, (output + errors).decode()
        return output.decode().strip()


def list_health(status: Body) -> dict[str, str]:
    """The health of each object in an Application's status. Argo CD shows none for a kind without a health check."""
    return {name: health["status"] for name, health in _index_health(status).items()}


def _index_health(status: Body) -> dict[str, Body]:
    resources = status.get("resources", [])
    return {f"{one['kind']}/{one['name']}": one["health"] for one in resources if "health" in one}
