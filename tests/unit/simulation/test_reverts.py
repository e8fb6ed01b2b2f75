"""Stories of requests whose obstacle goes days later. Each act checks its own outcome."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.themes import THEMES


@pytest.fixture
def simulation():
    with Simulation(THEMES["reverts"], 1) as running:
        yield running


@pytest.mark.parametrize("obstacle", ["members", "kafka", "operator"])
def test_a_group_whose_pruning_was_reverted_keeps_its_offsets_at_the_next_deployment(simulation, obstacle):
    simulation.reverts.prune_group(obstacle=obstacle, later="5d")


def test_a_pruned_group_is_deleted_if_its_consumers_stop_a_minute_later(simulation):
    simulation.reverts.prune_group(obstacle="members", later="1m")


@pytest.mark.parametrize("obstacle", ["hold", "kafka", "operator"])
def test_a_pruned_topic_that_is_still_written_to_outlives_the_obstacle(simulation, obstacle):
    simulation.reverts.prune_topic(obstacle=obstacle, later="5d", is_used=True)


def test_a_pruned_topic_that_nobody_writes_to_is_deleted_after_its_hold(simulation):
    simulation.reverts.prune_topic(obstacle="hold", later="5d", is_used=False)


def test_a_pruned_user_loses_its_access_however_late_kafka_returns(simulation):
    simulation.reverts.prune_user(obstacle="kafka", later="5d")


@pytest.mark.parametrize("obstacle", ["members", "read-only", "kafka", "operator"])
def test_a_rewind_that_was_left_in_git_skips_no_records_days_later(simulation, obstacle):
    simulation.reverts.leave_rewind_in_git(obstacle=obstacle, later="5d", ttl=600)


def test_a_completed_rewind_that_is_healed_after_its_ttl_moves_nothing(simulation):
    simulation.reverts.heal_finished_rewind(later="2h", ttl=10)


def test_a_restored_topic_is_not_pruned_by_a_tool_that_tracks_by_label(simulation):
    simulation.reverts.restore_pruned_topic(label="app.kubernetes.io/instance")
