"""The changes to an existing object that the API server accepts, and the columns that it shows."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from kubernetes import client

from sluice.api.base import GROUP, VERSION
from tests.integration.crds.objects import GOOD, POOL, Api, RefusedError, replace_at_path
from tests.integration.crds.refusals import TRANSITIONS


@pytest.fixture
def stored(api: Api, request: pytest.FixtureRequest) -> Iterator[dict[str, Any]]:
    """A good object of the kind in the test's parameters, really written."""
    kind = request.getfixturevalue("kind")
    body = api.create(kind, "stored", GOOD[kind], dry_run=False)
    yield body
    api.delete(body)


@pytest.mark.parametrize(("kind", "path", "value", "sentence"), TRANSITIONS)
def test_changes_to_immutable_fields_are_rejected(
    api: Api, stored: dict[str, Any], kind: str, path: str, value: Any, sentence: str
) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.update(stored, replace_at_path(stored["spec"], path, value))
    assert sentence in str(refusal.value)


def test_the_header_selection_of_a_replay_is_immutable_but_can_be_written_in_its_full_form(api: Api) -> None:
    def selecting(**header: Any) -> dict[str, Any]:
        return {**GOOD["ReplayJob"], "select": {"headers": [{"name": "tenant", **header}]}}

    body = api.create("ReplayJob", "selecting", selecting(), dry_run=False)
    try:
        api.update(body, selecting(absent=False))
        for other in ({"absent": True}, {"exact": ["a"]}, {"prefix": ["a"]}, {"regex": "a"}, {"name": "other"}):
            with pytest.raises(RefusedError, match="can't be changed after"):
                api.update(body, selecting(**other))
    finally:
        api.delete(body)


ALLOWED_TRANSITIONS: list[tuple[str, str, Any]] = [
    ("Topic", "partitions", 12),
    ("Topic", "config", {"retention.ms": "-1"}),
    ("Topic", "config", {"unclean.leader.election.enable": "false"}),
    ("MessagingCluster", "nodePools.0.storage.size", "10240Mi"),
    ("MessagingCluster", "nodePools.0.storage.size", "1Ti"),
    # Volumes may not have grown when the spec asked for it: whether they have more is for the webhook to judge.
    ("MessagingCluster", "nodePools.0.storage.size", "9Gi"),
    ("MessagingCluster", "nodePools.0.roles", ["broker", "controller"]),
    ("MessagingCluster", "nodePools.0.replicas", 5),
    ("MessagingCluster", "nodePools", [{**POOL, "name": "other"}]),
    ("MessagingCluster", "nodePools", [POOL, {**POOL, "name": "more", "replicas": 2}]),
    ("MessagingCluster", "config", {"log.retention.ms": "1"}),
    ("MessagingCluster", "allowShorterRetention", {"log.retention.hours": "1", "log.cleanup.policy": "compact"}),
    ("ReplayJob", "activeDeadlineSeconds", 60),
    ("ReplayJob", "parallelism", 7),
    ("ReplayJob", "template", {"tolerations": [{"key": "batch"}]}),
    ("ConsumerGroup", "topics", ["orders", "more"]),
    ("User", "authentication", "SCRAM-SHA-512"),
]


@pytest.mark.parametrize(("kind", "path", "value"), ALLOWED_TRANSITIONS)
def test_changes_to_other_fields_are_accepted(
    api: Api, stored: dict[str, Any], kind: str, path: str, value: Any
) -> None:
    api.update(stored, replace_at_path(stored["spec"], path, value))


@pytest.mark.parametrize("kind", ["MessagingCluster"])
def test_pools_are_matched_by_name_when_sizes_are_compared(api: Api, stored: dict[str, Any], kind: str) -> None:
    small = {"name": "archive", "roles": ["broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    api.update(stored, {**stored["spec"], "nodePools": [small, *stored["spec"]["nodePools"]]})


@pytest.mark.parametrize("kind", GOOD)
def test_applying_the_same_spec_again_changes_nothing(api: Api, stored: dict[str, Any], kind: str) -> None:
    first = api.update(stored, GOOD[kind], dry_run=False)  # it stores the default status
    again = api.update(first, GOOD[kind], dry_run=False)
    assert again["metadata"]["generation"] == stored["metadata"]["generation"]
    assert again["metadata"]["resourceVersion"] == first["metadata"]["resourceVersion"]


@pytest.mark.parametrize("kind", ["Topic"])
def test_status_is_a_subresource_and_shown_in_columns(
    api: Api, api_client: client.ApiClient, stored: dict[str, Any], kind: str
) -> None:
    condition = {
        "type": "Ready",
        "status": "True",
        "reason": "Ready",
        "message": "as asked",
        "lastTransitionTime": "2026-11-23T00:00:00Z",
    }
    body = api.status(stored, {"partitions": 6, "replicas": 3, "conditions": [condition]})
    assert body["metadata"]["generation"] == stored["metadata"]["generation"]
    table = json.loads(
        api_client.call_api(
            *api_client.param_serialize(
                "GET",
                f"/apis/{GROUP}/{VERSION}/namespaces/{api.namespace}/topics",
                header_params={"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"},
                auth_settings=["BearerToken"],
            )
        ).read()
    )
    names = [column["name"] for column in table["columnDefinitions"]]
    shown = dict(zip(names, table["rows"][0]["cells"], strict=True))
    assert (shown["Cluster"], shown["Partitions"], shown["Replicas"], shown["Ready"]) == ("demo", 6, 3, "True")


@pytest.mark.parametrize("kind", ["Topic", "User", "ConsumerGroup"])
def test_the_cluster_ref_can_be_corrected_only_if_the_cluster_was_never_found(
    api: Api, stored: dict[str, Any], kind: str
) -> None:
    missing = {"type": "Ready", "status": "False", "reason": "ClusterNotFound"}
    conditions = [missing | {"lastTransitionTime": "2026-11-23T00:00:00Z"}]
    corrected = replace_at_path(GOOD[kind], "clusterRef.namespace", "kafka")
    waiting = api.status(stored, {"conditions": conditions})
    assert api.update(waiting, corrected)["spec"]["clusterRef"]["namespace"] == "kafka"
    name = {"Topic": "topicName", "User": "userName", "ConsumerGroup": "groupId"}[kind]
    with pytest.raises(RefusedError, match="clusterRef can't be changed"):
        api.update(api.status(waiting, {"conditions": conditions, name: "stored"}), corrected)
