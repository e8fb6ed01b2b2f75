"""What the reconciler of holds reads from brokers that disagree, or that limit Sluice's permissions."""

from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import delay_acls, edit_replies
from sluice.engine.hold.observation import observe_held_topics
from sluice.kafka.errors import KafkaRefusedError
from tests.unit.engine.hold.holds import RULES, world

__all__ = ["world"]


async def observe(world, ours=frozenset(), *, external=False):
    return await observe_held_topics(await world.admin(), ["orders", "plain"], ours, external=external)


@pytest.mark.parametrize("lagging", range(3))
async def test_the_brokers_agree_only_if_every_one_has_the_empty_policy(world, lagging):
    def lag_behind(reply, node):
        for result in reply.results if node == lagging else ():
            result.configs = [SimpleNamespace(**vars(one) | {"value": "delete"}) for one in result.configs]

    world.kafka.topics["orders"].config["cleanup.policy"] = ""
    assert (await observe(world)).agreed
    edit_replies(world.kafka, "DescribeConfigs", lag_behind)
    assert not (await observe(world)).agreed


async def test_a_deny_acl_is_known_from_one_broker_and_in_force_with_all(world):
    world.add_acls(RULES)
    world.kafka.add_acl("User:*", "Read", "Topic", "orders")
    delay_acls(world.kafka, {1: 1})
    for denied in (set(), RULES):
        facts = (await observe(world)).facts
        assert (facts.denied, facts.known, facts.rules_allowed) == (denied, RULES, True)


@pytest.mark.parametrize("operation", ["Describe", "DescribeConfigs"])
async def test_a_topic_that_cannot_be_read_is_an_error_and_not_a_fact(world, operation):
    world.deny(operation, "Topic", "orders")
    observed = await observe(world)
    assert (observed.facts.topics.keys(), observed.errors.keys()) == ({"plain"}, {"orders"})


@pytest.mark.parametrize("operation", ["Alter", "AlterConfigs"])
async def test_acls_would_bind_sluice_if_it_lacks_either_permission_on_the_cluster(world, operation):
    world.deny(operation, "Cluster")
    observed = await observe(world)
    assert (observed.facts.rules_allowed, observed.binds_sluice) == (False, True)


async def test_acls_that_sluice_has_created_must_remain_readable_while_kafka_has_an_authorizer(world):
    world.deny("Describe", "Cluster")
    observed = await observe(world)
    assert (observed.facts.rules_allowed, observed.binds_sluice) == (False, False)
    with pytest.raises(KafkaRefusedError):
        await observe(world, RULES)
    world.kafka.authorizer = False
    assert not (await observe(world, RULES)).facts.rules_allowed


async def test_a_kafka_that_cannot_describe_settings_holds_nothing(world):
    world.kafka.unsupported.add("DescribeConfigs")
    with pytest.raises(KafkaRefusedError, match="topic settings"):
        await observe(world)
