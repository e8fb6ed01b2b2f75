"""The columns that ``kubectl get`` shows for a ReplayJob in each mode, and for a ConsumerGroup."""

import json
from typing import Any

import pytest
from kubernetes import client

from sluice.api.base import GROUP, VERSION
from tests.integration.crds.objects import GOOD, Api

REWIND = {"group": "billing", "to": {"at": "Earliest"}}
REDRIVE = {
    "mode": "Redrive",
    "provenance": "Headers",
    "source": {"deadLettersOf": "billing"},
    "redrive": {"format": "Spring", "topics": [{"origin": "orders"}]},
}
SEVERAL = {
    "source": {"topics": [{"topic": "orders"}]},
    "target": {"topics": [{"source": "orders", "topic": "again"}]},
}


def show_and_delete(api: Api, api_client: client.ApiClient, stored: dict[str, Any]) -> dict[str, Any]:
    """The object's cells by the names of their columns, in the order in which kubectl prints them."""
    path = f"/apis/{GROUP}/{VERSION}/namespaces/{api.namespace}/{stored['kind'].lower()}s/{stored['metadata']['name']}"
    try:
        table = json.loads(
            api_client.call_api(
                *api_client.param_serialize(
                    "GET",
                    path,
                    header_params={"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"},
                    auth_settings=["BearerToken"],
                )
            ).read()
        )
    finally:
        api.delete(stored)
    names = [column["name"] for column in table["columnDefinitions"]]
    return dict(zip(names, table["rows"][0]["cells"], strict=True))


@pytest.mark.parametrize(
    ("spec", "source", "target"),
    [
        (GOOD["ReplayJob"], GOOD["ReplayJob"]["source"]["topic"], GOOD["ReplayJob"]["target"]["topic"]),
        ({"clusterRef": {"name": "demo"}, **SEVERAL}, "orders", "again"),
        ({"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": REWIND}, "billing", None),
        (
            {"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": {**REWIND, "topics": [{"topic": "orders"}]}},
            "billing",
            None,
        ),
    ],
)
def test_the_columns_of_a_replay_show_its_source_and_target(
    api: Api, api_client: client.ApiClient, spec: dict[str, Any], source: str, target: str | None
) -> None:
    stored = api.create("ReplayJob", "shown", spec, dry_run=False)
    shown = show_and_delete(api, api_client, stored)
    assert (shown["Source"], shown["Target"]) == (source, target)


@pytest.mark.parametrize(
    ("spec", "mode", "dry_run"),
    [
        (SEVERAL, "Copy", False),
        ({**SEVERAL, "dryRun": True}, "Copy", True),
        ({"mode": "Rewind", "rewind": REWIND}, "Rewind", False),
        ({**REDRIVE, "dryRun": True}, "Redrive", True),
        ({"mode": "Dismiss", "source": {"deadLettersOf": "billing"}}, "Dismiss", False),
    ],
)
def test_the_columns_of_a_replay_show_its_mode_and_whether_it_is_a_dry_run(api, api_client, spec, mode, dry_run):
    stored = api.create("ReplayJob", "shown", {"clusterRef": {"name": "demo"}, **spec}, dry_run=False)
    shown = show_and_delete(api, api_client, stored)
    assert (shown["Mode"], shown["Dry-Run"]) == (mode, dry_run)
    released = ["Name", "Source", "Target", "Phase", "Percent", "Records", "Group", "Ready", "Reason", "Message", "Age"]
    assert list(shown)[: len(released)] == released


@pytest.mark.parametrize(
    ("condition", "stuck", "dead_letters"),
    [
        (("Stuck", "True", "NoCommits"), "True", None),
        (("DeadLettersWithinLimit", "False", "TooManyDeadLetters"), None, "TooManyDeadLetters"),
        (("DeadLettersWithinLimit", "True", "WithinLimit"), None, "WithinLimit"),
    ],
)
def test_the_columns_of_a_ready_group_show_that_it_is_stuck_or_over_its_limit(
    api, api_client, condition, stuck, dead_letters
):
    stored = api.create("ConsumerGroup", "shown", GOOD["ConsumerGroup"], dry_run=False)
    conditions = [
        {"type": type_, "status": status, "reason": reason, "lastTransitionTime": "2026-11-23T00:00:00Z"}
        for type_, status, reason in (("Ready", "True", "Ready"), condition)
    ]
    shown = show_and_delete(api, api_client, api.status(stored, {"conditions": conditions}))
    assert (shown["Ready"], shown["Stuck"], shown["Dead-Letters"]) == ("True", stuck, dead_letters)
    released = ["Name", "Cluster", "Lag", "Group", "Ready", "Reason", "Message", "Age"]
    assert list(shown)[: len(released)] == released
