"""What a running replay consists of in Kubernetes."""

import random
import re
from collections.abc import Iterator
from typing import Final

import pytest

from sluice.api.pods import WorkerPodTemplate
from sluice.manifests.workers import WorkerObjects, credentials_secret, pace_config_map, plan_config_map, worker_job
from sluice.worker.errors import ExitCode

OBJECTS = WorkerObjects(
    kind="ReplayJob",
    noun="replay",
    name="february",
    namespace="demo",
    uid="0a1b2c3d-0000",
    owner={"kind": "ReplayJob", "uid": "0a1b2c3d-0000"},
)


def test_pods_have_no_right_in_kubernetes_and_can_write_nowhere() -> None:
    pod = worker_job(OBJECTS, "image", 3, 6)["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert pod["automountServiceAccountToken"] is False
    assert pod["securityContext"]["runAsNonRoot"] is True
    assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    assert container["securityContext"]["readOnlyRootFilesystem"] is True
    assert container["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    assert all(mount.get("readOnly") for mount in container["volumeMounts"] if mount["name"] != "tmp")
    assert container["resources"]["limits"]["memory"] == "320Mi"


def test_between_two_clusters_there_is_a_secret_for_each_in_a_folder_of_its_own() -> None:
    pod = worker_job(OBJECTS, "image", 1, 6, across=True)["spec"]["template"]["spec"]
    secrets = {v["name"]: v["secret"]["secretName"] for v in pod["volumes"] if "secret" in v}
    mounts = {m["mountPath"]: secrets[m["name"]] for m in pod["containers"][0]["volumeMounts"] if m["name"] in secrets}
    assert mounts == {
        "/credentials/target": "february-0a1b2c3d",
        "/credentials/source": "february-0a1b2c3d-source",
    }
    body = credentials_secret(OBJECTS, {}, name=OBJECTS.source)
    assert body["metadata"]["name"] == "february-0a1b2c3d-source"


def test_what_another_try_would_not_change_ends_the_job_at_once() -> None:
    rules = worker_job(OBJECTS, "image", 1, 6)["spec"]["podFailurePolicy"]["rules"]
    final = {ExitCode.BAD_PLAN, ExitCode.POSITION_LOST, ExitCode.RANGE_LOST, ExitCode.REFUSED, ExitCode.INVALID}
    named = [rule for rule in rules if rule.get("onExitCodes", {}).get("operator") == "In"]
    assert {tuple(rule["onExitCodes"]["values"]): rule["action"] for rule in named} == {
        tuple(sorted(int(code) for code in final)): "FailJob",
        (ExitCode.FENCED, ExitCode.GAVE_UP, ExitCode.STOPPED, ExitCode.UNREACHABLE): "Ignore",
    }


def test_no_worker_has_tries_of_its_own_which_would_keep_namespaces_from_being_deleted() -> None:
    spec = worker_job(OBJECTS, "image", 8, 6)["spec"]
    assert spec["backoffLimit"] == 6
    assert "backoffLimitPerIndex" not in spec


def test_a_worker_leaves_a_machine_that_says_nothing_whatever_else_it_tolerates() -> None:
    asked = WorkerPodTemplate.model_validate({"tolerations": [{"operator": "Exists"}]})
    first, *rest = worker_job(OBJECTS, "image", 1, 6, template=asked)["spec"]["template"]["spec"]["tolerations"]
    assert first == {"operator": "Exists"}
    assert {one["key"] for one in rest} == {"node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"}
    assert {one["tolerationSeconds"] for one in rest} == {30}


def test_a_pod_that_had_to_go_is_no_failure_of_the_replay() -> None:
    rules = worker_job(OBJECTS, "image", 1, 6)["spec"]["podFailurePolicy"]["rules"]
    disrupted = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}
    assert disrupted in rules


def test_a_private_registry_is_logged_in_to_with_the_secrets_that_are_named() -> None:
    pod = worker_job(OBJECTS, "image", 1, 6, ("registry", "mirror"))["spec"]["template"]["spec"]
    assert pod["imagePullSecrets"] == [{"name": "registry"}, {"name": "mirror"}]
    # (None at all, so that Kubernetes puts in those of the ServiceAccount.)
    assert "imagePullSecrets" not in worker_job(OBJECTS, "image", 1, 6)["spec"]["template"]["spec"]


def test_pods_are_what_users_ask_for_but_for_what_sluice_needs() -> None:
    asked = {
        "labels": {"team": "shop", "sluice.dev/replayjob": "another"},
        "annotations": {"a": "b"},
        "nodeSelector": {"pool": "batch"},
        "tolerations": [{"key": "batch", "operator": "Exists"}],
        "affinity": {"podAffinity": {}},
        "imagePullSecrets": ["mirror", "mine"],
        "priorityClassName": "low",
    }
    job = worker_job(OBJECTS, "image", 1, 6, ("registry", "mirror"), template=WorkerPodTemplate.model_validate(asked))
    pod = job["spec"]["template"]
    assert pod["metadata"] == {"labels": {"team": "shop", **OBJECTS.labels}, "annotations": {"a": "b"}}
    assert pod["spec"]["imagePullSecrets"] == [{"name": name} for name in ("registry", "mirror", "mine")]
    assert pod["spec"]["tolerations"][0] == asked["tolerations"][0]
    for said in ("nodeSelector", "affinity", "priorityClassName"):
        assert pod["spec"][said] == asked[said]


def test_everything_goes_with_its_owner_and_the_plan_can_not_change() -> None:
    plan = plan_config_map(OBJECTS, 0, "{}")
    assert plan["immutable"] is True
    pace = pace_config_map(OBJECTS, "{}")
    assert pace["metadata"]["name"] == "february-0a1b2c3d-pace"
    assert "immutable" not in pace
    for body in (plan, credentials_secret(OBJECTS, {"user.key": "x"}), worker_job(OBJECTS, "image", 1, 6)):
        assert body["metadata"]["ownerReferences"] == [dict(OBJECTS.owner)]
        assert body["metadata"]["name"] == "february-0a1b2c3d" + ("-plan-0" if body is plan else "")
        assert body["metadata"]["labels"]["sluice.dev/replayjob"] == "february"


def _names() -> Iterator[str]:
    """Names that the API server takes: DNS subdomains of all lengths, with dots and dashes wherever they may be."""
    chance = random.Random(20)  # noqa: S311
    yield from ("a", "six.hours.v2", "orders-2026.02", "a" * 253, "a" * 51 + ".b", "a" * 50 + "-" * 3 + "b")
    for length in [*range(1, 70), *(chance.randint(70, 253) for _ in range(60))]:
        for _ in range(10):
            name = "".join(chance.choices("ab9-.", (5, 5, 5, 3, 3), k=length))
            while (better := re.sub(r"^[-.]|[-.]$|(?<=[-.])\.|\.(?=-)", "x", name)) != name:
                name = better
            yield name


_SUBDOMAIN: Final = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*")
_LABEL: Final = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_VALUE: Final = re.compile(r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?")


def test_whatever_a_replay_is_called_kubernetes_takes_what_it_consists_of() -> None:
    for name in _names():
        assert _SUBDOMAIN.fullmatch(name)
        objects = WorkerObjects(
            kind="ReplayJob", noun="replay", name=name, namespace="ns", uid="0a1b2c3d-0000", owner={}
        )
        assert _LABEL.fullmatch(f"{objects.job}-99"), name
        for one in (objects.secret, objects.source, objects.pace, objects.plan(10**6)):
            assert _SUBDOMAIN.fullmatch(one), name
            assert len(one) <= 253, name
        assert all(_VALUE.fullmatch(value) for value in objects.labels.values()), name


@pytest.mark.parametrize(
    ("name", "job"),
    [
        ("february", "february-0a1b2c3d"),
        ("a" * 60, "a" * 51 + "-0a1b2c3d"),
        ("orders-2026.02", "orders-2026-02-0a1b2c3d"),
    ],
)
def test_running_workers_keep_the_names_of_their_job_and_secret(name: str, job: str) -> None:
    objects = WorkerObjects(kind="ReplayJob", noun="replay", name=name, namespace="ns", uid="0a1b2c3d-0000", owner={})
    assert objects.job == job
    assert objects.secret == f"{name[:52]}-0a1b2c3d", "running workers read that"
