"""Pod templates can use Kubernetes' fields, but can't override what Sluice needs."""

from typing import Any

import pytest

from tests.integration.crds.objects import GOOD, Api, RefusedError, Spec, replace_at_path
from tests.support.pod_templates import FULL

CLUSTER: Spec = {**GOOD["MessagingCluster"], "template": FULL}


def test_every_supported_template_field_is_stored_as_it_was_applied(api: Api) -> None:
    assert api.create("MessagingCluster", "full", CLUSTER)["spec"]["template"] == FULL


def test_a_cluster_without_a_template_is_stored_without_one(api: Api) -> None:
    assert "template" not in api.create("MessagingCluster", "bare", GOOD["MessagingCluster"])["spec"]


REFUSED: list[tuple[str, Any, str]] = [
    ("env.0.name", "KAFKA_HEAP_OPTS", "Set the heap in jvm.heap"),
    ("env.0.name", "NODE_ID", "remove them from env"),
    ("env.1.name", "TZ", "Duplicate value"),
    (
        "volumes.0.name",
        "data",
        "the volume names config, data, identity, tls, tmp, and names that start with sluice-, are reserved",
    ),
    ("volumes.0.name", "sluice-agent", "names that start with sluice-, are reserved"),
    ("volumes.0.hostPath", {"path": "/"}, "unknown field"),
    ("volumes.0.secret", {"secretName": "two"}, "a volume needs exactly one source"),
    ("volumes.0.configMap", None, "a volume needs exactly one source"),
    ("volumeMounts.0.mountPath", "/etc/kafka/config/more", "mountPath can't be one of these"),
    ("volumeMounts.0.mountPath", "/var/lib/kafka/", "mountPath can't be one of these"),
    ("volumeMounts.0.mountPath", "/etc", "a directory above or below them"),
    ("volumeMounts.0.mountPath", "/", "a directory above or below them"),
    ("volumeMounts.0.mountPath", "/mnt/../etc/kafka", "can't contain //, /./ or /../"),
    ("volumeMounts.0.name", "tls", "contain Kafka's data and private keys"),
    ("volumeMounts.0.name", "compny-ca", "volumeMounts refers to a volume that isn't listed in volumes"),
    ("sidecars.0.volumeMounts.0.name", "tls", "contain Kafka's data and private keys"),
    ("sidecars.0.volumeMounts.0.name", "elsewhere", "a container in sidecars mounts a volume that isn't listed"),
    ("initContainers.0.volumeMounts.0.name", "elsewhere", "a container in initContainers mounts a volume"),
    ("sidecars.0.name", "kafka", "the container name kafka, and names that start with sluice-, are reserved"),
    ("sidecars.0.name", "agent", "has the same name as one in initContainers"),
    ("sidecars.0.comand", ["a"], "unknown field"),
    ("sidecars.0.ports.0.containerPort", 9404, "Kafka uses 9090, 9091, 9404"),
    ("sidecars.0.ports.0.containerPort", 9093, "uses the port of a listener"),
    ("sidecars.0.ports.0.name", "client-tls", "Kafka's Services refer to them"),
    ("securityContext.runAsUser", 0, "should be greater than or equal to 1"),
    ("securityContext.runAsNonRoot", False, "Sluice runs nothing as root"),
    ("containerSecurityContext.runAsUser", 1, "set them in template.securityContext"),
    ("containerSecurityContext.privileged", True, "never runs as root or privileged"),
]


@pytest.mark.parametrize(("path", "value", "words"), REFUSED)
def test_a_template_that_overrides_what_sluice_needs_is_rejected_with_an_explanation(
    api: Api, path: str, value: Any, words: str
) -> None:
    with pytest.raises(RefusedError) as refused:
        api.create("MessagingCluster", "refused", replace_at_path(CLUSTER, f"template.{path}", value))
    assert words in str(refused.value)


def test_the_template_of_a_node_pool_is_validated_like_that_of_the_cluster(api: Api) -> None:
    spec = replace_at_path(
        GOOD["MessagingCluster"],
        "nodePools.0.template",
        replace_at_path(FULL, "sidecars.0.ports.0.containerPort", 9093),
    )
    with pytest.raises(RefusedError, match="uses the port of a listener"):
        api.create("MessagingCluster", "refused", spec)


def test_the_user_that_owns_the_data_is_immutable_but_can_move_between_templates(api: Api) -> None:
    theirs = {"securityContext": {"runAsUser": 1000650000}}
    cluster = api.create("MessagingCluster", "owned", {**GOOD["MessagingCluster"], "template": theirs}, dry_run=False)
    for taken in (None, {"labels": {"a": "b"}}, {"securityContext": {"runAsUser": 7}}):
        with pytest.raises(RefusedError, match="belong to the user that the pool was created with"):
            api.update(cluster, replace_at_path(cluster["spec"], "template", taken))
    moved = replace_at_path(replace_at_path(cluster["spec"], "template", None), "nodePools.0.template", theirs)
    assert api.update(cluster, moved)["spec"]["nodePools"][0]["template"] == theirs
    api.delete(cluster)


def test_the_user_that_owns_the_data_is_also_immutable_in_an_existing_cluster(api: Api) -> None:
    cluster = api.create("MessagingCluster", "earlier", GOOD["MessagingCluster"], dry_run=False)
    same = {"securityContext": {"runAsUser": 1001, "runAsNonRoot": True}}
    api.update(cluster, {**cluster["spec"], "template": same})
    with pytest.raises(RefusedError, match="belong to the user that the pool was created with"):
        api.update(cluster, {**cluster["spec"], "template": {"securityContext": {"runAsUser": 1002}}})
    api.delete(cluster)


@pytest.mark.parametrize(
    ("template", "words"),
    [
        ({"env": [{"name": "PYTHONPATH", "value": "/"}]}, "control which code the worker runs"),
        ({"sidecars": [{"name": "a", "image": "b"}]}, "unknown field"),
    ],
)
def test_a_worker_template_cannot_add_other_containers(api: Api, template: Any, words: str) -> None:
    with pytest.raises(RefusedError, match=words):
        api.create("ReplayJob", "refused", {**GOOD["ReplayJob"], "template": template})


def test_a_worker_template_accepts_a_service_account_security_contexts_and_environment_variables(api: Api) -> None:
    asked = {name: FULL[name] for name in ("serviceAccountName", "securityContext", "containerSecurityContext", "env")}
    assert api.create("ReplayJob", "asked", {**GOOD["ReplayJob"], "template": asked})["spec"]["template"] == asked
