"""Stories of brokers that are removed from the middle of a pool, and of log levels."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER


@pytest.mark.parametrize(("mistake", "death"), [("typo", 3), ("taken out", None)])
def test_a_chosen_broker_is_removed_and_a_mistake_removes_no_other(mistake, death):
    with story("operations", 1) as simulation:
        simulation.chosen_removals.remove_chosen_broker(brokers=2, mistake=mistake, death=death)
        assert any("removedIds of node pool brokers" in notice.text for notice in simulation.notices)


def test_log_levels_are_set_outlast_a_crash_and_are_removed():
    with story("operations", 1) as simulation:
        simulation.log_levels.debug_for_a_while(levels={"root": "WARN"}, death=None)
        assert any("still delivering spec.logging.levels" in notice.text for notice in simulation.notices)


def test_a_broker_is_removed_from_the_middle_and_levels_change_while_a_zone_is_lost():
    with story("production", 11) as simulation:
        simulation.removed_ids.remove_broker_while_zone_is_lost(position=1, zone="c")
        simulation.log_levels.set_levels(levels={"root": "WARN"})
        assert simulation.get_status(CLUSTER)["removedIds"]
