"""Changing ACLs: who keeps a permission has it at every moment, wherever the change is interrupted."""

from itertools import count

import pytest

from harness.simulated_engine.world import World
from sluice.engine.user.acls_and_quotas import apply_acl_changes
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_and_quota_changes import acl_changes


def acl(operation: str, name: str = "orders", pattern: str = "Literal", permission: str = "Allow") -> AclBinding:
    return AclBinding("Topic", name, pattern, "User:alice", "*", operation, permission)


def watch_acls(world: World, failing: int | None) -> list[set[AclBinding]]:
    """Kafka's ACLs now and after each write. The connection is lost at the write of the number ``failing``."""
    moments, writes = [world.acls], count()

    def fail_once() -> None:
        if next(writes) == failing:
            raise ConnectionResetError

    world.around_writes(fail_once, lambda: moments.append(world.acls))
    return moments


def allowed(acls: set[AclBinding], operation: str, topic: str) -> bool:
    """Kafka's rule: one allowance is enough, and any denial wins."""

    def about(rule: AclBinding) -> bool:
        named = topic.startswith(rule.name) if rule.pattern == "Prefixed" else rule.name in (topic, "*")
        return named and rule.operation in (operation, "All")

    found = {rule.permission for rule in acls if about(rule)}
    return found == {"Allow"}


WIDER = ({acl("Read")}, {acl("All")})
BY_PREFIX = ({acl("Read"), acl("Write")}, {acl("Read", "ord", "Prefixed"), acl("Write", "ord", "Prefixed")})
DENIALS = (
    {acl("All", "*"), acl("Write", "orders", permission="Deny")},
    {acl("Read", "*"), acl("Delete", "*"), acl("Write", "ord", "Prefixed", "Deny")},
)


async def change(world: World, after: set[AclBinding]) -> None:
    await apply_acl_changes(await world.admin(), acl_changes(after, world.acls))


@pytest.mark.parametrize(("before", "after"), [WIDER, WIDER[::-1], BY_PREFIX, BY_PREFIX[::-1], DENIALS, DENIALS[::-1]])
@pytest.mark.parametrize("interrupted", [None, 0, 1, 2, 3])
async def test_who_keeps_a_right_has_it_all_the_time_and_nobody_gets_another_meanwhile(
    before: set[AclBinding], after: set[AclBinding], interrupted: int | None
) -> None:
    world = World()
    world.add_acls(before)
    moments = watch_acls(world, interrupted)
    try:
        await change(world, after)
    except KafkaUnreachableError:
        await change(world, after)  # as the next reconciliation does
    assert world.acls == after
    for operation in ("Read", "Write", "Delete"):
        for topic in ("orders", "ordinary", "other"):
            ends = {allowed(before, operation, topic), allowed(after, operation, topic)}
            for moment in moments:
                assert allowed(moment, operation, topic) in ends, (operation, topic, moment)


async def test_a_new_acl_that_kafka_refuses_takes_no_previous_one_away() -> None:
    world = World()
    world.add_acls({acl("Read")})
    world.kafka.refuses["CreateAcls"] = "INVALID_REQUEST"
    with pytest.raises(KafkaRefusedError, match="the old ACLs") as caught:
        await change(world, {acl("Write")})
    assert caught.value.code == "INVALID_REQUEST"
    assert world.acls == {acl("Read")}
