"""What becomes of confirmations of unclean elections, whatever fails and whoever dies in between."""

from collections.abc import Sequence
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.reasons import Reason
from sluice.engine.cluster.failover.unclean_elections import run_unclean_elections
from sluice.engine.cluster.step_values import UncleanElectionsView
from sluice.journal.audit_entries import AuditRecord
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.kafka_types import AclBinding, Broker, ClusterDescription, LeaderCandidates, TopicPartition
from sluice.plan.times import format_time
from tests.unit.engine.cluster.clusters import DEMO

ENTRY: dict[str, Any] = {
    "topic": "orders",
    "partition": 0,
    "reason": "its disk is lost",
    "topicId": "id",
    "leaderEpoch": 7,
    "abandon": [2],
}


class LeaderlessPartition:
    """Broker 2 has everything and is gone, broker 1 could lead. The double of Kafka has no replicas that lag."""

    def __init__(self) -> None:
        self.audit: list[AuditRecord] = []
        self.audit_refusal: KafkaError | None = None
        self.leader: int | None = None
        self.elections = 0
        self.able = True
        self.epoch = 7
        self.topic_id = "id"

    async def describe_candidates(self, _: TopicPartition) -> LeaderCandidates:
        return LeaderCandidates(
            topic_id=self.topic_id,
            leader=self.leader,
            leader_epoch=self.epoch + (self.leader is not None),
            replicas=(1, 2),
            isr=(2,),
        )

    async def elect_unclean(self, _: TopicPartition) -> None:
        self.elections += 1
        self.leader = 1 if self.able else None

    async def write(self, records: Sequence[AuditRecord]) -> None:
        """Append to the audit log."""
        if self.audit_refusal:
            raise self.audit_refusal
        self.audit += records

    def list_facts(self) -> list[tuple[str, str]]:
        """Facts in the audit log, and their messages."""
        return [(record.fact.value, record.detail["message"]) for record in self.audit]

    async def describe_acls(self, _: str) -> set[AclBinding]:
        return set()

    async def create_acls(self, _: Sequence[AclBinding]) -> None:
        pass


@pytest.fixture
def brokers(monkeypatch: pytest.MonkeyPatch) -> LeaderlessPartition:
    monkeypatch.setattr("sluice.engine.runtime.audit.AuditLog", lambda brokers, *_: brokers)
    return LeaderlessPartition()


async def elect(world: World, brokers: Any, *entries: dict[str, Any]) -> UncleanElectionsView:
    """Run the step with these confirmations in the spec, and write its records to the status."""
    world.merge(DEMO, {"spec": {"failover": {"uncleanElection": list(entries)}}})
    description = ClusterDescription(
        cluster_id="c", controller_id=1, brokers=(Broker(1, "h", 1), Broker(2, "h", 2, fenced=True))
    )
    found = await run_unclean_elections(world.context, world.resource(DEMO), brokers, description)
    world.merge(DEMO, {"status": {"uncleanElections": [one.manifest() for one in found.records]}})
    return found


async def test_it_is_written_down_then_done_once_and_the_audit_is_tried_until_it_has_it(
    world: World, brokers: LeaderlessPartition
) -> None:
    brokers.audit_refusal = KafkaUnreachableError("the audit has no leader")
    assert (await elect(world, brokers, ENTRY)).pending
    assert brokers.elections == 0
    for _ in range(3):
        assert not (await elect(world, brokers, ENTRY)).problems
        assert [(one.leader, one.audited) for one in world.resource(DEMO).status.unclean_elections] == [(1, False)]
    brokers.audit_refusal = None
    for _ in range(2):
        await elect(world, brokers, ENTRY)
        assert [(one.leader, one.audited) for one in world.resource(DEMO).status.unclean_elections] == [(1, True)]
    assert brokers.elections == 1
    assert [fact for fact, _ in brokers.list_facts()] == ["UncleanElectionAllowed", "UncleanElection"]
    assert brokers.list_facts()[0][1].startswith("Sluice is starting an unclean election for orders-0")
    (event,) = await world.flush_events()
    assert (event["type"], event["reason"]) == ("Warning", "UncleanElection")
    assert event["note"].endswith("Reason given for allowing it: its disk is lost")


async def test_the_audit_hears_of_it_before_it_is_done(world: World, brokers: LeaderlessPartition) -> None:
    await elect(world, brokers, ENTRY)
    ((fact, message),) = brokers.list_facts()
    assert (fact, brokers.elections) == ("UncleanElectionAllowed", 0)
    assert message.startswith(
        "Sluice is starting an unclean election for orders-0; records that only broker 2 has will be lost"
    )
    await elect(world, brokers, ENTRY)
    assert [fact for fact, _ in brokers.list_facts()] == ["UncleanElectionAllowed", "UncleanElection"]


async def test_a_confirmation_that_is_withdrawn_before_it_is_used_is_not_used(
    world: World, brokers: LeaderlessPartition
) -> None:
    await elect(world, brokers, ENTRY)
    assert (await elect(world, brokers)).records == []
    assert brokers.elections == 0


async def test_an_election_that_nobody_can_win_is_waited_for(world: World, brokers: LeaderlessPartition) -> None:
    brokers.able, brokers.audit_refusal = False, KafkaUnreachableError("the audit has no leader")
    await elect(world, brokers, ENTRY)
    brokers.audit_refusal = None
    (problem,) = (await elect(world, brokers, ENTRY)).problems
    assert [fact for fact, _ in brokers.list_facts()] == ["UncleanElectionAllowed"]
    assert (problem.reason, problem.waiting) == (Reason.UNCLEAN_ELECTION, True)
    brokers.able = True
    assert not (await elect(world, brokers, ENTRY)).problems


@pytest.mark.parametrize("now", [{"epoch": 9}, {"topic_id": "another"}], ids=["a later time", "another topic"])
async def test_what_was_allowed_for_another_time_is_asked_for_anew(
    world: World, brokers: LeaderlessPartition, now: dict[str, Any]
) -> None:
    """The operator was away meanwhile: the partition had a leader, who wrote, and has none again."""
    await elect(world, brokers, ENTRY)
    vars(brokers).update(now)
    for _ in range(2):
        found = await elect(world, brokers, ENTRY)
        (problem,) = found.problems
        assert problem.reason is Reason.UNCLEAN_ELECTION_REFUSED
        assert f"topicId: {brokers.topic_id}, leaderEpoch: {brokers.epoch}" in problem.message
        assert ([one.overtaken for one in found.records], found.pending) == ([True], False)
    assert brokers.elections == 0


@pytest.mark.parametrize("confirmations", [[ENTRY], []], ids=["still allowed", "withdrawn"])
async def test_who_dies_right_after_it_leaves_a_record_also_if_the_new_leader_is_lost(
    world: World, brokers: LeaderlessPartition, confirmations: list[dict[str, Any]]
) -> None:
    await elect(world, brokers, ENTRY)
    brokers.epoch = 9
    brokers.audit_refusal = KafkaUnreachableError("the audit has no leader")
    await elect(world, brokers, *confirmations)
    assert [fact for fact, _ in brokers.list_facts()] == ["UncleanElectionAllowed"]
    brokers.audit_refusal = None
    for _ in range(2):
        await elect(world, brokers, *confirmations)
        _, (fact, message) = brokers.list_facts()
        assert fact == "UncleanElection"
        assert "an unclean election may have taken place for orders-0" in message


async def test_what_comes_back_in_time_has_lost_nothing(world: World, brokers: LeaderlessPartition) -> None:
    await elect(world, brokers, ENTRY)
    brokers.leader = 2
    found = await elect(world, brokers, ENTRY)
    assert [problem.reason for problem in found.problems] == [Reason.UNCLEAN_ELECTION_REFUSED]
    assert (found.records, brokers.elections) == ([], 0)


async def test_a_refusal_writes_nothing_down(world: World, brokers: LeaderlessPartition) -> None:
    found = await elect(world, brokers, {**ENTRY, "abandon": []})
    assert [problem.reason for problem in found.problems] == [Reason.UNCLEAN_ELECTION_REFUSED]
    assert (found.records, found.pending, brokers.elections) == ([], False, 0)


class LeaderlessPartitions(LeaderlessPartition):
    """Several such partitions. Those in ``elected`` are led by broker 1."""

    def __init__(self) -> None:
        super().__init__()
        self.elected: list[TopicPartition] = []

    async def describe_candidates(self, place: TopicPartition) -> LeaderCandidates:
        self.leader = 1 if place in self.elected else None
        return await super().describe_candidates(place)

    async def elect_unclean(self, place: TopicPartition) -> None:
        self.elected.append(place)


@pytest.mark.usefixtures("brokers")
async def test_each_confirmation_is_handled_whatever_becomes_of_those_before_it(world: World) -> None:
    partitions = LeaderlessPartitions()
    done, refused, withdrawn, new = (ENTRY | {"partition": number} for number in range(4))
    for _ in range(2):
        await elect(world, partitions, done)
    assert (await elect(world, partitions, done, refused | {"abandon": []}, withdrawn, new)).pending
    assert (await elect(world, partitions, done, new)).pending is False
    assert partitions.elected == [("orders", 0), ("orders", 3)]
    assert [one.partition for one in world.resource(DEMO).status.unclean_elections] == [0, 3]


async def test_the_record_repeats_the_confirmation_also_for_the_first_epoch(
    world: World, brokers: LeaderlessPartition
) -> None:
    brokers.epoch = 0
    [record] = (await elect(world, brokers, ENTRY | {"leaderEpoch": 0})).records
    assert (record.topic_id, record.leader_epoch, record.abandoned) == ("id", 0, [2])
    assert record.allowed_at == format_time(world.now)


async def test_an_election_that_was_overtaken_is_recorded_anew_if_its_confirmation_fits_again(
    world: World, brokers: LeaderlessPartition
) -> None:
    await elect(world, brokers, ENTRY)
    brokers.topic_id = "another"
    await elect(world, brokers, ENTRY)
    brokers.topic_id = "id"
    assert [bool(one.overtaken) for one in (await elect(world, brokers, ENTRY)).records] == [False]


async def test_an_election_without_a_winner_is_not_announced(world: World, brokers: LeaderlessPartition) -> None:
    brokers.able = False
    for _ in range(2):
        await elect(world, brokers, ENTRY)
    assert await world.flush_events() == []


async def test_a_refusal_that_passes_by_itself_is_reported_as_a_wait(world: World, brokers: Any) -> None:
    world.merge(DEMO, {"spec": {"failover": {"uncleanElection": [ENTRY]}}})
    description = ClusterDescription(cluster_id="c", controller_id=1, brokers=(Broker(2, "h", 2),))
    [problem] = (await run_unclean_elections(world.context, world.resource(DEMO), brokers, description)).problems
    assert problem.waiting
