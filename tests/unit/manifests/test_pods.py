"""What users add to pods, beside what Sluice has there itself."""

from typing import Any

import pytest

from sluice.api import containers as taken
from sluice.api.pods import PodTemplate, WorkerPodTemplate
from sluice.manifests import names
from sluice.manifests.statefulset import files_of, ports_of
from sluice.manifests.workers import WorkerObjects, worker_job
from tests.support.pod_templates import FULL
from tests.unit.manifests.sample_nodes import COMBINED, CONTROLLER, LISTENERS, stateful_set

Body = dict[str, Any]


def pod(template: Body) -> Body:
    spec: Body = stateful_set(COMBINED, PodTemplate.model_validate(template))["spec"]["template"]["spec"]
    return spec


def test_all_that_was_asked_for_is_in_the_pod_as_it_was_written() -> None:
    spec = pod(FULL)
    kafka, *others = spec["containers"]
    assert others == FULL["sidecars"]
    assert spec["initContainers"][0] == FULL["initContainers"][0] | {
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    }, "without a security context it has none of the rights that the standard `restricted` forbids"
    for volume in FULL["volumes"]:
        assert volume in spec["volumes"]
    for mount in FULL["volumeMounts"]:
        assert mount in kafka["volumeMounts"]
    for variable in FULL["env"]:
        assert variable in kafka["env"]
    assert (spec["serviceAccountName"], spec["automountServiceAccountToken"]) == ("kafka", True)
    assert spec["securityContext"] == {
        "runAsNonRoot": True,
        "runAsUser": 1000650000,
        "runAsGroup": 1001,
        "fsGroup": 1000650000,
        "fsGroupChangePolicy": "OnRootMismatch",
        "supplementalGroups": [2000],
        "seccompProfile": {"type": "RuntimeDefault"},
    }


def test_what_sluice_has_in_the_pod_stays_as_it_is_without_any_of_it() -> None:
    bare, full = pod({}), pod(FULL)
    before, after = bare["containers"][0], full["containers"][0]
    for name in ("env", "volumeMounts"):
        assert [one for one in after[name] if one not in FULL.get(name, ())] == before[name]
    assert {**after, "env": [], "volumeMounts": []} == {
        **before,
        "env": [],
        "volumeMounts": [],
        "securityContext": {**before["securityContext"], "privileged": False, "runAsNonRoot": True},
    }
    assert [one for one in full["volumes"] if one not in FULL["volumes"]] == bare["volumes"]


def test_options_of_java_may_refer_to_the_variables() -> None:
    found = [variable["name"] for variable in pod(FULL)["containers"][0]["env"]]
    assert found.index("TRUST_PASSWORD") < found.index("KAFKA_JVM_OPTS")


def test_capabilities_stay_dropped_when_one_is_added() -> None:
    context = {"containerSecurityContext": {"capabilities": {"add": ["SYS_PTRACE"]}}}
    capabilities = pod(context)["containers"][0]["securityContext"]["capabilities"]
    assert capabilities == {"drop": ["ALL"], "add": ["SYS_PTRACE"]}


@pytest.mark.parametrize("node", [COMBINED, CONTROLLER])
def test_everything_that_sluice_has_in_a_pod_is_among_what_users_can_t_take(node: Any) -> None:
    spec = stateful_set(node, PodTemplate())["spec"]["template"]["spec"]
    (kafka,) = spec["containers"]
    assert kafka["name"] == taken.OWN_CONTAINER
    assert {volume["name"] for volume in spec["volumes"]} == set(taken.OWN_VOLUMES)
    for mount in kafka["volumeMounts"]:
        assert any(f"{mount['mountPath']}/".startswith(f"{path}/") for path in taken.OWN_PATHS)
    for variable in kafka["env"]:
        assert variable["name"] in taken.OWN_VARIABLES or variable["name"].startswith(taken.OWN_VARIABLE_PREFIXES)
    assert set(taken.OWN_PORTS) == {names.CONTROLLER_PORT, names.REPLICATION_PORT, names.METRICS_PORT}


def test_ports_and_files_of_others_aren_t_taken_for_those_of_kafka() -> None:
    bare, full = (stateful_set(COMBINED, PodTemplate.model_validate(template)) for template in ({}, FULL))
    assert ports_of(full) == ports_of(bare)
    assert len(ports_of(full)) == 3 + len(LISTENERS)
    assert files_of(full) == files_of(bare)


def test_workers_of_replays_have_the_account_context_and_variables_that_are_asked_of_them() -> None:
    objects = WorkerObjects(kind="ReplayJob", noun="replay", name="again", namespace="here", uid="0123abcd-0", owner={})
    asked = {name: FULL[name] for name in ("serviceAccountName", "securityContext", "containerSecurityContext", "env")}
    job = worker_job(objects, "image", 1, 6, template=WorkerPodTemplate.model_validate(asked))
    spec = job["spec"]["template"]["spec"]
    (worker,) = spec["containers"]
    assert spec["serviceAccountName"] == "kafka"
    assert spec["automountServiceAccountToken"] is False
    assert spec["securityContext"]["runAsUser"] == 1000650000
    assert worker["env"] == FULL["env"]
    assert worker["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    assert "env" not in worker_job(objects, "image", 1, 6)["spec"]["template"]["spec"]["containers"][0]
