"""A Copy to another cluster: what is kept where, who may do what, and what becomes of it when one of them is away."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.engine.replay import running
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.header_changes import HeaderEdit
from tests.support.plan_warnings import codes_of, texts_of
from tests.unit.engine.replay.replays import (
    JOB,
    LOGIN,
    add_traced_kafka,
    delete_cluster,
    find_topic_id,
    put_cluster,
    put_login,
    put_object,
    start_replay,
)
from tests.unit.engine.replay.target_cluster import TARGET, There, cluster
from tests.unit.engine.replay.traces import Traces
from tests.unit.plan.replay.planning.plan_inputs import spec


@pytest.fixture
def there(world: World) -> Traces:
    """The Kafka that records go to."""
    return add_traced_kafka(world, "other:9092")


@pytest.fixture
def world(world: World) -> World:
    put_cluster(world, LOGIN)
    cluster(world, LOGIN)
    return world


async def start_across(world: World, **said: Any) -> None:
    await start_replay(world, **TARGET, **said)


def may(traces: Traces) -> set[tuple[str, str, str]]:
    return {(acl.resource, acl.name, acl.operation) for acl in traces.acls}


async def test_what_decides_is_kept_where_records_go_and_the_source_is_only_read(world: World, there: Traces) -> None:
    await start_across(world)
    assert there.did == ["entered planned", "starts committed", "entered started"]
    assert set(there.positions) == {TopicPartition("target", number) for number in range(3)}
    assert (world.traces.did, world.traces.ledger, world.traces.positions, world.traces.audit) == ([], {}, {}, [])
    planned = there.audit[0]
    assert planned["sourceCluster"] == "kafka/demo"
    assert planned["target"]["clusterRef"] == TARGET["target"]["clusterRef"]
    told = world.job.plan_of_workers()
    assert (told.source.bootstrap_servers, told.source.credentials) == (("kafka:9092",), "source")
    assert (told.target.bootstrap_servers, told.target.credentials) == (("other:9092",), "target")
    assert told.routes[0].positions == "target"
    assert may(world.traces) == {("Topic", "source", "Read"), ("Topic", "source", "Describe")}
    run = told.group
    assert may(there) == {
        ("Topic", "target", "Read"),  # without which Kafka takes no position under its name
        ("Topic", "target", "Write"),
        ("Topic", "target", "Describe"),
        ("Group", run, "Read"),
        ("TransactionalId", run, "Write"),
        ("TransactionalId", run, "Describe"),
    }
    assert list(world.traces.scram) == list(there.scram) == [run]


async def test_it_runs_on_with_its_password_when_the_source_becomes_read_only(world: World, there: Traces) -> None:
    await start_across(world)
    put_cluster(world, {**LOGIN, "readOnly": True})
    before = world.traces.scram
    world.now += timedelta(hours=1)
    there.at(50, 50, 50, topic="target")
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert world.job.status["progress"]["records"] == 150
    assert world.traces.scram == before


async def test_at_the_end_nothing_is_left_in_either(world: World, there: Traces) -> None:
    await start_across(world)
    assert len(world.job.list_keys("Secret")) == 2
    there.at(100, 100, 100, topic="target")
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"
    assert "300 records were copied to target of MessagingCluster kafka/other" in str(world.job.status["conditions"])
    assert (world.traces.acls, there.acls, world.traces.scram, there.scram) == (set(), set(), {}, {})
    assert (world.job.list_keys("Secret"), world.job.finalizers) == ([], [])


async def test_it_is_done_though_the_source_is_away_whose_credentials_wait_for_it(world: World, there: Traces) -> None:
    await start_across(world)
    there.at(100, 100, 100, topic="target")
    world.kafka.unreachable = True
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    assert "the source cluster, MessagingCluster kafka/demo: " in str(await world.job.expect_error())
    assert (there.acls, there.scram) == (set(), {})
    world.kafka.unreachable = False
    await world.job.reconcile()
    assert (world.traces.acls, world.traces.scram, world.job.list_keys("Secret"), world.job.finalizers) == (
        set(),
        {},
        [],
        [],
    )


async def test_it_is_done_though_the_source_is_away_when_another_operator_takes_over(
    world: World, there: Traces
) -> None:
    await start_across(world)
    there.at(100, 100, 100, topic="target")
    world.kafka.unreachable = True
    world.restart()
    await world.job.reconcile()
    assert world.job.phase == "Completed"


async def test_it_rests_and_its_positions_are_kept_though_the_source_is_away(world: World, there: Traces) -> None:
    await start_across(world)
    there.at(60, 60, 60, topic="target")
    world.job.annotate(suspend="now")
    world.kafka.unreachable = True
    await world.job.reconcile()
    assert world.job.phase == "Suspended"
    there.did.clear()
    world.now += running._RECOMMIT
    await world.job.reconcile()
    assert there.did


async def test_revoked_where_one_cluster_no_longer_allows_it_and_the_other_is_gone(world: World, there: Traces) -> None:
    await start_across(world)
    there.at(60, 60, 60, topic="target")
    cluster(world, LOGIN, allowedNamespaces=[])
    delete_cluster(world, Key("MessagingCluster", "kafka", "demo"))
    world.job.annotate(revoke="its key leaked")
    assert "doesn't allow objects from namespace ns" in str(await world.job.expect_error())
    assert (there.acls, there.scram, world.job.workers()) == (set(), {}, [])
    world.delete(JOB)
    await world.job.reconcile()
    assert world.job.finalizers == []


@pytest.mark.parametrize("away", ["source", "target"])
async def test_a_cluster_that_fails_is_named(world: World, there: Traces, away: str) -> None:
    await start_across(world)
    (world.kafka if away == "source" else there.kafka).unreachable = True
    world.restart()
    error = await world.job.expect_error()
    assert isinstance(error, KafkaUnreachableError)
    name = "demo" if away == "source" else "other"
    assert error.message.startswith(f"the {away} cluster, MessagingCluster kafka/{name}: ")


async def test_revoked_it_is_cut_off_in_one_cluster_while_the_other_does_not_answer(
    world: World, there: Traces
) -> None:
    await start_across(world)
    there.at(60, 60, 60, topic="target")
    there.kafka.unreachable = True
    world.job.annotate(revoke="its key leaked")
    assert "the target cluster" in str(await world.job.expect_error())
    assert (world.traces.acls, world.traces.scram, world.job.workers()) == (set(), {}, [])
    there.kafka.unreachable = False
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"
    assert (there.acls, there.scram, world.job.list_keys("Secret")) == (set(), {}, [])
    assert there.ledger[LedgerState.CANCELLED].counts.records == 180


async def test_cancelled_while_the_source_is_away_it_is_cancelled(world: World, there: Traces) -> None:
    await start_across(world)
    there.at(60, 60, 60, topic="target")
    world.kafka.unreachable = True
    world.job.annotate(cancel="now")
    await world.job.reconcile()
    assert world.job.phase == "Cancelled"


async def test_what_somebody_deletes_in_the_source_is_made_again_and_told(world: World, there: Traces) -> None:
    await start_across(world)
    world.kafka.acls.clear()
    world.restart()
    await world.job.reconcile()
    assert may(world.traces) == {("Topic", "source", "Read"), ("Topic", "source", "Describe")}


async def test_a_cluster_that_does_not_allow_the_namespace_is_not_written_to(world: World, there: Traces) -> None:
    cluster(world, LOGIN, allowedNamespaces=[])
    world.job.apply(**TARGET)
    error = await world.job.expect_error()
    assert isinstance(error, ClusterRefusesNamespaceError)
    assert "MessagingCluster kafka/other doesn't allow objects from namespace ns" in error.message
    assert (there.did, there.acls, world.traces.acls) == ([], set(), set())


@pytest.mark.parametrize("strict", ["source", "target"])
async def test_approvals_of_both_clusters_count(world: World, there: Traces, strict: str) -> None:
    policy = {"replayPolicy": {"approvals": 1}}
    if strict == "source":
        put_cluster(world, LOGIN, **policy)
    else:
        cluster(world, LOGIN, **policy)
    world.job.apply(**TARGET)
    await world.job.reconcile(2)
    assert world.job.phase == "AwaitingApproval"
    assert (there.did, world.traces.acls) == (["entered planned"], set())


async def test_one_kafka_under_two_names_is_refused(world: World, there: Traces) -> None:
    world.kafka.cluster_id = there.kafka.cluster_id = "4L6g3nShT-eMCtK--X86sw"
    world.job.apply(**TARGET)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "are the same Kafka cluster (4L6g3nShT-eMCtK--X86sw)" in world.job.status["conditions"][0]["message"]


async def test_a_source_that_refuses_an_own_password_has_the_others_used_and_says_whose(
    world: World, there: Traces
) -> None:
    put_cluster(world, LOGIN, JOB.namespace)
    put_login(world, JOB.namespace)
    world.traces.refuse_access("CLUSTER_AUTHORIZATION_FAILED")
    await start_across(world, clusterRef={"name": "demo"})
    (warning,) = texts_of(world.job.status, WarningCode.SHARED_CREDENTIALS)
    assert warning.endswith("(the source cluster, MessagingCluster ns/demo)")
    assert list(there.scram) == [world.job.plan_of_workers().group]


def test_where_it_goes_is_part_of_what_it_is_by_whatever_name() -> None:
    one, same, other, none = (
        spec(target={"topic": "target", **({"clusterRef": named} if named else {})})
        for named in ({"name": "other"}, {"name": "other", "namespace": "ns"}, {"name": "third"}, None)
    )
    keys = [ledger_key("ns", "job", said) for said in (one, same, other, none)]
    assert keys[0] == keys[1]
    assert len(set(keys)) == 3


async def test_marks_say_which_cluster_records_are_from(world: World, there: Traces) -> None:
    await start_across(world, provenance="Headers")
    rules = world.job.plan_of_workers().rules
    assert rules.origin == "kafka/demo/"
    assert HeaderEdit(rules, "source/0")._place == b"kafka/demo/source/0/"
    deduplicator = Deduplicator(replace(rules, skip_present=True), "source/0", lambda _: None)
    assert deduplicator._place == b"kafka/demo/source/0/"


async def test_deleted_midway_it_leaves_nothing_in_either(world: World, there: Traces) -> None:
    await start_across(world)
    world.delete(JOB)
    await world.job.reconcile()
    assert (world.traces.acls, there.acls, world.traces.scram, there.scram) == (set(), set(), {}, {})
    assert (world.job.list_keys("Secret"), world.job.finalizers, world.job.workers()) == ([], [], [])
    assert "transactions of 1 ended" in there.did
    assert world.traces.did == ["rights taken"]


async def test_a_target_that_goes_with_its_cluster_holds_nobody_and_the_source_is_cleared(
    world: World, there: Traces
) -> None:
    await start_across(world)
    delete_cluster(world, There)
    world.delete(JOB)
    await world.job.reconcile()
    assert (world.traces.acls, world.traces.scram, world.job.finalizers) == (set(), {}, [])
    assert there.acls


@pytest.mark.parametrize(("target", "warnings"), [(TARGET, 1), ({}, 0)])
async def test_the_plan_of_a_copy_to_another_cluster_warns_that_schema_ids_stay(world, there, target, warnings):
    world.job.apply(**target, dryRun=True)
    await world.job.reconcile()
    assert codes_of(world.job.status).count(WarningCode.SCHEMA_IDS_UNCHECKED) == warnings


async def test_a_held_topic_of_the_targets_name_in_the_sources_cluster_hides_no_compaction(world, there):
    there.kafka.produce("target", 0, (b"k", b"v"))
    there.kafka.set_config("target", {"cleanup.policy": "compact"})
    hold = {"clusterRef": {"name": "demo"}, "topics": ["target"], "reason": "a lawsuit"}
    held = {"name": "target", "topicId": find_topic_id(world, "target"), "cleanupPolicy": "delete", "overridden": True}
    put_object(world, Key("RetentionHold", "kafka", "lawsuit"), hold, {"status": {"topics": [held]}})
    world.job.apply(**TARGET)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "is compacted" in str(world.job.status["conditions"])
