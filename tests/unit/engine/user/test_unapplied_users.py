"""A User that can't be applied still loses the ACLs that its spec has dropped, and gets its quota back."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import keep_unknown_fields
from sluice.engine.runtime.errors import UserError
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.times import format_time
from tests.unit.engine.user.users import (
    ACLS,
    SECRET_KEY,
    USER_KEY,
    apply_user,
    list_acl_names,
    make_external_world,
    make_login_world,
    put_user,
    reconcile_user,
)


async def lose_secret_to_another_owner(world):
    await apply_user(world, acls=ACLS)
    world.delete(SECRET_KEY, force=True)
    world.put_secret(SECRET_KEY.namespace, SECRET_KEY.name, {"other": "application"})


@pytest.mark.parametrize("make_world", [make_login_world, make_external_world])
async def test_a_user_without_its_secret_loses_a_dropped_acl(make_world):
    world = make_world()
    await lose_secret_to_another_owner(world)
    put_user(world, acls=ACLS[:1])
    assert isinstance(await world.try_reconcile(USER_KEY), UserError)
    assert list_acl_names(world, "billing") == {"bills"}


async def test_a_user_without_its_secret_keeps_an_acl_whose_replacement_it_can_not_get():
    world = make_login_world()
    await lose_secret_to_another_owner(world)
    put_user(world, acls=[ACLS[0], {**ACLS[1], "name": "billing", "pattern": "Literal"}])
    assert isinstance(await world.try_reconcile(USER_KEY), UserError)
    assert list_acl_names(world, "billing") == {"bills", "bill"}


async def slow_user(world):
    """Returns the group that slows it."""
    await apply_user(world, quotas={"producerByteRate": 8000})
    wanted = {"users": [{"name": "billing"}], "minBytesPerSecond": 1024}
    group = world.put("ConsumerGroup", "g", {"topics": ["bills"], "backpressure": wanted})
    limit = {"name": "billing", "namespace": "ns", "bytesPerSecond": 4000, "measuredBytesPerSecond": 8000}
    state = {"users": [limit], "cause": "Lag", "until": format_time(world.now + timedelta(minutes=10))}
    world.merge(group, {"status": {"backpressure": state}})
    await reconcile_user(world)
    assert world.kafka.quotas["billing"]["producer_byte_rate"] == 4000
    return group


async def test_backpressure_ends_although_kafka_refuses_a_request_of_all_users():
    world = make_login_world()
    world.delete(await slow_user(world))
    world.kafka.refuses["DescribeAcls"] = "CLUSTER_AUTHORIZATION_FAILED"
    assert isinstance(await world.try_reconcile(USER_KEY), KafkaRefusedError)
    assert world.kafka.quotas["billing"]["producer_byte_rate"] == 8000


async def test_backpressure_ends_although_the_spec_can_not_be_read():
    world = make_login_world()
    world.delete(await slow_user(world))
    keep_unknown_fields(world.kubernetes, "User")
    world.merge(USER_KEY, {"spec": {"acls": [{**ACLS[0], "resource": "OfALaterRelease"}]}})
    assert isinstance(await world.try_reconcile(USER_KEY), UserError)
    assert world.kafka.quotas["billing"]["producer_byte_rate"] == 8000
