"""Stories of rehearsals, reverts, restores of Kubernetes and obstacles, and proofs that the general checks notice."""

import pytest

from harness.simulation.simulation import Simulation, ViolationError
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.standby.sites import CUSTOMERS, LEDGER, ORDERS
from tests.unit.simulation.standby_seeds import EXTERNAL


@pytest.fixture
def simulation():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        yield simulation


@pytest.mark.parametrize("afterwards", ["real bucket", "same manifest", "own topics left"])
def test_a_failover_that_was_rehearsed_on_a_copy_of_the_bucket_never_affects_the_primary(simulation, afterwards):
    simulation.visitors.rehearse_on_copy(afterwards=afterwards)
    assert simulation.sites.primary.allows("Write")


def test_a_standby_can_fail_over_after_a_restore_for_staging_while_the_primary_was_down(simulation):
    standby = simulation.sites.standby
    simulation.visitors.restore_for_staging(is_primary_down=True)
    simulation.promotions.fail_over(lost="region")
    assert simulation.sites.primary is standby


def test_a_second_standby_opens_with_its_approvals_and_with_all_archived_records(simulation):
    simulation.visitors.open_second_standby(approvals=1, is_behind=True)
    assert simulation.sites.primary.allows("Write")


def test_a_standby_continues_when_git_reverts_the_removal_of_its_restore_from(simulation):
    simulation.requests.revert_removal_of_restore_from()
    assert not simulation.sites.standby.allows("Write")


def test_a_primary_that_takes_its_archive_back_is_reported_as_open_and_gets_a_new_standby(simulation):
    primary = simulation.sites.primary
    simulation.promotions.switch_over(sequel="archive taken back")
    simulation.following.catch_up()
    assert simulation.sites.primary is primary


def test_two_external_clusters_take_turns_as_the_primary(simulation):
    sites = simulation.sites.list_both()
    for _ in range(2):
        simulation.promotions.switch_over(sequel="cluster reused")
    simulation.following.catch_up()
    assert simulation.sites.list_both() == sites


def test_a_previous_primary_remains_closed_if_it_may_not_take_its_archive_back_after_a_move_back(simulation):
    first, second = simulation.sites.list_both()
    simulation.promotions.switch_over(sequel="cluster reused")
    simulation.promotions.switch_over(sequel="archive taken back")
    assert (simulation.sites.primary is first, second.allows("Write")) == (True, False)


def test_a_switchover_outlasts_restores_of_the_standbys_kubernetes_cluster(simulation):
    standby = simulation.sites.standby
    simulation.following.catch_up()
    simulation.promotions.switch_over(step=4, fault="restore of objects", sequel="restore of etcd on the standby")
    assert simulation.sites.primary is standby


def test_a_backup_from_a_cancelled_switchover_does_not_close_the_primary(simulation):
    simulation.requests.restore_kubernetes(side="primary", with_statuses=True, step=3)
    assert simulation.sites.primary.allows("Write")


def test_a_primary_reopens_at_the_deadline_only_when_it_can_write_to_the_bucket(simulation):
    primary = simulation.sites.primary
    simulation.requests.miss_deadline(step=1, loses_bucket=True)
    assert primary.allows("Write")


def test_an_erasure_in_a_compacted_topic_leaves_the_standby_its_copy(simulation):
    simulation.following.catch_up()
    copy = simulation.sites.standby.kafka.topics[CUSTOMERS]
    simulation.requests.erase_in_compacted_topic()
    assert simulation.changes.hidden
    assert simulation.sites.standby.kafka.topics[CUSTOMERS] is copy


@pytest.mark.parametrize(
    ("act", "arguments", "is_promoted"),
    [
        ("hide_topics", {"mode": "Switchover"}, False),
        ("hide_topics", {"mode": "Failover", "name": LEDGER}, True),
        ("lose_packs", {"mode": "Failover", "cause": "hold"}, True),
        ("move_standby_out_of_residency", {"mode": "Failover"}, False),
        ("let_brokers_report_metrics", {}, True),
        ("lose_leader_on_standby", {"mode": "Failover", "name": ORDERS}, True),
        ("leave_standby_unlisted", {"mode": "Switchover", "is_empty": True}, False),
        ("leave_standby_unlisted", {"mode": "Failover", "is_empty": False}, True),
    ],
    ids=str,
)
def test_a_standby_knows_which_promotion_an_obstacle_leaves_possible(simulation, act, arguments, is_promoted):
    standby = simulation.sites.standby
    getattr(simulation.obstacles, act)(**arguments)
    assert (simulation.sites.primary is standby) == is_promoted


def test_the_checks_notice_a_primary_that_is_closed_unasked(simulation):
    simulation.sites.primary.kafka.add_acl("*", "Write", "Topic", "*", permission="Deny")
    with pytest.raises(ViolationError, match="nobody has asked to promote"):
        simulation.wait(0)


def test_the_checks_notice_a_status_that_denies_that_both_clusters_are_open(simulation):
    simulation.following.catch_up()
    standby = simulation.sites.standby
    standby.stop_operator()
    standby.allows = lambda *_: True
    with pytest.raises(ViolationError, match="reports that it is a standby"):
        simulation.guarantees.await_statuses()
