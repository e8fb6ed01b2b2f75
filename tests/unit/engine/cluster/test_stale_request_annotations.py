"""The requests in the annotations of a restored MessagingCluster count as done."""

import pytest

from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.engine.cluster.stale_request_annotations import record_past_requests
from tests.unit.engine.cluster.clusters import DEMO, list_ready_nodes

REQUESTS = {ROLL_ANNOTATION: "new", REBALANCE_ANNOTATION: "new"}


async def test_only_requests_that_the_status_does_not_know_are_recorded(world):
    world.merge(DEMO, {"metadata": {"annotations": REQUESTS}, "status": {"roll": "old"}})
    status = (await record_past_requests(world.context, world.resource(DEMO))).status
    assert status.manifest() == world.resource(DEMO).status.manifest()
    assert (status.roll, status.rebalance, status.finalize) == ("old", "new", None)


@pytest.mark.parametrize(
    "changes", [{}, {"metadata": {"annotations": REQUESTS}, "status": {"nodes": list_ready_nodes("n", 1)}}]
)
async def test_nothing_is_recorded_without_requests_or_for_a_cluster_that_has_nodes(world, changes):
    world.merge(DEMO, changes)
    assert (await record_past_requests(world.context, world.resource(DEMO))).status.rebalance is None
    assert world.writes == []
