"""Which objects refer to a cluster and claim a name, however they came to do so."""

from typing import Any

from sluice.api.objects import Key, key_of
from sluice.engine.runtime.index import Index
from tests.unit.engine.bodies import topic, topic_key

DEMO, OTHER = Key("MessagingCluster", "ns", "demo"), Key("MessagingCluster", "ns", "other")


def of(cluster: str, body: dict[str, Any], **spec: Any) -> dict[str, Any]:
    """A Topic of another cluster, or with another name."""
    return {**body, "spec": {"clusterRef": {"name": cluster}, **spec}}


def claiming(index: Index, cluster: Key, *names: str) -> set[Key]:
    return {key_of(body) for body in index.claiming(cluster, "Topic", names)}


def test_an_object_is_found_by_its_cluster_and_by_its_name_there() -> None:
    index = Index()
    index.put(topic("a"))
    index.put(of("demo", topic("b"), topicName="a"))
    index.put(of("other", topic("c"), topicName="a"))
    assert claiming(index, DEMO, "a", "nobody's") == {topic_key("a"), topic_key("b")}
    assert claiming(index, OTHER, "a") == {topic_key("c")}
    assert [key_of(body) for body in index.of_cluster(DEMO, "Topic")] == [topic_key("a"), topic_key("b")]


def test_who_is_renamed_moved_or_gone_is_found_no_more() -> None:
    index = Index()
    for name in ("renamed", "moved", "gone"):
        index.put(topic(name, version=1))
    index.put(of("demo", topic("renamed", version=2), topicName="new"))
    index.put(of("other", topic("moved", version=2)))
    index.remove(topic_key("gone"), "uid-gone")
    assert claiming(index, DEMO, "renamed", "moved", "gone") == set()
    assert claiming(index, DEMO, "new") == {topic_key("renamed")}
    assert claiming(index, OTHER, "moved") == {topic_key("moved")}
    index.remove(topic_key("moved"), "uid-moved")
    assert index.of_cluster(OTHER, "Topic") == []


def test_names_that_collide_in_metrics_are_found_together_and_told_apart() -> None:
    index = Index()
    for name in ("a.b", "a_b", "ab"):
        index.put(topic(name))
    assert {body["metadata"]["name"] for body in index.named_like(DEMO, "Topic", "a.b")} == {"a.b", "a_b"}
    assert claiming(index, DEMO, "a.b") == {topic_key("a.b")}


def test_a_replay_belongs_to_both_of_its_clusters() -> None:
    index = Index()
    replay = topic("copy")
    replay |= {
        "kind": "ReplayJob",
        "spec": {"clusterRef": {"name": "demo"}, "target": {"clusterRef": {"name": "other"}}},
    }
    index.put(replay)
    assert [len(index.of_cluster(cluster, "ReplayJob")) for cluster in (DEMO, OTHER)] == [1, 1]
    index.remove(key_of(replay), "uid-copy")
    assert [index.of_cluster(cluster, "ReplayJob") for cluster in (DEMO, OTHER)] == [[], []]
