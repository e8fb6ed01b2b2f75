"""The admission of the annotation that requests a rebalance."""

from datetime import UTC, datetime
from typing import Any

from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.plan.admission.request_annotations import review_requests


def cluster(value: str, **spec: Any) -> dict[str, Any]:
    metadata = {"name": "demo", "namespace": "kafka", "annotations": {REBALANCE_ANNOTATION: value}}
    return {"kind": "MessagingCluster", "metadata": metadata, "spec": spec}


def list_refusals(body: dict[str, Any], old: dict[str, Any] | None = None) -> list[str]:
    refusals, _ = review_requests(body, old, datetime(2026, 3, 14, tzinfo=UTC))
    return list(refusals)


def test_malformed_options_are_rejected() -> None:
    assert list_refusals(cluster("2 by=traffic"), cluster("1")) == []
    [refusal] = list_refusals(cluster("2 by=cpu"), cluster("1"))
    assert "not by=cpu" in refusal


def test_a_token_from_an_earlier_release_that_looks_like_an_option_blocks_no_other_change() -> None:
    assert list_refusals(cluster("ticket=7", version="4.4.0"), cluster("ticket=7")) == []


def test_an_external_cluster_accepts_no_options() -> None:
    assert list_refusals(cluster("now", external={})) == []
    assert "only the clusters that it runs" in list_refusals(cluster("1 by=traffic", external={}))[0]
