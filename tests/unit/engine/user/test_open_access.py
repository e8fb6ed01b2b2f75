"""A Kafka is asked whether it allows everybody where there are no ACLs, before there are any of Sluice's."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW, World
from sluice.api.objects import Key
from sluice.engine.user.acl_lockout import OpenAccess
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_lockout import ExistingAcls
from tests.unit.engine.user.users import set_password

CLUSTER = Key("MessagingCluster", "kafka", "demo")
USER = "sluice-replay-0123456789ab"
LOGIN = ConnectionSettings(
    bootstrap_servers=("kafka:9094",), sasl_mechanism="SCRAM-SHA-512", username=USER, password="x"
)


def acl(name: str, user: str = USER, resource: str = "Topic") -> AclBinding:
    return AclBinding(resource, name, "Literal", f"User:{user}", "*", "Read", "Allow")


ORDERS, BILLING = acl("orders"), acl("billing", resource="Group")


def allow_everybody(world: World, allowed: bool) -> None:
    world.kafka.static_config["allow.everyone.if.no.acl.found"] = str(allowed).lower()


@pytest.fixture
def world() -> World:
    """A Kafka with an authorizer, in which `LOGIN` works."""
    world = World(UserReconciler)
    world.network.add("kafka:9094", world.kafka)
    set_password(world, USER, "x")
    allow_everybody(world, True)
    return world


@pytest.fixture
def asking(world: World) -> OpenAccess:
    return OpenAccess(world.context)


async def find_locked(asking: OpenAccess, world: World, *wanted: AclBinding) -> set[AclBinding] | None:
    return await asking.find_lockouts(CLUSTER, await world.admin(), LOGIN, set(wanted))


async def test_an_open_kafka_gets_acls_only_where_others_have_some(asking: OpenAccess, world: World) -> None:
    assert await find_locked(asking, world, ORDERS, BILLING) == {ORDERS, BILLING}
    world.add_acls({acl("orders", "shop"), acl("billing", "sluice-replay-ba9876543210", "Group")})
    assert await find_locked(asking, world, ORDERS, BILLING) == {BILLING}, "another replay's are no reason"
    assert world.password_clients == 1


async def test_where_all_topics_have_acls_it_is_asked_about_a_group(asking: OpenAccess, world: World) -> None:
    world.add_acls({acl("*", "shop")})
    assert await find_locked(asking, world, ORDERS, BILLING) == {BILLING}


async def test_a_kafka_that_denies_by_default_gets_all_and_is_asked_before_each_change(
    asking: OpenAccess, world: World
) -> None:
    allow_everybody(world, False)
    assert await find_locked(asking, world, ORDERS) is None
    world.add_acls({ORDERS})
    assert await find_locked(asking, world, ORDERS) is None
    assert world.password_clients == 1
    allow_everybody(world, True)
    world.kafka.acls.clear()
    assert await find_locked(asking, world, ORDERS) == {ORDERS}


async def test_acls_that_an_earlier_release_created_are_found_to_lock_out(asking: OpenAccess, world: World) -> None:
    world.add_acls({ORDERS})
    assert await find_locked(asking, world, ORDERS) == {ORDERS}


async def test_if_it_can_not_be_told_nothing_is_created_and_the_message_says_what_to_do(
    asking: OpenAccess, world: World
) -> None:
    set_password(world, USER, "another")
    with pytest.raises(KafkaUnreachableError, match="Make sure that users can log in with SCRAM-SHA-512 at kafka:9094"):
        await find_locked(asking, world, ORDERS)


@pytest.mark.parametrize(
    ("everybody", "login", "said"),
    [
        (True, LOGIN, "only this User has ACLs on Topic orders, so all other clients are denied access"),
        (False, LOGIN, None),
        (True, None, "If this Kafka cluster has allow.everyone.if.no.acl.found=true"),
    ],
)
async def test_a_user_whose_acls_lock_others_out_is_warned_of_it(
    asking: OpenAccess, world: World, everybody: bool, login: ConnectionSettings | None, said: str | None
) -> None:
    allow_everybody(world, everybody)
    mine = {acl("orders", "ann")}
    found = await asking.warn_of_lockout(CLUSTER, "ann", login, mine, ExistingAcls(mine))
    assert said in found if said else found == ""
    assert await asking.warn_of_lockout(CLUSTER, "ann", login, mine, ExistingAcls({acl("orders", "shop")})) == ""


async def test_an_answer_is_asked_for_again_after_a_while(asking: OpenAccess, world: World) -> None:
    await find_locked(asking, world, ORDERS)
    world.now = NOW + timedelta(hours=1)
    allow_everybody(world, False)
    assert await find_locked(asking, world, ORDERS) is None
