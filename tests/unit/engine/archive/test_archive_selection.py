"""The topics that an Archive gives its writer."""

import random
from base64 import urlsafe_b64encode
from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.plan.archive import topic_selection, writer_capacity
from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.archive.repairs import Repair
from sluice.plan.times import format_time
from sluice.worker.archiver.assignment import WriterTopics
from tests.unit.engine.archive.archives import (
    BY_LABEL,
    JOURNAL,
    LABEL,
    commit,
    find_jobs,
    go_on,
    list_archived,
    read_assignment,
    read_topics,
    replace_kafka,
    set_restore,
)


async def test_labels_names_and_prefixes_add_up_and_what_is_left_out_is_told(world):
    for name in ("shop.a", "labelled", "foreign", "european", "american", "sluice-probe", "other"):
        world.kafka.create_topic(name, 1)
    marked = {"labels": {"archive": "yes"}}
    world.put("Topic", "labelled", {}, **marked)
    world.put("Topic", "foreign", {}, namespace="stranger", **marked)
    world.put("Topic", "european", {"residency": ["eu"]}, **marked)
    world.put("Topic", "american", {"residency": ["us"]}, **marked)
    topics = {"selector": {"matchLabels": marked["labels"]}, "names": ["orders", "odrers"], "prefixes": ["s"]}
    await world.settle(key := world.put_archive(topics=topics, regions=["eu"]))
    assert set(read_topics(world).names.values()) == {"orders", "shop.a", "labelled", "european", *JOURNAL}
    assert {read_topics(world).names[id_]: of for id_, of in read_topics(world).residency.items()} == {
        "european": ("eu",)
    }
    assert world.condition(key, "AllTopicsArchived") == ("False", "TopicsLeftOut")
    message = world.message(key, "AllTopicsArchived")
    assert "american: its Topic's spec.residency doesn't allow eu" in message
    assert "odrers: the topic doesn't exist in Kafka" in message


async def test_a_prefix_and_a_selector_that_match_nothing_are_named(world):
    world.put("Topic", "orders", {}, labels=LABEL)
    topics = {"prefixes": ["shop.", "__consumer"], "selector": {"matchLabels": {"archive": "true"}}}
    await world.settle(key := world.put_archive(topics=topics))
    await commit(world)
    await go_on(world, key)
    assert world.message(key) == "Sluice is archiving 0 topics, plus 2 of its own"
    assert world.condition(key, "AllTopicsArchived") == ("False", "TopicsLeftOut")
    message = world.message(key, "AllTopicsArchived")
    assert message.startswith("only Sluice's own topics are being archived; no topic that can be archived starts with")
    assert ('"__consumer", "shop."' in message, "spec.topics.selector doesn't match any Topic" in message) == (
        True,
        True,
    )
    await go_on(world, world.put_archive(topics={"prefixes": ["shop."], **BY_LABEL}))
    assert world.message(key, "AllTopicsArchived").startswith('no topic that can be archived starts with "shop."')
    world.kafka.create_topic("shop.a", 1)
    await go_on(world, key)
    assert world.condition(key, "AllTopicsArchived") == ("True", "Applied")


async def test_all_topics_of_an_empty_kafka_are_not_reported_as_a_backup(world):
    world.kafka.delete_topic("orders")
    await world.settle(key := world.put_archive())
    assert "own topics are being archived: create a topic" in world.message(key, "AllTopicsArchived")


async def test_a_users_topic_with_two_underscores_is_taken_up_after_an_upgrade(world, monkeypatch):
    offsets = "__amazon_msk_connect_offsets_debezium"
    for name in (offsets, "__amazon_msk_canary", "__remote_log_metadata"):
        world.kafka.create_topic(name, 1)
    with monkeypatch.context() as before:
        before.setattr(topic_selection, "INTERNAL_TOPICS", {offsets, *topic_selection.INTERNAL_TOPICS})
        await world.settle(key := world.put_archive())
    assert list_archived(world) == {"orders"}
    await go_on(world, key)
    assert list_archived(world) == {"orders", offsets}
    assert world.status(key)["topicNames"] == [offsets, "orders"]
    assert {"__amazon_msk_canary", "__remote_log_metadata"} <= set(world.status(key)["internalTopics"])
    assert world.condition(key, "AllTopicsArchived") == ("True", "Applied")


def test_the_names_in_a_status_fit_into_an_object():
    names = {str(number): f"{number:0249}" for number in range(8000)}
    fields = topic_selection.ArchiveSelection(names=names, left_out={}).list_for_status()
    assert (fields["topics"], len(fields["topic_names"])) == (8000, 1984)


@pytest.mark.parametrize(
    ("selected", "others", "random_bytes", "fewest"),
    [(10_000, 0, 0, 6500), (2000, 20_000, 0, 2000), (5000, 0, 100, 3000)],
)
def test_the_keys_of_the_topics_that_stay_selected_fit_into_a_secret(selected, others, random_bytes, fewest):
    chance = random.Random(1)  # noqa: S311 - it has to be repeatable
    ids = [urlsafe_b64encode(chance.randbytes(16)).decode()[:22] for _ in range(selected + others)]
    names = {
        at: f"team-{n % 200}.orders-{n}{chance.randbytes(random_bytes).hex()}" for n, at in enumerate(ids[:selected])
    }
    fitting = writer_capacity.leave_out_excess_topics(
        topic_selection.ArchiveSelection(names=names, left_out={}, all_ids=ids), ()
    )
    days = [f"2027-01-0{1 + day}" for day in range(writer_capacity.count_key_days(fitting))]
    keys = {KeyId(topic_id, day): chance.randbytes(32) for topic_id in fitting.names for day in days}
    places = [PartitionId(topic_id, number) for topic_id in list(fitting.names)[:1000] for number in range(5)]
    repairs = {place: (Repair(first := chance.randrange(10**9), first + 500, 99_999),) for place in places}
    topics = WriterTopics.update(WriterTopics(), fitting.names, fitting.all_ids, keys, {})
    assert len(replace(topics, repairs=repairs).to_bytes()) < 1024 * 1024
    assert (len(fitting.names) >= fewest, len(fitting.names) + len(fitting.left_out)) == (True, selected)


async def test_a_topic_too_many_is_named_stops_no_other_and_is_taken_up_when_there_is_room(world, archive, monkeypatch):
    monkeypatch.setattr(writer_capacity, "_SECRET_BYTES", 560)
    world.kafka.create_topic("a-new-one", 1)
    world.restart()
    for _ in range(2):
        await go_on(world, archive)
        assert (list_archived(world), world.condition(archive)[0]) == ({"orders"}, "True")
        assert "a-new-one: the archive writer's Secret has no room" in world.message(archive, "AllTopicsArchived")
    world.kafka.delete_topic("orders")
    await go_on(world, archive)
    assert list_archived(world) == {"a-new-one"}


async def test_a_topic_in_its_deletion_window_keeps_its_residency(world):
    previous = {"namespace": "ns", "name": "orders", "spec": {"residency": ["eu"]}}
    topic_id = (await (await world.admin()).describe_topics(["orders"]))["orders"].id
    spec = {"topicName": "orders", "topicId": topic_id, "deletedAt": format_time(world.now), "former": previous}
    world.put("DeletedTopic", "orders", spec, namespace="kafka")
    await world.settle(key := world.put_archive())
    assert list_archived(world) == set()
    assert "List them in the Archive's spec.regions" in world.message(key, "AllTopicsArchived")


async def archive_by_label(world):
    """``orders`` and ``payments`` are archived for their labels, and the writer has committed that."""
    for name in ("payments", "other"):
        world.kafka.create_topic(name, 1)
    topics = [world.put("Topic", name, {}, labels=LABEL) for name in ("orders", "payments")]
    await world.settle(key := world.put_archive(topics=BY_LABEL))
    await commit(world, names=read_topics(world).names)
    return key, topics


async def test_a_topic_stays_archived_without_its_topic_object_until_kafka_has_another(world):
    key, (orders, _) = await archive_by_label(world)
    world.delete(orders)
    world.restart()
    await go_on(world, key)
    assert list_archived(world) == {"orders", "payments"}
    assert "It continues to archive topic orders without a Topic" in world.message(key)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", 1)
    await go_on(world, key)
    assert list_archived(world) == {"payments"}


async def test_removing_the_label_or_changing_the_topics_ends_it_although_the_writer_lags(world):
    key, (orders, payments) = await archive_by_label(world)
    world.merge(orders, {"metadata": {"labels": {"archive": None}}})
    await go_on(world, key)
    world.delete(orders)
    world.delete(payments)
    await go_on(world, key)
    assert list_archived(world) == {"payments"}
    world.put_archive(topics={"selector": {"matchLabels": {"archive": "always"}}})
    for _ in range(2):
        await go_on(world, key)
        assert list_archived(world) == set()


@pytest.mark.parametrize(
    ("topics", "archived"), [(BY_LABEL, {"orders", "payments"}), ({"names": ["other"]}, {"other"})]
)
async def test_an_archive_that_comes_back_before_the_topic_objects_has_their_topics(world, topics, archived):
    key, objects = await archive_by_label(world)
    for one in (*objects, key):
        world.delete(one)
    await world.settle(key)
    await world.settle(world.put_archive(topics=topics))
    assert list_archived(world) == archived


async def test_restored_topics_are_archived_before_their_topic_objects_are_back(world):
    key, objects = await archive_by_label(world)
    for one in objects:
        world.delete(one)
    await replace_kafka(world, "second")
    set_restore(world, key, "Completed", commit=1, startTime=format_time(world.now))
    await go_on(world, key, 61)
    assert (read_assignment(world).timeline, list_archived(world)) == (2, {"orders"})


async def test_a_topic_that_its_residency_kept_out_stays_out_without_its_topic_object(world):
    topic = world.put("Topic", "orders", {"residency": ["eu"]})
    await world.settle(key := world.put_archive(regions=["us"]))
    world.delete(topic)
    await go_on(world, key)
    assert list_archived(world) == set()
    assert "orders: it was excluded from the archive at the time" in world.message(key, "AllTopicsArchived")
    world.put("Topic", "orders", {})
    await go_on(world, key)
    assert list_archived(world) == {"orders"}


async def test_the_writer_has_the_ledger_before_the_first_replay(world, archive):
    assert {*read_topics(world).names.values()} >= JOURNAL


async def test_a_new_topic_reaches_the_running_writer(world, archive):
    (job,) = find_jobs(world)
    world.kafka.create_topic("payments", 1)
    await go_on(world, archive, 1)
    given = read_topics(world)
    assert "payments" in {given.names[topic_id] for topic_id in given.created}
    assert {key.topic_id for key in given.keys} == set(given.names)
    assert "payments" in {acl.name for acl in world.acls}
    assert find_jobs(world) == [job]


async def test_the_residency_in_another_messaging_cluster_for_the_same_kafka_counts(world):
    key = world.put_archive(regions=["us"])
    await world.settle(key)
    assert list_archived(world) == {"orders"}
    kafka_id = (await (await world.admin()).describe_cluster()).cluster_id
    theirs = world.put("MessagingCluster", "theirs", {"external": {"bootstrapServers": ["kafka:9092"]}})
    for cluster in (CLUSTER, theirs):
        world.merge(cluster, {"status": {"clusterId": kafka_id}})
    world.put("Topic", "orders", {"clusterRef": {"name": "theirs"}, "residency": ["eu"]})
    await go_on(world, key)
    assert list_archived(world) == set()
    assert "orders: its Topic's spec.residency doesn't allow us" in world.message(key, "AllTopicsArchived")
