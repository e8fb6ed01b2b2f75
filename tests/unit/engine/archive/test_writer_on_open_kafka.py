"""The writer's ACLs on a Kafka cluster that allows everyone where there are no ACLs."""

import pytest

from tests.unit.engine.archive.archives import go_on, list_writers


async def test_the_writer_sees_groups_that_have_acls_and_locks_nobody_out(world):
    kafka = world.kafka
    kafka.static_config["allow.everyone.if.no.acl.found"] = "true"
    acl = kafka.add_acl("shop", "Read", "Group", "shop-", pattern="Prefixed")
    await world.settle(archive := world.put_archive())
    (writer,) = list_writers(world)
    assert kafka.allows(writer, "Describe", "Group", "shop-live")
    assert kafka.allows("mail", "Read", "Group", "mail")
    kafka.remove_acl(acl)
    await go_on(world, archive)
    assert kafka.allows("shop", "Read", "Group", "shop-live")


@pytest.mark.parametrize("is_open", [True, False])
async def test_transactional_producers_keep_their_access_where_only_topics_and_groups_have_acls(world, is_open):
    kafka = world.kafka
    kafka.static_config["allow.everyone.if.no.acl.found"] = str(is_open).lower()
    kafka.add_acl("shop", "All", "Topic", "*")
    kafka.add_acl("shop", "All", "Group", "*")
    await world.settle(world.put_archive())
    (writer,) = list_writers(world)
    assert kafka.allows(writer, "Describe", "TransactionalId", "shop-1")
    assert kafka.allows("shop", "Write", "TransactionalId", "shop-1") == is_open
