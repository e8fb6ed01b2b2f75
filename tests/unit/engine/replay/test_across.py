"""A Copy to another cluster: what is kept where, who may do what, and what becomes of it when one of them is away."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.replay import running
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.header_changes import HeaderEdit
from tests.unit.engine.replay.replay_stage import JOB, LOGIN, Stage, stage
from tests.unit.engine.replay.traces import Traces
from tests.unit.plan.replay.planning.test_frozen_plan import spec

THERE = Key("MessagingCluster", "kafka", "other")
TARGET: dict[str, Any] = {"target": {"topic": "target", "clusterRef": {"name": "other", "namespace": "kafka"}}}


def cluster(here: Stage, external: Mapping[str, Any] | None = None, **spec: Any) -> None:
    """The one that records go to."""
    said = {"external": {"bootstrapServers": ["other:9092"], **(external or {})}, "allowedNamespaces": ["*"], **spec}
    here.put(THERE, said)


@pytest.fixture
def there(here: Stage) -> Traces:
    """The Kafka that records go to."""
    return here.add_kafka("other:9092")


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = stage(monkeypatch)
    made.cluster(LOGIN)
    cluster(made, LOGIN)
    return made


async def started(here: Stage, **said: Any) -> None:
    here.apply(**TARGET, **said)
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    assert here.workers()


def may(traces: Traces) -> set[tuple[str, str, str]]:
    return {(acl.resource, acl.name, acl.operation) for acl in traces.acls}


async def test_what_decides_is_kept_where_records_go_and_the_source_is_only_read(here: Stage, there: Traces) -> None:
    await started(here)
    assert there.did == ["entered planned", "starts committed", "entered started"]
    assert set(there.positions) == {TopicPartition("target", number) for number in range(3)}
    assert (here.traces.did, here.traces.ledger, here.traces.positions, here.traces.audit) == ([], {}, {}, [])
    planned = there.audit[0]
    assert planned["sourceCluster"] == "kafka/demo"
    assert planned["target"]["clusterRef"] == TARGET["target"]["clusterRef"]
    told = here.plan_of_workers()
    assert (told.source.bootstrap_servers, told.source.credentials) == (("kafka:9092",), "source")
    assert (told.target.bootstrap_servers, told.target.credentials) == (("other:9092",), "target")
    assert told.routes[0].positions == "target"
    assert may(here.traces) == {("Topic", "source", "Read"), ("Topic", "source", "Describe")}
    run = told.group
    assert may(there) == {
        ("Topic", "target", "Read"),  # without which Kafka takes no position under its name
        ("Topic", "target", "Write"),
        ("Topic", "target", "Describe"),
        ("Group", run, "Read"),
        ("TransactionalId", run, "Write"),
        ("TransactionalId", run, "Describe"),
    }
    assert list(here.traces.scram) == list(there.scram) == [run]


async def test_it_runs_on_with_its_password_when_the_source_becomes_read_only(here: Stage, there: Traces) -> None:
    await started(here)
    here.cluster({**LOGIN, "readOnly": True})
    before = here.traces.scram
    here.now += timedelta(hours=1)
    there.at(50, 50, 50, topic="target")
    await here.reconcile()
    assert here.status["phase"] == "Running"
    assert here.status["progress"]["records"] == 150
    assert here.traces.scram == before


async def test_at_the_end_nothing_is_left_in_either(here: Stage, there: Traces) -> None:
    await started(here)
    assert len(here.keys("Secret")) == 2
    there.at(100, 100, 100, topic="target")
    await here.reconcile(2)
    assert here.status["phase"] == "Completed"
    assert "300 records were copied to target of MessagingCluster kafka/other" in str(here.status["conditions"])
    assert (here.traces.acls, there.acls, here.traces.scram, there.scram) == (set(), set(), {}, {})
    assert (here.keys("Secret"), here.finalizers) == ([], [])


async def test_it_is_done_though_the_source_is_away_whose_credentials_wait_for_it(here: Stage, there: Traces) -> None:
    await started(here)
    there.at(100, 100, 100, topic="target")
    here.kafka.unreachable = True
    await here.reconcile()
    assert here.status["phase"] == "Completed"
    assert "the source's cluster, MessagingCluster kafka/demo: " in str(await here.error())
    assert (there.acls, there.scram) == (set(), {})
    here.kafka.unreachable = False
    await here.reconcile()
    assert (here.traces.acls, here.traces.scram, here.keys("Secret"), here.finalizers) == (set(), {}, [], [])


async def test_it_is_done_though_the_source_is_away_when_another_operator_takes_over(
    here: Stage, there: Traces
) -> None:
    await started(here)
    there.at(100, 100, 100, topic="target")
    here.kafka.unreachable = True
    here.restart()
    await here.reconcile()
    assert here.status["phase"] == "Completed"


async def test_it_rests_and_its_positions_are_kept_though_the_source_is_away(here: Stage, there: Traces) -> None:
    await started(here)
    there.at(60, 60, 60, topic="target")
    here.annotate(suspend="now")
    here.kafka.unreachable = True
    await here.reconcile()
    assert here.status["phase"] == "Suspended"
    there.did.clear()
    here.now += running._RECOMMIT
    await here.reconcile()
    assert there.did


async def test_revoked_where_one_cluster_no_longer_allows_it_and_the_other_is_gone(here: Stage, there: Traces) -> None:
    await started(here)
    there.at(60, 60, 60, topic="target")
    cluster(here, LOGIN, allowedNamespaces=[])
    here.delete(Key("MessagingCluster", "kafka", "demo"))
    here.annotate(revoke="its key leaked")
    assert "doesn't allow objects of namespace ns" in str(await here.error())
    assert (there.acls, there.scram, here.workers()) == (set(), {}, [])
    here.delete(JOB)
    await here.reconcile()
    assert here.finalizers == []


@pytest.mark.parametrize("away", ["source", "target"])
async def test_a_cluster_that_fails_is_named(here: Stage, there: Traces, away: str) -> None:
    await started(here)
    (here.kafka if away == "source" else there.kafka).unreachable = True
    here.restart()
    error = await here.error()
    assert isinstance(error, KafkaUnreachableError)
    name = "demo" if away == "source" else "other"
    assert error.message.startswith(f"the {away}'s cluster, MessagingCluster kafka/{name}: ")


async def test_revoked_it_is_cut_off_in_one_cluster_while_the_other_does_not_answer(here: Stage, there: Traces) -> None:
    await started(here)
    there.at(60, 60, 60, topic="target")
    there.kafka.unreachable = True
    here.annotate(revoke="its key leaked")
    assert "the target's cluster" in str(await here.error())
    assert (here.traces.acls, here.traces.scram, here.workers()) == (set(), {}, [])
    there.kafka.unreachable = False
    await here.reconcile(2)
    assert here.status["phase"] == "Cancelled"
    assert (there.acls, there.scram, here.keys("Secret")) == (set(), {}, [])
    assert there.ledger[LedgerState.CANCELLED].counts.records == 180


async def test_cancelled_while_the_source_is_away_it_is_cancelled(here: Stage, there: Traces) -> None:
    await started(here)
    there.at(60, 60, 60, topic="target")
    here.kafka.unreachable = True
    here.annotate(cancel="now")
    await here.reconcile()
    assert here.status["phase"] == "Cancelled"


async def test_what_somebody_deletes_in_the_source_is_made_again_and_told(here: Stage, there: Traces) -> None:
    await started(here)
    here.kafka.acls.clear()
    here.restart()
    await here.reconcile()
    assert may(here.traces) == {("Topic", "source", "Read"), ("Topic", "source", "Describe")}


async def test_a_cluster_that_does_not_allow_the_namespace_is_not_written_to(here: Stage, there: Traces) -> None:
    cluster(here, LOGIN, allowedNamespaces=[])
    here.apply(**TARGET)
    error = await here.error()
    assert isinstance(error, ClusterRefusesNamespaceError)
    assert "MessagingCluster kafka/other doesn't allow objects of namespace ns" in error.message
    assert (there.did, there.acls, here.traces.acls) == ([], set(), set())


@pytest.mark.parametrize("strict", ["source", "target"])
async def test_approvals_of_both_clusters_count(here: Stage, there: Traces, strict: str) -> None:
    policy = {"replayPolicy": {"approvals": 1}}
    if strict == "source":
        here.cluster(LOGIN, **policy)
    else:
        cluster(here, LOGIN, **policy)
    here.apply(**TARGET)
    await here.reconcile(2)
    assert here.status["phase"] == "AwaitingApproval"
    assert (there.did, here.traces.acls) == (["entered planned"], set())


async def test_one_kafka_under_two_names_is_refused(here: Stage, there: Traces) -> None:
    here.kafka.cluster_id = there.kafka.cluster_id = "4L6g3nShT-eMCtK--X86sw"
    here.apply(**TARGET)
    await here.reconcile()
    assert here.status["phase"] == "Refused"
    assert "are the same Kafka cluster (4L6g3nShT-eMCtK--X86sw)" in here.status["conditions"][0]["message"]


async def test_a_source_that_refuses_an_own_password_has_the_others_used_and_says_whose(
    here: Stage, there: Traces
) -> None:
    here.cluster(LOGIN, JOB.namespace)
    here.give_login(JOB.namespace)
    here.traces.refuse_access("CLUSTER_AUTHORIZATION_FAILED")
    await started(here, clusterRef={"name": "demo"})
    (warning,) = [said for said in here.status["plan"]["warnings"] if "credentials" in said]
    assert warning.endswith("(the source's cluster, MessagingCluster ns/demo)")
    assert list(there.scram) == [here.plan_of_workers().group]


def test_where_it_goes_is_part_of_what_it_is_by_whatever_name() -> None:
    one, same, other, none = (
        spec(target={"topic": "target", **({"clusterRef": named} if named else {})})
        for named in ({"name": "other"}, {"name": "other", "namespace": "ns"}, {"name": "third"}, None)
    )
    keys = [ledger_key("ns", "job", said) for said in (one, same, other, none)]
    assert keys[0] == keys[1]
    assert len(set(keys)) == 3


async def test_marks_say_which_cluster_records_are_from(here: Stage, there: Traces) -> None:
    await started(here, provenance="Headers")
    rules = here.plan_of_workers().rules
    assert rules.origin == "kafka/demo/"
    assert HeaderEdit(rules, "source/0")._place == b"kafka/demo/source/0/"
    deduplicator = Deduplicator(replace(rules, skip_present=True), "source/0", lambda _: None)
    assert deduplicator._place == b"kafka/demo/source/0/"


async def test_deleted_midway_it_leaves_nothing_in_either(here: Stage, there: Traces) -> None:
    await started(here)
    here.delete(JOB)
    await here.reconcile()
    assert (here.traces.acls, there.acls, here.traces.scram, there.scram) == (set(), set(), {}, {})
    assert (here.keys("Secret"), here.finalizers, here.workers()) == ([], [], [])
    assert "transactions of 1 ended" in there.did
    assert here.traces.did == ["rights taken"]


async def test_a_target_that_goes_with_its_cluster_holds_nobody_and_the_source_is_cleared(
    here: Stage, there: Traces
) -> None:
    await started(here)
    here.delete(THERE)
    here.delete(JOB)
    await here.reconcile()
    assert (here.traces.acls, here.traces.scram, here.finalizers) == (set(), {}, [])
    assert there.acls


@pytest.mark.parametrize(("target", "warnings"), [(TARGET, 1), ({}, 0)])
async def test_the_plan_of_a_copy_to_another_cluster_warns_that_schema_ids_stay(here, there, target, warnings):
    here.apply(**target, dryRun=True)
    await here.reconcile()
    assert sum("the same schemas under the same ids" in one for one in here.status["plan"]["warnings"]) == warnings


async def test_a_held_topic_of_the_targets_name_in_the_sources_cluster_hides_no_compaction(here, there):
    there.kafka.set_config("target", {"cleanup.policy": "compact"})
    hold = {"clusterRef": {"name": "demo"}, "topics": ["target"], "reason": "a lawsuit"}
    held = {"name": "target", "topicId": here.id_of("target"), "cleanupPolicy": "delete", "overridden": True}
    here.put(Key("RetentionHold", "kafka", "lawsuit"), hold, {"status": {"topics": [held]}})
    here.apply(**TARGET)
    await here.reconcile()
    assert here.status["phase"] == "Refused"
    assert "is compacted" in str(here.status["conditions"])
