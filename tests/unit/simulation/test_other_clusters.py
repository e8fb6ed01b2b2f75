"""Windows, Erasures and policies of a MessagingCluster that has lost its name, or shares its Kafka with another."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.policies.clusters import ABROAD, SIBLING, to_reference
from harness.simulation.subjects.recoveries.archive import ARCHIVE
from sluice.api.objects import Key, key_of

RENAMED = CLUSTER._replace(name="renamed")


def rename(simulation, **changes):
    simulation.delete(CLUSTER)
    simulation.apply(*RENAMED, simulation.cluster.spec | changes)
    simulation.wait(5)


def find_window(simulation):
    (body,) = simulation.kubernetes.peek_all("DeletedTopic", CLUSTER.namespace)
    return key_of(body)


def create_topic(simulation, name, cluster=CLUSTER, **fields):
    key = Key("Topic", "shop", name)
    simulation.apply(*key, {"clusterRef": to_reference(cluster), "partitions": 1, **fields})
    simulation.wait(2)
    simulation.expect_ready(key)
    simulation.kafka.produce(name, 0, b"a record")
    return key


def open_window(simulation, name, cluster=CLUSTER, **fields):
    key = create_topic(simulation, name, cluster, deletionPolicy="Delete", deletionWindow="3d", **fields)
    simulation.delete(key)
    del simulation.manifests[key]
    simulation.wait(3)
    return key


def start_copy(simulation, source, cluster=RENAMED):
    target = f"copy-of-{source}"
    simulation.kafka.create_topic(target, 1)
    spec = {"clusterRef": to_reference(cluster), "source": {"topic": source}, "target": {"topic": target}}
    attempt = simulation.workers.create(target, spec)
    simulation.wait(6)
    return attempt


def test_policies_outlast_the_name_of_their_cluster():
    with story("policies", 1) as simulation:
        open_window(simulation, "patients", residency=["eu"])
        open_window(simulation, "salaries", replayPolicy={"approvals": 2})
        for name in ("orders", "news"):
            create_topic(simulation, name, replayPolicy={"approvals": 2})
        rename(simulation)
        simulation.apply("Topic", "billing", "news", {"clusterRef": to_reference(RENAMED)})
        simulation.wait(2)
        phases = [start_copy(simulation, name).phase for name in ("patients", "salaries", "orders", "news")]
        assert phases == ["Refused", "AwaitingApproval", "AwaitingApproval", "Completed"]


def test_the_policy_of_a_cluster_that_exists_does_not_reach_another_kafka():
    with story("policies", 1) as simulation:
        open_window(simulation, "salaries", replayPolicy={"approvals": 2})
        simulation.clusters.configure(ABROAD)
        abroad = simulation.clusters.kafka_abroad
        for name in ("salaries", "copy-of-salaries"):
            abroad.create_topic(name, 1)
        abroad.produce("salaries", 0, b"a record")
        assert start_copy(simulation, "salaries", ABROAD).phase == "Completed"


def test_a_restore_under_another_name_needs_the_approvals_of_the_previous_topics():
    with story("recoveries", 2) as simulation:
        create_topic(simulation, "shop-salaries", replayPolicy={"approvals": 2})
        simulation.archive.await_point()
        simulation.moves.replace_kafka()
        rename(simulation, restoreFrom={"archive": {"name": ARCHIVE.name}})
        simulation.wait(10)
        assert simulation.get_status(RENAMED)["restore"]["phase"] == "AwaitingApproval"


def test_a_window_asks_for_the_previous_name_of_its_cluster_and_goes_on_with_it():
    with story("policies", 1) as simulation:
        simulation.kafka.add_acl("app", "Write", "Topic", "orders")
        topic = open_window(simulation, "orders", config={"retention.ms": "86400000"})
        window = find_window(simulation)
        rename(simulation)
        assert any("topic orders has the temporary settings" in one.text for one in simulation.find_notices(CLUSTER))
        said = simulation.get_condition(window)["message"]
        assert "Apply that MessagingCluster again" in said
        assert "set retention.ms=86400000" in said
        assert "remove its ACL Deny Write" in said

        simulation.apply(*CLUSTER, simulation.cluster.spec)
        simulation.wait(3)
        assert simulation.command("topic", "restore", topic.name, "-n", topic.namespace, ctrl_c=60).exit_code == 0


def test_a_topic_of_another_cluster_does_not_claim_to_restore_a_window():
    with story("policies", 1) as simulation:
        topic = open_window(simulation, "orders")
        simulation.clusters.configure(SIBLING)
        asking = {"sluice.dev/restore": find_window(simulation).name}
        simulation.apply(*topic, {"clusterRef": to_reference(SIBLING)}, annotations=asking)
        simulation.wait(3)
        ready = simulation.get_condition(topic)
        assert (ready["reason"], f"belongs to {CLUSTER}" in ready["message"]) == ("InDeletionWindow", True)


def test_an_erasure_without_its_cluster_names_the_settings_that_it_leaves():
    with story("recoveries", 2) as simulation:
        simulation.erased.erase(count=1, is_stuck=True)
        erasure, undo = Key("Erasure", "shop", "ann"), "set min.compaction.lag.ms=3600000"
        rename(simulation)
        assert undo in simulation.get_condition(erasure)["message"]
        simulation.delete(erasure)
        simulation.wait(3)
        (warning,) = [one for one in simulation.find_notices(erasure) if one.reason == "SettingsKept"]
        assert undo in warning.text
        assert "remove min.cleanable.dirty.ratio" in warning.text
        simulation.moves.count = 1  # the history needs no further move


def test_a_window_of_another_teams_cluster_outlasts_a_restore():
    with story("recoveries", 2) as simulation:
        simulation.kept.leave_class(state="waits")
        simulation.apply(*SIBLING, simulation.cluster.spec)
        simulation.wait(2)
        topic = open_window(simulation, "shop-payments", SIBLING, retention={"class": "payments"})
        simulation.moves.lose_kafka(how="deleted")
        simulation.delete(SIBLING)
        simulation.apply(*SIBLING, simulation.cluster.spec)
        simulation.wait(65)
        window = find_window(simulation)
        spec = simulation.get(window)["spec"]
        assert spec["topicId"] == simulation.kafka.topics[topic.name].id
        assert [minimum["class"] for minimum in spec["floors"]] == ["payments"]
        assert simulation.get_condition(window)["reason"] == "Enforced"


def test_a_person_decides_on_lost_offsets_if_another_teams_topic_keeps_records_for_the_group():
    with story("policies", 1) as simulation:
        group, kafka = Key("ConsumerGroup", "shop", "reader"), simulation.kafka
        simulation.clusters.configure(SIBLING)
        retention = {"class": "long", "untilConsumedBy": {"groups": [group.name], "atMost": "30d"}}
        create_topic(simulation, "sms", SIBLING, delivery="AtMostOnce", retention=retention)
        kafka.commit(group.name, {("sms", 0): 0})
        simulation.apply(*group, {"clusterRef": CLUSTER_REF, "topics": ["sms"]})
        simulation.wait(3)
        simulation.expect_ready(group)
        kafka.delete_offset(kafka.groups[group.name], ("sms", 0), "OffsetDelete")
        simulation.start_operator()
        simulation.wait(20)
        assert "doesn't commit an offset" in simulation.get_condition(group)["message"]
