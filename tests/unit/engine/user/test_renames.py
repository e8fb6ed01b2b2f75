"""The messages of a renamed User, and the successors that don't get its credentials."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.cli.user_rotate_and_revoke import request_new_keys
from sluice.engine.cluster.keys.client_trust import find_users_lacking_ca
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.renames import follow_rename
from sluice.engine.user.reconciler import UserReconciler
from sluice.plan.times import format_time
from tests.unit.engine.user.user_objects import conflict, password, user


@pytest.fixture
def world() -> World:
    return World(UserReconciler, allowed=["ns", "other"])


async def rename(world: World, old: Key, new: Key) -> None:
    world.delete(old)
    await world.settle(new)
    await world.settle(old)
    assert not world.exists(old)


async def test_a_waiting_user_says_whether_it_will_take_over_the_credentials(world: World) -> None:
    await world.settle(user(world, "alice"))
    fit = user(world, "fit", userName="alice", day=2)
    unfit = user(world, "unfit", userName="alice", authentication="TLS", day=3)
    stranger = user(world, "stranger", namespace="other", userName="alice", day=4)
    assert "If you delete User ns/alice, this User takes over its credentials" in await conflict(world, fit)
    assert "can't take them over, because its spec.authentication differs" in await conflict(world, unfit)
    assert "If you delete" not in await conflict(world, stranger)


async def test_the_secret_keeps_its_default_name_until_the_spec_gives_it_one(world: World) -> None:
    old = user(world, "alice")
    await world.settle(old)
    before = password(world, "alice-kafka")
    new = user(world, "bob", userName="alice", day=2)
    await rename(world, old, new)
    assert password(world, "alice-kafka") == before
    assert "Set spec.secretName: alice-kafka" in world.status(new)["conditions"][0]["message"]

    await world.settle(user(world, "bob", userName="alice", secretName="bob-kafka", day=2))
    assert password(world, "bob-kafka") == before
    assert not world.exists(Key("Secret", "ns", "alice-kafka"))
    assert "secretName" not in world.status(new)["conditions"][0].get("message", "")


async def test_a_successor_with_another_secret_name_moves_the_credentials(world: World) -> None:
    old = user(world, "alice")
    await world.settle(old)
    before = password(world, "alice-kafka")
    await rename(world, old, user(world, "bob", userName="alice", secretName="elsewhere", day=2))
    assert password(world, "elsewhere") == before
    assert world.kafka.accepts("alice", before)
    assert not world.exists(Key("Secret", "ns", "alice-kafka"))


async def test_a_name_from_before_the_tenants_prefixes_is_not_passed_on(world: World) -> None:
    old = user(world, "alice")
    await world.settle(old)
    before = password(world, "alice-kafka")
    cluster = world.get(CLUSTER)
    tenants = [{"namespace": "ns", "prefixes": ["shop."]}]
    world.store({**cluster, "spec": {**cluster["spec"], "tenants": tenants}})
    new = user(world, "bob", userName="alice", day=2)
    world.delete(old)
    assert (await world.try_reconcile(new)).reason == "OutsideTenant"
    await world.settle(old)
    assert not world.kafka.accepts("alice", before)


async def leave_renamed_user(world: World) -> tuple[Key, Key]:
    """Rename alice to bob. The old User remains, because a ConsumerGroup still refers to it."""
    old = user(world, "alice")
    await world.settle(old)
    backpressure = {"users": [{"name": "alice"}], "minBytesPerSecond": 2500}
    spec = {"topics": ["orders"], "lagObjective": {"maxRecords": 10}, "backpressure": backpressure}
    world.put("ConsumerGroup", "billing", spec)
    new = user(world, "bob", userName="alice", day=2)
    world.delete(old)
    await world.settle(new)
    assert "Replace alice with bob" in (await world.try_reconcile(old)).message
    return old, new


async def test_the_credentials_and_references_to_the_first_name_last_through_a_second_rename(world: World) -> None:
    first, second = await leave_renamed_user(world)
    before = password(world, "alice-kafka")
    world.now += timedelta(days=1)
    third = world.put("User", "carol", world.get(second)["spec"], creationTimestamp=format_time(world.now))
    world.delete(second)

    in_charge = follow_rename(world.context, world.resource(first))
    assert (in_charge.key, in_charge.deleting) == (second, False)
    assert isinstance(await world.try_reconcile(first), WaitingError)
    assert world.kafka.accepts("alice", before)
    await world.settle(third)
    await world.settle(second)
    assert password(world, "alice-kafka") == before
    assert "Replace alice with carol" in (await world.try_reconcile(first)).message


async def test_a_user_that_remains_from_a_rename_goes_with_its_successor(world: World) -> None:
    old, new = await leave_renamed_user(world)
    before = password(world, "alice-kafka")
    world.delete(new)
    await world.settle(old, new)
    assert not world.exists(old)
    assert not world.exists(Key("Secret", "ns", "alice-kafka"))
    assert not world.kafka.accepts("alice", before)


async def test_a_revocation_under_the_old_name_is_refused(world: World, capsys: pytest.CaptureFixture[str]) -> None:
    old, _ = await leave_renamed_user(world)
    assert await request_new_keys(world.context.kube, world.resource(old), "", 0, revoke=True) == 1
    assert "repeat this command with the new name" in capsys.readouterr().err


async def test_the_outdated_certificate_of_a_renamed_user_raises_no_alert(world: World) -> None:
    old, _ = await leave_renamed_user(world)
    world.context.metrics.set_leader(True)
    world.merge(old, {"status": {"certificateNotAfter": format_time(world.now)}})
    await world.try_reconcile(old)
    labels = {"kind": "User", "namespace": "ns", "name": "alice", "secret": "alice-kafka"}
    assert world.read_metric("sluice_certificate_not_after_timestamp_seconds", **labels) is None


async def test_a_new_ca_waits_for_the_secret_of_a_renamed_user(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    old, _ = await leave_renamed_user(world)
    [ready] = world.status(old)["conditions"]
    world.merge(old, {"status": {"conditions": [ready | {"status": "False", "reason": "Progressing"}]}})
    monkeypatch.setattr("sluice.kube.pki.certificates_in", lambda _: ["former"])
    index = world.context.index
    users = index.of_cluster(CLUSTER, "User")
    for order in (users, users[::-1]):
        monkeypatch.setattr(index, "of_cluster", lambda *_, order=order: order)
        lacking = await find_users_lacking_ca(world.context, world.resource(CLUSTER), "new", {"former"}, waiting=True)
        assert lacking.awaited == ["ns/alice-kafka"]
