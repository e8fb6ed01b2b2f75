"""Each subject's entries in the audit log: their ids, and the warning about a log that somebody has shortened."""

import json
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import NOW, World
from sluice.api.certificates import KeysStatus, Subject
from sluice.api.erasure import ErasurePhase, ErasureResult
from sluice.api.failover import UncleanElectionRecord
from sluice.api.keys import Cause
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.engine.cluster.failover import unclean_elections
from sluice.engine.cluster.keys import rotation
from sluice.engine.cluster.step_values import KeysView
from sluice.engine.erasure.audit import audit_erasure_result
from sluice.engine.hold.audit import audit_hold_start
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.user import login_audit
from sluice.engine.window.ledger_and_audit_entries import WindowJournal
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.cluster.keys.rotations import Rotation
from sluice.plan.user.rotation import RotationAct
from tests.unit.engine.bodies import topic
from tests.unit.journal.audit_admin import Admin

OF_DEMO = {"clusterRef": {"name": "demo"}}
POOL = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}


def resource(kind, **spec):
    return parse({**topic(kind.lower()), "kind": kind, "spec": spec})


CLUSTER = resource("MessagingCluster", nodePools=[POOL])


async def hold(context, admin):
    held = resource("RetentionHold", **OF_DEMO, topics=["orders"], reason="case 1")
    await audit_hold_start(context, CLUSTER, admin, held)


async def erasure(context, admin):
    asked = resource("Erasure", **OF_DEMO, topic="orders", secretName="key")
    result = ErasureResult(phase=ErasurePhase.KEY_NOT_FOUND, at=NOW, message="no record has this key")
    await audit_erasure_result(context, CLUSTER, admin, asked, result)


async def window(context, admin):
    previous = {"namespace": "shop", "name": "orders", "uid": "of-orders", "spec": OF_DEMO}
    spec = {"topicName": "orders", "topicId": "id", "deletedAt": NOW.isoformat(), "window": "1d", "former": previous}
    body = {**topic("deletedtopic"), "kind": "DeletedTopic", "spec": OF_DEMO | spec}
    begun = parse(body | {"status": {"until": NOW.isoformat()}})
    await WindowJournal(context, CLUSTER, admin).audit(begun, AuditFact.TOPIC_LOST, "gone")


async def login(context, admin):
    act = RotationAct(cause=Cause.REVOCATION, login="user~1", at=NOW, why="it has leaked")
    assert await login_audit.audit_logins(context, CLUSTER, admin, resource("User", **OF_DEMO), [act], []) is None


async def replay(context, admin):
    async def connect(*_):
        return admin

    context.clusters = SimpleNamespace(resolve=lambda *_: CLUSTER, connect=connect)
    job = resource("ReplayJob", **OF_DEMO, source={"topic": "orders"}, target={"topic": "again"})
    await ReplayAudit(context).record_start(job, "hash")


async def keys(context, admin):
    view = KeysView(status=KeysStatus(), unaudited={Subject.CA: [Rotation(number=2, at=NOW, why="it is due")]})
    await rotation._audit(context, CLUSTER, admin, view)


async def election(context, admin):
    record = UncleanElectionRecord(
        topic="orders", topic_id="id", partition=1, leader_epoch=7, reason="lost", abandoned=[2], allowed_at="then"
    )
    assert await unclean_elections._write_audit(context, CLUSTER, admin, [record])


RELEASED_IDS = {
    hold: ("ns/retentionhold", "Held", "51053cd3041298ac"),
    erasure: ("ns/erasure", "ErasureCertificate", "6a0ea69ff4452db6"),
    window: ("shop/orders", "TopicLost", "1e2b5c24fbfd964d"),
    login: ("ns/user", "LoginsRevoked", "de662fafcd978b97"),
    replay: ("ns/replayjob", "Started", "3554e1d3cc2cfd56"),
    keys: ("ns/messagingcluster", "KeysRotated", "5b2c64aceb132c07"),
    election: ("ns/messagingcluster", "UncleanElectionAllowed", "8d370a43161a4094"),
}


@pytest.fixture
def entries(monkeypatch):
    appended = []

    async def append(_topic, _id, records):
        appended.extend(json.loads(value) for _, value in records)
        return 1

    monkeypatch.setattr(InternalTopic, "append_many", append)
    return appended


@pytest.mark.parametrize("write", RELEASED_IDS)
async def test_an_entry_has_the_id_that_earlier_releases_gave_it(write, entries):
    await write(World.empty().context, Admin())
    assert [(one["job"], one["fact"], one["id"]) for one in entries] == [RELEASED_IDS[write]]


@pytest.mark.parametrize("write", RELEASED_IDS)
async def test_whoever_finds_the_log_shortened_says_so_in_an_event_a_metric_and_the_log(write, entries):
    context, warnings = World.empty().context, []
    context.events = SimpleNamespace(publish=lambda _about, _type, _reason, message, **_: warnings.append(message))
    await write(context, Admin(retention_ms="1000"))
    assert any("was set to retention.ms=1000, so audit entries may be missing" in one for one in warnings)
    assert failures(context, "FactsLost") == 1
    assert entries[-1]["fact"] == "FactsLost"


def failures(context, cause):
    labels = {"namespace": "ns", "cluster": "messagingcluster", "cause": cause}
    return context.metrics.registry.get_sample_value("sluice_audit_failures_total", labels)


async def test_the_warning_outlives_a_write_that_fails_after_the_repair(monkeypatch):
    monkeypatch.setattr(InternalTopic, "append_many", AsyncMock(side_effect=KafkaUnreachableError("no leader")))
    context = World.empty().context
    with pytest.raises(KafkaUnreachableError):
        await hold(context, Admin(retention_ms="1000"))
    assert failures(context, "FactsLost") == 1


async def test_an_entry_is_written_and_the_log_is_protected_once(entries):
    context, admin = World.empty().context, Admin()
    admin.describe_acls = AsyncMock(return_value=set())
    for write in (hold, erasure, hold, erasure):
        await write(context, admin)
    assert (len(entries), admin.describe_acls.await_count) == (2, 1)


async def test_an_act_that_does_not_wait_for_the_log_says_what_is_not_recorded(entries):
    context, warnings = World.empty().context, []
    context.events = SimpleNamespace(publish=lambda _about, _type, reason, message, **_: warnings.append(message))
    admin = Admin(KafkaRefusedError(Reason.KAFKA_REFUSED, "no right"), retention_ms="1")
    entry = AuditEntry(fact=AuditFact.TOPIC_DELETED, detail={"message": "topic orders is deleted"})
    await context.audit.try_write([(CLUSTER, entry)], CLUSTER, admin)
    assert warnings == [
        "this entry is missing from the audit log: topic orders is deleted."
        " Sluice can't write to topic sluice-replay-audit: no right"
    ]
    assert (entries, failures(context, "NotRecorded")) == ([], 1)
