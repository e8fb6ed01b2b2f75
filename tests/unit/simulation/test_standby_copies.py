"""Stories with both operators about the copies that a standby keeps and deletes."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.standby.sites import CUSTOMERS, ORDERS
from tests.unit.simulation.standby_seeds import EXTERNAL, MANAGED_STANDBY


@pytest.mark.parametrize("seed", [EXTERNAL, MANAGED_STANDBY])
def test_an_erasure_reaches_a_compacted_topic_without_a_refill(seed):
    with Simulation(STANDBY, seed) as simulation:
        simulation.following.catch_up()
        topics = simulation.sites.standby.kafka.topics
        first = topics[CUSTOMERS]
        simulation.changes.erase(name=CUSTOMERS)
        assert simulation.changes.hidden
        simulation.following.catch_up()
        assert topics[CUSTOMERS] is first


def test_the_standby_keeps_a_hidden_topic_and_deletes_a_deleted_one():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        sites = simulation.sites
        primary, standby = sites.primary.kafka, sites.standby.kafka
        first = standby.topics[ORDERS]
        primary.hidden_topics.add(ORDERS)
        simulation.changes.delete_topic(name=CUSTOMERS)
        assert sites.wait_patiently(lambda: CUSTOMERS not in standby.topics)
        simulation.wait(30)
        assert standby.topics[ORDERS] is first
        assert f"no longer includes topic {ORDERS}," in str(sites.standby.status["switchoverBlockers"])
        primary.hidden_topics.clear()
        simulation.following.catch_up()
