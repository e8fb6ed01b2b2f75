"""A standby warns of a worker that Kubernetes is restarting."""

from harness.simulated_engine.world import CLUSTER
from tests.unit.engine.archive.archives import end_pod
from tests.unit.engine.restore.restores import advance, pass_time, story
from tests.unit.engine.standby.standbys import start_standby


@story
async def test_a_failed_worker_is_a_warning_that_leaves_the_standby_ready(world):
    await start_standby(world)
    end_pod(world, *world.kubernetes.peek_all("Job"), 1, {"code": "UNEXPECTED", "error": "a bug"})
    await pass_time(world, 10)

    status = await advance(world, 1, workers=False)

    assert [one for one in status["warnings"] if one.endswith("reported: a bug")]
    assert world.condition(CLUSTER) == ("True", "Following")
