"""A story of a Streams application that has only just started when its region is lost."""

from harness.simulation.history import story
from harness.simulation.subjects.applications.sites import CHANGELOG, REPARTITION


def test_a_failover_to_the_first_restore_point_of_an_application_reports_its_newer_state():
    with story("applications", 2009561) as simulation:  # this seed ends with a failover after four seconds
        simulation.outages.open_transaction(topic="shop-logs", partitions=2)
        simulation.outages.open_transaction(topic="shop-logs", partitions=2)
        simulation.recoveries.add_standby()
        promoted = simulation.sites.standby
    assert promoted.restore["standby"]["incomplete"] == [REPARTITION, CHANGELOG]
    assert any("newer than the consumer groups' offsets" in warning for warning in promoted.restore["warnings"])
