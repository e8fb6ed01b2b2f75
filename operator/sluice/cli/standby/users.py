"""Waits for the ACLs of a promoted cluster's Users, because some producers don't recover from starting too early."""

import asyncio
import time
from collections.abc import Mapping
from typing import Any, Final

from sluice.api.objects import Cluster, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.cli.kubernetes import describe_cli_error, list_cluster_users
from sluice.cli.printing import print_note
from sluice.cli.progress import ProgressBar
from sluice.cli.standby import objects
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.text import name_items

LONGEST_WAIT_SECONDS: Final = 60.0
_ADVICE: Final = "Start each client when its User is Ready"


async def wait_for_users(kube: Kube, cluster: Cluster, seconds: float) -> None:
    """Print whether the Users have their ACLs. The promotion has finished, so nothing here ends the command."""
    deadline = time.monotonic() + min(seconds, LONGEST_WAIT_SECONDS)
    try:
        with ProgressBar() as bar:
            while True:
                users, is_partial = await list_cluster_users(kube, cluster)
                waiting = sorted(f"{key.namespace}/{key.name}" for key in map(key_of, filter(_is_waiting, users)))
                if not waiting or time.monotonic() >= deadline:
                    break
                bar.show(None, "waiting for the Users' ACLs")
                await asyncio.sleep(objects.POLL_SECONDS)
    except KubeError as error:
        why = "you don't have permission" if isinstance(error, ForbiddenError) else describe_cli_error(error)
        print_note(f"{_ADVICE}, because the Users get their ACLs just after the promotion. Can't list Users: {why}")
        return
    if waiting:
        print_note(f"warning: {name_items('User', waiting, 'are')} not ready, and may have no ACLs yet. {_ADVICE}")
    elif users:
        print_note(f"the Users{f' in namespace {cluster.namespace}' if is_partial else ''} have their ACLs")
    if is_partial:
        print_note(f"you don't have permission to list the Users of other namespaces. {_ADVICE}")


def _is_waiting(user: Mapping[str, Any]) -> bool:
    """A User of a standby is ready too, but with the reason ``Standby``."""
    ready = ready_condition(user)
    return ready.get("status") != "True" or ready.get("reason") == Reason.STANDBY
