"""The doctor's check of the webhook, on a real API server with the chart's webhooks and a replica behind them."""

import asyncio
import json
import os
import sys
from pathlib import Path

from harness.chart.helm import Helm
from harness.integration.admission import admission, people
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.local_kubernetes.embedded import binaries
from sluice.api.base import API_VERSION


async def test_the_doctor_distinguishes_an_unreachable_webhook_from_a_working_one(world: World, tmp_path: Path) -> None:
    kube, kubeconfig, namespace = world.as_user, world.kubeconfig, world.namespace
    meta = {"name": "kafka", "namespace": namespace, "annotations": {"sluice.dev/paused": "true"}}
    spec = {"external": {"bootstrapServers": ["127.0.0.1:9"]}}
    await kube.create({"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": meta, "spec": spec})
    chart = await asyncio.to_thread(Helm(binaries.helm(), tmp_path).render)
    viewer = people(kubeconfig, namespace, chart, {"viewer": ["sluice-view"]}, tmp_path)["viewer"]

    async def ask_doctor(config: Path = kubeconfig) -> list[tuple[str, str]]:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "harness.integration.sluice_command"),
            *("doctor", "kafka", "-n", namespace, "-o", "json"),
            env=os.environ | {"KUBECONFIG": str(config)},
            stdout=asyncio.subprocess.PIPE,
        )
        findings = json.loads((await process.communicate())[0])["findings"]
        return [(one["gravity"], one["reason"]) for one in findings if "operator's webhook" in one["what"]]

    with running_replica(kubeconfig, namespace, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        async with admission(kube, namespace, replica, chart, tmp_path) as front:
            await front.close()
            assert await eventually(ask_doctor, "the API server knows the webhook") == [("error", "WebhookUnreachable")]
            assert await ask_doctor(viewer) == [("note", "NotLookedAt")]
            await front.open()
            assert await ask_doctor() == []
    assert await kube.list(API_VERSION, "Topic", namespace) == []
