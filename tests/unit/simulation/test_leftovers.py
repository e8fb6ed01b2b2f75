"""Stories of records that remain in stray folders, and on the volumes of removed brokers."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.requests import read_audit, run_node_command
from sluice.api.objects import Key


def count_entries(simulation):
    return sum(entry["fact"] == "StrayDeletionRequested" for entry in read_audit(simulation.kafka))


def test_the_volume_of_a_broker_that_was_removed_while_it_was_down_is_a_copy_until_it_is_deleted():
    with story("production", 11) as simulation:
        node = simulation.cluster.list_brokers()[-1]
        simulation.leftovers.remove_lost_broker()
        [volume] = [one for one in simulation.get_status(CLUSTER)["volumes"] if one["state"] == "Retired"]
        assert volume["broker"] == node
        assert simulation.leftovers.find_copies() == [f"unchecked PersistentVolumeClaim {volume['claim']}"]
        [removal] = [one.text for one in simulation.notices if one.reason == "BrokerRemoved"]
        assert "The volume still has the records" in removal

        simulation.kubernetes.delete("PersistentVolumeClaim", CLUSTER.namespace, volume["claim"])
        assert simulation.leftovers.find_copies() == []


def test_only_the_folder_that_retention_would_have_deleted_is_deleted_after_a_long_outage():
    with story("production", 11) as simulation:
        simulation.expired_folders.outlive_retention()
        kept = {stray.topic for _, stray in simulation.leftovers.list_strays()}
        assert kept == {"late-then-early", "undated", "compacted-too", "limited-by-size", "held-by-acl"}


def test_kept_folders_are_deleted_on_request_wherever_the_operator_is_killed_but_not_under_a_hold():
    with story("production", 11) as simulation:
        leftovers = simulation.leftovers
        node = simulation.cluster.list_brokers()[-1]
        leftovers.outlive_records(node=node)
        kept = [stray.name for _, stray in leftovers.list_strays()]
        [entry] = simulation.get_status(CLUSTER)["strayFolders"]
        assert sorted(folder["name"] for folder in entry["largest"]) == sorted(kept)
        assert "kubectl sluice node delete-stray" in simulation.get_condition(CLUSTER)["message"]
        assert leftovers.find_copies() == [f"the disk of broker {node}"]

        hold = Key("RetentionHold", CLUSTER.namespace, "case")
        simulation.apply(*hold, {"clusterRef": {"name": CLUSTER.name}, "topics": ["orders"], "reason": "a lawsuit"})
        simulation.wait(5)
        refused = run_node_command(simulation, "delete-stray", node, kept[0])
        assert (refused.exit_code, "under a RetentionHold" in refused.output) == (1, True)
        release = simulation.command("hold", "release", "case", "-n", CLUSTER.namespace, "--yes", "--reason", "settled")
        assert release.exit_code == 0, release.output
        simulation.cluster.wait(time="3m")
        assert len(leftovers.list_strays()) == len(kept)
        assert run_node_command(simulation, "delete-stray", node, "orders-0").exit_code == 2

        assert len(kept) >= 5
        result = leftovers.run_deletion(death=None)
        assert result.exit_code == 0, result.output
        assert f"Sluice deleted 1 stray folder on broker {node}, at the request of omar" in result.output
        for death in range(1, len(kept)):
            leftovers.run_deletion(death)
            assert count_entries(simulation) + len(leftovers.list_strays()) > len(kept), "the entry comes first"
            simulation.cluster.wait(time="30s")
            assert simulation.get_status(CLUSTER)["strayDeletion"]["state"] == "Deleted"
            assert count_entries(simulation) == death + 2
        assert leftovers.list_strays() == []
        assert not simulation.get_status(CLUSTER).get("strayFolders")
