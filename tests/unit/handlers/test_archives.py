"""Admission of Archives."""

import kopf
import pytest

from sluice.handlers.users import guard_archive
from sluice.plan.admission.rules import ClusterView, find_warnings, list_refusals
from sluice.plan.tenant.used_names import names_used

SPEC = {
    "clusterRef": {"name": "demo"},
    "topics": {"all": True},
    "storage": {"url": "s3://acme/main"},
    "encryption": {"secretName": "root"},
    "keep": "7d",
}


def make_body(**changes):
    annotations = {"sluice.dev/rotate": "1", "sluice.dev/rotated-by": "bob"}
    metadata = {"namespace": "kafka", "name": "main", "annotations": annotations}
    return {"kind": "Archive", "metadata": metadata, "spec": SPEC | changes}


async def test_whoever_rotates_vaults_key_is_recorded_whatever_they_claim():
    patch = {}
    await guard_archive(make_body(encryption={"vault": {}}), patch, old=None, userinfo={"username": "ann"})
    assert patch == {"metadata": {"annotations": {"sluice.dev/rotated-by": "ann"}}}


async def test_a_key_in_a_secret_is_not_rotated_by_an_annotation():
    with pytest.raises(kopf.AdmissionError, match="confirmedCopy"):
        await guard_archive(make_body(), {}, old=None, userinfo={"username": "ann"})


async def test_whoever_replaces_keys_is_recorded_and_a_request_that_is_not_understood_is_refused():
    body, patch = make_body(), {}
    body["metadata"]["annotations"] = {"sluice.dev/replace-keys": "index", "sluice.dev/keys-replaced-by": "bob"}
    await guard_archive(body, patch, old=None, userinfo={"username": "ann"})
    assert patch == {"metadata": {"annotations": {"sluice.dev/keys-replaced-by": "ann"}}}
    body["metadata"]["annotations"]["sluice.dev/replace-keys"] = "orders"
    with pytest.raises(kopf.AdmissionError, match="Use topic NAME"):
        await guard_archive(body, {}, old=None, userinfo={"username": "ann"})


async def test_whoever_cancels_a_switchover_is_recorded_whatever_they_claim():
    body, patch = make_body(), {}
    body["metadata"]["annotations"] = {
        "sluice.dev/cancel-switchover": "4f1c",
        "sluice.dev/switchover-cancelled-by": "bob",
    }
    await guard_archive(body, patch, old=None, userinfo={"username": "ann"})
    assert patch == {"metadata": {"annotations": {"sluice.dev/switchover-cancelled-by": "ann"}}}


def select(**rule):
    return {"topics": {"selector": {"matchExpressions": [{"key": "tier", **rule}]}}}


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"clusterRef": {"name": "demo", "namespace": "other"}}, "Create it in namespace other"),
        (select(operator="in", values=["a"]), "operator in is unknown"),
        (select(operator="NotIn"), "needs values"),
        (select(operator="Exists", values=["a"]), "takes no values"),
        ({"verify": {"schedule": "0 25 * * *"}}, "bad hour"),
    ],
)
def test_a_mistake_is_refused(changes, sentence):
    (refusal,) = list_refusals(make_body(**changes), None, ClusterView())
    assert sentence in refusal


def test_a_shorter_keep_is_refused_without_its_confirmation():
    (refusal,) = list_refusals(make_body(keep="1d"), make_body(), ClusterView())
    assert "set spec.allowShorterKeep: 1d" in refusal
    assert "The bucket's own retention policy only delays the deletion, and doesn't keep those records" in refusal
    assert list_refusals(make_body(keep="1d", allowShorterKeep="1d"), make_body(), ClusterView()) == []


def test_a_change_that_leaves_locked_records_as_they_are_gets_a_warning():
    locked = make_body(lock="Compliance")
    shorter, unlocked = find_warnings(make_body(keep="1d", allowShorterKeep="1d"), locked, ClusterView())
    assert "spec.keep: 1d applies only to new objects" in shorter
    assert "the change of spec.lock applies only to new objects" in unlocked
    assert find_warnings(locked, locked, ClusterView()) == []
    assert find_warnings(make_body(keep="1d"), make_body(lock="Governance"), ClusterView()) == []


def test_the_own_namespace_may_be_spelled_out():
    assert list_refusals(make_body(clusterRef={"name": "demo", "namespace": "kafka"}), None, ClusterView()) == []


def test_a_tenants_topic_may_wait_for_the_writers_group():
    retention = {"untilConsumedBy": {"groups": ["sluice-archive.kafka.main", "billing"]}}
    spec = {"clusterRef": {"name": "demo"}, "retention": retention}
    body = {"kind": "Topic", "metadata": {"namespace": "shop", "name": "orders"}, "spec": spec}
    assert [name.text for _, name in names_used(body)] == ["orders", "billing"]
