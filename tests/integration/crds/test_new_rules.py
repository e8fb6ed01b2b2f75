"""Objects that were stored before their CRD got a new rule, on the default API server.

Kubernetes 1.32 and older also hold writes of the status to such a rule. So what a release of Sluice has let in is
refused by its webhook alone.
"""

import copy
from collections.abc import Iterator
from pathlib import Path

import pytest
from kubernetes import client

from harness.local_kubernetes.embedded import control_plane
from harness.waiting import wait_until
from sluice.api.base import GROUP
from sluice.api.crd import crds
from tests.integration.crds.objects import GOOD, Api, RefusedError, Spec, install, replace_at_path


@pytest.fixture(scope="module")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    with control_plane.start(tmp_path_factory.mktemp("usual")) as running:
        yield running.kubeconfig


def test_an_object_that_violates_a_newer_rule_can_be_changed_in_other_fields_and_deleted(
    api: Api, api_client: client.ApiClient
) -> None:
    now = crds()[f"topics.{GROUP}.yaml"]
    before = copy.deepcopy(now)
    (version,) = before["spec"]["versions"]
    del version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["config"]["x-kubernetes-validations"]
    spec = replace_at_path(GOOD["Topic"], "config.unclean\\.leader\\.election\\.enable", "true")
    try:
        install(api_client, before)
        wait_until(lambda: _is_let_in(api, spec), "the CRD without the rule")
        stored = api.create("Topic", "relic", spec, dry_run=False)
    finally:
        install(api_client, now)
    wait_until(lambda: not _is_let_in(api, spec), "the CRD with the rule")
    stored = api.status(stored, {"partitions": 6})
    stored = api.update(stored, {**spec, "partitions": 12}, dry_run=False)
    with pytest.raises(RefusedError, match="can only be false"):
        api.update(stored, replace_at_path(stored["spec"], "config.retention\\.ms", "1"))
    api.delete(stored)


def _is_let_in(api: Api, spec: Spec) -> bool:
    try:
        api.create("Topic", "tried", spec)
    except RefusedError:
        return False
    return True
