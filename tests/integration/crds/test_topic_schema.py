"""The API server's validation of Topics: unquoted values, and an optional number of partitions."""

import copy
from collections.abc import Mapping
from typing import Any

import pytest
from kubernetes import client

from sluice.api.base import API_VERSION, GROUP, VERSION
from sluice.api.crd import crds
from sluice.api.objects import parse
from tests.integration.crds.objects import GOOD, Api, RefusedError, install, replace_at_path

SPEC = GOOD["Topic"]
NUMBERS: dict[str, Any] = {"min.insync.replicas": 2, "retention.ms": 604800000, "flush.messages": 107374182400}


def apply(api: Api, api_client: client.ApiClient, name: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    """``kubectl apply --server-side``."""
    body = {"apiVersion": API_VERSION, "kind": "Topic", "metadata": {"name": name}, "spec": spec}
    objects = client.CustomObjectsApi(api_client)
    where = (GROUP, VERSION, api.namespace, "topics", name)
    how = {"field_manager": "kubectl", "field_validation": "Strict", "_content_type": "application/apply-patch+yaml"}
    objects.patch_namespaced_custom_object(*where, body, **how)
    applied: dict[str, Any] = objects.get_namespaced_custom_object(*where)
    return applied


def test_whole_numbers_need_no_quotes(api: Api) -> None:
    for wanted in ({"config": NUMBERS}, {"config": {}, "allowShorterRetention": {"retention.ms": 5}}):
        stored = api.create("Topic", "numbers", {**SPEC, **wanted})
        spec = parse({**stored, "metadata": {**stored["metadata"], "uid": "1"}}).spec
        said = {**wanted["config"], **wanted.get("allowShorterRetention", {})}
        assert {**spec.config, **spec.allow_shorter_retention} == {key: str(value) for key, value in said.items()}
    api.create("MessagingCluster", "numbers", {**GOOD["MessagingCluster"], "config": {"log.retention.ms": 5}})


@pytest.mark.parametrize(("copies", "sentence"), [(4, "is above replicas"), (0, "must be a whole number, at least 1")])
def test_unquoted_numbers_are_validated_like_quoted_numbers(api: Api, copies: int, sentence: str) -> None:
    with pytest.raises(RefusedError, match=sentence):
        api.create("Topic", "numbers", replace_at_path(SPEC, "config.min\\.insync\\.replicas", copies))


def test_values_of_an_existing_object_can_be_applied_with_and_without_quotes(
    api: Api, api_client: client.ApiClient
) -> None:
    now = crds()[f"topics.{GROUP}.yaml"]
    before = copy.deepcopy(now)
    spec = before["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
    spec["properties"]["config"]["additionalProperties"] = {"type": "string", "maxLength": 32_768}
    # Rules that know a number from a text make no sense where all values are texts.
    spec["x-kubernetes-validations"] = [one for one in spec["x-kubernetes-validations"] if "type(" not in one["rule"]]
    texts = {**SPEC, "config": {key: str(value) for key, value in NUMBERS.items()}}
    try:
        install(api_client, before)
        apply(api, api_client, "relic", texts)
        stored = apply(api, api_client, "relic", texts)  # only a second write stores the default status
    finally:
        install(api_client, now)
    again = apply(api, api_client, "relic", texts)
    assert again["metadata"]["resourceVersion"] == stored["metadata"]["resourceVersion"]
    stored = apply(api, api_client, "relic", {**SPEC, "config": NUMBERS})
    assert stored["spec"]["config"] == NUMBERS
    assert apply(api, api_client, "relic", texts)["spec"] == again["spec"]
    api.delete(stored)


def test_partitions_can_be_omitted_and_later_set_to_the_topics_current_number(api: Api) -> None:
    """Also of an object whose number the API server has written: the first release had a default."""
    stored = api.create("Topic", "parcels", {**SPEC, "partitions": 1}, dry_run=False)
    stored = api.status(stored, {"partitions": 12})
    stored = api.update(stored, replace_at_path(SPEC, "partitions", None), dry_run=False)
    assert "partitions" not in stored["spec"]
    api.update(stored, {**SPEC, "partitions": 12})
    with pytest.raises(RefusedError, match="set partitions back to 12: partitions can't be lower than the topic's"):
        api.update(stored, {**SPEC, "partitions": 6})
    api.delete(stored)


def test_without_a_status_the_refusal_of_fewer_partitions_has_the_previous_number(api: Api) -> None:
    stored = api.create("Topic", "parcels", {**SPEC, "partitions": 4}, dry_run=False)
    with pytest.raises(RefusedError, match="set partitions back to 4: "):
        api.update(stored, {**SPEC, "partitions": 2})
    api.delete(stored)


def test_partitions_can_be_set_before_the_topic_exists(api: Api) -> None:
    stored = api.create("Topic", "parcels", replace_at_path(SPEC, "partitions", None), dry_run=False)
    api.update(stored, SPEC)
    api.delete(stored)
