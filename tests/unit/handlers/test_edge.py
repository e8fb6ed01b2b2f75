"""The edge: which events lead to a look, and what admission answers."""

import threading
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock, call

import kopf
import pytest
from kopf._core.actions.invocation import invoke

from harness.simulated_engine.world import World
from sluice.api.base import REQUESTED_BY
from sluice.api.objects import Key
from sluice.handlers.admission import record_requester
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from sluice.handlers.kinds import validate
from sluice.plan.admission_verdict import AdmissionVerdict
from tests.unit.handlers.watch_events import CLUSTER, TOPIC_SPEC, Send, body


async def test_news_lead_to_a_look_and_echoes_of_our_own_status_do_not(send: Send) -> None:
    key = Key("Topic", "ns", "a")
    assert await send("ADDED", body("Topic", "a")) == [key]
    assert await send("MODIFIED", body("Topic", "a", 2, status={"topicId": "x"})) == []
    assert await send("MODIFIED", body("Topic", "a", 3, labels={"x": "y"})) == [key]
    assert await send("DELETED", body("Topic", "a", 4)) == [key]
    assert await send("DELETED", body("Topic", "a", 4)) == []


async def test_a_listed_object_tells_of_a_relist(send: Send, calls: Mock) -> None:
    await send(None, body("Topic", "a"))
    assert calls.request_soon.call_count == 1


async def test_a_cluster_that_becomes_ready_wakes_what_waits_for_it(send: Send, calls: Mock) -> None:
    await send("ADDED", body("Topic", "a"))
    assert set(await send("ADDED", body("MessagingCluster", "demo"))) == {CLUSTER, Key("Topic", "ns", "a")}
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    assert await send("MODIFIED", body("MessagingCluster", "demo", 2, status=ready)) == [Key("Topic", "ns", "a")]
    other = {"conditions": [{"type": "Ready", "status": "True"}], "clusterId": "x"}
    assert await send("MODIFIED", body("MessagingCluster", "demo", 3, status=other)) == []
    assert calls.invalidate.mock_calls == [call(CLUSTER)] * 2
    assert CLUSTER in await send("DELETED", body("MessagingCluster", "demo", 4))


async def test_a_cluster_whose_policy_changes_wakes_replays_that_wait_for_approval(send: Send) -> None:
    await send("ADDED", body("ReplayJob", "a"))
    spec = {"external": {"bootstrapServers": ["k:9092"]}}
    await send("ADDED", body("MessagingCluster", "demo", spec={**spec, "replayPolicy": {"approvals": 1}}))
    assert Key("ReplayJob", "ns", "a") in await send("MODIFIED", body("MessagingCluster", "demo", 2, spec=spec))


@pytest.mark.parametrize("logins", [False, True])
async def test_other_maintenance_windows_wake_users_only_where_they_have_logins(send: Send, logins: bool) -> None:
    status = {"logins": True} if logins else {}
    await send("ADDED", body("User", "a"))
    await send("ADDED", body("MessagingCluster", "demo", spec={"version": "4.4.0"}, status=status))
    spec = {"version": "4.4.0", "maintenanceWindows": [{"schedule": "0 2 * * 6", "durationMinutes": 60}]}
    looks = await send("MODIFIED", body("MessagingCluster", "demo", 2, spec=spec, status=status))
    assert (Key("User", "ns", "a") in looks) == logins


async def test_a_cluster_whose_readiness_the_operator_has_just_written_wakes_what_waits_for_it(
    world: World, send: Send
) -> None:
    await send("ADDED", body("Topic", "a"))
    await send("ADDED", body("MessagingCluster", "demo"))
    written = body("MessagingCluster", "demo", 2, status={"conditions": [{"type": "Ready", "status": "True"}]})
    world.woken.clear()
    world.context.index.put(written)
    assert world.woken == [Key("Topic", "ns", "a")]
    assert await send("MODIFIED", written) == [], "the echo"


async def test_a_deletion_that_no_event_told_of_wakes_what_it_concerns(world: World, send: Send) -> None:
    await send("ADDED", body("Topic", "a"))
    await send("ADDED", body("MessagingCluster", "demo"))
    world.woken.clear()
    world.context.index.replace("MessagingCluster", [], version=9)
    assert set(world.woken) == {CLUSTER, Key("Topic", "ns", "a")}


@pytest.mark.parametrize(
    ("label", "owner"),
    [
        ("sluice.dev/cluster", "MessagingCluster"),
        ("sluice.dev/replayjob", "ReplayJob"),
        ("sluice.dev/user", "User"),
    ],
)
async def test_an_owned_object_has_its_owner_looked_at(world: World, edge: Dispatcher, label: str, owner: str) -> None:
    pod = {"kind": "Pod", "metadata": {"namespace": "ns", "name": "p", "labels": {label: "demo"}}}
    await edge.on_owned_event({"type": "MODIFIED", "object": pod})
    assert world.woken == [Key(owner, "ns", "demo")]
    await edge.on_owned_event(
        {"type": "MODIFIED", "object": {"kind": "Pod", "metadata": {"namespace": "ns", "name": "p"}}}
    )
    assert len(world.woken) == 1


async def test_a_changed_secret_of_a_cluster_has_its_credentials_read_again(edge: Dispatcher, calls: Mock) -> None:
    secret = {"kind": "Secret", "metadata": {"namespace": "ns", "name": "s", "labels": {"sluice.dev/cluster": "demo"}}}
    await edge.on_owned_event({"type": "MODIFIED", "object": secret})
    assert calls.invalidate.mock_calls == [call(CLUSTER)]


async def admit(edge: Dispatcher, new: Any, old: Any, *, dryrun: bool = False, warnings: Any = None) -> None:
    memo = SimpleNamespace(edge=edge, operator=SimpleNamespace(own=None))
    await validate(new, memo, old=old, dryrun=dryrun, warnings=[] if warnings is None else warnings)


async def test_admission_knows_the_cluster_and_the_neighbours(edge: Dispatcher, send: Send) -> None:
    await send("ADDED", body("MessagingCluster", "demo"))
    await send("ADDED", body("Topic", "orders.eu"))
    colliding = body("Topic", "orders_eu", creationTimestamp="2027-01-01T00:00:00Z")
    with pytest.raises(kopf.AdmissionError, match="collides") as refused:
        await admit(edge, colliding, None)
    assert refused.value.code == 422
    await admit(edge, body("Topic", "other"), None)
    stranger = body("Topic", "far", spec={"clusterRef": {"name": "demo", "namespace": "ns"}})
    stranger["metadata"]["namespace"] = "apps"
    with pytest.raises(kopf.AdmissionError, match="allowedNamespaces"):
        await admit(edge, stranger, None)
    # Flux tries all objects of a commit before it applies any: the cluster may be about to let it in.
    warned: list[str] = []
    await admit(edge, stranger, None, dryrun=True, warnings=warned)
    assert "allowedNamespaces" in warned[0]
    stranger["spec"]["config"] = {"retention.ms": "soon"}
    with pytest.raises(kopf.AdmissionError, match="soon"):
        await admit(edge, stranger, None, dryrun=True, warnings=warned)


async def test_settings_of_a_stored_cluster_that_cannot_work_together_are_warned_of(edge: Dispatcher) -> None:
    pool = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    greedy = {**pool, "jvm": {"heap": "4g"}, "resources": {"limits": {"memory": "2Gi"}}}
    before = body("MessagingCluster", "demo", spec={"nodePools": [greedy]})
    after = body("MessagingCluster", "demo", spec={"nodePools": [greedy], "config": {"num.partitions": "6"}})
    warned: list[str] = []
    await admit(edge, after, before, warnings=warned)
    assert len(warned) == 1
    assert "Set the heap to half of the limit" in warned[0]
    with pytest.raises(kopf.AdmissionError, match="Set the heap"):
        await admit(edge, after, None, warnings=warned)


async def test_an_object_that_still_gets_its_name_is_judged_too(edge: Dispatcher) -> None:
    nameless = body("Topic", "x", generateName="orders-")
    del nameless["metadata"]["name"]
    await admit(edge, nameless, None)
    nameless["spec"] = {**TOPIC_SPEC, "schema": {"format": "JSONSchema", "definition": "{"}}
    with pytest.raises(kopf.AdmissionError, match="schema"):
        await validate(nameless, SimpleNamespace(edge=edge), old=None, warnings=[])


@pytest.mark.parametrize(
    ("operation", "claimed", "stored", "expected"),
    [
        ("CREATE", None, None, "jane"),
        ("CREATE", "boss", None, "jane"),
        ("CREATE", "jane", None, "unchanged"),
        ("UPDATE", "boss", "jane", "jane"),
        ("UPDATE", None, "jane", "jane"),
        ("UPDATE", "jane", "jane", "unchanged"),
        ("UPDATE", "boss", None, None),
    ],
)
def test_nobody_can_say_that_another_asked(
    operation: str, claimed: str | None, stored: str | None, expected: str | None
) -> None:
    def job(name: str | None) -> dict[str, Any]:
        return {"metadata": {"annotations": {REQUESTED_BY: name} if name else {}}}

    patch: dict[str, Any] = {}
    record_requester(
        job(claimed), job(stored) if operation == "UPDATE" else None, operation, {"username": "jane"}, patch
    )
    if expected == "unchanged":
        assert patch == {}
    else:
        assert patch == {"metadata": {"annotations": {REQUESTED_BY: expected}}}


async def test_admission_reads_the_index_only_in_the_loops_own_thread() -> None:
    """In another thread it would meet dictionaries that change while it goes through them."""
    judging: list[int] = []

    class Watched:
        def review(self, *_: Any, **__: Any) -> AdmissionVerdict:
            judging.append(threading.get_ident())
            return AdmissionVerdict([], [])

    # As kopf calls it: what isn't a coroutine function goes to a thread.
    memo = SimpleNamespace(edge=Watched())
    await invoke(validate, kwargs={"body": body("Topic", "a"), "memo": memo, "old": None, "warnings": []})
    assert judging == [threading.get_ident()]
