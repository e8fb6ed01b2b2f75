"""Where replays may have brought a key."""

from typing import Any

import pytest

from sluice.plan.erasure.key_copy_locations import (
    MOST_COPIES,
    ClusterTopic,
    CopyingReplay,
    list_unread_clusters,
    trace_copies,
    truncate_copies,
)

HERE = ClusterTopic("kafka/main", "customers")


def copy(source: str, target: str, **more: Any) -> dict[str, Any]:
    return {"source": {"topic": source}, "target": {"topic": target}, **more}


def places(*replays: CopyingReplay, key: bytes = b"ann") -> list[str]:
    return [one.where for one in trace_copies(HERE, replays, key)]


def local(said: dict[str, Any], **more: bool) -> CopyingReplay:
    return CopyingReplay(job="shop/job", source=HERE.cluster, target=HERE.cluster, spec=said, **more)


def test_copies_of_copies_are_followed_across_clusters_and_circles_end() -> None:
    away = CopyingReplay(job="shop/away", source=HERE.cluster, target="kafka/far", spec=copy("archive", "customers"))
    circle = local(copy("archive", "customers"))
    assert places(away, circle, local(copy("customers", "archive")), local(copy("orders", "bills"))) == [
        "topic archive",
        "topic customers of MessagingCluster kafka/far",
    ]


def test_of_several_topics_only_the_target_of_this_one_counts_and_the_dead_letters() -> None:
    pairs = [{"source": "orders", "topic": "a"}, {"source": "customers", "topic": "b"}]
    said = {
        "source": {"topics": [{"topic": "orders"}, {"topic": "customers"}]},
        "target": {"topics": pairs},
        "validation": {"deadLetterTopic": "dead"},
    }
    assert places(local(said)) == ["topic b", "topic dead"]


def test_a_redrive_shows_where_the_topics_dead_letters_are_and_a_copy_where_its_records_came_from() -> None:
    redrive = {"source": {"topic": "dlq"}, "redrive": {"topics": [{"origin": "customers"}]}}
    assert places(local(redrive), local(copy("legacy", "customers"))) == ["topic dlq", "topic legacy"]


def test_a_replay_into_the_topic_has_left_the_key_in_its_dead_letters_and_its_selection() -> None:
    said = copy("legacy", "customers", select={"key": {"exact": ["ann"]}}, validation={"deadLetterTopic": "dead"})
    assert places(local(said)) == ["topic legacy", "the audit log", "topic dead"]


def test_a_redrive_to_another_topic_than_the_origin_is_followed_back() -> None:
    def redrive(letters: str, origin: str, target: str) -> CopyingReplay:
        return local({"source": {"topic": letters}, "redrive": {"topics": [{"origin": origin, "target": target}]}})

    assert places(redrive("dlq", "legacy", "customers")) == ["topic dlq"]
    assert places(redrive("customers", "legacy", "retried")) == ["topic retried", "topic legacy"]


def test_a_replay_that_never_ran_has_no_copy_but_its_selection_may_have_the_key() -> None:
    said = copy("customers", "archive", select={"key": {"exact": ["ann"]}})
    assert places(local(said, begun=False, copying=False)) == ["the audit log"]
    assert places(local(said, begun=False, copying=False), key=b"bob") == []


def test_a_job_with_full_samples_may_quote_the_key() -> None:
    said = copy("customers", "archive", validation={"samples": "Full"})
    assert places(local(said, begun=False, copying=False, exists=True)) == ["ReplayJob shop/job"]


def test_a_list_that_is_too_long_says_what_it_leaves_out() -> None:
    found = trace_copies(HERE, [local(copy("customers", f"t{number}")) for number in range(MOST_COPIES + 2)], None)
    assert truncate_copies(found)[-1].where == "2 more places"


def make_cluster(namespace, *allowed):
    metadata = {"namespace": namespace, "name": "main"}
    return {"kind": "MessagingCluster", "metadata": metadata, "spec": {"allowedNamespaces": list(allowed)}}


@pytest.mark.parametrize(
    ("own_allows", "unread", "expected"),
    [
        ("shop", [make_cluster("billing")], []),
        ("*", [make_cluster("billing")], ["unchecked clusters"]),
        ("shop", [make_cluster("billing", "kafka")], ["unchecked clusters"]),
        ("shop", [make_cluster("billing", "*")], ["MessagingCluster billing/main"]),
        ("shop", [make_cluster("billing"), make_cluster("shop")], ["MessagingCluster shop/main"]),
    ],
)
def test_an_unread_cluster_is_named_only_to_its_users_and_counted_only_if_a_replay_can_reach_it(
    own_allows, unread, expected
):
    copies = list_unread_clusters("shop", [make_cluster("kafka", own_allows)], [unread])

    assert [copy.where for copy in copies] == expected
    assert not [copy for copy in copies if "billing" in copy.why]
