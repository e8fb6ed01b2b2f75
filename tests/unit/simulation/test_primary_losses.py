"""Stories of a primary that loses records or offsets, and of failovers on a bad day."""

import pytest

from harness.simulation.simulation import OPERATOR_PRINCIPAL, Simulation, ViolationError
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.standby.clients import SLOW
from harness.simulation.subjects.standby.promotions import REASON
from harness.simulation.subjects.standby.sites import LEDGER
from tests.unit.simulation.standby_seeds import EXTERNAL


@pytest.fixture
def simulation():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        simulation.following.catch_up()
        yield simulation


def read_ledger(site):
    return site.kafka.find_partition(LEDGER, 0).records()


def test_a_failover_has_every_record_after_the_primary_has_lost_its_disks(simulation):
    standby = simulation.sites.standby
    records = read_ledger(standby)
    simulation.losses.lose_and_decide(what="whole and groups", scope="cluster", decision="disaster")
    assert read_ledger(standby)[: len(records)] == records
    assert LEDGER in standby.status["incomplete"]


def test_a_standby_follows_again_when_the_user_accepts_the_loss_of_a_record(simulation):
    topics = simulation.sites.standby.kafka.topics
    copy = topics[LEDGER]
    simulation.losses.lose_and_decide(what="end", is_busy=True, decision="accept")
    assert topics[LEDGER] is not copy


def test_the_checks_notice_a_kept_copy_that_loses_a_group_or_is_deleted(simulation):
    kafka = simulation.sites.standby.kafka
    simulation.losses.lose(what="whole", then=30)
    kafka.acting = OPERATOR_PRINCIPAL
    kafka.delete_group(SLOW)
    assert any(simulation.kept.find_moved_groups())
    kafka.delete_topic(LEDGER)
    with pytest.raises(ViolationError, match="unless a person accepts it"):
        simulation.wait(0)


def test_a_standby_opens_without_a_bucket_new_pods_or_an_approver(simulation):
    standby = simulation.sites.standby
    simulation.emergencies.open_now(
        pods="new pods", no_bucket=True, is_filling=True, restarts=True, approval="earlier break-glass", by_command=True
    )
    assert simulation.sites.primary is standby


def test_a_reused_primary_that_opens_without_the_bucket_is_not_closed_for_its_earlier_switchover(simulation):
    first = simulation.sites.primary
    simulation.promotions.switch_over(sequel="cluster reused")
    simulation.emergencies.open_now(no_bucket=True)
    assert simulation.sites.primary is first
    assert first.allows("Write")


def test_a_standby_that_opens_without_its_workers_asks_to_repeat_revocations(simulation):
    standby = simulation.sites.standby
    simulation.outages.lose(side="standby", part="pods")
    simulation.changes.leak_and_revoke(then=20)
    simulation.outages.lose(side="primary", part="region")
    simulation.promotions.write_request("Failover", heals=False, openNow=f"{standby.status['id']}/{REASON}")
    simulation.promotions.await_end()
    assert "Repeat recent revocations" in str(standby.restore["warnings"])


def test_a_failover_gives_up_a_tail_that_no_pod_can_copy(simulation):
    standby = simulation.sites.standby
    simulation.emergencies.stall_tail()
    assert standby.status["incomplete"] == [LEDGER]
