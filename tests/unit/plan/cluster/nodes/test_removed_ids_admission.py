"""Admission of changes to a pool's removedIds."""

import pytest

from sluice.api.node_requests import DRAIN_ANNOTATION
from sluice.plan.admission.rules import ClusterView, find_warnings, list_refusals
from tests.unit.engine.cluster.clusters import POOL, make_cluster_body


def pool(replicas, *removed, name="b", **more):
    return POOL | {"name": name, "roles": ["broker"], "replicas": replicas, "removedIds": list(removed), **more}


def review(before, *after, running=(100, 101, 102, 103), annotations=None):
    """The refusals and the warnings as two strings. Brokers are in the zones a, b and c in turn."""
    nodes = [
        {"id": id_, "name": f"demo-b-{id_}", "pool": "b", "zone": "abc"[id_ % 100 % 3], "ready": True, "current": True}
        for id_ in running
    ]
    parts = {"status": {"nodes": nodes}, "annotations": annotations}
    old = before and make_cluster_body(nodePools=[POOL | {"replicas": 3}, before], **parts)
    new = make_cluster_body(nodePools=[POOL | {"replicas": 3}, *after], **parts)
    return " ".join(list_refusals(new, old, ClusterView())), " ".join(find_warnings(new, old, ClusterView()))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (pool(4), pool(3, 101)),
        (pool(4), pool(3, 103)),
        (pool(4), pool(2, 100, 102)),
        (pool(3, 101), pool(4)),
        (pool(3, 101), pool(2, 101)),
        (pool(3, 103), pool(3)),
        (pool(3, 110), pool(3, 101)),  # corrects a typo that was stored without the webhook
        (pool(3, 1), pool(3, 1, jvm={"heap": "1g"})),
    ],
)
def test_a_change_that_removes_only_the_brokers_that_it_means_is_admitted(before, after):
    assert review(before, after) == ("", "")


@pytest.mark.parametrize(
    ("before", "after", "words"),
    [
        (pool(4), pool(3, 1), "contains id 1, but this pool's ids are 100 to 199"),
        (pool(4), pool(3, 110), "would remove broker 103, which removedIds doesn't list"),
        (pool(4), pool(2, 101), "The pool's brokers are 100, 101, 102, 103"),
        (pool(3, 101), pool(3), "id 101 was taken out of removedIds of node pool b, and this would remove broker 103"),
    ],
)
def test_a_change_that_would_remove_another_broker_is_rejected(before, after, words):
    assert words in review(before, after)[0]


def test_a_replacement_is_admitted_with_a_warning():
    refusals, warnings = review(pool(4), pool(4, 101))
    assert not refusals
    assert "gets the new broker 104 in place of broker 101" in warnings
    assert warnings.endswith("set replicas to 3")


def test_a_new_cluster_may_list_the_ids_of_any_one_range_for_each_pool():
    assert review(None, pool(3, 301, 305), running=()) == ("", "")
    assert "contains id 401, but this pool's ids are 300 to 399" in review(None, pool(3, 301, 401), running=())[0]
    assert "don't copy removedIds" in review(None, pool(3, 101), pool(3, 101, name="c"), running=())[0]


def test_a_pool_that_replaces_another_one_cannot_take_over_its_list():
    assert "but node pool b uses this range of ids" in review(pool(3, 101), pool(3, 101, name="c"))[0]


def test_a_removal_that_makes_zones_uneven_gets_a_warning():
    zones = {"zones": ["a", "b", "c"]}
    assert "(2 in a, 0 in b, 1 in c)" in review(pool(4, **zones), pool(3, 101, **zones))[1]
    assert "unevenly" not in review(pool(4, **zones), pool(3, 100, **zones))[1]


def test_lowering_replicas_after_draining_another_broker_gets_a_warning():
    drained = {DRAIN_ANNOTATION: "101"}
    assert "keeps the drained broker 101" in review(pool(4), pool(3), annotations=drained)[1]
    assert review(pool(4), pool(3, 101), annotations=drained) == ("", "")
