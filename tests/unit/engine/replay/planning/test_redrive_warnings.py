"""A Redrive gets a warning only if there is something to decide."""

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.objects import Key
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.other_groups import warn_of_other_groups
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, warnings_of
from tests.unit.engine.replay.credentials.logins import login
from tests.unit.engine.replay.replays import JOB, add_source, put_object, put_topic

REDRIVE = {
    "mode": "Redrive",
    "source": {"topic": "source", "range": {"from": {"at": "Waiting"}}},
    "redrive": {"format": "Connect", "topics": [{"origin": "target"}]},
    "provenance": "Headers",
}


@pytest.fixture(autouse=True)
def ordinary_cluster(world):
    """Workers get credentials of their own, and the target accepts batches of Kafka's default size."""
    login(world, "SCRAM-SHA-512")
    world.kafka.set_config("target", {"max.message.bytes": 1_048_588})


async def plan_redrive(world, **spec):
    world.job.apply(**REDRIVE, dryRun=True, **spec)
    await world.job.reconcile()
    assert world.job.phase == "Planned"
    return world.job.status["plan"]


def declare_group(world, name, **spec):
    reference = {"name": CLUSTER.name, "namespace": CLUSTER.namespace}
    put_object(
        world, Key("ConsumerGroup", JOB.namespace, name), {"clusterRef": reference, "topics": ["target"], **spec}
    )


def commit(world, *groups, topic="target"):
    for group in groups:
        world.kafka.commit(group, {TopicPartition(topic, 0): 0})


@pytest.mark.parametrize("approvals", [None, 1])
async def test_a_small_ordinary_redrive_has_no_warning(world, approvals):
    add_source(world, "source", 4)
    put_topic(world, **({"replayPolicy": {"approvals": approvals}} if approvals else {}))
    declare_group(world, "billing", deadLetters={"topic": "source", "format": "Connect"})
    commit(world, "billing")
    commit(world, "inspector", topic="source")
    plan = await plan_redrive(world)
    assert (plan["offsets"], codes_of(plan)) == (12, [])


async def test_a_redrive_with_a_filter_says_why_it_has_no_estimate(world):
    put_topic(world, replayPolicy={"approvals": 1})
    plan = await plan_redrive(world, select={"headers": [{"name": "region"}]})
    assert codes_of(plan) == [WarningCode.NO_ESTIMATE]


@pytest.mark.parametrize(
    ("is_declared", "committed", "readers"),
    [
        (True, ["billing", "shipping"], ["billing", "shipping"]),
        (True, ["shipping"], ["billing", "shipping"]),
        (False, ["billing", "shipping"], ["billing", "shipping"]),
        (False, ["billing"], None),
        (False, ["billing", "sluice-replay-1"], None),
    ],
)
async def test_a_redrive_warns_if_another_group_reads_its_target(world, is_declared, committed, readers):
    if is_declared:
        declare_group(world, "billing", deadLetters={"topic": "source", "format": "Connect"})
    commit(world, *committed)
    assert warnings_of(await plan_redrive(world)) == ([warn_of_other_groups("target", readers)] if readers else [])


async def test_a_declared_group_counts_before_it_has_committed(world):
    declare_group(world, "billing", deadLetters={"topic": "source", "format": "Connect"})
    declare_group(world, "shipping")
    assert codes_of(await plan_redrive(world)) == [WarningCode.OTHER_GROUPS_RECEIVE]


async def test_a_redrive_warns_if_two_readers_of_its_target_share_the_dead_letter_topic(world):
    for name in ("billing", "shipping"):
        declare_group(world, name, deadLetters={"topic": "source", "format": "Connect"})
    groups = ["billing", "shipping"]
    assert warn_of_other_groups("target", groups) in warnings_of(await plan_redrive(world))


async def test_a_redrive_warns_if_kafka_does_not_list_the_groups(world):
    world.kafka.refuses["ListGroups"] = "CLUSTER_AUTHORIZATION_FAILED"
    assert codes_of(await plan_redrive(world)) == [WarningCode.OTHER_GROUPS_RECEIVE]
