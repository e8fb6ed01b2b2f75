"""A replay whose worker is killed, as users see it."""

from harness.simulation.history import story


def test_a_killed_worker_is_reported_although_the_replay_has_retries_left():
    with story("pace", 1) as simulation:
        simulation.paces.kill_workers(limit=1, extra_kills=0)

        assert [one for one in simulation.notices if (one.source, one.reason) == ("event", "WorkersFailing")]
