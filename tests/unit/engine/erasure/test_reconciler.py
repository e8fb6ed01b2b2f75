"""Erasures against Kafka's logs: they never say more than is true, whenever the operator dies."""

import base64
import hmac
import itertools
import logging
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World
from sluice.api.objects import Key
from sluice.cel.expressions import compile_cel
from sluice.engine.erasure import reconciler, search_and_tombstones
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY
from sluice.plan.browse.audited_plans import describe_audited_plan
from sluice.plan.erasure.compaction_settings import DIRTY_RATIO, MAX_LAG, MIN_LAG
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    FOLLOWER,
    KEY,
    TOPIC,
    TOPIC_KEY,
    annotate,
    compact_all,
    count_values,
    fill_topic,
    find_tombstones,
    has_secret,
    list_certificates,
    list_ends,
    list_records,
    lose_first_records,
    make_erasure_world,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    reconcile_topic,
    record_replay,
    resume_compaction,
    run_round,
    run_to_end,
    stop_compaction,
    write_record,
)

EXTERNAL = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["ns", "other"]}
SECRET = Key("Secret", "ns", "request")
LAGGED = {**COMPACTED, MIN_LAG: "3600000"}


@pytest.fixture
async def world() -> World:
    return await make_filled_world()


def die_at(world: World, moment: int) -> None:
    moments = itertools.count()

    def effect() -> None:
        if next(moments) == moment:
            raise KilledError

    world.customers.effect = effect


async def kill_operator_at(world: World, key: Key, moment: int) -> bool:
    """Whether the operator came as far as that moment; another one has taken over then."""
    die_at(world, moment)
    try:
        await world.run_as_process(run_to_end(world, key))
    except KilledError:
        world.deliver(key)
        world.restart()
        return True
    return False


async def test_values_go_from_every_partition_and_replica_and_the_tombstones_are_not_hidden(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    key = put_erasure(world)
    await run_to_end(world, key)
    assert world.condition(key) == ("True", "ValuesErased")
    assert "3 records in partitions 0, 2" in world.message(key)
    assert "The key itself remains in tombstones for at least 1 day" in world.message(key)
    assert (count_values(world), count_values(world, b"bob@example.com"), find_tombstones(world)) == (
        0,
        6,
        [0, 0, 2, 2],
    )
    assert read_config(world) == COMPACTED
    assert not has_secret(world, key)
    (certificate,) = list_certificates(world)
    assert certificate["keyHmac"] == hmac.new(b"salt", KEY, "sha256").hexdigest()
    assert (certificate["requestedBy"], certificate["result"]["brokers"]) == ("eve", [0, 1])
    objects = [world.kubernetes.peek_all(kind) for kind in world.kubernetes.kinds]
    everything = repr((objects, world.writes, world.events, world.read_audit(), world.read_ledger(), caplog.text))
    assert KEY.decode() not in everything
    assert base64.b64encode(KEY).decode() not in everything


async def test_it_is_erased_when_the_last_replica_has_lost_the_tombstones(world: World) -> None:
    key = put_erasure(world)
    await run_to_end(world, key)
    compact_all(world)
    stop_compaction(world, FOLLOWER)
    world.now += timedelta(days=8)
    for number in (0, 2):
        write_record(world, number, b"cyd@example.com")
    compact_all(world)
    await run_round(world, key)
    assert (read_phase(world, key), find_tombstones(world), find_tombstones(world, FOLLOWER)) == (
        "ValuesErased",
        [],
        [0, 2],
    )
    resume_compaction(world, FOLLOWER)
    await run_round(world, key)
    assert read_phase(world, key) == "Erased"
    assert [one["result"]["phase"] for one in list_certificates(world)] == ["ValuesErased", "Erased"]


async def test_the_operator_may_die_before_and_after_each_change() -> None:
    for moment in itertools.count():
        world = await make_filled_world(LAGGED)
        key = put_erasure(world, allowEarlyCompaction=True)
        if not await kill_operator_at(world, key, moment):
            break
        assert read_phase(world, key) != "ValuesErased" or (count_values(world), read_config(world)) == (0, LAGGED), (
            moment
        )
        for minutes in (moment // 2 % 2 * 10, 15):  # after a long outage the segment is closed by the next try
            world.now += timedelta(minutes=minutes)
            await run_to_end(world, key)
        assert (read_phase(world, key), count_values(world), read_config(world)) == ("ValuesErased", 0, LAGGED), moment
        assert not has_secret(world, key)
        assert len(list_certificates(world)) == 1
    assert moment > 30


async def test_an_erasure_that_is_deleted_at_any_moment_leaves_neither_settings_nor_key() -> None:
    for moment in itertools.count(1):  # before the finalizer, the Secret goes as the Erasure's dependent
        world = await make_filled_world(LAGGED)
        key = put_erasure(world, allowEarlyCompaction=True)
        if not await kill_operator_at(world, key, moment):
            break
        world.delete(key)
        if world.exists(key):
            die_at(world, moment % 8)
            try:
                await world.run_as_process(run_to_end(world, key))
            except KilledError:
                world.restart()
                await run_to_end(world, key)
        assert (world.exists(key), read_config(world), has_secret(world, key)) == (False, LAGGED, False), moment
        assert list_certificates(world) or not find_tombstones(world)
        assert all(
            one["result"]["phase"] != "ValuesErased" or not count_values(world) for one in list_certificates(world)
        )


async def test_a_deleted_erasure_waits_for_the_end_of_read_only_to_put_the_settings_back() -> None:
    world = await make_filled_world(LAGGED)
    key = put_erasure(world, allowEarlyCompaction=True)
    while read_config(world) == LAGGED:
        assert await run_round(world, key)
    with world.read_only():
        world.delete(key)
        result = await world.try_reconcile(key)
        assert "can't revert the topic settings" in str(result)
        assert (world.exists(key), has_secret(world, key)) == (True, False)
    await run_to_end(world, key)
    assert (world.exists(key), read_config(world)) == (False, LAGGED)


async def test_a_hold_that_begins_at_any_look_stops_the_erasure_and_is_named() -> None:
    for rounds, phase in enumerate(["Refused", "NotErased", "NotErased"]):
        world = await make_filled_world()
        key = put_erasure(world)
        await run_to_end(world, key, rounds=rounds)
        world.put("RetentionHold", "case", {"topics": [TOPIC], "reason": "case 4711"}, namespace="other")
        written = list_ends(world)
        await run_to_end(world, key)
        assert world.condition(key) == ("False", phase)
        assert "RetentionHold other/case keeps all records" in world.message(key)
        assert (list_ends(world), read_config(world), has_secret(world, key)) == (written, COMPACTED, False)


async def test_a_class_with_a_minimum_retention_gets_the_date_and_no_way_round_it() -> None:
    world = make_erasure_world({}, retention={"class": "payments"})
    classes = {"classes": [{"name": "payments", "keep": "400d", "atLeast": "365d"}]}
    world.put("MessagingCluster", CLUSTER.name, {**EXTERNAL, "retention": classes}, namespace=CLUSTER.namespace)
    await fill_topic(world)
    key = put_erasure(world)
    await run_to_end(world, key)
    assert (read_phase(world, key), find_tombstones(world), "rewrite" in world.status(key)["result"]) == (
        "Expiring",
        [],
        False,
    )
    assert "The topic's retention removes these records by 2028-" in world.message(key)
    assert "retention class payments, which keeps each record for at least 365d" in world.message(key)
    world.put("Topic", TOPIC, {})
    await reconcile_topic(world)
    again = put_erasure(world, "again")
    await run_to_end(world, again)
    assert "had retention class payments" in world.message(again)


async def test_a_topic_in_its_deletion_window_is_left_alone(world: World) -> None:
    world.put("DeletedTopic", "gone", {"topicId": world.customers.log.id, "window": "1d"}, namespace=CLUSTER.namespace)
    key = put_erasure(world, namespace=CLUSTER.namespace)
    await world.reconcile(key)
    assert "DeletedTopic kafka/gone keeps topic customers" in world.message(key)
    assert (read_phase(world, key), world.customers.fetches) == ("Refused", 0)


async def test_neither_a_restored_window_nor_a_copy_of_one_holds_up_an_erasure(world: World) -> None:
    spec = {"topicId": world.customers.log.id, "window": "1d"}
    restored = world.put("DeletedTopic", "back", spec, namespace=CLUSTER.namespace)
    world.merge(restored, {"status": {"restored": {"complete": True}}})
    world.put("DeletedTopic", "copy", spec, namespace="other")
    key = put_erasure(world, namespace=CLUSTER.namespace)
    await run_to_end(world, key)
    assert read_phase(world, key) == "ValuesErased"


async def test_a_tenant_learns_nothing_of_the_topic_of_another_even_with_a_topic_that_claims_it(
    world: World,
) -> None:
    world.put("Topic", TOPIC, {}, namespace="other", day=2)
    key = put_erasure(world, namespace="other")
    await run_to_end(world, key)
    assert "no Topic in namespace other owns topic customers" in world.message(key)
    assert (read_phase(world, key), world.customers.fetches, has_secret(world, key)) == ("Refused", 0, False)
    owner = put_erasure(world, namespace=CLUSTER.namespace)
    await run_to_end(world, owner)
    assert read_phase(world, owner) == "ValuesErased"


async def test_a_topic_outside_the_tenants_prefixes_is_refused_although_its_topic_had_it_before(
    world: World,
) -> None:
    tenants = [{"namespace": "ns", "prefixes": ["shop."]}]
    world.put("MessagingCluster", CLUSTER.name, {**EXTERNAL, "tenants": tenants}, namespace=CLUSTER.namespace)
    key = put_erasure(world)
    await run_to_end(world, key)
    assert "outside the prefixes of namespace ns" in world.message(key)
    assert (read_phase(world, key), world.customers.fetches) == ("Refused", 0)


async def test_a_key_that_no_record_has_is_not_called_erased(world: World) -> None:
    write_record(world, 1, b"another", KEY + b"\n")
    key = put_erasure(world, key=KEY + b"\n")
    await run_to_end(world, key)
    assert world.condition(key) == ("False", "KeyNotFound")
    assert "ends with a space or a line break" in world.message(key)
    assert (find_tombstones(world), has_secret(world, key)) == ([], False)


@pytest.mark.parametrize(("rounds", "partition"), [(1, 0), (2, 0), (1, 1)])
async def test_a_key_that_is_written_again_is_reported_and_its_new_record_stays(
    world: World, rounds: int, partition: int
) -> None:
    key = put_erasure(world)
    await run_to_end(world, key, rounds=rounds)
    offset = write_record(world, partition, KEY, b"new")
    await run_to_end(world, key)
    assert world.condition(key) == ("False", "WrittenAgain")
    assert f"partition {partition}, offset {offset}" in world.message(key)
    assert list_records(world, partition)[-1].offset == offset
    assert read_config(world) == COMPACTED


@pytest.mark.parametrize("trouble", ["cleaner", "broker"])
async def test_a_replica_that_keeps_the_values_is_waited_for_and_after_a_day_given_up(
    world: World, trouble: str
) -> None:
    key = put_erasure(world)
    await run_round(world, key)
    stop_compaction(world, FOLLOWER)
    if trouble == "broker":
        world.kafka.stop_broker(FOLLOWER)
    await run_to_end(world, key)
    assert read_phase(world, key) == "Compacting"
    assert MAX_LAG not in read_config(world), "a busy topic would get a segment every few seconds"
    for _ in range(25):
        world.now += timedelta(hours=1)
        await run_to_end(world, key, rounds=2)
    assert (read_phase(world, key), read_config(world)) == ("NotErased", COMPACTED)
    assert len(find_tombstones(world)) < 20


async def test_a_segment_that_begins_in_the_future_is_closed_by_a_later_try() -> None:
    world = make_erasure_world()
    await reconcile_topic(world)
    write_record(world, 0, KEY, time_ms=int((world.now + timedelta(minutes=3)).timestamp() * 1000))
    key = put_erasure(world)
    await run_to_end(world, key)
    assert "brokers 0, 1 have records with the key that aren't compacted yet" in world.message(key)
    assert "offset 0 of partition 0 has a timestamp in the future (2026-11-24T00:03:00Z)" in world.message(key)
    world.now += timedelta(minutes=6)
    await run_to_end(world, key)
    assert (read_phase(world, key), count_values(world)) == ("ValuesErased", 0)


async def test_an_open_transaction_is_waited_for_since_it_may_have_the_key(world: World) -> None:
    transaction = world.kafka.begin("shop")
    write_record(world, 1, KEY, transaction=transaction)
    key = put_erasure(world)
    error = await world.try_reconcile(key)
    assert isinstance(error, WaitingError)
    assert "customers-1 at or after offset 1, because a transaction is open" in error.message
    world.kafka.commit(transaction)
    await run_to_end(world, key)
    assert (read_phase(world, key), count_values(world)) == ("ValuesErased", 0)


async def test_erasures_of_one_topic_share_its_settings_and_the_last_one_puts_them_back(world: World) -> None:
    first = put_erasure(world)
    await run_to_end(world, first, rounds=2)
    second = put_erasure(world, "second", b"bob@example.com")
    await run_to_end(world, second, rounds=2)
    await run_to_end(world, first)
    assert (read_phase(world, first), read_phase(world, second)) == ("ValuesErased", "Compacting")
    assert read_config(world)[DIRTY_RATIO] != COMPACTED[DIRTY_RATIO]
    await run_to_end(world, second)
    assert (read_phase(world, second), read_config(world)) == ("ValuesErased", COMPACTED)


async def test_a_secret_stays_until_the_last_erasure_that_names_it_has_ended(world: World) -> None:
    first, second = put_erasure(world), put_erasure(world, "second", secretName="request", topic="mistyped")
    await run_to_end(world, second)
    assert (read_phase(world, second), has_secret(world, first)) == ("Refused", True)
    await run_to_end(world, first)
    assert (read_phase(world, first), has_secret(world, first)) == ("ValuesErased", False)


async def test_a_change_of_the_topic_waits_for_the_erasure_and_is_not_lost(world: World) -> None:
    key = put_erasure(world)
    await run_round(world, key)
    lowered = read_config(world)
    assert world.condition(TOPIC_KEY) == ("True", "Ready")
    world.put("Topic", TOPIC, {"config": {"cleanup.policy": "compact", MAX_LAG: "99999999"}})
    error = await reconcile_topic(world)
    assert isinstance(error, WaitingError)
    assert "because Erasure ns/request is compacting" in error.message
    assert read_config(world) == lowered
    await run_to_end(world, key)
    assert read_config(world) == {"cleanup.policy": "compact", MAX_LAG: "99999999"}


async def test_younger_records_of_other_keys_are_compacted_only_with_confirmation() -> None:
    world = await make_filled_world(LAGGED)
    key = put_erasure(world)
    await run_to_end(world, key)
    assert "keeps superseded records for 1 hour" in world.message(key)
    assert (read_phase(world, key), find_tombstones(world)) == ("Refused", [])


async def test_a_kafka_that_refuses_the_settings_gets_no_tombstone(world: World) -> None:
    world.kafka.refuses["IncrementalAlterConfigs"] = "POLICY_VIOLATION"
    key = put_erasure(world)
    await run_to_end(world, key)
    assert (read_phase(world, key), find_tombstones(world), read_config(world)) == ("Refused", [], COMPACTED)


async def test_it_waits_for_the_approval_of_another_user() -> None:
    world = await make_filled_world(replayPolicy={"approvals": 1})
    key = put_erasure(world)
    await run_round(world, key)
    plan = world.status(key)["plan"]["hash"]
    assert "kubectl sluice erasure approve request" in world.message(key)
    for user, phase in (("eve", "AwaitingApproval"), ("bob", "ValuesErased")):
        assert (find_tombstones(world), read_config(world)) == ([], COMPACTED)
        annotate(world, key, APPROVED_BY, [{"user": user, "planHash": plan, "at": "2026-11-24T00:00:00Z"}])
        await run_to_end(world, key)
        assert read_phase(world, key) == phase
    assert count_values(world) == 0
    assert [(one["fact"], one.get("by")) for one in world.read_facts()[:2]] == [
        ("Approved", "bob"),
        ("ErasureStarted", None),
    ]
    described = {fact.label: fact.text for fact in describe_audited_plan(world.read_facts()[1])}
    assert described["Key"] == f"HMAC {world.status(key)['plan']['keyHmac']}"


async def test_a_broken_glass_lets_it_begin_and_is_recorded() -> None:
    world = await make_filled_world(replayPolicy={"approvals": 2})
    key = put_erasure(world)
    annotate(world, key, GLASS_BROKEN_BY, {"user": "bob", "reason": "court order", "at": "2026-11-24T00:00:00Z"})
    await run_to_end(world, key)
    assert read_phase(world, key) == "ValuesErased"
    assert world.read_facts()[0]["reason"] == "court order"
    assert "GlassBroken" in world.reasons
    assert world.context.metrics.registry.get_sample_value("sluice_replay_glass_broken_total", key._asdict()) == 1


async def test_an_approved_erasure_takes_no_other_key(world: World) -> None:
    key = put_erasure(world)
    await run_round(world, key)
    world.merge(SECRET, {"data": {"key": base64.b64encode(b"bob@example.com").decode()}})
    await run_to_end(world, key)
    assert "was changed after the search" in world.message(key)
    assert (read_phase(world, key), find_tombstones(world), read_config(world)) == ("NotErased", [0, 2], COMPACTED)


async def test_a_secret_of_another_type_is_neither_used_nor_deleted(world: World) -> None:
    key = put_erasure(world)
    world.merge(SECRET, {"type": "Opaque"})
    assert isinstance(await world.try_reconcile(key), UserError)
    world.delete(key)
    await run_to_end(world, key)
    assert (world.exists(key), has_secret(world, key), world.customers.fetches) == (False, True, 0)


async def test_without_compaction_it_gives_the_date_and_is_erased_only_when_the_records_are_gone() -> None:
    world = await make_filled_world({"retention.ms": "86400000", "segment.ms": "3600000"})
    key = put_erasure(world)
    await run_to_end(world, key)
    assert world.condition(key) == ("False", "Expiring")
    assert world.status(key)["result"]["goneBy"] == "2026-11-25T02:06:00Z"
    assert (find_tombstones(world), has_secret(world, key)) == ([], False)
    world.now += timedelta(days=2)
    for _ in range(3):
        await run_round(world, key)
    assert ["should have removed" in one["message"] for one in list_certificates(world)] == [False, True]
    assert (read_phase(world, key), world.condition(key, "Stalled")[0]) == ("Expiring", "True")
    assert "should be gone by now" in world.message(key)
    lose_first_records(world)
    await run_round(world, key)
    assert world.condition(key) == ("True", "Erased")


async def test_a_topic_that_keeps_everything_gets_a_selection_of_all_other_records() -> None:
    world = await make_filled_world({"retention.ms": "-1"})
    key = put_erasure(world)
    await run_to_end(world, key)
    assert world.condition(key) == ("False", "NotErased")
    others = compile_cel(world.status(key)["result"]["rewrite"])
    for partition in range(3):
        for record in list_records(world, partition):
            assert others.evaluate({"partition": partition, "offset": record.offset}) == (record.key != KEY)


async def test_a_long_search_goes_on_from_look_to_look(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconciler, "READ_SECONDS", 0.0)
    monkeypatch.setattr(search_and_tombstones, "_FETCH_BYTES", 200)  # two batches
    for number in range(20):
        write_record(world, 1, b"%d" % number)
    key = put_erasure(world)
    await run_to_end(world, key, rounds=3)
    assert (read_phase(world, key), world.customers.fetches) == ("Searching", 3)
    assert "has read 9 %" in world.message(key)
    await run_to_end(world, key, rounds=250)
    assert (read_phase(world, key), count_values(world)) == ("ValuesErased", 0)


async def test_copies_are_in_status_and_certificate_and_so_is_a_cluster_that_can_not_be_read(
    world: World,
) -> None:
    await record_replay(world, "gone", "archive")
    away = {"external": {"bootstrapServers": ["away:1"]}}
    world.put("MessagingCluster", "away", away | {"allowedNamespaces": ["ns"]}, namespace="kafka")
    world.put("MessagingCluster", "unrelated", away, namespace="stranger")
    key = put_erasure(world)
    await run_to_end(world, key)
    assert [one["where"] for one in world.status(key)["copies"]] == ["MessagingCluster kafka/away", "topic archive"]
    assert list_certificates(world)[0]["copies"] == world.status(key)["copies"]
    assert "may also be in 2 other places" in world.message(key)


async def test_an_erasure_leaves_the_lags_to_a_window_that_has_opened_meanwhile() -> None:
    week = "604800000"
    world = await make_filled_world({**COMPACTED, MAX_LAG: week})
    world.customers.cleans = False
    key = put_erasure(world)
    await run_to_end(world, key, rounds=4)
    assert read_phase(world, key) == "Compacting"
    world.delete(TOPIC_KEY)
    previous = {"namespace": "ns", "name": TOPIC, "spec": {}}
    spec = {"topicName": TOPIC, "topicId": world.customers.log.id, "deletedAt": "2026-11-24T00:00:00Z", "window": "7d"}
    window = world.put("DeletedTopic", "gone", spec | {"former": previous}, namespace=CLUSTER.namespace)
    settings = [
        {"name": MAX_LAG, "value": week, "overridden": True},
        {"name": MIN_LAG, "value": "0", "overridden": False},
    ]
    world.merge(window, {"status": {"settings": settings}})
    lifted = dict.fromkeys((MIN_LAG, MAX_LAG), str(2**63 - 1))
    world.kafka.set_config(TOPIC, lifted)
    await run_to_end(world, key)
    assert read_config(world) == COMPACTED | lifted
    assert len(list_certificates(world)) == 1


async def test_with_key_framing_the_key_is_erased_under_every_schema_id() -> None:
    framed = [b"\0" + number.to_bytes(4) + rest for number, rest in ((1, b"*"), (7, b"*"), (9, b"*"), (7, b"**"))]
    schema = {"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"}
    world = await make_filled_world(schema=schema)
    for partition, one in zip((0, 0, 1, 2), framed, strict=True):
        write_record(world, partition, one)
    await run_to_end(world, key := put_erasure(world, key=b"\0\0\0\0\x08*"))
    assert (read_phase(world, key), world.status(key)["plan"]["schemaIds"]) == ("ValuesErased", [1, 7, 9])
    assert [count_values(world, one) for one in framed] == [0, 0, 0, 2]
    assert not world.status(key).get("copies")
    written = {one.key for number in range(3) for one in list_records(world, number) if one.value is None}
    assert written == set(framed[:3]), "id 8 may be of another registry, and consumers couldn't read its tombstone"


@pytest.mark.parametrize(("given", "left_in_front"), [(b"\0\0\0\0\7", 0), (b"", 2)])
async def test_a_key_whose_id_is_in_a_header_isnt_taken_for_another_that_ends_alike(given, left_in_front) -> None:
    alice, bruce, header = b"\0\nalice", b"\0\nbruce", (("__key_schema_id", b"\1" + bytes(range(16))),)
    world = await make_filled_world(schema={"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"})
    write_record(world, 0, in_front := b"\0\0\0\0\7" + alice)
    for one in (alice, bruce):
        write_record(world, 1, one, headers=header)
    await run_to_end(world, key := put_erasure(world, key=given + alice))
    assert read_phase(world, key) == "ValuesErased"
    assert [count_values(world, one) for one in (alice, bruce, in_front)] == [0, 2, left_in_front]
    tombstones = [one for one in list_records(world, 1) if one.value is None]
    assert {one.key for one in tombstones if header[0] in one.headers} == {alice}, "consumers can read the key"


async def test_a_key_that_is_given_without_an_id_is_erased_under_every_id() -> None:
    world = await make_filled_world(schema={"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"})
    write_record(world, 0, framed := b"\0\0\0\0\7\6ann")
    await run_to_end(world, key := put_erasure(world, key=b"\6ann"))
    assert (read_phase(world, key), count_values(world, framed)) == ("ValuesErased", 0)
