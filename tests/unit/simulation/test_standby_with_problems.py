"""Stories of a standby that has a problem with one of its objects, which delays only what depends on that object."""

from contextlib import contextmanager
from unittest.mock import patch

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.standby.following import Following
from tests.unit.simulation.refusals import read_message, refuse
from tests.unit.simulation.standby_seeds import MANAGED_STANDBY

POLICY = "NetworkPolicy"
ONLY_SHOP = {"networkPolicy": {"clientPeers": [{"podSelector": {"matchLabels": {"app": "shop"}}}]}}


@contextmanager
def before_first_copy():
    """The standby's nodes were created, but Kafka doesn't answer yet."""
    with patch.object(Following, "begin"), Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        sites = simulation.sites
        simulation.clients.end_transaction()
        sites.await_ready(sites.primary, ARCHIVE)
        sites.add_standby()
        sites.standby.kafka.unreachable = True
        simulation.wait(10)
        assert sites.standby.restore["phase"] == "Pending"
        yield simulation


def hold(region, kind, name):
    """Delete an object that has a finalizer. Returns a function that removes the finalizer."""
    key = (kind, CLUSTER.namespace, name)
    region.kubernetes.merge(*key, {"metadata": {"finalizers": ["example.com/protection"]}})
    region.kubernetes.delete(*key)
    return lambda: region.kubernetes.merge(*key, {"metadata": {"finalizers": None}})


def lose(region, kind, name):
    """Delete an object that Sluice may not create again. Returns a function that allows it."""
    allow = refuse(region, kind, name)
    region.kubernetes.delete(kind, CLUSTER.namespace, name)
    return allow


def lose_policy(region):
    [policy] = region.kubernetes.peek_all(POLICY, CLUSTER.namespace)
    return lose(region, POLICY, policy["metadata"]["name"])


def refuse_policy_change(region):
    allow = refuse(region, POLICY)
    assert region.edit(CLUSTER, ONLY_SHOP)
    return allow


def hold_service(region):
    return hold(region, "Service", "demo-tls-0")


def lose_service(region):
    return lose(region, "Service", "demo-tls-0")


def lose_other_service(region):
    return lose(region, "Service", "demo-scram-0")


def lose_ca_certificate(region):
    return lose(region, "Secret", "demo-ca-cert")


def refuse_new_broker(region):
    allow = refuse(region, "PersistentVolumeClaim")
    [pool] = region.get(CLUSTER)["spec"]["nodePools"]
    more = pool | {"name": "more", "roles": ["broker"], "replicas": 1}
    assert region.edit(CLUSTER, {"nodePools": [pool, more]})
    return allow


def refuse_new_certificates(region):
    allow = refuse(region, "Secret", "demo-nodes-0-listeners")
    assert region.annotate(CLUSTER, {"sluice.dev/rotate-certificates": "1"})
    return allow


def is_following(site):
    return site.status.get("state") == "Following"


@pytest.mark.parametrize("cause", [lose_policy, hold_service, lose_other_service])
def test_the_first_copy_does_not_wait_for_an_object_that_workers_can_do_without(cause):
    with before_first_copy() as simulation:
        standby = simulation.sites.standby
        cause(standby.region)
        standby.heal()
        assert simulation.sites.wait_until(lambda: is_following(standby), 100), standby.describe()
        assert not standby.region.is_ready(CLUSTER)


@pytest.mark.parametrize("cause", [lose_service, refuse_new_broker])
def test_the_first_copy_waits_for_all_brokers_and_for_the_services_of_its_workers(cause):
    with before_first_copy() as simulation:
        standby = simulation.sites.standby
        mend = cause(standby.region)
        standby.heal()
        assert not simulation.sites.wait_until(standby.list_topics, 30)
        assert "exceeded quota" in read_message(standby.region)
        mend()
        assert simulation.sites.wait_until(lambda: is_following(standby), 100), standby.describe()


@pytest.mark.parametrize(
    ("command", "cause"), [("switchover", lose_policy), ("failover", lose_policy), ("failover", lose_other_service)]
)
def test_a_promotion_and_its_command_succeed_despite_a_problem_that_they_do_not_depend_on(command, cause):
    with Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        simulation.following.catch_up()
        sites = simulation.sites
        region = sites.standby.region
        cause(region)
        assert sites.wait_until(lambda: "exceeded quota" in read_message(region), 30)
        result = simulation.promotions.run_command(command)
        assert result.exit_code == 0, result.output
        assert sites.wait_until(lambda: sites.standby.allows("Write"), 30), sites.describe()
        assert "exceeded quota" in read_message(region)


@pytest.mark.parametrize(
    ("cause", "words"),
    [
        (hold_service, "Service demo-tls-0 is missing, out of date or being deleted"),
        (lose_other_service, "Service demo-scram-0 is missing"),
        (refuse_policy_change, "NetworkPolicy demo"),
        (lose_ca_certificate, "Secret demo-ca-cert"),
        (refuse_new_broker, "is unavailable"),
        (refuse_new_certificates, "Secret demo-nodes-0-listeners is out of date"),
    ],
)
def test_the_primary_remains_open_while_the_standby_lacks_something_that_clients_need(cause, words):
    with Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        simulation.following.catch_up()
        sites = simulation.sites
        mend = cause(sites.standby.region)
        simulation.wait(5)
        simulation.promotions.write_request("Switchover")
        assert not sites.wait_until(lambda: not sites.primary.allows("Write"), 20)
        assert words in sites.standby.restore["message"]
        mend()
        assert sites.wait_until(lambda: sites.standby.allows("Write"), 150), sites.describe()


def test_a_switchover_is_refused_while_the_standbys_volume_is_being_deleted():
    with Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        simulation.following.catch_up()
        sites = simulation.sites
        region = sites.standby.region
        hold(region, "PersistentVolumeClaim", "data-demo-nodes-0")
        assert sites.wait_until(lambda: not region.is_ready(CLUSTER), 30)
        result = simulation.promotions.run_command("switchover")
        assert result.exit_code == 1, result.output
        assert "demo-nodes-0 wouldn't come back from a restart" in result.output
        assert sites.primary.allows("Write")


def test_the_command_reports_a_cancellation_by_the_primary_although_the_standby_has_another_problem():
    with Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        simulation.following.catch_up()
        sites = simulation.sites
        lose_policy(sites.standby.region)
        simulation.promotions.write_request("Switchover")
        assert sites.wait_until(lambda: not sites.primary.allows("Write"), 60)
        simulation.promotions.cancel_on_primary()
        assert sites.wait_until(lambda: "switchover was cancelled" in sites.standby.restore["message"], 60)
        result = simulation.promotions.run_command("switchover")
        assert result.exit_code == 1, result.output
        assert "the switchover was cancelled" in result.output
