"""``sluice let-go``: removes Sluice's finalizers from the objects of namespaces that no operator watches any more."""

import asyncio
from collections.abc import Sequence

import typer

from sluice.cli.kubernetes import open_kubernetes
from sluice.kube.remove_finalizers import remove_finalizers


def run_remove_finalizers(namespaces: Sequence[str], context: str | None) -> int:
    """Remove Sluice's finalizers from all objects in these namespaces, and print how many objects had one."""
    return asyncio.run(_run(namespaces, context))


async def _run(namespaces: Sequence[str], context: str | None) -> int:
    async with open_kubernetes(context) as kube:
        for namespace in namespaces:
            count = await remove_finalizers(kube, (namespace,))
            typer.echo(f"{namespace}: finalizers removed from {count} object{'' if count == 1 else 's'}")
    return 0
