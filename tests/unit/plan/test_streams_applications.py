"""Kafka Streams applications are recognized by their internal topics, and plain topics aren't mistaken for those."""

import pytest

from sluice.plan.archive.application_topics import list_applications, list_state_topics
from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.streams_applications import StreamsApplication, find_streams_applications, is_repartition_of

COMPACTED = {"cleanup.policy": "compact"}
PURGED = {"cleanup.policy": "delete", "retention.ms": "-1"}


def make_point(topics, groups, connect_offsets=()):
    """A restore point in which a topic's id is its name in capitals."""
    return RestorePoint(
        time_ms=0,
        topics=[
            TopicAtPoint(topic_id=name.upper(), name=name, replicas=1, config=config, starts=[0], ends=[9])
            for name, config in topics.items()
        ],
        groups={group: {PartitionId(name.upper(), 0): 5 for name in names} for group, names in groups.items()},
        connect_offsets=frozenset(connect_offsets),
    )


def test_a_changelog_is_enough_to_recognize_an_application():
    found = find_streams_applications(["shop", "billing"], ["clicks", "shop-counts-changelog"])
    assert found == [StreamsApplication("shop", ("shop-counts-changelog",), ())]


@pytest.mark.parametrize(
    "topic",
    [
        "shop-by-user-repartition",
        "shop-KSTREAM-AGGREGATE-STATE-STORE-0000000002-repartition",
        "shop-prices-subscription-registration-topic",
        "shop-prices-subscription-response-topic",
        "shop-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic",
        "shop-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
    ],
)
def test_the_topics_of_foreign_key_joins_are_repartition_topics_too(topic):
    assert find_streams_applications(["shop"], [topic]) == [StreamsApplication("shop", (), (topic,))]
    assert is_repartition_of("shop", topic)
    assert not is_repartition_of("sho", topic)


@pytest.mark.parametrize("topic", ["shop-changelog", "shopping-counts-changelog", "shop-changelog-v2", "shop-a-topic"])
def test_similar_names_make_no_application(topic):
    assert find_streams_applications(["shop"], [topic]) == []


def test_the_longest_id_gets_a_topic():
    assert find_streams_applications(["shop", "shop-eu"], ["shop-eu-counts-changelog", "shop-eu-changelog"]) == [
        StreamsApplication("shop", ("shop-eu-changelog",), ()),
        StreamsApplication("shop-eu", ("shop-eu-counts-changelog",), ()),
    ]


def test_a_repartition_topic_belongs_to_the_group_that_reads_it():
    topic = "shop-eu-orders-repartition"
    point = make_point({"clicks": {}, topic: {}}, {"shop": [topic], "shop-eu": ["clicks"]})
    assert list_applications(point) == [StreamsApplication("shop", (), (topic,))]


def test_plain_topics_that_look_internal_are_no_state():
    topics = {"shop-release-changelog": {}, "shop-prices-changelog": COMPACTED, "shop-disk-repartition": {}}
    assert list_state_topics(make_point(topics, {"shop": ["shop-prices-changelog"]})) == set()


def test_state_is_in_changelogs_repartition_topics_and_connects_offsets():
    state = {
        "shop-counts-changelog": COMPACTED,
        "shop-join-store-changelog": {"cleanup.policy": "delete", "message.timestamp.type": "CreateTime"},
        "shop-unread-repartition": PURGED,
        "offsets": COMPACTED,
    }
    groups = {"shop": ["clicks"], "audit": ["shop-counts-changelog"]}
    point = make_point({"clicks": {}, "prices": COMPACTED, **state}, groups, ["OFFSETS"])
    assert list_state_topics(point) == {name.upper() for name in state}


def test_a_hundred_thousand_topics_are_matched_with_ten_thousand_groups():
    groups = [f"app-{number}" for number in range(10_000)]
    found = find_streams_applications(groups, [f"{group}-{n}-changelog" for group in groups for n in range(10)])
    assert [len(application.changelogs) for application in found] == [10] * 10_000
