"""Clusters that are shared without entries in ``spec.tenants``, and teams that read each other's topics."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster, share_without_tenants
from harness.simulation.subjects.own_cluster import OwnCluster
from sluice.api.objects import Key
from sluice.manifests import names

APP = Key("User", "shop", "shop.app")


def add_user(simulation, *acls):
    simulation.apply(*APP, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": list(acls)})
    simulation.wait(5)


def allow_reading(resource, name):
    return {"resource": resource, "name": name, "operations": ["Read"]}


def run_doctor(simulation):
    return simulation.command("doctor", CLUSTER.name, "-n", CLUSTER.namespace, "-o", "json").stdout


def test_a_cluster_from_an_earlier_release_keeps_its_clients_and_reports_the_missing_entries():
    with Simulation([ExternalCluster], 1) as simulation:
        share_without_tenants(simulation)

        add_user(simulation, allow_reading("Topic", "*"))

        assert simulation.kafka.allows(APP.name, "Read", "Topic", "__consumer_offsets")
        assert simulation.is_ready(CLUSTER)
        assert '{namespace: "shop", allNames: true}' in simulation.get_condition(CLUSTER, "TenantsListed")["message"]
        assert "SharedWithoutTenants" in run_doctor(simulation)


def test_adding_the_printed_entries_announces_what_a_user_loses_and_leaves_it_the_rest():
    with Simulation([ExternalCluster], 1) as simulation:
        share_without_tenants(simulation)
        add_user(simulation, allow_reading("Topic", "*"))

        simulation.edit(CLUSTER, {"tenants": [{"namespace": name, "allNames": True} for name in ("shop", "billing")]})
        simulation.wait(5)

        assert any("User shop/shop.app no longer cover" in notice.text for notice in simulation.notices)
        assert not simulation.kafka.allows(APP.name, "Read", "Topic", "__consumer_offsets")
        assert simulation.kafka.allows(APP.name, "Read", "Topic", "orders")
        assert simulation.is_ready(APP)
        assert not simulation.get_condition(CLUSTER, "TenantsListed")


@pytest.mark.parametrize("lost", [None, "PersistentVolumeClaim", "Secret"])
def test_a_cluster_is_recreated_on_its_volumes_with_its_old_manifest(lost):
    with Simulation([OwnCluster], 1) as simulation:
        old = {field: value for field, value in simulation.cluster.spec.items() if field != "tenants"}
        simulation.delete(CLUSTER)
        simulation.wait(10)
        assert not simulation.get(CLUSTER)
        if lost == "Secret":
            simulation.delete(Key(lost, CLUSTER.namespace, names.identity_secret(CLUSTER.name)))
        elif lost:
            for node in range(simulation.cluster.size):
                simulation.delete(Key(lost, CLUSTER.namespace, f"data-demo-nodes-{node}"))

        simulation.apply(*CLUSTER, old)

        assert simulation.get(CLUSTER)


def test_a_new_cluster_does_not_get_in_on_the_volumes_of_another():
    with Simulation([OwnCluster], 1) as simulation:
        second = CLUSTER._replace(name="second")

        simulation.apply(
            *second, {field: value for field, value in simulation.cluster.spec.items() if field != "tenants"}
        )

        assert not simulation.get(second)
        assert '- {namespace: "shop", prefixes: ["shop."]}' in simulation.notices[-1].text


def test_a_team_reads_the_topic_of_another_with_its_own_user_until_the_owner_ends_that():
    with Simulation([ExternalCluster], 1) as simulation:
        shop, billing = ({"namespace": name, "prefixes": [f"{name}."]} for name in ("shop", "billing"))
        simulation.edit(CLUSTER, {"tenants": [shop | {"reads": ["billing.prices"]}, billing]})
        simulation.apply("Topic", "billing", "billing.prices", {"clusterRef": CLUSTER_REF, "partitions": 1})
        add_user(simulation, allow_reading("Topic", "billing.prices"), allow_reading("Group", "shop.tills"))
        simulation.kafka.produce("billing.prices", 0, "seven euros")
        group = Key("ConsumerGroup", "shop", "shop.tills")
        simulation.apply(*group, {"clusterRef": CLUSTER_REF, "topics": ["billing.prices"]})
        simulation.wait(10)
        assert simulation.is_ready(group)
        assert "seven euros" in simulation.command("topic", "tail", "billing.prices", "-n", "shop").stdout

        simulation.edit(CLUSTER, {"tenants": [shop, billing]})
        simulation.wait(10)

        assert not simulation.kafka.allows(APP.name, "Read", "Topic", "billing.prices")
        assert simulation.get_condition(group)["reason"] == "OutsideTenant"
