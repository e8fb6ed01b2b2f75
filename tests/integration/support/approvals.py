"""An API server that asks the operator's webhook about approvals, and people with their own kubeconfigs."""

import asyncio
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.integration.admission import Front
from harness.integration.world import World
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.journal.audit import AuditLog
from sluice.kube.client import Kube


@dataclass
class Place:
    """A world whose API server asks a replica; people have a kubeconfig each."""

    here: World
    front: Front
    kubeconfigs: dict[str, Path]

    def user(self, name: str) -> str:
        """As the API server knows them."""
        return f"system:serviceaccount:{self.here.namespace}:{name}"

    async def apply(self, name: str, source: str, target: str, **metadata: Any) -> Key:
        """A ReplayJob that ``name`` makes."""
        body = {
            "apiVersion": API_VERSION,
            "kind": "ReplayJob",
            "metadata": {"name": "replay", "namespace": self.here.namespace, **metadata},
            "spec": {"clusterRef": {"name": "demo"}, "source": {"topic": source}, "target": {"topic": target}},
        }
        kube = await Kube.connect(kubeconfig=str(self.kubeconfigs[name]))
        try:
            await kube.create(body)
        finally:
            await kube.close()
        return Key("ReplayJob", self.here.namespace, "replay")

    async def annotate(self, name: str, key: Key, **annotations: str) -> dict[str, str]:
        """As ``name`` does it with kubectl; the annotations then."""
        named = {f"sluice.dev/{which.replace('_', '-')}": text for which, text in annotations.items()}
        kube = await Kube.connect(kubeconfig=str(self.kubeconfigs[name]), field_manager="kubectl-annotate")
        try:
            patch = {"metadata": {"annotations": named}}
            written = await kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
            found: dict[str, str] = written["metadata"]["annotations"]
            return found
        finally:
            await kube.close()

    async def sluice(self, name: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        """``kubectl sluice …`` as ``name`` calls it."""
        program = str(Path(sys.executable).parent / "sluice")
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfigs[name])}
        return await asyncio.to_thread(
            subprocess.run,
            [program, *arguments, "--namespace", self.here.namespace],
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )

    async def facts(self) -> list[dict[str, Any]]:
        """What the audit says of jobs in this namespace."""
        found = await AuditLog(self.here.admin, lambda: None).read()
        return [fact for fact in found if fact["job"].startswith(f"{self.here.namespace}/")]
