"""The end of a User's credentials, and the last checks before the ACL that opens a listener is written or removed."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.user import broker_propagation_check
from sluice.engine.user.listener_marks import find_listener_user, list_kept_listeners, remove_forbidden_marks
from sluice.engine.user.open_listener_watch import OpenListenerWatch
from sluice.plan.user.listener_marks import ListenerMark, marks_in
from sluice.plan.user.login_names import login_acl, placeholder_login, revocation_acl
from tests.unit.engine.user.edits import answer_from_the_past, edit_unseen, make_standby, note_reads, read_access
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import SCRAM, list_valid_logins, put_own_cluster, set_password

LEGACY, SECRET = Key("User", "kafka", "legacy"), Key("Secret", "kafka", "legacy-kafka")
PLACEHOLDER = placeholder_login("legacy")
A, B = ListenerMark("a", "legacy"), ListenerMark("b", "legacy")


def put_cluster(world: World, **users: str) -> None:
    """A cluster whose nodes support open listeners. ``users`` are the Users of those, by the listener's name."""
    listeners = [{"name": "tls", "port": 9093}, {"name": "scram", "port": 9094, "authentication": SCRAM}]
    for port, (name, of_listener) in enumerate(users.items(), start=9100):
        listeners.append({"name": name, "port": port, "tls": False, "authentication": "None", "user": of_listener})
    put_own_cluster(world, keys={}, listeners=listeners)
    support = {
        "type": "OpenListenersSupported",
        "status": "True",
        "reason": "Ready",
        "message": "",
        "lastTransitionTime": "2026-03-02T12:00:00Z",
        "observedGeneration": world.get(CLUSTER)["metadata"]["generation"],
    }
    world.merge(CLUSTER, {"status": {"conditions": [support]}})


def put_legacy(world: World, way: str = "None", name: str = "legacy", **spec) -> Key:
    return user(world, name, "kafka", authentication=way, **spec)


@pytest.fixture
async def world() -> World:
    """The listeners ``a`` and ``b`` act as the User ``legacy``."""
    world = set_up("own")
    put_cluster(world, a="legacy", b="legacy")
    await world.settle(put_legacy(world))
    world.woken.clear()
    return world


async def check_listeners(world: World) -> list[str]:
    """The listeners that the cluster reports as open."""
    statuses = await OpenListenerWatch(world.context).check(world.resource(CLUSTER), await world.admin())
    return [status.name for status in statuses if status.closed is None]


def forbid_open_listeners(world: World) -> None:
    world.context.settings = replace(world.context.settings, allow_open_listeners=False)


# Credentials


async def test_a_user_that_never_had_credentials_gets_a_placeholder_and_no_record_of_a_revocation(world):
    assert (list_valid_logins(world, "legacy"), revocation_acl("legacy") in world.acls) == ({PLACEHOLDER}, False)
    assert (world.get(LEGACY)["metadata"]["finalizers"], world.facts) == (["sluice.dev/user"], [])


@pytest.mark.parametrize("trace", ["Secret", "status", "password", "login"])
async def test_any_trace_of_earlier_credentials_ends_them_for_good(trace):
    world = set_up("own without keys")
    await world.settle(put_legacy(world, "TLS"))
    put_cluster(world)
    world.add_acls([login_acl("legacy", PLACEHOLDER)])
    if trace != "Secret":
        world.delete(SECRET)
    if trace != "status":
        world.merge(LEGACY, {"status": {"secretName": None}})
    if trace == "password":
        set_password(world, "legacy", "old")
    if trace == "login":
        world.add_acls([login_acl("legacy", "legacy~00000001")])
    await world.settle(put_legacy(world))
    assert (revocation_acl("legacy") in world.acls, list_valid_logins(world, "legacy")) == (True, {PLACEHOLDER})
    assert (world.kafka.credentials, world.exists(SECRET)) == ({}, False)
    assert world.facts == (["LoginEnded"] if trace in ("password", "login") else [])


@pytest.mark.parametrize("lost", ["placeholder", "nothing"])
async def test_no_login_changes_for_a_user_that_has_been_edited_again(world, lost):
    if lost == "placeholder":
        world.remove_acls([login_acl("legacy", PLACEHOLDER)])
    else:
        set_password(world, "legacy", "old")
    before = read_access(world)
    edit_unseen(world, LEGACY)
    assert isinstance(await world.try_reconcile(LEGACY), ChangedError)
    assert read_access(world) == before


@pytest.mark.parametrize("late_broker", ["has no placeholder", "has an old login"])
async def test_the_secret_stays_until_every_broker_accepts_only_the_placeholder(monkeypatch, late_broker):
    monkeypatch.setattr(broker_propagation_check, "ANSWER_SECONDS", 0.2)
    world = set_up("own")
    await world.settle(put_legacy(world, SCRAM))
    stale = [*world.kafka.acls, login_acl("legacy", PLACEHOLDER)] if late_broker == "has an old login" else []
    answer_from_the_past(world, "LoginUse:", acls=stale)
    error = await world.try_reconcile(put_legacy(world))
    assert (error.reason, error.retry_after, world.exists(SECRET)) == (Reason.PROGRESSING, 1, True)


# Marks


async def test_only_the_removed_listener_is_closed_and_the_cluster_hears_of_it(world):
    put_cluster(world, b="legacy")
    await world.settle(LEGACY)
    assert (marks_in(world.acls), world.woken) == ([B], [CLUSTER])


async def test_a_missing_mark_replaces_those_of_other_users_and_is_awaited_on_every_broker(world):
    other = ListenerMark("c", "other")
    world.remove_acls([A.acl])
    world.add_acls([ListenerMark("a", "other").acl, other.acl])
    confirming = set()

    def note_confirmation(reply, node):
        if world.asked["CreateAcls"] and "a" in {resource.resource_name for resource in reply.resources}:
            confirming.add(node)

    edit_replies(world.kafka, "DescribeAcls", note_confirmation)
    world.asked.clear()
    await world.settle(LEGACY)
    assert (marks_in(world.acls), world.woken, world.asked["CreateAcls"]) == ([A, B, other], [CLUSTER], 1)
    assert confirming == {0, 1, 2}


async def test_open_listeners_cause_no_reads_and_wake_nobody(world):
    reads = note_reads(world)
    await world.settle(LEGACY)
    assert await check_listeners(world) == ["a", "b"]
    assert ({"User", "MessagingCluster"} & {*reads}, world.woken) == (set(), [])


@pytest.mark.parametrize("changed", [LEGACY, CLUSTER], ids=["User", "cluster"])
@pytest.mark.parametrize("act", ["open", "close"])
async def test_a_user_changes_no_mark_if_either_object_has_changed(world, act, changed):
    if act == "open":
        world.remove_acls([A.acl])
    else:
        put_cluster(world, b="legacy")
    before = world.acls
    edit_unseen(world, changed)
    assert isinstance(await world.try_reconcile(LEGACY), ChangedError)
    assert world.acls == before


async def test_a_cluster_that_has_changed_removes_no_mark(world):
    put_cluster(world, b="legacy")
    edit_unseen(world, CLUSTER)
    with pytest.raises(ChangedError):
        await remove_forbidden_marks(world.context, world.resource(CLUSTER), await world.admin(), [A, B])
    assert marks_in(world.acls) == [A, B]


async def test_the_cluster_checks_each_listener_on_its_own(world):
    put_cluster(world, a="missing", b="legacy")
    assert (await check_listeners(world), marks_in(world.acls), world.woken) == (["b"], [B], [])


async def test_the_cluster_closes_all_listeners_if_the_chart_forbids_them(world):
    forbid_open_listeners(world)
    assert (await check_listeners(world), marks_in(world.acls), world.woken) == ([], [], [])
    await world.settle(LEGACY)
    assert (world.condition(LEGACY), marks_in(world.acls)) == (("False", "ClusterNotReady"), [])


async def test_a_user_without_listeners_is_ready_if_the_chart_forbids_them(world):
    forbid_open_listeners(world)
    await world.settle(other := put_legacy(world, name="other"))
    assert world.condition(other) == ("True", "Ready")


async def test_a_standby_has_no_marks_and_asks_for_none(world):
    make_standby(world)
    await world.settle(LEGACY)
    world.woken.clear()
    assert (await check_listeners(world), marks_in(world.acls), world.woken) == ([], [], [])


@pytest.mark.parametrize(("unreadable", "kept"), [({"acls": 1}, [A, B]), ({"clusterRef": 1}, [])])
async def test_a_user_that_only_the_api_server_has_keeps_its_listeners_if_its_cluster_can_be_read(
    world, unreadable, kept
):
    world.context.index.replace("User", [])
    world.kubernetes.merge(*LEGACY, {"spec": unreadable})
    await check_listeners(world)
    assert marks_in(world.acls) == kept


async def test_a_listener_stays_open_under_either_name_while_its_user_is_renamed(world):
    new = put_legacy(world, name="renamed", userName="legacy", day=2)
    put_cluster(world, a="legacy", b="renamed")
    world.delete(LEGACY)
    for _ in range(2):
        users = [find_listener_user(world.context, key) for key in (LEGACY, new)]
        assert [(one.key, one.spec.user_name, one.deleting) for one in users] == [
            (LEGACY, "legacy", False),
            (new, "legacy", False),
        ]
        assert await check_listeners(world) == ["a", "b"]
        await world.settle(new)
    assert sorted(list_kept_listeners(world.context, world.resource(CLUSTER), world.resource(new))) == ["a", "b"]
