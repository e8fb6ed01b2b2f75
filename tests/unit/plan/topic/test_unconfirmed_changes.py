"""kubectl warns about changes of a Topic that would leave it waiting for a confirmation."""

import pytest

from sluice.api.objects import parse
from sluice.plan.admission.rules import ClusterView, find_warnings

HOUR = {"config": {"retention.ms": "1h"}}
DAY = {"config": {"retention.ms": "1d"}}
POOL = {"name": "n", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}


def make_body(kind, **spec):
    metadata = {"namespace": "ns", "name": "demo", "uid": "1", "creationTimestamp": "2026-11-01T00:00:00Z"}
    reference = {"clusterRef": {"name": "demo"}} if kind == "Topic" else {}
    return {"kind": kind, "metadata": metadata, "spec": reference | spec}


def make_cluster(**spec):
    listeners = [{"name": "tls", "port": 9093, "authentication": "TLS"}]
    return parse(make_body("MessagingCluster", nodePools=[POOL], listeners=listeners, **spec))


OWN = make_cluster()
EXTERNAL = parse(make_body("MessagingCluster", external={"bootstrapServers": ["a:1"]}))


def warn(before, after, cluster=OWN, status=None):
    old = None if before is None else make_body("Topic", replicas=1, **before) | {"status": status}
    return find_warnings(make_body("Topic", replicas=1, **after), old, ClusterView(cluster=cluster))


@pytest.mark.parametrize(
    ("before", "after", "confirmation"),
    [
        ({"partitions": 3}, {"partitions": 6}, {"allowPartitions": 6}),
        (DAY, HOUR, {"allowShorterRetention": {"retention.ms": "3600000"}}),
        ({}, HOUR, {"allowShorterRetention": {"retention.ms": "1h"}}),
        ({}, {"config": {"cleanup.policy": "compact"}}, {"allowShorterRetention": {"cleanup.policy": "compact"}}),
    ],
)
def test_a_change_that_needs_a_confirmation_gets_a_warning_until_it_has_one(before, after, confirmation):
    (warning,) = warn(before, after)
    assert f"spec.{next(iter(confirmation))}" in warning
    assert warn(before, after | confirmation) == []
    assert warn(after, after) == warn(None, after) == []


def test_a_longer_retention_and_a_return_to_the_topics_partitions_get_no_warning():
    assert warn(HOUR, DAY) == warn({}, {"config": {"retention.ms": "30d"}}) == []
    assert warn({"partitions": 3}, {"partitions": 6}, status={"partitions": 6}) == []


@pytest.mark.parametrize("cluster", [None, EXTERNAL, make_cluster(config={"log.retention.ms": "60000"})])
def test_an_unknown_default_isnt_taken_for_a_longer_retention(cluster):
    assert warn({}, HOUR, cluster) == []
