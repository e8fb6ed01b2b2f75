"""Anything that a test leaves on shared servers is removed, or fails that test."""

from pathlib import Path

import pytest

from harness.chart.helm import Helm
from harness.integration.replay import on_kafka
from harness.integration.shared_api_server import clean_up_api_servers, path_of
from harness.integration.world import World
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.embedded.api import Api, ApiError
from harness.servers.kafka import KafkaCluster
from harness.waiting import wait_until
from sluice.api.base import API_VERSION
from sluice.plan.kafka_types import AclBinding
from tests.integration.support.broker_leftovers import expect_same_settings


@pytest.mark.parametrize("test_deletes_them", [True, False])
def test_the_charts_admission_policies_are_removed_before_the_next_test(
    world: World, tmp_path: Path, test_deletes_them: bool
) -> None:
    api, holds = Api(world.kubeconfig), f"/apis/{API_VERSION}/namespaces/{world.namespace}/retentionholds"
    api.create(holds, world.manifest("RetentionHold", "case", {"topics": ["orders"], "reason": "case 4711"}))
    held = {"name": "orders", "cleanupPolicy": "delete", "overridden": False}
    api.patch(f"{holds}/case/status", {"status": {"topics": [held]}})
    paths = {
        "ValidatingAdmissionPolicy": path_of("validatingadmissionpolicies"),
        "ValidatingAdmissionPolicyBinding": path_of("validatingadmissionpolicybindings"),
    }
    bodies = [body for body in Helm(binaries.helm(), tmp_path).render() if body["kind"] in paths]

    def is_refused() -> bool:
        try:
            api.delete(f"{holds}/case?dryRun=All")
        except ApiError as error:
            if "Release it first" not in str(error):
                raise
            return True
        return False

    for body in bodies:
        api.create(paths[body["kind"]], body)
    wait_until(is_refused, "the policy is in effect")
    if test_deletes_them:
        for body in bodies:
            api.delete(f"{paths[body['kind']]}/{body['metadata']['name']}")
    clean_up_api_servers()
    assert not is_refused()
    assert not any(api.get(path).get("items") for path in paths.values())


def test_a_crd_that_is_left_changed_fails_the_test_and_is_restored(world: World) -> None:
    api, path = Api(world.kubeconfig), f"{path_of('customresourcedefinitions')}/topics.sluice.dev"
    [version] = api.get(path)["spec"]["versions"]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    api.patch(path, {"spec": {"versions": [{**version, "schema": schema}]}})
    with pytest.raises(AssertionError, match=r"left CRDs changed .*topics\.sluice\.dev"):
        clean_up_api_servers()
    assert api.get(path)["spec"]["versions"] == [version]


def test_an_acl_for_everybody_that_is_left_on_a_broker_fails_the_test(guarded: KafkaCluster) -> None:
    acl = AclBinding("Topic", "left-over", "Literal", "User:*", "*", "Read", "Allow")

    def is_known() -> bool:
        return acl in on_kafka(guarded, lambda admin: admin.describe_acls(acl.principal))

    def leave_acl() -> None:
        with expect_same_settings(guarded, seconds=0):
            on_kafka(guarded, lambda admin: admin.create_acls([acl]))
            wait_until(is_known, "the broker knows the ACL")

    try:
        with pytest.raises(AssertionError, match="left-over"):
            leave_acl()
    finally:
        on_kafka(guarded, lambda admin: admin.delete_acls([acl]))
