"""A pool's template replaces the cluster's: who sets both hears what gets lost."""

from typing import Any

from sluice.plan.cluster.spec_conflicts import warn_of_unapplied_fields


def cluster(template: dict[str, Any], **pools: dict[str, Any] | None) -> dict[str, Any]:
    common = {"roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    nodes = [{"name": name, **common, **({"template": own} if own else {})} for name, own in pools.items()]
    return {"kind": "MessagingCluster", "spec": {"template": template, "nodePools": nodes}}


def test_fields_that_a_pool_doesnt_get_are_named() -> None:
    common = {"labels": {"team": "data"}, "env": [{"name": "TZ", "value": "UTC"}], "nodeSelector": {"disk": "ssd"}}
    own = {"nodeSelector": {"disk": "nvme"}}
    (told,) = warn_of_unapplied_fields(cluster(common, brokers=own, controllers=None))
    assert "pool brokers don't inherit env, labels from spec.template" in told


def test_a_pool_that_has_them_all_is_no_matter() -> None:
    assert warn_of_unapplied_fields(cluster({"labels": {"team": "data"}}, brokers={"labels": {"team": "kafka"}})) == []
    assert warn_of_unapplied_fields(cluster({}, brokers={"labels": {"team": "kafka"}})) == []
    assert warn_of_unapplied_fields({"kind": "MessagingCluster", "spec": {"external": {}}}) == []
