"""Run the ``sluice`` command against a test's API server."""

import asyncio
import os
import sys
from pathlib import Path

from harness.integration.world import CLUSTER, World
from sluice.api.objects import Key


async def sluice(kubeconfig: Path, *arguments: str) -> tuple[int, str, str]:
    """Exit code, output and errors of the command."""
    command = (sys.executable, "-m", "harness.integration.sluice_command", *arguments)
    environment = {**os.environ, "KUBECONFIG": str(kubeconfig), "PYTHONPATH": os.pathsep.join(sys.path)}
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*command, env=environment, stdout=pipe, stderr=pipe)
    output, errors = await process.communicate()
    return process.returncode or 0, output.decode(), errors.decode()


async def run_import(here: World, kubeconfig: Path, *options: str) -> tuple[int, str, str]:
    """The command's exit code, output and report, while an operator runs."""
    cluster = Key("MessagingCluster", here.namespace, CLUSTER)
    command = asyncio.create_task(sluice(kubeconfig, "import", CLUSTER, "-n", here.namespace, *options))
    while not command.done():
        await here.reconcile(cluster)
        await asyncio.sleep(0.2)
    return await command
