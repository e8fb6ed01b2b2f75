"""Admission of Topics with ``delivery``."""

import pytest

from sluice.api.objects import parse
from sluice.plan.admission.rules import ClusterView, find_warnings, list_refusals

METADATA = {"namespace": "ns", "name": "a", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}


def make_view(brokers, **spec):
    pool = {"name": "kafka", "roles": ["broker"], "replicas": brokers, "storage": {"size": "1Gi"}}
    pools = [pool, {**pool, "name": "quorum", "roles": ["controller"], "replicas": 1}]
    return ClusterView(
        cluster=parse({"kind": "MessagingCluster", "metadata": METADATA, "spec": {"nodePools": pools, **spec}})
    )


def make_topic(**spec):
    spec = {"clusterRef": {"name": "a"}, "delivery": "AtLeastOnce", **spec}
    return {"kind": "Topic", "metadata": METADATA, "spec": spec}


@pytest.mark.parametrize(
    ("view", "spec", "refusal"),
    [
        (make_view(3), {}, None),
        (make_view(3), {"replicas": 1}, "has 1 replica"),
        (make_view(3), {"replicas": 1, "delivery": "AtMostOnce"}, None),
        (make_view(3), {"config": {"min.insync.replicas": 1}, "delivery": "ExactlyOnce"}, "min.insync.replicas is 1"),
        (make_view(3, config={"min.insync.replicas": "1"}), {}, "min.insync.replicas is 1"),
        (make_view(2), {"replicas": 2}, "writes then fail while a broker is down"),
        (make_view(2), {"replicas": 2, "config": {"min.insync.replicas": "2"}}, None),
    ],
)
def test_new_replication_that_can_lose_records_is_refused(view, spec, refusal):
    refusals = list_refusals(make_topic(**spec), None, view)
    assert [refusal in text for text in refusals] == ([True] if refusal else [])


def test_what_was_accepted_before_and_a_cluster_of_one_broker_get_a_warning():
    old, new = make_topic(replicas=1), make_topic(replicas=1, partitions=2)
    for before, view in ((old, make_view(3)), (None, make_view(1)), (None, ClusterView())):
        assert not list_refusals(new, before, view)
        assert "has 1 replica" in str(find_warnings(new, before, view))
    assert "add brokers" in str(find_warnings(new, None, make_view(1)))
