"""Erasures against logs in memory: they never say more than is true, whenever the operator dies."""

from __future__ import annotations

import base64
import hmac
import itertools
import logging
from datetime import timedelta

import pytest

from sluice.api.objects import Key
from sluice.engine.erasure import reconciler
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.plan.erasure.settings import DIRTY_RATIO, MAX_LAG, MIN_LAG
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.approval import APPROVED_BY, GLASS_BROKEN_BY
from sluice.plan.replay.planning.cel import expression
from tests.unit.engine.erasure.fakes import COMPACTED, KEY, TOPIC, Killed, Scene
from tests.unit.engine.kafka_fakes import CLUSTER, refusal

EXTERNAL = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["ns", "other"]}
LAGGED = {**COMPACTED, MIN_LAG: "3600000"}


@pytest.fixture
async def scene(monkeypatch: pytest.MonkeyPatch) -> Scene:
    return await Scene(monkeypatch).filled()


def die_at(scene: Scene, moment: int) -> None:
    moments = itertools.count()

    def effect() -> None:
        if next(moments) == moment:
            raise Killed

    scene.effect = effect


async def killed(scene: Scene, key: Key, moment: int) -> bool:
    """Whether the operator came as far as that moment; another one has taken over then."""
    die_at(scene, moment)
    try:
        await scene.run(key)
    except Killed:
        scene.context.index.put(scene.kube.objects[key])
        scene.restart()
        return True
    return False


async def test_values_go_from_every_partition_and_replica_and_the_tombstones_are_not_hidden(
    scene: Scene, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    key = scene.erase()
    await scene.run(key)
    assert scene.condition(key) == ("True", "ValuesErased")
    assert "3 records in partitions 0, 2" in scene.message(key)
    assert "Tombstones still have the key" in scene.message(key)
    assert (scene.values(), scene.values(b"bob@example.com"), scene.tombstones()) == (0, 6, [0, 0, 2, 2])
    assert scene.config == COMPACTED
    assert not scene.has_secret(key)
    (certificate,) = scene.certificates()
    assert certificate["keyHmac"] == hmac.new(b"salt", KEY, "sha256").hexdigest()
    assert (certificate["requestedBy"], certificate["result"]["brokers"]) == ("eve", [0, 1])
    everything = repr((scene.kube.objects, scene.kube.writes, scene.events, scene.audited, caplog.text))
    assert KEY.decode() not in everything
    assert base64.b64encode(KEY).decode() not in everything


async def test_it_is_erased_when_the_last_replica_has_lost_the_tombstones(scene: Scene) -> None:
    key = scene.erase()
    await scene.run(key)
    scene.now += timedelta(days=8)
    for number in (0, 2):
        scene.write(number, b"cyd@example.com")
    for broker, phase in ((0, "ValuesErased"), (1, "Erased")):
        for number in (0, 2):
            scene.logs[number, broker].compact(tombstones=True)
        await scene.look(key)
        assert scene.phase(key) == phase
    assert [one["result"]["phase"] for one in scene.certificates()] == ["ValuesErased", "Erased"]


async def test_the_operator_may_die_before_and_after_each_change(monkeypatch: pytest.MonkeyPatch) -> None:
    for moment in itertools.count():
        scene = await Scene(monkeypatch, LAGGED).filled()
        key = scene.erase(allowEarlyCompaction=True)
        if not await killed(scene, key, moment):
            break
        assert scene.phase(key) != "ValuesErased" or (scene.values(), scene.config) == (0, LAGGED), moment
        for minutes in (moment // 2 % 2 * 10, 15):  # after a long outage the segment is closed by the next try
            scene.now += timedelta(minutes=minutes)
            await scene.run(key)
        assert (scene.phase(key), scene.values(), scene.config) == ("ValuesErased", 0, LAGGED), moment
        assert not scene.has_secret(key)
        assert len(scene.certificates()) == 1
    assert moment > 30


async def test_an_erasure_that_is_deleted_at_any_moment_leaves_neither_settings_nor_key(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for moment in itertools.count(1):  # before the finalizer, the Secret goes as the Erasure's dependent
        scene = await Scene(monkeypatch, LAGGED).filled()
        key = scene.erase(allowEarlyCompaction=True)
        if not await killed(scene, key, moment):
            break
        scene.delete(key)
        if key in scene.kube.objects:
            die_at(scene, moment % 8)
            try:
                await scene.run(key)
            except Killed:
                scene.restart()
                await scene.run(key)
        assert (key in scene.kube.objects, scene.config, scene.has_secret(key)) == (False, LAGGED, False), moment
        assert scene.certificates() or not scene.tombstones()
        assert all(one["result"]["phase"] != "ValuesErased" or not scene.values() for one in scene.certificates())


async def test_a_deleted_erasure_waits_for_the_end_of_read_only_to_put_the_settings_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = await Scene(monkeypatch, LAGGED).filled()
    key = scene.erase(allowEarlyCompaction=True)
    while scene.config == LAGGED:
        assert await scene.look(key)
    with scene.read_only():
        scene.delete(key)
        result = (await scene.reconcile(key))[key]
        assert "can't put back the topic settings" in str(result)
        assert (key in scene.kube.objects, scene.has_secret(key)) == (True, False)
    await scene.run(key)
    assert (key in scene.kube.objects, scene.config) == (False, LAGGED)


async def test_a_hold_that_begins_at_any_look_stops_the_erasure_and_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    for looks, phase in enumerate(["Refused", "NotErased", "NotErased"]):
        scene = await Scene(monkeypatch).filled()
        key = scene.erase()
        await scene.run(key, looks=looks)
        scene.put("RetentionHold", "case", {"topics": [TOPIC], "reason": "case 4711"}, namespace="other")
        written = dict(scene.kafka.ends)
        await scene.run(key)
        assert scene.condition(key) == ("False", phase)
        assert "RetentionHold other/case keeps all records" in scene.message(key)
        assert (scene.kafka.ends, scene.config, scene.has_secret(key)) == (written, COMPACTED, False)


async def test_a_class_with_a_floor_gets_the_date_and_no_way_round_it(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene(monkeypatch, {}, retention={"class": "payments"})
    classes = {"classes": [{"name": "payments", "keep": "400d", "atLeast": "365d"}]}
    scene.put("MessagingCluster", CLUSTER.name, {**EXTERNAL, "retention": classes}, namespace=CLUSTER.namespace)
    await scene.filled()
    key = scene.erase()
    await scene.run(key)
    assert (scene.phase(key), scene.tombstones(), "rewrite" in scene.status(key)["result"]) == ("Expiring", [], False)
    assert "Its retention removes these records by 2028-" in scene.message(key)
    assert "retention class payments, which keeps each record for at least 365d" in scene.message(key)
    scene.put("Topic", TOPIC, {})
    await scene.repair()
    again = scene.erase("again")
    await scene.run(again)
    assert "had retention class payments" in scene.message(again)


async def test_a_topic_in_its_deletion_window_is_left_alone(scene: Scene) -> None:
    scene.put(
        "DeletedTopic", "gone", {"topicId": scene.kafka.topics[TOPIC].id, "window": "1d"}, namespace=CLUSTER.namespace
    )
    key = scene.erase(namespace=CLUSTER.namespace)
    await scene.reconcile(key)
    assert "DeletedTopic kafka/gone keeps topic customers" in scene.message(key)
    assert (scene.phase(key), scene.fetches) == ("Refused", 0)


async def test_neither_a_restored_window_nor_a_copy_of_one_holds_up_an_erasure(scene: Scene) -> None:
    spec = {"topicId": scene.kafka.topics[TOPIC].id, "window": "1d"}
    restored = scene.put("DeletedTopic", "back", spec, namespace=CLUSTER.namespace)
    scene.context.index.put(
        scene.kube.put({**scene.kube.objects[restored], "status": {"restored": {"complete": True}}})
    )
    scene.put("DeletedTopic", "copy", spec, namespace="other")
    key = scene.erase(namespace=CLUSTER.namespace)
    await scene.run(key)
    assert scene.phase(key) == "ValuesErased"


async def test_a_tenant_learns_nothing_of_the_topic_of_another_even_with_a_topic_that_claims_it(scene: Scene) -> None:
    scene.put("Topic", TOPIC, {}, namespace="other", day=2)
    key = scene.erase(namespace="other")
    await scene.run(key)
    assert "no Topic in namespace other owns topic customers" in scene.message(key)
    assert (scene.phase(key), scene.fetches, scene.has_secret(key)) == ("Refused", 0, False)
    owner = scene.erase(namespace=CLUSTER.namespace)
    await scene.run(owner)
    assert scene.phase(owner) == "ValuesErased"


async def test_a_topic_outside_the_tenants_prefixes_is_refused_although_its_topic_had_it_before(scene: Scene) -> None:
    tenants = [{"namespace": "ns", "prefixes": ["shop."]}]
    scene.put("MessagingCluster", CLUSTER.name, {**EXTERNAL, "tenants": tenants}, namespace=CLUSTER.namespace)
    key = scene.erase()
    await scene.run(key)
    assert "outside the prefixes of namespace ns" in scene.message(key)
    assert (scene.phase(key), scene.fetches) == ("Refused", 0)


async def test_a_key_that_no_record_has_is_not_called_erased(scene: Scene) -> None:
    scene.write(1, b"another", KEY + b"\n")
    key = scene.erase(key=KEY + b"\n")
    await scene.run(key)
    assert scene.condition(key) == ("False", "KeyNotFound")
    assert "ends with a space or a line break" in scene.message(key)
    assert (scene.tombstones(), scene.has_secret(key)) == ([], False)


@pytest.mark.parametrize(("looks", "partition"), [(1, 0), (2, 0), (1, 1)])
async def test_a_key_that_is_written_again_is_reported_and_its_new_record_stays(
    scene: Scene, looks: int, partition: int
) -> None:
    key = scene.erase()
    await scene.run(key, looks=looks)
    offset = scene.write(partition, KEY, b"new")
    await scene.run(key)
    assert scene.condition(key) == ("False", "WrittenAgain")
    assert f"partition {partition}, offset {offset}" in scene.message(key)
    assert max(scene.logs[partition, 0].records) == offset
    assert scene.config == COMPACTED


@pytest.mark.parametrize("trouble", ["cleaner", "broker"])
async def test_a_replica_that_keeps_the_values_is_waited_for_and_after_a_day_given_up(
    scene: Scene, trouble: str
) -> None:
    key = scene.erase()
    await scene.look(key)
    scene.cleaners, scene.down = {0}, {1} if trouble == "broker" else set()
    await scene.run(key)
    assert scene.phase(key) == "Compacting"
    assert MAX_LAG not in scene.config, "a busy topic would get a segment every few seconds"
    for _ in range(25):
        scene.now += timedelta(hours=1)
        await scene.run(key, looks=2)
    assert (scene.phase(key), scene.config) == ("NotErased", COMPACTED)
    assert len(scene.tombstones()) < 20


async def test_a_segment_that_begins_in_the_future_is_closed_by_a_later_try(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene(monkeypatch)
    await scene.repair()
    scene.write(0, KEY, time_ms=int((scene.now + timedelta(minutes=3)).timestamp() * 1000))
    key = scene.erase()
    await scene.run(key)
    assert "brokers 0, 1 have records with the key that aren't compacted yet" in scene.message(key)
    assert "offset 0 of partition 0 is dated 2026-11-24T00:03:00Z, ahead of the clock" in scene.message(key)
    scene.now += timedelta(minutes=6)
    await scene.run(key)
    assert (scene.phase(key), scene.values()) == ("ValuesErased", 0)


async def test_an_open_transaction_is_waited_for_since_it_may_have_the_key(scene: Scene) -> None:
    scene.stable[1] = scene.write(1, KEY)
    key = scene.erase()
    error = (await scene.reconcile(key))[key]
    assert isinstance(error, WaitingError)
    assert "customers-1 from offset 1 on: a transaction is open" in error.message
    scene.stable.clear()
    await scene.run(key)
    assert (scene.phase(key), scene.values()) == ("ValuesErased", 0)


async def test_erasures_of_one_topic_share_its_settings_and_the_last_one_puts_them_back(scene: Scene) -> None:
    first = scene.erase()
    await scene.run(first, looks=2)
    second = scene.erase("second", b"bob@example.com")
    await scene.look(second, first)
    assert (scene.phase(first), scene.phase(second)) == ("ValuesErased", "Compacting")
    assert scene.config[DIRTY_RATIO] != COMPACTED[DIRTY_RATIO]
    await scene.run(second)
    assert (scene.phase(second), scene.config) == ("ValuesErased", COMPACTED)


async def test_a_secret_stays_until_the_last_erasure_that_names_it_has_ended(scene: Scene) -> None:
    first, second = scene.erase(), scene.erase("second", secretName="request", topic="mistyped")
    await scene.run(second)
    assert (scene.phase(second), scene.has_secret(first)) == ("Refused", True)
    await scene.run(first)
    assert (scene.phase(first), scene.has_secret(first)) == ("ValuesErased", False)


async def test_a_change_of_the_topic_waits_for_the_erasure_and_is_not_lost(scene: Scene) -> None:
    key = scene.erase()
    await scene.look(key)
    lowered = scene.config
    assert scene.condition(scene.topic) == ("True", "Ready")
    scene.put("Topic", TOPIC, {"config": {"cleanup.policy": "compact", MAX_LAG: "99999999"}})
    error = await scene.repair()
    assert isinstance(error, WaitingError)
    assert "because Erasure ns/request has Kafka compact" in error.message
    assert scene.config == lowered
    await scene.run(key)
    assert scene.config == {"cleanup.policy": "compact", MAX_LAG: "99999999"}


async def test_younger_records_of_other_keys_are_compacted_only_with_consent(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = await Scene(monkeypatch, LAGGED).filled()
    key = scene.erase()
    await scene.run(key)
    assert "keeps superseded records for 1 hour" in scene.message(key)
    assert (scene.phase(key), scene.tombstones()) == ("Refused", [])


async def test_a_kafka_that_refuses_the_settings_gets_no_tombstone(scene: Scene) -> None:
    scene.kafka.refused[f"alter {TOPIC} {MAX_LAG}"] = refusal("POLICY_VIOLATION")
    key = scene.erase()
    await scene.run(key)
    assert (scene.phase(key), scene.tombstones(), scene.config) == ("Refused", [], COMPACTED)


async def test_it_waits_for_approvals_and_then_also_erases_what_came_meanwhile(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = await Scene(monkeypatch, replayPolicy={"approvals": 1}).filled()
    key = scene.erase()
    await scene.look(key)
    plan = scene.status(key)["plan"]["hash"]
    assert "kubectl sluice erasure approve request" in scene.message(key)
    for user, phase in (("eve", "AwaitingApproval"), ("bob", "ValuesErased")):
        assert (scene.tombstones(), scene.config) == ([], COMPACTED)
        scene.write(1, KEY)
        scene.annotate(key, APPROVED_BY, [{"user": user, "planHash": plan, "at": "2026-11-24T00:00:00Z"}])
        await scene.run(key)
        assert scene.phase(key) == phase
    assert scene.values() == 0
    assert [(one.fact.value, one.detail.get("by")) for one in scene.audited[:2]] == [
        ("Approved", "bob"),
        ("ErasureStarted", None),
    ]


async def test_a_broken_glass_lets_it_begin_and_is_recorded(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = await Scene(monkeypatch, replayPolicy={"approvals": 2}).filled()
    key = scene.erase()
    scene.annotate(key, GLASS_BROKEN_BY, {"user": "bob", "reason": "court order", "at": "2026-11-24T00:00:00Z"})
    await scene.run(key)
    assert scene.phase(key) == "ValuesErased"
    assert scene.audited[0].detail["reason"] == "court order"
    assert "GlassBroken" in [reason for _, reason, _ in scene.events]


async def test_an_approved_erasure_takes_no_other_key(scene: Scene) -> None:
    key = scene.erase()
    await scene.look(key)
    scene.kube.objects[Key("Secret", "ns", "request")]["data"]["key"] = base64.b64encode(b"bob@example.com").decode()
    await scene.run(key)
    assert "was changed after the search" in scene.message(key)
    assert (scene.phase(key), scene.tombstones(), scene.config) == ("NotErased", [0, 2], COMPACTED)


async def test_a_secret_of_another_type_is_neither_used_nor_deleted(scene: Scene) -> None:
    key = scene.erase()
    scene.kube.objects[Key("Secret", "ns", "request")]["type"] = "Opaque"
    assert isinstance((await scene.reconcile(key))[key], UserError)
    scene.delete(key)
    await scene.run(key)
    assert (key in scene.kube.objects, scene.has_secret(key), scene.fetches) == (False, True, 0)


async def test_without_compaction_it_gives_the_date_and_is_erased_only_when_the_records_are_gone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = await Scene(monkeypatch, {"retention.ms": "86400000", "segment.ms": "3600000"}).filled()
    key = scene.erase()
    await scene.run(key)
    assert scene.condition(key) == ("False", "Expiring")
    assert scene.status(key)["result"]["goneBy"] == "2026-11-25T02:06:00Z"
    assert (scene.tombstones(), scene.has_secret(key)) == ([], False)
    scene.now += timedelta(days=2)
    for _ in range(3):
        await scene.look(key)
    assert ["should have removed" in one["message"] for one in scene.certificates()] == [False, True]
    assert (scene.phase(key), scene.condition(key, "Stalled")[0]) == ("Expiring", "True")
    assert "should be gone by now" in scene.message(key)
    scene.kafka.starts = {TopicPartition(TOPIC, number): 3 for number in (0, 2)}
    await scene.look(key)
    assert scene.condition(key) == ("True", "Erased")


async def test_a_topic_that_keeps_everything_gets_a_selection_of_all_other_records(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = await Scene(monkeypatch, {"retention.ms": "-1"}).filled()
    key = scene.erase()
    await scene.run(key)
    assert scene.condition(key) == ("False", "NotErased")
    others = expression(scene.status(key)["result"]["rewrite"])
    for (partition, _), log in scene.logs.items():
        for offset, (_, of, _) in log.records.items():
            assert others.holds({"partition": partition, "offset": offset}) == (of != KEY)


async def test_a_long_search_goes_on_from_look_to_look(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconciler, "READ_SECONDS", 0.0)
    for number in range(20):
        scene.write(1, b"%d" % number)
    key = scene.erase()
    await scene.run(key, looks=3)
    assert (scene.phase(key), scene.fetches) == ("Searching", 3)
    assert ": 9 % is read" in scene.message(key)
    await scene.run(key, looks=250)
    assert (scene.phase(key), scene.values()) == ("ValuesErased", 0)


async def test_copies_are_in_status_and_certificate_and_so_is_a_cluster_that_can_not_be_read(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    said = {"job": "ns/gone", "run": "r", "source": {"topic": TOPIC}, "target": {"topic": "archive"}}
    scene.replays += [{**said, "fact": "Planned"}, {**said, "fact": "Started"}]
    away = scene.put("MessagingCluster", "away", EXTERNAL, namespace="kafka")
    reach = scene.context.clusters.to_take_back

    async def to_take_back(cluster: Key) -> object:
        if cluster == away:
            raise TimeoutError
        return await reach(cluster)

    monkeypatch.setattr(scene.context.clusters, "to_take_back", to_take_back)
    key = scene.erase()
    await scene.run(key)
    assert [one["where"] for one in scene.status(key)["copies"]] == ["MessagingCluster kafka/away", "topic archive"]
    assert scene.certificates()[0]["copies"] == scene.status(key)["copies"]
    assert "may also be in 2 other places" in scene.message(key)


async def test_an_erasure_leaves_the_lags_to_a_window_that_has_opened_meanwhile(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    week = "604800000"
    scene = await Scene(monkeypatch, {**COMPACTED, MAX_LAG: week}).filled()
    scene.cleaners.clear()
    key = scene.erase()
    await scene.run(key, looks=4)
    assert scene.phase(key) == "Compacting"
    scene.delete(scene.topic)
    former = {"namespace": "ns", "name": TOPIC, "spec": {}}
    spec = {"topicName": TOPIC, "topicId": "id-1", "deletedAt": "2026-11-24T00:00:00Z", "window": "7d"}
    window = scene.put("DeletedTopic", "gone", spec | {"former": former}, namespace=CLUSTER.namespace)
    settings = [
        {"name": MAX_LAG, "value": week, "overridden": True},
        {"name": MIN_LAG, "value": "0", "overridden": False},
    ]
    scene.context.index.put(scene.kube.put({**scene.kube.objects[window], "status": {"settings": settings}}))
    lifted = dict.fromkeys((MIN_LAG, MAX_LAG), str(2**63 - 1))
    scene.kafka.configs[TOPIC] |= lifted
    await scene.run(key)
    assert scene.config == COMPACTED | lifted
    assert len(scene.certificates()) == 1
