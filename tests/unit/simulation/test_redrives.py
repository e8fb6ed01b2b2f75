"""Redrives that meet."""

from tests.simulation.history import story


def test_a_second_redrive_of_a_groups_dead_letters_waits_for_the_first():
    with story("redrives", 1) as simulation:
        simulation.redrives.redrive_side_by_side(kind="spring", then=60)
        records = simulation.kafka.topics["tasks-spring"].partitions[0].records()
        assert len(records) == 2 * len({record.value for record in records})


def test_group_redrive_sends_what_waits_and_then_nothing():
    with story("redrives", 1) as simulation:
        simulation.redrives.redrive_by_command(kind="spring")
        simulation.redrives.redrive_by_command(kind="spring")
        first, second = (one for one in simulation.notices if one.source == "command")
        assert (first.type, second.type) == ("0", "0")
        assert "no dead letters are waiting" in second.text


def test_invalid_records_follow_a_copy_into_the_partitions_of_their_keys():
    with story("letters", 1) as simulation:
        simulation.routes.move_and_send_on(partitions=7, partitioner="Murmur2")
        assert sum(bool(one.records()) for one in simulation.kafka.topics["customers-1-v2"].partitions[3:]) > 1


def test_group_redrive_names_the_trial_that_took_the_dead_letters():
    with story("letters", 1) as simulation:
        simulation.routes.redrive(kind="Spring", of_origin=None, to="wider", of_target=None, by_group=True)
        (command,) = (one for one in simulation.notices if one.source == "command")
        assert "taken by ReplayJob shop/orders-1, which sent 9 records to orders-1-retry" in command.text
