"""Stories of upgrades and restarts that take long, or meet nodes that are away. Each episode checks its own outcome."""

import pytest

from harness.simulation.history import story


@pytest.mark.parametrize("cause", ["rollback", "certificates"])
def test_restarts_stop_at_the_second_broker_whose_new_pod_cannot_start(cause):
    with story("operations", 1) as simulation:
        simulation.failovers.restart_without_machines(cause=cause)
        sets = simulation.kubernetes.peek_all("StatefulSet")
        assert not any("sluice.dev/restarting" in one["metadata"]["annotations"] for one in sets)


def test_a_release_is_completed_though_its_canary_crashes_once_between_two_windows():
    with story("operations", 1) as simulation:
        simulation.upgrades.install_release(zone="Asia/Tokyo", crashes=True)
        assert simulation.cluster.read_upgrade()["phase"] == "Complete"


def test_a_failing_canary_is_rolled_back_while_a_replaced_broker_is_away():
    with story("operations", 1) as simulation:
        simulation.failovers.fail_upgrade_without_broker(after_upgrade=False)
        assert "were busy 99 %" in simulation.cluster.read_upgrade()["evidence"][0]


def test_a_rollback_takes_a_node_on_a_dead_machine_no_further_back_than_the_last_complete_upgrade():
    with story("operations", 1) as simulation:
        simulation.failovers.fail_upgrade_without_broker(after_upgrade=True)
        assert simulation.cluster.read_upgrade()["phase"] == "Reverted"


def test_a_cluster_that_was_pruned_while_the_operator_was_away_for_days_keeps_its_volumes():
    with story("operations", 1) as simulation:
        simulation.data_loss.delete_cluster(policy="Delete")
        assert any(notice.reason == "VolumesKept" for notice in simulation.notices)
