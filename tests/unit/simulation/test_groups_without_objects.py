"""What Sluice does for groups that have no ConsumerGroup object."""

import json

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.own_cluster import OwnCluster

ISOLATION = "share.isolation.level"


def test_share_groups_in_sluices_own_cluster_read_only_committed_records_unless_somebody_chose_otherwise():
    with Simulation((OwnCluster,), 2) as simulation:
        kafka = simulation.kafka
        kafka.create_topic("jobs")
        kafka.set_group_config("chosen", {ISOLATION: "read_uncommitted"})
        kafka.join("classic", ["jobs"])
        for name in ("plain", "chosen"):
            kafka.join(name, ["jobs"], type="share")

        simulation.wait(70)

        assert kafka.group_configs == {
            "plain": {ISOLATION: "read_committed"},
            "chosen": {ISOLATION: "read_uncommitted"},
        }


def test_a_share_group_that_appears_during_the_observation_of_a_canary_reads_only_committed_records():
    with Simulation((OwnCluster,), 8) as simulation:  # three nodes
        simulation.kafka.create_topic("jobs")
        change = {"template": {"labels": {"team": "a"}}, "upgrade": {"canary": {"soakSeconds": 3600}}}
        simulation.edit(CLUSTER, change)
        simulation.wait(60)

        simulation.kafka.join("plain", ["jobs"], type="share")
        simulation.wait(70)

        assert simulation.get_status(CLUSTER)["upgrade"]["phase"] == "Progressing"
        assert simulation.kafka.group_configs == {"plain": {ISOLATION: "read_committed"}}


def test_group_show_reports_records_that_were_deleted_before_the_group_read_them():
    with Simulation([ExternalCluster], 1) as simulation:
        acls = [{"resource": kind, "name": "*", "operations": ["Read"]} for kind in ("Topic", "Group")]
        spec = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        simulation.apply("User", "shop", "viewer", spec)
        simulation.wait(5)
        kafka = simulation.kafka
        kafka.create_topic("orders", 2)
        for partition in (0, 1):
            kafka.produce("orders", partition, *[b"order"] * 50)
            kafka.delete_records("orders", partition, 40)
        kafka.commit("billing", {("orders", 0): 10, ("orders", 1): 39})  # offset 39 may have been a marker

        shown = simulation.command("group", "show", "billing", "-n", "shop")
        data = json.loads(simulation.command("group", "show", "billing", "-n", "shop", "-o", "json").stdout)

        assert "up to 30 records were deleted before the group read them" in " ".join(shown.stdout.split())
        assert data["lagReport"]["deleted"] == 30
