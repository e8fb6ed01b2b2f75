"""With ZooKeeper, no object looks done while a broker goes by previous ACLs."""

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.user import broker_propagation_check
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.admin import acls_scram_quotas
from tests.unit.engine.window.windows import make_window_world, open_window, settle_all

READS = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
LATE = 2


@pytest.fixture(autouse=True)
def wait_briefly(monkeypatch):
    monkeypatch.setattr(acls_scram_quotas, "PROPAGATION_SECONDS", 0.05)
    monkeypatch.setattr(broker_propagation_check, "ACL_SECONDS", 0.01)


def freeze_acls(kafka):
    """Have one broker keep the present ACLs, until ``del kafka.answer``."""
    answer, previous = kafka.answer, list(kafka.acls)

    def answer_late(request, version, principal, node):
        if node != LATE or request.name != "DescribeAclsRequest":
            return answer(request, version, principal, node)
        present, kafka.acls = kafka.acls, previous
        try:
            return answer(request, version, principal, node)
        finally:
            kafka.acls = present

    kafka.answer = answer_late


@pytest.fixture
async def world():
    made = World(UserReconciler)
    made.kafka.unsupported.add("DescribeQuorum")
    made.user = made.put("User", "shop", {"authentication": "External", "acls": READS}, namespace=CLUSTER.namespace)
    await made.settle(made.user)
    assert made.condition(made.user) == ("True", "Ready")
    return made


async def test_a_user_is_ready_only_when_every_broker_has_taken_its_right_away_also_after_a_restart(world):
    freeze_acls(world.kafka)
    world.merge(world.user, {"spec": {"acls": []}})
    for _ in range(2):
        assert (await world.try_reconcile(world.user)).requeue_after == 10
        assert world.condition(world.user) == ("False", "KafkaUnreachable")
        assert f"and {LATE} have different ACLs for User:shop" in world.message(world.user)
        assert not world.acls
        world.restart()
    del world.kafka.answer
    await world.settle(world.user)
    assert world.condition(world.user) == ("True", "Ready")


async def test_a_repair_that_a_broker_misses_is_told_and_an_unchanged_user_costs_no_request(world):
    asked = []
    edit_replies(world.kafka, "DescribeAcls", lambda _, node: asked.append(node))
    await world.settle(world.user)
    assert LATE not in asked
    world.remove_acls(world.acls)
    freeze_acls(world.kafka)
    await world.settle(world.user)
    assert world.condition(world.user) == ("False", "KafkaUnreachable")


async def test_a_deleted_user_stays_until_every_broker_has_taken_its_acls_away(world):
    freeze_acls(world.kafka)
    world.delete(world.user)
    error = await world.try_reconcile(world.user)
    assert isinstance(error, WaitingError)
    assert "different ACLs for User:shop" in error.message
    assert (world.exists(world.user), world.acls) == (True, set())
    del world.kafka.answer
    await world.settle(world.user)
    assert not world.exists(world.user)


async def test_a_window_is_only_watched_while_a_broker_lets_producers_write():
    world = make_window_world()
    world.kafka.unsupported.add("DescribeQuorum")
    freeze_acls(world.kafka)
    window = await open_window(world)
    assert world.condition(window) == ("True", "Watched")
    assert "Producers can still write, because brokers" in world.message(window)
    del world.kafka.answer
    await settle_all(world)
    assert world.condition(window) == ("True", "Enforced")
