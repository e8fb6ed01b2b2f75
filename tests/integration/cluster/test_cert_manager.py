"""cert-manager's own controllers issue and renew a real broker's certificates. They take minutes to build."""

import asyncio
import json
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import pytest

from harness.go_programs.go_program import go_program
from harness.integration.world import World, open_world
from harness.local_kubernetes.embedded import control_plane
from harness.local_kubernetes.embedded.binaries import go, kubectl
from harness.processes.lifecycle import Process
from harness.tls.certificates import issuer_among
from harness.tls.company_pki import authority
from harness.waiting import PATIENCE
from sluice.kube.pki import certificates_in
from sluice.manifests.cert_manager import API_VERSION, KIND
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)
from tests.integration.support.company_broker import (
    HOST,
    ONE_NODE,
    company_broker,
    listeners,
    provide,
    reconcile_until,
    values,
)

SOURCES: Final = Path(__file__).parents[1] / "cert_manager"
ROOT: Final = authority("Company root")
ISSUER: Final = {"issuerRef": {"name": "company"}}


def run(*command: object, text: str | None = None) -> str:
    return subprocess.run(
        list(map(str, command)), cwd=SOURCES, input=text, capture_output=True, text=True, check=True
    ).stdout


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    """On an API server of its own, with cert-manager and an Issuer whose Secret is missing."""
    program = go_program(SOURCES)
    module = run(go(), "list", "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager").strip()
    (tmp_path / "control-plane").mkdir()
    with control_plane.start(tmp_path / "control-plane") as running:
        command = (kubectl(), "--kubeconfig", running.kubeconfig)
        run(*command, "create", "-f", f"{module}/deploy/crds")
        async with open_world(running.kubeconfig) as made:
            issuer = {"apiVersion": API_VERSION, "kind": "Issuer", "metadata": {"name": "company"}}
            run(
                *command,
                "-n",
                made.namespace,
                "create",
                "-f",
                "-",
                text=json.dumps(issuer | {"spec": {"ca": {"secretName": "ca"}}}),
            )
            process = Process([str(program)], tmp_path / "cert-manager.log", {"KUBECONFIG": str(running.kubeconfig)})
            try:
                yield made
            finally:
                process.kill()


async def test_a_broker_presents_the_certificates_that_cert_manager_issues_and_renews(
    world: World, tmp_path: Path
) -> None:
    await provide(world, "demo-scram-issued", {"owner": "somebody else"})
    keys = {"ca": ISSUER, "clientsCa": ISSUER, "caOverlap": "10s"}
    await apply_cluster(world, **ONE_NODE, keys=keys, listeners=listeners(ISSUER | {"duration": "1h"}))

    async def says_that_the_issuer_is_not_ready() -> bool:
        world.index.put(await world.body(world.cluster))
        with pytest.raises(Exception, match="Until then, Sluice creates no nodes") as raised:
            await reconcile_cluster(world)
        await asyncio.sleep(0.2)
        return "is waiting for Issuer company (Referenced issuer does not have a Ready" in str(raised.value)

    async with asyncio.timeout(PATIENCE):
        while not await says_that_the_issuer_is_not_ready():
            pass
        await provide(world, "ca", authority("Company issuing", ROOT, days=1000).files())
        for name in ("listeners-ca", "clients-ca"):
            while not (await values(world, f"demo-{name}-issued")).get("tls.crt"):  # noqa: ASYNC110 - nothing tells
                await asyncio.sleep(0.2)

    async with company_broker(world, tmp_path) as broker:
        pods, inside = world.nodes.revisions(), f"demo-scram-0.{world.namespace}.svc"

        async def issued(name: str) -> str:
            return certificates_in((await values(world, f"demo-{name}-issued"))["tls.crt"])[0]

        async def renew(name: str, before: str) -> None:
            """Have cert-manager's timer come after a few seconds, once."""
            previous = await issued(name)
            await world.as_user.patch(
                API_VERSION, KIND, world.namespace, f"demo-{name}-issued", {"spec": {"renewBefore": before}}
            )

            async def renewed() -> bool:
                return await issued(name) != previous

            await reconcile_until(world, renewed)
            await world.as_user.patch(
                API_VERSION, KIND, world.namespace, f"demo-{name}-issued", {"spec": {"renewBefore": None}}
            )

        async def is_up_to_date() -> bool:
            if await broker.presented("TLS", HOST, ROOT.pem) != await issued("tls"):
                return False
            own = await broker.presented("SCRAM", inside, ROOT.pem)
            return own is not None and issuer_among(own, await issued("listeners-ca")) is not None

        assert await is_up_to_date()
        for name, before in (("tls", "59m50s"), ("listeners-ca", "8759h59m50s")):
            await renew(name, before)
            await reconcile_until(world, is_up_to_date)
        await settle_cluster(world)
        certificate = await world.as_user.get(API_VERSION, KIND, world.namespace, "demo-tls-issued")
        assert certificate is not None
        assert (certificate["spec"]["dnsNames"], world.nodes.revisions()) == ([HOST], pods)

        tls, scram = listeners(None)
        await apply_cluster(world, **ONE_NODE, keys=keys, listeners=[tls, scram | {"certificate": ISSUER}])
        await reconcile_cluster(world)
        assert "Secret demo-scram-issued already exists" in (await ready_condition(world))["message"]
        assert await values(world, "demo-scram-issued") == {"owner": "somebody else"}
        left = {body["metadata"]["name"] for body in await world.list(KIND, API_VERSION)}
        assert left == {"demo-listeners-ca-issued", "demo-clients-ca-issued"}
        assert await values(world, "demo-tls-issued") == {}
