"""Redrives that meet."""

from tests.simulation.history import story


def test_a_second_redrive_of_a_groups_dead_letters_waits_for_the_first():
    with story("redrives", 1) as simulation:
        simulation.redrives.redrive_side_by_side(kind="spring", then=60)
        records = simulation.kafka.topics["tasks-spring"].partitions[0].records()
        assert len(records) == 2 * len({record.value for record in records})
