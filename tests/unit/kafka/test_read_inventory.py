"""What an import reads of a topic."""

from unittest.mock import AsyncMock

from harness.simulated_engine.world import World
from harness.simulation.kafka import Commit
from sluice.kafka.errors import ResultsByKey, error_from_code
from sluice.kafka.read_inventory import take_inventory, topic_facts
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.importing.from_kafka import Importer
from sluice.plan.kafka_types import PartitionDescription, Reassignment, TopicDescription, TopicPartition


def test_replicas_that_a_reassignment_removes_arent_counted() -> None:
    partition = PartitionDescription(id=0, leader=1, leader_epoch=0, replicas=(1, 2, 4, 3), isr=(1, 2, 3), offline=())
    moving = {TopicPartition("orders", 0): Reassignment((1, 2, 4, 3), adding=(4,), removing=(3,))}
    assert topic_facts(TopicDescription("orders", "id", (partition,)), {}, moving).replicas == (3,)


async def test_an_import_says_that_it_may_not_list_reassignments() -> None:
    partition = PartitionDescription(id=0, leader=1, leader_epoch=0, replicas=(1, 2), isr=(1,), offline=())
    admin = AsyncMock(settings=ConnectionSettings(bootstrap_servers=("k:9092",)))
    admin.describe_cluster.return_value.cluster_id = "id"
    admin.describe_topics.return_value = {"orders": TopicDescription("orders", "id", (partition,))}
    admin.each_topic_config.return_value = ResultsByKey({"orders": {}})
    admin.describe_acls.return_value = set()
    admin.all_passwords.return_value = admin.list_groups.return_value = {}
    admin.list_quota_entries.return_value = []
    admin.list_reassignments.side_effect = refusal = error_from_code(31, "running reassignments", None)
    made = Importer(await take_inventory(admin), "shared", "data", []).run()
    assert [one["metadata"]["name"] for one in made.manifests] == ["orders"]
    assert made.left_out == [f"reassignments couldn't be read: {refusal.message}"]
    assert "both old and new replicas" in made.notes[0]


async def test_a_kafka_without_the_requests_has_no_passwords_quotas_or_reassignments_to_import() -> None:
    world = World()
    world.kafka.add_acl("User:shop", "Read", "Topic", "orders")
    world.kafka.unsupported |= {"DescribeUserScramCredentials", "DescribeClientQuotas", "ListPartitionReassignments"}
    made = Importer(await take_inventory(await world.admin()), "shared", "data", []).run()
    assert [one["metadata"]["name"] for one in made.manifests] == ["shop"]
    assert made.left_out == made.notes == []


async def test_users_are_imported_with_a_note_where_quotas_may_not_be_read() -> None:
    world = World()
    world.kafka.add_acl("User:shop", "Read", "Topic", "orders")
    world.kafka.refuses["DescribeClientQuotas"] = "CLUSTER_AUTHORIZATION_FAILED"
    made = Importer(await take_inventory(await world.admin()), "shared", "data", []).run()
    assert [one["metadata"]["name"] for one in made.manifests] == ["shop"]
    assert made.left_out[0].startswith("quotas couldn't be read")
    assert "before you allow Sluice to manage quotas" in made.notes[0]


async def test_a_topic_or_group_without_a_right_is_named_and_all_others_are_imported() -> None:
    world = World()
    kafka = world.kafka
    for name in ("orders", "theirs", "sluice-probe"):
        kafka.create_topic(name, 1)
    for name in ("billing", "connect"):
        kafka.commit(name, {("orders", 0): Commit(0, ""), ("theirs", 0): Commit(0, "")})
    world.deny("DescribeConfigs", "Topic", "theirs")
    world.deny("DescribeConfigs", "Topic", "sluice-probe")
    world.deny("Describe", "Group", "connect")
    made = Importer(await take_inventory(await world.admin()), "shared", "data", []).run()
    written = {one["metadata"]["name"]: one["spec"] for one in made.manifests if one["kind"] != "User"}
    assert (list(written), written["billing"]["topics"]) == (["orders", "billing"], ["orders", "theirs"])
    assert [line.partition(" couldn't be read: ")[0] for line in made.left_out] == ["topic theirs", "group connect"]
