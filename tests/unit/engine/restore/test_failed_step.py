"""A failure of the restore step is reported, and the rest of the cluster's status is still written."""

from unittest.mock import patch

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kubernetes.errors import ApiError
from sluice.journal.restore_record import RestoreRecords
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from tests.unit.engine.restore.restores import (
    advance,
    archive_kafka,
    check_restored,
    lose_everything,
    read_restore,
    story,
)


@story
async def test_a_restore_reports_that_kubernetes_fails_and_continues_later(world):
    def fail_jobs(request):
        if request.key.kind == "Job":
            raise ApiError(500, "InternalError", "the webhook doesn't answer")

    await archive_kafka(world)
    lost = await lose_everything(world)
    world.kubernetes.before_write = fail_jobs
    await advance(world, 3)
    assert world.condition(CLUSTER) == ("False", "InternalError")
    assert "the webhook doesn't answer" in read_restore(world)["message"]
    world.kubernetes.before_write = None
    await advance(world)
    check_restored(world, lost)


@story
async def test_other_objects_wait_although_the_first_step_of_a_restore_fails(world):
    await lose_everything(world)
    with patch.object(RestoreRecords, "read", side_effect=KeyError("a defect")):
        await world.settle(CLUSTER)
    assert world.status(CLUSTER)["clusterId"] == world.kafka.cluster_id
    assert world.condition(CLUSTER) == ("False", "InternalError")
    assert waits_for_restore(world.resource(CLUSTER))


@story
async def test_a_cluster_without_a_restore_remains_ready_if_the_step_fails(world):
    with patch.object(RestoreRecords, "read", side_effect=KeyError("a defect")):
        await world.settle(CLUSTER)
    assert world.condition(CLUSTER) == ("True", "Ready")
    assert "Sluice can't check the state of a restore: KeyError" in world.message(CLUSTER)
    assert not waits_for_restore(world.resource(CLUSTER))
