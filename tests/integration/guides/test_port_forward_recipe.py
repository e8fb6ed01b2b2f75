"""The guide's port-forwards cover every address that a client is sent to, and each leads to the right broker.

Kubernetes assigns the ports. No kubelet runs here, so the test reads the arguments of the port-forwards instead of
opening them.
"""

import asyncio
import os
import re
import subprocess
import textwrap
from pathlib import Path

import yaml

from harness.integration.world import World
from harness.local_kubernetes.embedded import binaries
from sluice.manifests import labels
from tests.integration.support.clusters import apply_cluster, settle_cluster

GUIDE = Path(__file__).parents[3] / "docs" / "guides" / "connect-clients.md"


def read_recipe() -> tuple[list[dict], str]:
    """The listeners, and the command that starts the port-forwards."""
    section = GUIDE.read_text().partition("### Connect through a port-forward")[2].partition("\n## ")[0]
    listeners, _, command = map(textwrap.dedent, re.findall(r"```\w+\n(.*?)```", section, re.DOTALL))
    return yaml.safe_load(listeners)["listeners"], command


async def test_each_address_of_the_listener_is_forwarded_to_its_broker(world: World, kubeconfig: Path, tmp_path: Path):
    listeners, command = read_recipe()
    await apply_cluster(world, listeners=listeners)
    cluster = await settle_cluster(world)

    printing, replaced = re.subn(r"kubectl -n \S+ port-forward", "echo", command)
    assert replaced == 1
    kubectl = f"{binaries.kubectl()} --cache-dir={tmp_path} -n {world.namespace}"
    printed = await asyncio.to_thread(
        subprocess.check_output,
        ["sh", "-c", printing.replace("kubectl -n sluice-demo", kubectl)],
        env=os.environ | {"KUBECONFIG": str(kubeconfig)},
        text=True,
    )
    services = {f"service/{body['metadata']['name']}": body["spec"] for body in await world.list("Service")}
    forwarded = {}
    for service, ports in map(str.split, printed.splitlines()):
        local, remote = ports.split(":")
        assert int(remote) == services[service]["ports"][0]["port"]
        forwarded[f"127.0.0.1:{local}"] = services[service]["selector"].get(labels.NODE_ID)

    [bootstrap] = [one["bootstrapServers"] for one in cluster["status"]["listeners"] if one["name"] == "laptop"]
    expected = {bootstrap: None}
    for config in await world.list("ConfigMap"):
        properties = config.get("data", {}).get("server.properties", "")
        if address := re.search(r"^advertised.listeners=.*LAPTOP://([^,\n]+)", properties, re.M):
            expected[address[1]] = re.search(r"^node.id=(\d+)", properties, re.M)[1]
    assert len(expected) == 4
    assert forwarded == expected
