"""A replay policy belongs to a Kafka, whichever MessagingCluster a ReplayJob names."""

from __future__ import annotations

import pytest

from sluice.api.objects import Key
from tests.unit.engine.replay.replay_stage import CLUSTER, JOB, Stage, stage

OWN = Key(CLUSTER.kind, JOB.namespace, CLUSTER.name)
KAFKA = "cluster"
"""The id that the Kafka tells."""


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    """The team of the ReplayJob has a MessagingCluster of its own for the Kafka."""
    made = stage(monkeypatch)
    made.cluster({}, JOB.namespace)
    return made


def seen(here: Stage, cluster: Key, kafka: str) -> None:
    here.store({**here.get(cluster), "status": {"clusterId": kafka}})


async def phase(here: Stage) -> tuple[str, str]:
    await here.reconcile(2)
    return here.status["phase"], here.status["conditions"][0]["message"]


@pytest.mark.parametrize("of_topic", [False, True])
async def test_the_policy_of_another_messaging_cluster_for_the_same_kafka_counts(here: Stage, of_topic: bool) -> None:
    policy = {"replayPolicy": {"approvals": 2}}
    here.cluster({}, **({} if of_topic else policy))
    here.topic(**(policy if of_topic else {}))
    seen(here, CLUSTER, KAFKA)
    seen(here, OWN, KAFKA)
    here.apply(clusterRef={"name": OWN.name})
    found, message = await phase(here)
    assert (found, "needs 3 approvals" in message) == ("AwaitingApproval", True)


async def test_until_it_is_known_which_kafka_it_is_nothing_begins_past_a_policy(here: Stage) -> None:
    here.cluster({}, replayPolicy={"approvals": 1})
    seen(here, CLUSTER, KAFKA)
    here.apply(clusterRef={"name": OWN.name})
    assert "Sluice doesn't know Kafka's cluster id yet" in str(await here.error())
    assert here.workers() == []


async def test_policies_of_other_kafkas_dont_count(here: Stage) -> None:
    here.cluster({}, replayPolicy={"approvals": 1})
    seen(here, CLUSTER, "another")
    seen(here, OWN, KAFKA)
    here.apply(clusterRef={"name": OWN.name})
    assert (await phase(here))[0] == "Running"


async def test_where_there_are_no_policies_nobody_waits_for_an_id(here: Stage) -> None:
    seen(here, CLUSTER, KAFKA)
    here.apply(clusterRef={"name": OWN.name})
    assert (await phase(here))[0] == "Running"
