"""What the double of Kubernetes has beyond a real API server's answers, with which another test compares it."""

import asyncio
import random
from types import SimpleNamespace

import pytest

from harness.simulation.kubernetes import OPERATOR, WEBHOOK_CONFIGURATION, ApiServer, KubectlError, cel, chart
from harness.simulation.kubernetes.webhooks import make_webhooks
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.engine.runtime.outdated_crd_detection import await_crds
from sluice.kube.errors import ForbiddenError, UnavailableError
from sluice.manifests.hold_policy import hold_policy


def make_topic(name="orders", **metadata):
    metadata = {"namespace": "shop", "name": name, **metadata}
    return {"apiVersion": API_VERSION, "kind": "Topic", "metadata": metadata, "spec": {"clusterRef": {"name": "demo"}}}


def make_secret(name="orders", **metadata):
    metadata = {"namespace": "shop", "name": name, **metadata}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"password": "YQ=="}}


def find_expressions(value):
    if isinstance(value, dict):
        for name, inner in value.items():
            if name in ("rule", "expression", "messageExpression") and isinstance(inner, str):
                yield inner
            yield from find_expressions(inner)
    elif isinstance(value, list):
        for item in value:
            yield from find_expressions(item)


@pytest.fixture
def server():
    server = ApiServer()
    server.put({"kind": "Namespace", "metadata": {"name": "shop"}})
    return server


def test_every_expression_of_the_crds_and_the_chart_is_translated():
    expressions = set(find_expressions([chart.load_crds(), chart.load_admission_objects()]))
    assert len(expressions) > 100
    assert all(callable(cel.compile_expression(text)) for text in expressions)


def test_an_unknown_function_of_cel_is_named():
    with pytest.raises(NotImplementedError, match="isURL"):
        cel.compile_expression("isURL(self)")


async def test_the_operator_finds_its_crds(server):
    async with asyncio.timeout(60):
        await await_crds(server.client())
    assert await server.client().served_kinds("cert-manager.io/v1") == set()
    server.serve("cert-manager.io/v1", "Certificate")
    assert await server.client().served_kinds("cert-manager.io/v1") == {"Certificate"}


async def test_the_same_seed_gives_the_same_objects():
    async def create(seed):
        body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "team-"}}
        return await ApiServer(random=random.Random(seed)).client().create(body)  # noqa: S311

    assert await create(1) == await create(1) != await create(2)


async def test_watchers_and_the_journal_tell_changes_from_idle_writes(server):
    events, kube = [], server.client()
    server.watch(lambda event, body: events.append((event, body["metadata"]["name"])), kinds={"Secret"})
    assert await kube.ensure(make_secret())
    assert not await kube.ensure(make_secret())
    await kube.apply(make_secret())
    await kube.delete("v1", "Secret", "shop", "orders")
    assert events == [("ADDED", "orders"), ("DELETED", "orders")]
    assert [(entry.user, entry.verb, entry.changed) for entry in server.journal] == [
        (OPERATOR, "apply", True),
        (OPERATOR, "apply", False),
        (OPERATOR, "delete", True),
    ]


async def test_a_lost_answer_leaves_the_write_and_a_lost_request_does_not(server):
    def cut(_):
        raise ConnectionResetError

    server.before_write = cut
    with pytest.raises(UnavailableError):
        await server.client().create(make_topic())
    assert server.get("Topic", "shop", "orders") is None
    server.before_write, server.after_write = None, cut
    with pytest.raises(UnavailableError):
        await server.client().create(make_topic())
    assert server.get("Topic", "shop", "orders") is not None


async def test_a_restore_takes_objects_and_versions_back(server):
    stored = server.put(make_topic())
    snapshot = server.snapshot()
    server.merge("Topic", "shop", "orders", {"spec": {"partitions": 7}})
    assert server.peek("Topic", "shop", "orders")["metadata"]["generation"] == 2
    server.put(make_topic("later"))
    server.restore(snapshot)
    listing = await server.client().listing(API_VERSION, "Topic")
    assert listing == ([stored], int(stored["metadata"]["resourceVersion"]))


async def test_a_guarded_annotation_needs_an_operator_which_records_who_set_it(server):
    alice = server.kubectl("alice")
    await alice.apply(make_topic())
    with pytest.raises(KubectlError, match=r'failed calling webhook "guard-topics\.sluice\.dev"'):
        await alice.annotate("Topic", "shop", "orders", {"sluice.dev/restore": "true"})
    server.webhooks = make_webhooks(SimpleNamespace())
    result = await alice.annotate("Topic", "shop", "orders", {"sluice.dev/restore": "true"})
    assert result.body["metadata"]["annotations"]["sluice.dev/restored-by"] == "alice"


async def test_a_webhook_asks_for_the_permissions_of_the_user(server):
    server.webhooks = make_webhooks(SimpleNamespace(operator=SimpleNamespace(own=server.client())))
    server.allows = lambda user, attributes: (user["username"], attributes["verb"]) != ("bob", "hold")
    spec = {"clusterRef": {"name": "demo"}, "topics": ["orders"], "reason": "case 4711", "until": "2999-12-31"}
    with pytest.raises(KubectlError, match="bob") as refusal:
        await server.kubectl("bob").apply({**make_topic(), "kind": "RetentionHold", "spec": spec})
    assert refusal.value.code == 403


async def test_a_write_begins_again_if_the_object_changes_while_a_webhook_is_asked(server):
    server.put(make_topic())

    async def interfere(path, review):
        server.merge("Topic", "shop", "orders", {"metadata": {"labels": {"team": "a"}}})
        return {"response": {"allowed": True, "warnings": ["mind the gap"]}}

    server.webhooks = interfere
    body, warnings = await server.kubectl().patch("Topic", "shop", "orders", {"spec": {"partitions": 7}})
    assert (body["metadata"]["labels"], body["spec"]["partitions"], warnings) == ({"team": "a"}, 7, ["mind the gap"])


async def test_the_operators_policy_keeps_a_namespace_until_it_is_deleted(server):
    policy = hold_policy(f"{WEBHOOK_CONFIGURATION}-held", {Key("Namespace", "", "shop"): "it has held topics"})
    await server.client().ensure(policy)
    assert not await server.client().ensure(policy)
    with pytest.raises(KubectlError, match="denied request: it has held topics"):
        await server.kubectl().delete("Namespace", None, "shop")
    server.delete(policy["kind"], None, policy["metadata"]["name"])
    await server.kubectl().delete("Namespace", None, "shop")
    assert server.get("Namespace", None, "shop") is None


async def test_a_namespace_waits_for_finalizers_and_takes_nothing_new(server):
    server.put(make_topic(finalizers=["sluice.dev/topic"]))
    server.put(make_secret())
    await server.kubectl().delete("Namespace", None, "shop")
    assert server.list("Secret") == []
    with pytest.raises(ForbiddenError) as refusal:
        await server.client().create(make_secret())
    assert refusal.value.namespace_terminating
    await server.client().patch(API_VERSION, "Topic", "shop", "orders", {"metadata": {"finalizers": None}})
    assert server.get("Namespace", None, "shop") is None


async def test_garbage_waits_for_controllers_that_are_held_back(server):
    uid = server.put(make_topic())["metadata"]["uid"]
    server.put(
        make_secret(ownerReferences=[{"apiVersion": API_VERSION, "kind": "Topic", "name": "orders", "uid": uid}])
    )
    server.runs_controllers = False
    await server.kubectl().delete("Topic", "shop", "orders")
    assert len(server.list("Secret")) == 1
    server.run_controllers()
    assert server.list("Secret") == []
