"""A new operator waits while Kafka nodes or workers are older than the previous release, and lists them."""

import asyncio
from datetime import UTC, datetime
from unittest.mock import AsyncMock, Mock

import pytest

from harness.scenarios import releases
from sluice import __version__
from sluice.api.choices import Role
from sluice.engine.runtime import old_pod_detection
from sluice.engine.runtime.old_pod_detection import await_upgraded_pods
from sluice.kube.errors import classify_api_error
from sluice.manifests.labels import node_labels
from sluice.manifests.revision import upgraded_revision
from sluice.manifests.workers import WorkerObjects, worker_job
from sluice.plan.old_pods import OLD_VERSIONS, PREVIOUS_RELEASE, describe_old_nodes, describe_old_workers

OLD_BROKER = "registry.example:5000/sluice/broker:0.5.0-kafka-4.4.0"
NEW_BROKER = f"registry.example:5000/sluice/broker:{PREVIOUS_RELEASE}-kafka-4.4.0"


def make_cluster(**spec):
    return {"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": "demo"}, "spec": spec}


def make_pod(image, node_id=0, sidecar="proxy:9.0.0"):
    marks = node_labels("demo", "nodes", node_id, [Role.BROKER])
    containers = [{"name": "mesh", "image": sidecar}, {"name": "kafka", "image": image}]
    return {"kind": "Pod", "metadata": {"namespace": "shop", "labels": marks}, "spec": {"containers": containers}}


def make_stateful_set(image, node_id=0):
    pod = make_pod(image, node_id)
    return pod | {"kind": "StatefulSet", "spec": {"template": {"metadata": {}, "spec": pod["spec"]}}}


def make_job(tag):
    objects = WorkerObjects(kind="ReplayJob", noun="replay", name="again", namespace="shop", uid="1234", owner={})
    return worker_job(objects, f"localhost/sluice/operator:{tag}", 1, 6)


def test_the_old_versions_are_those_of_all_releases_before_the_previous_one():
    *older, previous = (releases.VERSIONS[commit] for commit in releases.RELEASES)

    assert (set(OLD_VERSIONS), PREVIOUS_RELEASE) == (set(older), previous)


def test_old_nodes_are_listed_once_with_the_command_that_replaces_them():
    workloads = [make(OLD_BROKER, node_id) for make in (make_pod, make_stateful_set) for node_id in (10, 2)]

    sentences = describe_old_nodes([make_cluster()], [*workloads, make_pod(NEW_BROKER, 1)])

    assert sentences == [
        "nodes 2, 10 of MessagingCluster shop/demo can still run the image of 0.5.0, "
        "so run kubectl sluice upgrade roll demo -n shop, and let that upgrade finish"
    ]


@pytest.mark.parametrize(
    "workloads",
    [
        pytest.param([make_stateful_set(NEW_BROKER), make_pod(OLD_BROKER)], id="not restarted yet"),
        pytest.param(
            [upgraded_revision(make_stateful_set(NEW_BROKER), make_stateful_set(OLD_BROKER), datetime.now(UTC))],
            id="could be rolled back",
        ),
        pytest.param([make_stateful_set(OLD_BROKER)], id="without a pod"),
        pytest.param([make_pod(f"{OLD_BROKER}@sha256:{'0' * 64}")], id="with a digest"),
    ],
)
def test_a_node_that_runs_or_would_start_an_old_image_is_too_old(workloads):
    assert len(describe_old_nodes([make_cluster()], workloads)) == 1


@pytest.mark.parametrize(
    ("cluster", "pod"),
    [
        pytest.param(make_cluster(), make_pod(NEW_BROKER), id="the previous release"),
        pytest.param(make_cluster(), make_pod(f"broker:{__version__}-kafka-4.4.0"), id="this release"),
        pytest.param(make_cluster(), make_pod("broker:main-4.4.0"), id="a tag of the user's own"),
        pytest.param(make_cluster(), make_pod(NEW_BROKER, sidecar="proxy:0.5.0"), id="a sidecar's version"),
        pytest.param(make_cluster(image=OLD_BROKER), make_pod(OLD_BROKER), id="spec.image"),
    ],
)
def test_other_nodes_are_no_reason_to_wait(cluster, pod):
    assert describe_old_nodes([cluster], [pod]) == []


@pytest.mark.parametrize("tag", [*OLD_VERSIONS, f"0.5.0@sha256:{'0' * 64}", "0.5.0-arm64"])
def test_an_old_job_is_listed_even_while_it_is_suspended(tag):
    job = make_job(tag) | {"status": {"conditions": [{"type": "Suspended", "status": "True"}]}}

    [sentence] = describe_old_workers([job])

    assert sentence.endswith("kubectl delete job again-1234 -n shop")


@pytest.mark.parametrize("end", ["Complete", "Failed"])
def test_an_old_job_that_has_finished_is_no_reason_to_wait(end):
    job = make_job("0.5.0") | {"status": {"conditions": [{"type": end, "status": "True"}]}}

    assert describe_old_workers([job]) == []


@pytest.mark.parametrize("tag", [PREVIOUS_RELEASE, __version__, "latest", "10.5.0", "0.5.01", "0.4.0-acme3"])
def test_other_workers_are_no_reason_to_wait(tag):
    assert describe_old_workers([make_job(tag)]) == []


class ScriptedKube:
    """Answers the lists of Jobs with these results in turn, and all other lists with nothing."""

    def __init__(self, *results):
        self.results = list(results)

    async def list(self, _version, kind, *_):
        result = self.results.pop(0) if kind == "Job" else []
        if isinstance(result, Exception):
            raise result
        return result

    async def get(self, *_):
        return None


def make_elector(*, has_led=False):
    return Mock(has_release_led=AsyncMock(return_value=has_led))


@pytest.fixture(autouse=True)
def without_pauses(monkeypatch):
    monkeypatch.setattr(old_pod_detection, "_PAUSE", 0)


@pytest.mark.parametrize("code", [403, 503])
async def test_a_list_that_fails_is_not_taken_for_an_empty_one(code):
    kube = ScriptedKube(classify_api_error(code, "{}", "LIST jobs"), [make_job("0.5.0")], [])

    await asyncio.wait_for(await_upgraded_pods(kube, make_elector(), ()), 60)

    assert kube.results == []


async def test_a_watched_namespace_that_was_deleted_does_not_keep_the_operator_waiting():
    kube = ScriptedKube(classify_api_error(403, "{}", "LIST jobs"), [])

    await asyncio.wait_for(await_upgraded_pods(kube, make_elector(), ("deleted", "shop")), 60)

    assert kube.results == []


async def test_an_old_pod_from_a_backup_does_not_lock_out_the_operator_that_has_taken_over():
    kube = ScriptedKube([make_job("0.5.0")])

    await asyncio.wait_for(await_upgraded_pods(kube, make_elector(has_led=True), ()), 60)

    assert len(kube.results) == 1
