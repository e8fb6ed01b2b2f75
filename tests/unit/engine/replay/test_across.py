"""A Copy to another cluster: what is kept where, who may do what, and what becomes of it when one of them is away."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.replay import running
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.position.counts import Counts
from sluice.plan.replay.progress import Committed
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.header_changes import HeaderEdit
from tests.unit.engine.replay.replay_fakes import JOB, Stage, seen_as, stage
from tests.unit.engine.replay.replay_kafka_fake import ReplayKafka
from tests.unit.plan.replay.planning.test_frozen_plan import spec

THERE = Key("MessagingCluster", "kafka", "other")
TARGET: dict[str, Any] = {"target": {"topic": "target", "clusterRef": {"name": "other", "namespace": "kafka"}}}
SCRAM = {"tls": {}, "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"}}
"""How the operator logs in, so that a replay gets a password of its own."""
GONE = KafkaUnreachableError("no broker can be reached at the moment")


def cluster(here: Stage, external: Mapping[str, Any] | None = None, **spec: Any) -> None:
    """The one that records go to."""
    meta = {"namespace": THERE.namespace, "name": THERE.name, "uid": "o", "generation": 1}
    said = {"external": {"bootstrapServers": ["other:9092"], **(external or {})}, "allowedNamespaces": ["*"], **spec}
    body = {"apiVersion": "sluice.dev/v1alpha1", "kind": THERE.kind, "metadata": meta, "spec": said}
    meta["creationTimestamp"] = "2026-11-23T00:00:00Z"
    here.context.index.put(here.kube.put(body))


@pytest.fixture
def there() -> ReplayKafka:
    """The Kafka that records go to."""
    return ReplayKafka()


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch, there: ReplayKafka) -> Stage:
    made = stage(monkeypatch)
    at = {"kafka:9092": made.kafka, "other:9092": there}
    made.context.clusters._make = lambda settings: at[settings.bootstrap_servers[0]]  # type: ignore[assignment,return-value]
    made.kube.put(
        {
            "kind": "Secret",
            "metadata": {"namespace": "kafka", "name": "login"},
            "data": {"username": "c2x1aWNl", "password": "eA=="},
        }
    )
    made.cluster(SCRAM)
    cluster(made, SCRAM)
    return made


async def started(here: Stage, **said: Any) -> None:
    here.apply(**TARGET, **said)
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    assert here.workers()


def come_to(there: ReplayKafka, *offsets: int) -> None:
    for number, offset in enumerate(offsets):
        there.positions[TopicPartition("target", number)] = Committed(offset, Counts(offset, 10 * offset))


def may(kafka: ReplayKafka) -> set[tuple[str, str, str]]:
    return {(acl.resource, acl.name, acl.operation) for acl in kafka.acls}


def secrets(here: Stage) -> list[Key]:
    return [key for key in here.kube.objects if key.kind == "Secret" and key.namespace == JOB.namespace]


async def test_what_decides_is_kept_where_records_go_and_the_source_is_only_read(
    here: Stage, there: ReplayKafka
) -> None:
    await started(here)
    assert there.did == ["entered planned", "starts committed", "entered started"]
    assert set(there.positions) == {TopicPartition("target", number) for number in range(3)}
    assert (here.kafka.did, here.kafka.ledger, here.kafka.positions, here.kafka.audit) == ([], {}, {}, [])
    planned = there.audit[0].detail
    assert planned["sourceCluster"] == "kafka/demo"
    assert planned["target"]["clusterRef"] == TARGET["target"]["clusterRef"]
    told = here.plan_of_workers()
    assert (told.source.bootstrap_servers, told.source.credentials) == (("kafka:9092",), "source")
    assert (told.target.bootstrap_servers, told.target.credentials) == (("other:9092",), "target")
    assert told.routes[0].positions == "target"
    assert may(here.kafka) == {("Topic", "source", "Read"), ("Topic", "source", "Describe")}
    run = told.group
    assert may(there) == {
        ("Topic", "target", "Read"),  # without which Kafka takes no position under its name
        ("Topic", "target", "Write"),
        ("Topic", "target", "Describe"),
        ("Group", run, "Read"),
        ("TransactionalId", run, "Write"),
        ("TransactionalId", run, "Describe"),
    }
    assert list(here.kafka.scram) == list(there.scram) == [run]


async def test_it_runs_on_with_its_password_when_the_source_becomes_read_only(here: Stage, there: ReplayKafka) -> None:
    await started(here)
    here.cluster({**SCRAM, "readOnly": True})
    refused = KafkaRefusedError(Reason.READ_ONLY, "not done, since spec.external.readOnly is true", code="READ_ONLY")

    async def refuse(*_: Any) -> None:
        raise refused

    here.kafka.upsert_scram = here.kafka.delete_scram = here.kafka.delete_acls_of = refuse  # type: ignore[method-assign]
    before = here.kafka.scram
    here.now += timedelta(hours=1)
    come_to(there, 50, 50, 50)
    await here.reconcile()
    assert here.status["phase"] == "Running"
    assert here.status["progress"]["records"] == 150
    assert here.kafka.scram == before


async def test_at_the_end_nothing_is_left_in_either(here: Stage, there: ReplayKafka) -> None:
    await started(here)
    assert len(secrets(here)) == 2
    come_to(there, 100, 100, 100)
    await here.reconcile(2)
    assert here.status["phase"] == "Completed"
    assert "300 records were copied to target of MessagingCluster kafka/other" in str(here.status["conditions"])
    assert (here.kafka.acls, there.acls, here.kafka.scram, there.scram) == (set(), set(), {}, {})
    assert (secrets(here), here.finalizers) == ([], [])


async def test_it_is_done_though_the_source_is_away_whose_credentials_wait_for_it(
    here: Stage, there: ReplayKafka
) -> None:
    await started(here)
    come_to(there, 100, 100, 100)
    here.kafka.refusal = GONE
    await here.reconcile()
    assert here.status["phase"] == "Completed"
    assert "the source's cluster, MessagingCluster kafka/demo: no broker" in str(await here.error())
    assert (there.acls, there.scram) == (set(), {})
    here.kafka.refusal = None
    await here.reconcile()
    assert (here.kafka.acls, here.kafka.scram, secrets(here), here.finalizers) == (set(), {}, [], [])


async def test_it_is_done_though_the_source_is_away_when_another_operator_takes_over(
    here: Stage, there: ReplayKafka
) -> None:
    await started(here)
    come_to(there, 100, 100, 100)
    here.kafka.refusal = GONE
    here.restart()
    await here.reconcile()
    assert here.status["phase"] == "Completed"


async def test_it_rests_and_its_positions_are_kept_though_the_source_is_away(here: Stage, there: ReplayKafka) -> None:
    await started(here)
    come_to(there, 60, 60, 60)
    here.annotate(suspend="now")
    here.kafka.refusal = GONE
    await here.reconcile()
    assert here.status["phase"] == "Suspended"
    there.did.clear()
    here.now += running._RECOMMIT
    await here.reconcile()
    assert there.did


async def test_revoked_where_one_cluster_no_longer_allows_it_and_the_other_is_gone(
    here: Stage, there: ReplayKafka
) -> None:
    await started(here)
    come_to(there, 60, 60, 60)
    cluster(here, SCRAM, allowedNamespaces=[])
    here.mark_deleted(Key("MessagingCluster", "kafka", "demo"))
    here.annotate(revoke="its key leaked")
    assert "doesn't allow objects of namespace ns" in str(await here.error())
    assert (there.acls, there.scram, here.workers()) == (set(), {}, [])
    here.mark_deleted(JOB)
    await here.reconcile()
    assert here.finalizers == []


@pytest.mark.parametrize("away", ["source", "target"])
async def test_a_cluster_that_fails_is_named(here: Stage, there: ReplayKafka, away: str) -> None:
    await started(here)
    (here.kafka if away == "source" else there).refusal = GONE
    here.restart()
    error = await here.error()
    assert isinstance(error, KafkaUnreachableError)
    name = "demo" if away == "source" else "other"
    assert error.message == f"the {away}'s cluster, MessagingCluster kafka/{name}: {GONE.message}"


async def test_revoked_it_is_cut_off_in_one_cluster_while_the_other_does_not_answer(
    here: Stage, there: ReplayKafka
) -> None:
    await started(here)
    come_to(there, 60, 60, 60)
    there.refusal = GONE
    here.annotate(revoke="its key leaked")
    assert "the target's cluster" in str(await here.error())
    assert (here.kafka.acls, here.kafka.scram, here.workers()) == (set(), {}, [])
    there.refusal = None
    await here.reconcile(2)
    assert here.status["phase"] == "Cancelled"
    assert (there.acls, there.scram, secrets(here)) == (set(), {}, [])
    assert there.ledger[LedgerState.CANCELLED].counts.records == 180


async def test_cancelled_while_the_source_is_away_it_is_cancelled(here: Stage, there: ReplayKafka) -> None:
    await started(here)
    come_to(there, 60, 60, 60)
    here.kafka.refusal = GONE
    here.annotate(cancel="now")
    await here.reconcile()
    assert here.status["phase"] == "Cancelled"


async def test_what_somebody_deletes_in_the_source_is_made_again_and_told(here: Stage, there: ReplayKafka) -> None:
    await started(here)
    here.kafka.acls.clear()
    here.restart()
    await here.reconcile()
    assert may(here.kafka) == {("Topic", "source", "Read"), ("Topic", "source", "Describe")}


async def test_a_cluster_that_does_not_allow_the_namespace_is_not_written_to(here: Stage, there: ReplayKafka) -> None:
    cluster(here, SCRAM, allowedNamespaces=[])
    here.apply(**TARGET)
    error = await here.error()
    assert isinstance(error, ClusterRefusesNamespaceError)
    assert "MessagingCluster kafka/other doesn't allow objects of namespace ns" in error.message
    assert (there.did, there.acls, here.kafka.acls) == ([], set(), set())


@pytest.mark.parametrize("strict", ["source", "target"])
async def test_approvals_of_both_clusters_count(here: Stage, there: ReplayKafka, strict: str) -> None:
    policy = {"replayPolicy": {"approvals": 1}}
    if strict == "source":
        here.cluster(SCRAM, **policy)
    else:
        cluster(here, SCRAM, **policy)
    here.apply(**TARGET)
    await here.reconcile(2)
    assert here.status["phase"] == "AwaitingApproval"
    assert (there.did, here.kafka.acls) == (["entered planned"], set())


async def test_one_kafka_under_two_names_is_refused(
    here: Stage, there: ReplayKafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen_as(monkeypatch, lambda found: replace(found, one_kafka="4L6g3nShT-eMCtK--X86sw"))
    here.apply(**TARGET)
    await here.reconcile()
    assert here.status["phase"] == "Refused"
    assert "are the same Kafka cluster (4L6g3nShT-eMCtK--X86sw)" in here.status["conditions"][0]["message"]


async def test_a_source_that_refuses_an_own_password_has_the_others_used_and_says_whose(
    here: Stage, there: ReplayKafka
) -> None:
    here.cluster(SCRAM, JOB.namespace)
    login = here.kube.objects[Key("Secret", "kafka", "login")]
    here.kube.put({**login, "metadata": {"namespace": JOB.namespace, "name": "login"}})
    here.kafka.refusal = KafkaRefusedError(Reason.KAFKA_REFUSED, "not yours", code="CLUSTER_AUTHORIZATION_FAILED")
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


async def test_marks_say_which_cluster_records_are_from(here: Stage) -> None:
    await started(here, provenance="Headers")
    rules = here.plan_of_workers().rules
    assert rules.origin == "kafka/demo/"
    assert HeaderEdit(rules, "source/0")._place == b"kafka/demo/source/0/"
    deduplicator = Deduplicator(replace(rules, skip_present=True), "source/0", lambda _: None)
    assert deduplicator._place == b"kafka/demo/source/0/"


async def test_deleted_midway_it_leaves_nothing_in_either(here: Stage, there: ReplayKafka) -> None:
    await started(here)
    here.mark_deleted(JOB)
    await here.reconcile()
    assert (here.kafka.acls, there.acls, here.kafka.scram, there.scram) == (set(), set(), {}, {})
    assert (secrets(here), here.finalizers, here.workers()) == ([], [], [])
    assert "transactions of 1 ended" in there.did
    assert here.kafka.did == ["rights taken"]


async def test_a_target_that_goes_with_its_cluster_holds_nobody_and_the_source_is_cleared(
    here: Stage, there: ReplayKafka
) -> None:
    await started(here)
    here.mark_deleted(THERE)
    here.mark_deleted(JOB)
    await here.reconcile()
    assert (here.kafka.acls, here.kafka.scram, here.finalizers) == (set(), {}, [])
    assert there.acls
