"""Another tool resets the settings by which a hold, a deletion window or an Erasure works."""

import pytest

from harness.simulation.history import story


@pytest.mark.parametrize(("has_object", "death"), [(False, 1), (True, 2)])
def test_a_hold_that_another_tool_undoes_is_broken_until_a_new_one_replaces_it(has_object, death):
    with story("retention", 1) as simulation:
        simulation.other_tool.undo_hold(config="compacted", has_object=has_object, holds=2, passes=1, death=death)


def test_a_hold_that_a_backup_brings_back_is_broken_only_by_the_other_tool():
    with story("retention", 5) as simulation:
        simulation.other_tool.undo_hold_from_backup(config="an hour", statuses=True, death=None)


def test_a_hold_is_not_ready_while_strimzi_manages_its_topic():
    with story("retention", 1) as simulation:
        simulation.other_tool.hold_strimzis_topic(config="an hour", death=2)


def test_a_restore_from_a_window_that_another_tool_has_undone_says_that_records_may_be_lost():
    with story("retention", 1) as simulation:
        simulation.other_tool.undo_window(config="an hour", after=5, death=1)


def test_another_tool_only_delays_an_erasure():
    with story("erasures", 1) as simulation:
        simulation.other_tool.undo_erasure(after=3, death=None)
