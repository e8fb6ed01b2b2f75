"""What the API server is answered when an object is written."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import World
from sluice.engine.runtime.resync import Resync
from sluice.handlers import index_and_admission_dispatch
from sluice.handlers.admission_server import VALIDATION_PATHS, make_review_callback
from sluice.kube.errors import InvalidError
from sluice.plan.admission_verdict import AdmissionVerdict
from tests.unit.engine.bodies import topic
from tests.unit.engine.cluster.clusters import make_cluster_body
from tests.unit.handlers.watch_events import TOPIC_SPEC, body


class Edge:
    """Refuses what it is told to refuse."""

    def __init__(self, *sentences: str) -> None:
        self.sentences = list(sentences)

    def review(self, body: Any, old: Any, *, dry_run: bool) -> AdmissionVerdict:
        return AdmissionVerdict(self.sentences, [])

    async def has_newer_cluster(self, body: Any) -> bool:
        return False


async def others(review: Any, **asked: Any) -> Any:
    """Stands for kopf."""
    return asked


async def answer(edge: Any, *, webhook: str = "validate-topics", **request: Any) -> Any:
    review = {
        "apiVersion": "admission.k8s.io/v1",
        "kind": "AdmissionReview",
        "request": {"uid": "1", "object": topic("a"), "oldObject": None, **request},
    }
    answered = await make_review_callback(SimpleNamespace(edge=edge), others)(review, webhook=webhook, headers={})
    assert {name: answered[name] for name in ("apiVersion", "kind")} == {k: review[k] for k in ("apiVersion", "kind")}
    return answered["response"]


async def test_what_may_be_written_is_let_in() -> None:
    assert await answer(Edge()) == {"uid": "1", "allowed": True}


async def test_a_refusal_tells_the_user_all_that_is_wrong() -> None:
    response = await answer(Edge("lower replicas", "choose another name"))
    assert not response["allowed"]
    assert response["status"] == {"message": "lower replicas; choose another name", "code": 422}


async def test_a_class_that_was_applied_a_moment_ago_counts_before_the_watch_tells_of_it(world: World) -> None:
    cluster = {
        **topic("demo"),
        "kind": "MessagingCluster",
        "spec": {"external": {"bootstrapServers": ["a:1"]}, "retention": {"classes": [{"name": "old", "keep": "7d"}]}},
    }
    world.store(cluster)
    nobody, index = Mock(), world.context.index
    edge = index_and_admission_dispatch.Dispatcher(
        index, nobody, nobody, Resync(world.context.kube, index, nobody, namespaces=(), interval=600)
    )
    classed = {**topic("a"), "spec": {"clusterRef": {"name": "demo"}, "retention": {"class": "new"}}}
    assert not (await answer(edge, object=classed))["allowed"]
    cluster["spec"]["retention"]["classes"].append({"name": "new", "keep": "1d"})
    world.kubernetes.put(cluster)
    assert (await answer(edge, object=classed))["allowed"]


async def test_the_webhook_applies_the_charts_ban_on_open_listeners(world: World) -> None:
    listener = {"name": "plain", "port": 9092, "authentication": "None", "user": "legacy"}
    cluster = make_cluster_body(listeners=[listener], keys={})
    index, nobody = world.context.index, Mock()
    assert not index_and_admission_dispatch.Dispatcher(index, nobody, nobody, nobody).review(cluster, None).refusals
    edge = index_and_admission_dispatch.Dispatcher(index, nobody, nobody, nobody, allow_open_listeners=False)
    response = await answer(edge, webhook="validate-messagingclusters", object=cluster)
    assert not response["allowed"]
    assert "allowOpenListeners" in response["status"]["message"]


async def test_a_listener_in_kafkas_words_is_refused_with_sluices() -> None:
    cluster = make_cluster_body(listeners=[{"name": "plain", "port": 9092, "authentication": "PLAINTEXT"}])
    response = await answer(Edge(), webhook="explain-types", object=cluster)
    assert response["status"]["message"].endswith("set authentication: None and tls: false")


async def test_a_dry_run_is_only_warned_of_other_objects(
    world: World, edge: index_and_admission_dispatch.Dispatcher
) -> None:
    world.context.index.put(body("Topic", "a.b"))
    colliding = body("Topic", "a_b", creationTimestamp="2027-01-01T00:00:00Z")
    refusal = (await answer(edge, object=colliding))["status"]["message"]
    assert "collides" in refusal
    response = await answer(edge, object=colliding, dryRun=True)
    assert response == {
        "uid": "1",
        "allowed": True,
        "warnings": [f"{refusal}. Without --dry-run, this object would be refused"],
    }


async def test_a_dry_run_that_is_reviewed_twice_gets_each_warning_once(
    world: World, edge: index_and_admission_dispatch.Dispatcher, calls: Mock
) -> None:
    calls.refresh_object.return_value = True
    world.context.index.put(body("Topic", "a.b"))
    spec = {**TOPIC_SPEC, "config": {"retention.ms": "soon"}}
    colliding = body("Topic", "a_b", spec=spec, creationTimestamp="2027-01-01T00:00:00Z")
    response = await answer(edge, object=colliding, dryRun=True)
    assert "soon" in response["status"]["message"]
    assert sum("collides" in warning for warning in response["warnings"]) == 1


async def test_an_object_that_could_not_be_judged_is_refused_without_its_contents() -> None:
    response = await answer(SimpleNamespace())
    assert response["status"]["code"] == 500
    assert "AttributeError" in response["status"]["message"]


@pytest.mark.parametrize("webhook", sorted(VALIDATION_PATHS))
async def test_every_kind_is_judged(webhook: str) -> None:
    assert (await answer(Edge("no"), webhook=webhook))["allowed"] is False


class Strict:
    """An API server that knows no field ``nme``."""

    async def create(self, _body: Any, *, dry_run: bool) -> None:
        assert dry_run
        message = 'strict decoding error: unknown field "spec.template.spec.volumes[5].configMap.nme"'
        raise InvalidError(400, "BadRequest", message, {"message": message})


async def test_what_kubernetes_has_against_a_pod_template_is_told_at_once() -> None:
    pool = {"name": "a", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}
    template = {"volumes": [{"name": "ca", "configMap": {"nme": "ca"}}]}
    spec = {"nodePools": [pool], "template": template}
    cluster = {"kind": "MessagingCluster", "metadata": {"name": "demo", "namespace": "ns"}, "spec": spec}
    asked = {"uid": "1", "object": cluster, "oldObject": None}
    memo = SimpleNamespace(edge=Edge(), operator=SimpleNamespace(own=Strict()))
    review = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": asked}
    response = (await make_review_callback(memo, others)(review, webhook="validate-messagingclusters"))["response"]
    assert response["status"] == {
        "message": "spec.template.volumes[0].configMap.nme: Kubernetes has no such field",
        "code": 422,
    }


async def test_what_changes_objects_is_left_to_kopf() -> None:
    asked = await make_review_callback(SimpleNamespace(), others)({}, webhook="mutate-replayjobs", headers={"a": "b"})
    assert asked == {"webhook": "mutate-replayjobs", "headers": {"a": "b"}}
