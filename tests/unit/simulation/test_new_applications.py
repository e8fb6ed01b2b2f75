"""Stories of a Streams application that has only just started when its region is lost."""

from harness.simulation.history import story
from harness.simulation.subjects.applications.sites import CHANGELOG, PRICER, REPARTITION


def fail_over(seconds):
    """The result of a failover that comes ``seconds`` later than the earliest. The story's checks count each input."""
    with story("applications", 2009561) as simulation:  # this seed ends with a failover after four seconds
        simulation.outages.open_transaction(topic="shop-logs", partitions=2)
        simulation.outages.open_transaction(topic="shop-logs", partitions=2)
        simulation.recoveries.add_standby()
        if seconds:
            simulation.wait(seconds)
        promoted = simulation.sites.standby
    return promoted.restore


def test_a_failover_to_the_first_restore_point_of_an_application_reports_its_newer_state():
    result = fail_over(seconds=4)

    # The repartition topic isn't ahead in every run. If it is, the story's comparison requires it in the list.
    assert result["standby"]["incomplete"] in ([CHANGELOG], [REPARTITION, CHANGELOG])
    assert any("newer than the consumer groups' offsets" in warning for warning in result["warnings"])


def test_the_printed_replays_leave_out_the_state_of_an_application_that_started_after_the_restore_point():
    result = fail_over(seconds=0)

    [in_restore_point] = [step["names"] for step in result["applications"] if step["type"] == "KafkaStreams"]
    assert in_restore_point == [PRICER]
