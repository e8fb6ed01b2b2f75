"""Pods of nodes, as policies and LimitRanges change them."""

import copy

import pytest

from sluice.api.pods import PodTemplate
from sluice.engine.cluster.upgrade.restarts import why_stale
from sluice.plan.cluster.keys.certificates import node_names
from sluice.plan.cluster.pods.external_pod_mutations import is_same_image, warn_of_small_limits
from tests.unit.manifests.sample_nodes import COMBINED, stateful_set

DESIRED = stateful_set(COMBINED, PodTemplate())


def change_container(**changes):
    changed = copy.deepcopy(DESIRED)
    changed["spec"]["template"]["spec"]["containers"][0].update(changes)
    return changed


@pytest.mark.parametrize(
    ("asked", "found", "same"),
    [
        ("a.example/sluice/broker:1", "mirror.example:5000/a/sluice/broker:1", True),
        ("a.example/broker:1", "a.example/broker:1@sha256:aa", True),
        ("a.example/broker:1", "a.example/broker@sha256:aa", True),
        ("a.example/broker:1", "a.example/broker:2", False),
        ("a.example/broker:1@sha256:aa", "a.example/broker:1@sha256:bb", False),
    ],
)
def test_an_image_from_a_mirror_or_with_a_digest_is_the_same(asked, found, same):
    assert is_same_image(asked, found) is same


def test_a_rewritten_image_isnt_blamed_for_a_restart():
    image = DESIRED["spec"]["template"]["spec"]["containers"][0]["image"]
    rewritten = change_container(image=f"mirror.example/{image}")
    labelled = stateful_set(COMBINED, PodTemplate(labels={"a": "b"}))
    assert why_stale(rewritten["spec"]["template"], labelled) == "the pod template has changed"


@pytest.mark.parametrize(("limit", "warned"), [("512Mi", True), ("1Gi", False)])
def test_a_limit_from_elsewhere_that_the_heap_doesnt_fit_is_told(limit, warned):
    heap = [{"name": "KAFKA_HEAP_OPTS", "value": "-Xms512m -Xmx512m"}]
    limited = change_container(env=heap, resources={"limits": {"memory": limit}})
    pod = {**limited["spec"]["template"], "metadata": {**limited["metadata"], "name": "demo-0"}}
    told = warn_of_small_limits([pod], [change_container(resources={})])
    assert ["limit of 512Mi for demo-0, which is too low for a heap of 512m" in one for one in told] == (
        [True] if warned else []
    )
    assert warn_of_small_limits([pod], [limited]) == [], "a limit of the spec has its own warning"


def test_certificates_have_the_full_names_in_another_cluster_domain_too():
    usual, other = node_names(COMBINED, (), ()), node_names(COMBINED, (), (), "corp.example")
    assert f"{COMBINED.host}.corp.example" in other
    assert usual < other
