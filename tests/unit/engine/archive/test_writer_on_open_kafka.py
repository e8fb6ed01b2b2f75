"""The writer's ACLs on a Kafka cluster that allows everyone where there are no ACLs."""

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
