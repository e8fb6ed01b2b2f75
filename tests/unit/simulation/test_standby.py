"""Stories of a standby with two operators, and proofs that the theme's checks notice a standby that is wrong."""

import pytest

from harness.simulation.simulation import Simulation, ViolationError
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.standby.clients import SLOW
from harness.simulation.subjects.standby.comparison import ClusterComparison
from harness.simulation.subjects.standby.sites import CUSTOMERS, LEDGER, ORDERS
from sluice.manifests.names import OFFSET_MAP_TOPIC
from tests.unit.simulation.standby_seeds import EXTERNAL, MANAGED_STANDBY, UNCLOSABLE_PRIMARY

SMALL_OFFSET_MAP = 16


def test_a_switchover_to_a_managed_cluster_survives_the_death_of_the_closing_operator():
    with Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        simulation.promotions.switch_over(step=4, side="primary", fault="kill operator", twist="super user")
        assert simulation.sites.primary.kind == "managed"


def test_a_primary_that_allows_everyone_is_switched_over_only_after_its_clients_have_stopped():
    with Simulation(STANDBY, UNCLOSABLE_PRIMARY) as simulation:
        assert simulation.sites.primary.kind == "unclosable"
        simulation.promotions.switch_over()


def test_records_that_a_primary_without_its_bucket_has_accepted_are_reported_and_copied_after_a_failover():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.promotions.fail_over(lost="bucket")
        assert simulation.sites.primary.status["previousPrimary"]["stranded"]


def test_held_records_that_the_standby_has_compacted_without_its_operator_return():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        simulation.outages.lose(side="standby", part="operator")
        simulation.changes.hold(name=CUSTOMERS, then=15)
        assert any(partition.list_missing() for partition in ClusterComparison(simulation).partitions)
        simulation.following.catch_up()


def test_a_standby_that_the_archives_expiry_has_overtaken_is_filled_again():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        first = simulation.sites.standby.kafka.topics[ORDERS]
        simulation.outages.lose(side="standby", part="bucket")
        simulation.changes.pass_days(days=8)
        simulation.following.catch_up()
        assert simulation.sites.standby.kafka.topics[ORDERS] is not first


def test_the_offset_map_stops_growing_although_some_topics_never_lose_their_first_record():
    with Simulation(STANDBY, SMALL_OFFSET_MAP) as simulation:
        simulation.following.catch_up()
        sites, sizes = simulation.sites, []
        for _ in range(12):
            for _ in range(3):
                for log in sites.primary.kafka.topics[ORDERS].partitions:
                    simulation.clients.write(log, [("customer", "a value")])
                simulation.wait(10)
            simulation.changes.delete_records(name=ORDERS, part=1, then=10)
            sizes.append(sum(log.size for log in sites.standby.kafka.topics[OFFSET_MAP_TOPIC].partitions))
            simulation.skip(3600, looks=1)
        assert max(sizes[6:]) < 1.3 * max(sizes[:6]), sizes
        simulation.promotions.switch_over()


def test_lost_records_return_although_a_killed_worker_has_reused_their_offsets():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        first = simulation.sites.standby.kafka.topics[LEDGER]
        simulation.outages.lose(side="standby", part="operator")
        simulation.damage.cause(accident="lost records and workers", is_busy=True, then=40)
        assert first.partitions[0].aborted
        simulation.following.catch_up()
        assert simulation.sites.standby.kafka.topics[LEDGER] is not first


@pytest.mark.parametrize("accident", ["lost records", "added partition"])
def test_a_failover_lists_a_topic_that_was_damaged_on_the_standby(accident):
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        simulation.promotions.fail_over(lost="region", accident=accident)
        assert simulation.sites.primary.status["incomplete"] == [LEDGER]


def test_records_at_offsets_that_a_primary_reuses_after_a_power_cut_are_stranded():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        simulation.promotions.fail_over(lost="region", is_power_cut=True)


def test_a_primary_ignores_the_request_of_a_standby_that_is_gone():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.promotions.leave_stale_request()


def test_a_revoked_password_stays_revoked_although_its_user_is_reconciled_while_the_standby_follows_the_revocation():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        simulation.changes.leak_and_revoke(is_concurrent=True)
        [leaked] = simulation.changes.revoked
        standby = simulation.sites.standby
        assert not standby.kafka.accepts(leaked.login, leaked.password)
        new = standby.read_credentials(leaked.user)
        assert standby.kafka.accepts(new.login, new.password)


def test_the_checks_notice_a_wrong_offset_a_missing_record_and_a_duplicate():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        kafka = simulation.sites.standby.kafka
        log = kafka.find_partition(LEDGER, 0)
        [ledger] = [one for one in ClusterComparison(simulation).partitions if one.place == log.place]
        first = log.records()[0]

        kafka.commit(SLOW, {log.place: log.end})
        assert any(ledger.find_wrong_offsets(simulation.now))
        kafka.delete_records(*log.place, first.offset + 1)
        assert len(ledger.list_missing()) == 1
        kafka.produce(*log.place, (first.key, first.value, first.headers, first.timestamp))
        with pytest.raises(ViolationError, match="once and in order"):
            simulation.wait(0)
