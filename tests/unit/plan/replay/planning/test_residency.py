"""Records of topics that are held to regions: where they may go, and what is said to who wants them elsewhere."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.residency import (
    ANYWHERE,
    ClusterRegions,
    RegionBoundary,
    TopicRegions,
    residency_boundary,
)
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec
from tests.unit.plan.stored_objects import cluster, topic

ORDERS = TopicRegions("orders", ("eu",), "Topic shop/orders")
COPY = TopicRegions("copy", ("eu",), "Topic shop/copy")
HERE = ClusterRegions("MessagingCluster kafka/demo", (), another=False)
EU = ClusterRegions("MessagingCluster kafka/eu", ("eu",), another=True)


def why(target: TopicRegions, to: ClusterRegions = HERE, source: TopicRegions = ORDERS) -> str:
    return residency_boundary([source], [target], to).refusal or ""


def test_what_is_held_to_nothing_may_go_anywhere() -> None:
    assert residency_boundary([TopicRegions("orders")], [TopicRegions("copy")], replace(EU, regions=())) == ANYWHERE


@pytest.mark.parametrize("to", [HERE, EU, replace(EU, another=False)])
def test_within_its_regions_it_may_go_and_the_plan_says_so(to: ClusterRegions) -> None:
    assert residency_boundary([ORDERS], [COPY], to) == RegionBoundary(("eu",))


def test_a_cluster_elsewhere_is_refused_and_so_is_one_that_does_not_say_where_it_is() -> None:
    assert why(COPY, replace(EU, regions=("us", "eu"))) == (
        "records of topic orders must stay within eu (spec.residency of Topic shop/orders), but "
        "MessagingCluster kafka/eu is in us: copy to a cluster whose spec.regions are within eu"
    )
    assert "has no spec.regions: set that field" in why(COPY, replace(EU, regions=()))


def test_a_topic_that_is_not_held_to_them_is_refused_since_records_could_go_on_from_there() -> None:
    assert "topic copy has no spec.residency, so the records could be copied from there to any region" in why(
        TopicRegions("copy")
    )
    wider = why(TopicRegions("copy", ("eu", "us"), "Topic shop/copy"))
    assert "spec.residency of Topic shop/copy also allows us for topic copy" in wider
    assert why(TopicRegions("copy", ("eu",), "Topic shop/copy"), source=replace(ORDERS, regions=("eu", "uk"))) == ""


def test_every_topic_that_is_written_to_counts_and_every_one_that_is_read() -> None:
    assert residency_boundary([ORDERS], [COPY, TopicRegions("dead-letters")], HERE).refusal is not None
    origin = TopicRegions("origin", ("uk",), "Topic shop/origin")
    assert residency_boundary([TopicRegions("dead-letters"), origin], [COPY], HERE).refusal is not None
    assert residency_boundary([ORDERS, replace(ORDERS, regions=("eu", "uk"))], [COPY], HERE).regions == ("eu",)


_REGIONS = st.lists(st.sampled_from(["eu", "uk", "us"]), unique=True).map(tuple)


@given(_REGIONS, _REGIONS, _REGIONS)
def test_it_is_refused_exactly_if_data_could_come_to_be_elsewhere(
    held: tuple[str, ...], target: tuple[str, ...], regions: tuple[str, ...]
) -> None:
    found = residency_boundary(
        [TopicRegions("a", held, "A")], [TopicRegions("b", target, "B")], ClusterRegions("C", regions, another=True)
    )
    stays = bool(regions) and bool(target) and set(regions) | set(target) <= set(held)
    assert (found.refusal is None) == (not held or stays)
    assert found.regions == tuple(sorted(held))


def test_the_plan_is_refused_or_says_what_it_stays_within() -> None:
    seen = make_input(KEPT)
    assert (
        plan_replay(spec(), [replace(seen, boundary=RegionBoundary(("eu",), "it would leave"))], NOW).refusal
        == "it would leave"
    )
    free, held, other = (
        plan_replay(spec(), [replace(seen, boundary=RegionBoundary(to))], NOW).plan for to in ((), ("eu",), ("uk",))
    )
    assert free is not None
    assert held is not None
    assert other is not None
    assert (free.residency, held.residency) == (None, ["eu"])
    assert free.hash == (plan_replay(spec(), [seen], NOW).plan or held).hash
    assert len({free.hash, held.hash, other.hash}) == 3


def test_a_topic_isnt_put_where_it_must_not_be() -> None:
    there = cluster()
    abroad = replace(there, spec=there.spec.model_copy(update={"regions": ["us"]}))
    (sentence,) = list_refusals(topic(residency=["eu"]), None, ClusterView(cluster=abroad))
    assert "spec.residency allows only eu, but MessagingCluster kafka/demo is in us (its spec.regions)" in sentence
    for fine in (there, replace(there, spec=there.spec.model_copy(update={"regions": ["eu"]}))):
        assert list_refusals(topic(residency=["eu"]), None, ClusterView(cluster=fine)) == []
    assert list_refusals(topic(), None, ClusterView(cluster=abroad)) == []
