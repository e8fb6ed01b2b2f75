"""The operator fences a node whose container died: once, through whoever decides, and only if it leads."""

import asyncio
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import NOW, World, until
from sluice.engine.cluster.failover import broker_fencing
from sluice.engine.cluster.failover.broker_fencing import BrokerFencer
from sluice.engine.runtime.errors import NotLeaderError
from sluice.kafka.broker_fencing import FencingResult
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.pki import make_authority
from sluice.manifests import labels
from tests.unit.engine.cluster.clusters import DEMO, POOL, list_ready_nodes, make_cluster_body

DEAD = 2


@dataclass
class Quorum:
    """Three controllers, one of them dead, and what the other two were told."""

    answers: dict[str, list[FencingResult | Exception]] = field(default_factory=dict)
    """In turn, by address; the last one again and again."""
    leader: tuple[int, int] = (0, 5)
    heartbeats: list[tuple[str, int, int]] = field(default_factory=list)
    resigned: list[tuple[str, int, int]] = field(default_factory=list)
    down: set[str] = field(default_factory=set)

    async def open(self, address: str, _: ConnectionSettings, **_kwargs: Any) -> ControllerConnection:
        await asyncio.sleep(0)
        if address in self.down:
            raise KafkaUnreachableError(f"{address}: refused")
        return ControllerConnection(self, address)


@dataclass
class ControllerConnection:
    """A connection to one of them."""

    quorum: Quorum
    address: str

    async def fence_broker(self, broker: int, epoch: int) -> FencingResult:
        await asyncio.sleep(0)
        self.quorum.heartbeats.append((self.address, broker, epoch))
        answers = self.quorum.answers.get(self.address, [FencingResult.NOT_ACTIVE])
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        if isinstance(answer, Exception):
            raise answer
        return answer

    async def leader(self, _: int) -> tuple[int, int]:
        return self.quorum.leader

    async def end_epoch(self, leader: int, epoch: int) -> None:
        self.quorum.resigned.append((self.address, leader, epoch))

    def close(self) -> None:
        pass


ZERO, ONE, TWO = (f"demo-nodes-{id}-0.demo-nodes.ns.svc:9090" for id in range(3))


@pytest.fixture
def fencer(world: World, quorum: Quorum) -> BrokerFencer:
    """Of an operator that leads, until ``world.context.fence`` gets a side effect."""
    pool = POOL | {"name": "nodes", "replicas": 3}
    world.store(make_cluster_body(version="4.4.0", nodePools=[pool], status={"nodes": list_ready_nodes("nodes", 3)}))
    own = make_authority("operator", NOW)
    world.put_secret("ns", "demo-operator", {"ca.crt": own.cert_pem, "tls.crt": own.cert_pem, "tls.key": own.key_pem})
    world.context.fence = Mock()
    return BrokerFencer(world.context)


def count_outcomes(world: World) -> dict[str, float]:
    (metric,) = world.context.metrics.fencings.collect()
    return {s.labels["outcome"]: s.value for s in metric.samples if s.name.endswith("_total")}


async def read_notes(world: World, fencer: BrokerFencer) -> list[str]:
    """The notes of Events, once the fencer has done all."""
    await fencer.wait_until_idle()
    return [event["note"] for event in await world.flush_events()]


@pytest.fixture
def quorum(monkeypatch: pytest.MonkeyPatch) -> Quorum:
    made = Quorum()
    monkeypatch.setattr("sluice.engine.cluster.failover.broker_fencing.ControllerClient.open", made.open)
    for name in ("_AGAIN", "_LEADER_AGAIN"):
        monkeypatch.setattr(broker_fencing, name, 0.0)
    monkeypatch.setattr(broker_fencing, "_BETWEEN_VOTERS", (0.0, 0.0))
    return made


def died(message: str = '{"brokerEpoch":42}', container: str = "one") -> dict[str, Any]:
    ended = {
        "exitCode": 137,
        "reason": "OOMKilled",
        "finishedAt": NOW.isoformat(),
        "containerID": container,
        "message": message,
    }
    status = {"name": "kafka", "state": {"terminated": ended}}
    return {
        "metadata": {
            "name": "demo-nodes-2-0",
            "namespace": "ns",
            "labels": {labels.CLUSTER: "demo", labels.NODE_ID: str(DEAD)},
        },
        "status": {"containerStatuses": [status]},
    }


async def test_the_registration_that_died_is_fenced_by_whoever_is_active_and_told(
    world: World, fencer: BrokerFencer, quorum: Quorum
) -> None:
    quorum.answers = {
        ZERO: [FencingResult.NOT_ACTIVE],
        ONE: [FencingResult.NOT_ACTIVE, FencingResult.NOT_ACTIVE, FencingResult.FENCED],
    }
    fencer.on_pod_event(died())
    (note,) = await read_notes(world, fencer)
    assert {(broker, epoch) for _, broker, epoch in quorum.heartbeats} == {(DEAD, 42)}
    assert TWO not in {address for address, _, _ in quorum.heartbeats}  # it has died
    assert f"(broker epoch 42) was fenced by controller {ONE}" in note
    assert "OOMKilled, exit code 137" in note
    assert count_outcomes(world) == {"fenced": 1}


async def test_a_death_that_is_told_again_and_again_is_seen_to_once(
    world: World, fencer: BrokerFencer, quorum: Quorum
) -> None:
    quorum.answers = {ZERO: [FencingResult.FENCED], ONE: [FencingResult.FENCED]}
    for _ in range(3):
        fencer.on_pod_event(died())
    await fencer.wait_until_idle()
    fencer.on_pod_event(died())
    fencer.on_pod_event(died('{"brokerEpoch":43}', "two"))
    await fencer.wait_until_idle()
    assert count_outcomes(world) == {"fenced": 2}


async def test_a_fencing_request_that_comes_when_the_broker_is_back_is_no_event(
    world: World, fencer: BrokerFencer, quorum: Quorum
) -> None:
    quorum.answers = {ZERO: [FencingResult.LATE]}
    fencer.on_pod_event(died())
    assert await read_notes(world, fencer) == []
    assert count_outcomes(world) == {"late": 1}


async def test_controllers_that_do_not_answer_are_asked_again_and_hold_nobody_up(
    world: World, fencer: BrokerFencer, quorum: Quorum
) -> None:
    quorum.answers = {ONE: [KafkaUnreachableError("gone"), FencingResult.FENCED]}
    quorum.down = {ZERO}
    fencer.on_pod_event(died())
    assert len(await read_notes(world, fencer)) == 1
    assert count_outcomes(world) == {"fenced": 1}


async def test_when_nobody_decides_the_session_times_out_and_that_is_told(
    world: World, fencer: BrokerFencer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(broker_fencing, "_PATIENCE", 0.02)
    fencer.on_pod_event(died())
    (note,) = await read_notes(world, fencer)
    assert "they detect the failure only when the node's session times out" in note
    assert count_outcomes(world) == {"failed": 1}


async def test_of_two_operators_the_one_that_leads_acts(
    world: World, fencer: BrokerFencer, quorum: Quorum, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(broker_fencing, "_PATIENCE", 0.02)
    quorum.answers = {ZERO: [FencingResult.FENCED]}
    world.context.fence.side_effect = NotLeaderError("another leads")
    fencer.on_pod_event(died())
    assert await read_notes(world, fencer) == []
    assert quorum.heartbeats == []
    assert count_outcomes(world) == {}


async def test_one_that_becomes_the_leader_meanwhile_acts(world: World, fencer: BrokerFencer, quorum: Quorum) -> None:
    quorum.answers = {ZERO: [FencingResult.FENCED]}
    world.context.fence.side_effect = NotLeaderError("another leads")
    fencer.on_pod_event(died())
    await asyncio.sleep(0)
    world.context.fence.side_effect = None
    assert len(await read_notes(world, fencer)) == 1


async def test_voters_that_follow_the_dead_leader_in_the_epoch_that_died_are_told_to_elect(
    world: World, fencer: BrokerFencer, quorum: Quorum
) -> None:
    quorum.leader = (DEAD, 5)
    quorum.answers = {ZERO: [FencingResult.NOT_ACTIVE] * 9 + [FencingResult.FENCED]}
    fencer.on_pod_event(died('{"brokerEpoch":42,"quorumEpoch":5}'))
    await fencer.wait_until_idle()
    assert sorted(quorum.resigned) == [(ZERO, DEAD, 5), (ONE, DEAD, 5)]
    assert count_outcomes(world) == {"fenced": 1}


@pytest.mark.parametrize("leader", [(DEAD, 6), (0, 5), (0, 7), (-1, 5)])
async def test_a_leader_that_is_back_or_was_followed_by_another_is_left_alone(
    fencer: BrokerFencer, quorum: Quorum, leader: tuple[int, int]
) -> None:
    quorum.leader = leader
    quorum.answers = {ZERO: [FencingResult.LATE]}
    fencer.on_pod_event(died('{"brokerEpoch":42,"quorumEpoch":5}'))
    await fencer.wait_until_idle()
    assert quorum.resigned == []


@pytest.mark.parametrize("down", [set(), {ONE}])
async def test_a_controller_that_was_no_broker_only_resigns(
    world: World, fencer: BrokerFencer, quorum: Quorum, down: set[str]
) -> None:
    quorum.leader, quorum.down = (DEAD, 5), down
    fencer.on_pod_event(died('{"quorumEpoch":5}'))
    assert await read_notes(world, fencer) == []
    assert {address for address, _, _ in quorum.resigned} == {ZERO, ONE} - down
    assert quorum.heartbeats == []
    assert count_outcomes(world) == {"resigned": 1}


async def test_a_paused_cluster_is_left_alone(world: World, fencer: BrokerFencer, quorum: Quorum) -> None:
    world.merge(DEMO, {"metadata": {"annotations": {"sluice.dev/paused": "true"}}})
    fencer.on_pod_event(died())
    assert await read_notes(world, fencer) == []
    assert quorum.heartbeats == []
    assert count_outcomes(world) == {"left": 1}


async def test_stopped_in_the_midst_of_it_nothing_goes_on(fencer: BrokerFencer, quorum: Quorum) -> None:
    fencer.on_pod_event(died())
    await until(lambda: bool(quorum.heartbeats))
    await fencer.stop()
    sent = len(quorum.heartbeats)
    await asyncio.sleep(0.01)
    assert len(quorum.heartbeats) == sent
