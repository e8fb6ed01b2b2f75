"""The steps of a promotion that the primary and the approver take."""

import json

from harness.simulated_engine.world import CLUSTER
from sluice.plan.approval.approvers import APPROVED_BY
from tests.unit.engine.archive.archives import put_pod
from tests.unit.engine.restore.restores import advance, read_restore
from tests.unit.engine.standby.standbys import close_primary, promote, read_standby, start_standby


async def reach_closed_primary(world):
    primary = await start_standby(world)
    promote(world)
    await advance(world, 1)
    assert (world.condition(CLUSTER), read_standby(world)["state"]) == (("False", "Promoting"), "SwitchingOver")
    primary.produce("orders", 2, b"last 0", b"last 1")
    primary.commit("billing", {("orders", 2): 1})
    await close_primary(world)
    return primary


def approve(world, user):
    given = json.loads(world.resource(CLUSTER).annotations.get(APPROVED_BY, "[]"))
    given.append({"user": user, "planHash": read_restore(world)["planHash"], "at": "2026-11-24T00:00:00Z"})
    world.merge(CLUSTER, {"metadata": {"annotations": {APPROVED_BY: json.dumps(given)}}})


def keep_pods_from_starting(world):
    """The registry was in the lost region. Tests of this also have to keep `advance` from running the workers."""
    for job in world.kubernetes.peek_all("Job"):
        put_pod(world, job, "Pending", {"waiting": {"reason": "ImagePullBackOff"}})
