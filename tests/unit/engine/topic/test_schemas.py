"""The reconciler's check of schemas, without a webhook, and with a registry that fails or is shared."""

import asyncio
import json
import threading
from contextlib import asynccontextmanager
from datetime import timedelta

import pytest

from harness.servers.schema_registry import StandInRegistry
from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic import schemas
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.handlers.schemas import admit_schema
from sluice.kafka.schema_registry import RegistryDownError
from sluice.plan.doctor.object_advice import diagnose_object
from sluice.plan.schema import compatibility
from tests.unit.engine.topic.keyed_logs import wait_for_passes, write_keys
from tests.unit.schema.orders import ACCEPTED, ID, MONEY, NOTE, PRICE, make_money, make_order

V1, V2 = make_order(ID), make_order(ID, NOTE)
IMPORTING = {"definition": make_order(PRICE), "imports": {"shop.Money": MONEY}, "registry": "Register"}


@pytest.fixture
def registry():
    return StandInRegistry()


@pytest.fixture
def world(registry):
    world = World(TopicReconciler)
    world.merge(CLUSTER, {"spec": {"schemaRegistry": {"url": "http://127.0.0.1"}}})
    world.context.schemas.connect = registry.connect
    return world


def put(world, name="orders", *, day=None, **schema):
    return world.put("Topic", name, {"schema": {"format": "Avro", "framing": "Confluent"} | schema}, day=day)


async def apply(world, name="orders", **schema):
    await world.try_reconcile(key := put(world, name, **schema))
    return key


async def resolve(world, key):
    return await world.context.schemas.resolve(world.get(key), world.resource(CLUSTER))


def register(registry, subject, definition, *references):
    named = [{"name": name, "subject": where, "version": 1} for name, where in references]
    assert (
        registry.answer("POST", f"/subjects/{subject}/versions", {"schema": definition, "references": named})[0] == 200
    )


async def test_topics_without_a_registry_cost_no_request_and_no_timer(world, registry):
    keys = world.put("Topic", "plain", {}), put(world, definition=V1, schemaId=1), put(world, "any", definition=V1)
    assert await world.reconcile(*keys) == dict.fromkeys(keys, Outcome())
    assert registry.requests == []
    assert ["schema" in world.status(key) for key in keys] == [False, True, True]
    assert [len(world.status(key)["conditions"]) for key in keys] == [1, 2, 2]


async def test_a_schema_that_can_misread_stays_ready_and_says_so_once(world):
    for _ in range(2):
        key = await apply(world, definition=V1)
    assert world.condition(key) == ("True", "Ready")
    assert world.condition(key, "SchemaReady") == ("False", "SchemaUnversioned")
    assert len(world.find_events("SchemaUnversioned")) == 1
    assert [finding.what for finding in diagnose_object(world.get(key), world.now)] == [
        world.message(key, "SchemaReady")
    ]


async def test_a_topic_with_an_invalid_schema_is_created(world):
    key = await apply(world, format="JSONSchema", definition='{"type": "objekt"}')
    assert world.condition(key) == ("False", "SchemaInvalid")
    assert world.message(key).startswith("spec.schema.definition isn't a valid JSONSchema: at /type: ")
    assert "orders" in world.topic_names


async def test_the_webhook_and_the_reconciler_refuse_alike_and_outside_of_the_event_loop(world, monkeypatch):
    threads, compare = set(), compatibility.compare_versions
    monkeypatch.setattr(compatibility, "compare_versions", lambda *a: threads.add(threading.get_ident()) or compare(*a))
    options = {"framing": "None"}
    old = world.get(await apply(world, definition=make_money(2), **options))
    world.restart()
    key = await apply(world, definition=make_money(4), **options)
    (refusal,), _ = await admit_schema(world.get(key), old)
    assert world.condition(key, "SchemaReady") == ("False", "SchemaIncompatible")
    assert world.message(key, "SchemaReady") == refusal
    assert len(world.find_events("SchemaIncompatible")) == 1
    assert threads
    assert threading.get_ident() not in threads
    await apply(world, definition=make_money(2), **options)
    assert world.condition(key, "SchemaReady") == ACCEPTED


async def test_replays_get_no_schema_whose_id_has_another_definition_now(world):
    key = await apply(world, definition=V2, schemaId=2, versions=[{"id": 1, "definition": V1}])
    assert [version.id for version in (await resolve(world, key)).versions] == [1, 2]
    assert world.read_metric("sluice_topic_schema_version", namespace="ns", name="orders") == 2
    await apply(world, definition=V1, schemaId=2, versions=[{"id": 1, "definition": V1}])
    assert world.condition(key) == ("False", "SchemaIncompatible")
    with pytest.raises(UserError, match="would be misread"):
        await resolve(world, key)
    await world.settle(world.put("Topic", "orders", {}))
    assert "schema" not in world.status(key)


async def test_while_the_registry_is_down_topics_are_managed_and_it_is_seldom_asked(world, registry):
    known = await apply(world, definition=V1, registry="Register")
    status, registry.is_down = world.status(known)["schema"], True
    registry.requests.clear()
    world.merge(known, {"spec": {"partitions": 3}})
    new = put(world, "new", definition=V1, registry="Register")
    await world.reconcile(known, new)
    assert len(registry.requests) == 1
    assert (world.status(known)["partitions"], world.status(known)["schema"]) == (3, status)
    assert (world.condition(known), world.condition(new)) == (("True", "Ready"), ("False", "RegistryUnreachable"))
    assert world.condition(known, "SchemaReady") == ("Unknown", "RegistryUnreachable")
    assert "new" in world.topic_names
    with pytest.raises(WaitingError, match="can't be reached"):
        await resolve(world, known)
    registry.is_down, world.now = False, world.now + timedelta(minutes=1)
    await world.settle(known, new)
    assert world.condition(new, "SchemaReady") == world.condition(known, "SchemaReady") == ACCEPTED


@pytest.mark.parametrize(
    ("setting", "secret", "why"),
    [
        (None, None, "has no spec.schemaRegistry"),
        ({"url": "https://127.0.0.1", "secretName": "login"}, None, "doesn't exist"),
        ({"url": "https://127.0.0.1", "secretName": "login"}, {"username": "a"}, "needs either username and password"),
    ],
)
async def test_a_registry_that_is_not_set_up_is_named(world, setting, secret, why):
    world.merge(CLUSTER, {"spec": {"schemaRegistry": setting}})
    if secret:
        world.put_secret(CLUSTER.namespace, "login", secret)
    assert why in world.message(await apply(world, registry="Follow"), "SchemaReady")


async def test_requests_grow_with_the_versions_and_then_stay_few(world, registry):
    register(registry, "money", MONEY)
    for count in range(30):
        definition = make_order(PRICE, *({**NOTE, "name": f"note{n}"} for n in range(count)))
        register(registry, "orders-value", definition, ("shop.Money", "money"))
    registry.requests.clear()
    key = await apply(world, **IMPORTING | {"definition": definition})
    assert world.status(key)["schema"]["version"] == 30
    assert len(registry.requests) < 40
    registry.requests.clear()
    world.kubernetes.journal.clear()
    await world.settle(key)
    assert ([method for method, _ in registry.requests], world.writes) == (["GET"] * 3, [])


async def test_the_first_topic_keeps_its_subject_and_another_may_share_its_versions(world, registry):
    older = await apply(world, "older", day=1, registry="Follow", subject="shared")
    first = await apply(world, "first", day=2, definition=V1, registry="Register", subject="shared")
    await apply(world, "older", definition=V1, registry="Register", subject="shared", compatibility="None")
    assert world.condition(older, "SchemaReady") == ACCEPTED
    await apply(world, "older", definition=V2, registry="Register", subject="shared")
    assert world.condition(older) == ("False", "SchemaNotRegistered")
    assert (list(registry.subjects["shared"]), registry.levels) == ([1], {})
    world.delete(first)
    await world.settle(older)
    assert list(registry.subjects["shared"]) == [1, 2]


async def test_tenants_stay_within_their_prefixes_also_by_references(world, registry):
    world.merge(CLUSTER, {"spec": {"tenants": [{"namespace": "ns", "prefixes": ["a."]}]}})
    assert world.condition(await apply(world, "a.orders", **IMPORTING), "SchemaReady") == ACCEPTED
    assert registry.subjects.keys() == {"a.orders-value", "a.shop.Money"}
    register(registry, "b.money", MONEY)
    register(registry, "a.refers-value", make_order(PRICE), ("shop.Money", "b.money"))
    registry.requests.clear()
    # OutsideTenant would say that the topic isn't managed.
    for name, subject, reason in (
        ("a.refers", "a.refers-value", "SchemaInvalid"),
        ("a.names", "b.money", "OutsideTenant"),
    ):
        key = put(world, name, registry="Follow", subject=subject)
        assert (await world.try_reconcile(key)).reason == reason
        with pytest.raises(UserError, match=r"subject b\.money"):
            await resolve(world, key)
    assert not [path for _, path in registry.requests if "b.money" in path]


async def test_a_read_only_cluster_registers_nothing(world, registry):
    key = await apply(world, definition=V1, registry="Register")
    world.merge(CLUSTER, {"spec": {"external": {"readOnly": True}}})
    await world.settle(key)
    await apply(world, definition=V2, registry="Register", compatibility="Full")
    assert world.condition(key) == ("False", "ReadOnly")
    assert "would register a version in subject orders-value; set the compatibility level" in world.message(key)
    assert (list(registry.subjects["orders-value"]), registry.levels) == ([1], {})


async def test_a_follower_reports_a_breaking_version_of_others_and_stays_ready(world, registry):
    register(registry, "orders-value", make_money(2))
    key = await apply(world, registry="Follow")
    register(registry, "orders-value", make_money(4))
    await world.settle(key)
    assert world.condition(key, "SchemaReady") == ("False", "SchemaIncompatible")
    assert world.condition(key) == ("True", "Ready")


async def test_a_version_whose_import_is_gone_leaves_the_others_readable(world, registry):
    register(registry, "money", MONEY)
    register(registry, "orders-value", make_order(ID, PRICE), ("shop.Money", "money"))
    register(registry, "orders-value", V1)
    del registry.subjects["money"]
    assert [version.number for version in (await resolve(world, await apply(world, registry="Follow"))).versions] == [2]


async def test_a_slow_registry_does_not_hold_up_the_topics(world, monkeypatch):
    @asynccontextmanager
    async def connect(_):
        yield lambda *_: asyncio.Event().wait()

    world.context.schemas.connect = connect
    monkeypatch.setattr(schemas, "REGISTRY_SECONDS", 0)
    key = await apply(world, registry="Follow")
    assert world.condition(key, "SchemaReady") == ("Unknown", "RegistryUnreachable")
    assert world.status(key)["partitions"] == 1


@pytest.mark.parametrize(("written", "result"), [(1, ("False", "SchemaIncompatible")), (2, ACCEPTED)])
async def test_retained_waits_for_a_full_scan_and_counts_soft_deleted_versions(world, registry, written, result):
    shop, options = {"name": "shop", "type": "string"}, {"registry": "Register", "against": "Retained"}
    for definition in (V1, make_order(ID, shop | {"default": ""})):
        key = await apply(world, definition=definition, **options)
    registry.answer("DELETE", "/subjects/orders-value/versions/1")
    write_keys(world, value=b"\0" + written.to_bytes(4))
    await apply(world, definition=make_order(ID, shop), **options)
    assert world.condition(key) == ("False", "Progressing")
    while world.condition(key, "SchemaReady") == ("Unknown", "Progressing"):
        await wait_for_passes()
        await world.try_reconcile(key)
    assert world.condition(key, "SchemaReady") == result
    assert len(registry.subjects["orders-value"]) == 1 + written


async def test_a_subject_of_another_format_is_refused(world, registry):
    register(registry, "orders-value", V1)
    assert "has format Avro" in world.message(await apply(world, registry="Follow", format="Protobuf"))


async def test_imports_that_refer_to_each_other_are_refused(world, registry):
    registry.extended = True
    imports = {f"{a}.json": json.dumps({"items": {"$ref": f"{b}.json"}}) for a, b in ("ab", "ba")}
    key = await apply(world, format="JSONSchema", definition='{"$ref": "a.json"}', imports=imports, registry="Register")
    assert "refer to each other" in world.message(key)
    assert registry.subjects == {}


async def test_a_topic_from_a_backup_is_admitted_with_a_history_that_breaks_todays_rules(world):
    schema = {"definition": make_money(4), "schemaId": 2, "versions": [{"id": 1, "definition": make_money(2)}]}
    key = put(world, **schema)
    refusals, (warning,) = await admit_schema(world.get(key), None)
    assert (refusals, "isn't backward compatible" in warning) == ([], True)
    await world.try_reconcile(key)
    assert world.condition(key, "SchemaReady") == ACCEPTED


async def test_a_definition_that_the_subject_never_had_can_be_corrected(world, registry):
    register(registry, "orders-value", make_money(2))
    old = world.get(await apply(world, definition=make_money(4), registry="Follow"))
    assert await admit_schema(world.get(put(world, definition=make_money(2), registry="Follow")), old) == ([], [])


@pytest.mark.parametrize("is_down", [False, True])
async def test_a_follower_is_ready_before_its_producer_has_registered_anything(world, registry, is_down):
    registry.is_down = is_down
    key = await apply(world, registry="Follow")
    assert world.condition(key) == ("True", "Ready")
    assert world.condition(key, "SchemaReady") != ACCEPTED


async def test_a_registry_that_has_lost_its_data_gives_no_old_id_to_another_version(world, registry):
    for definition in (V1, V2):
        key = await apply(world, definition=definition, registry="Register")
    world.context.schemas.connect = (empty := StandInRegistry()).connect
    await world.try_reconcile(key)
    assert (empty.subjects, world.condition(key)) == ({}, ("False", "SchemaNotRegistered"))
    await apply(world, definition=V2, registry="Register", allowUnproven=world.message(key).split("'")[-2])
    assert world.condition(key, "SchemaReady") == ACCEPTED


async def test_a_check_that_the_machine_has_failed_is_repeated(world, monkeypatch):
    def fail(*_):
        raise OSError("no temporary folder")

    monkeypatch.setattr(compatibility, "check_schema_change", fail)
    assert (await world.try_reconcile(put(world, definition=V1, schemaId=1, versions=[]))).requeue_after


@pytest.mark.parametrize("subject", ["a./../b.money", "/b.money", "a." + "x" * 300])
async def test_no_request_has_a_path_that_a_proxy_would_take_for_another_subjects(world, registry, subject):
    register(registry, "money", MONEY)
    register(registry, "orders-value", make_order(PRICE), ("shop.Money", "money"))
    answer = registry.answer
    registry.answer = lambda *request: json.loads(json.dumps(answer(*request)).replace('"money"', f'"{subject}"'))
    assert "can't have a subject named" in world.message(await apply(world, registry="Follow"))


async def test_one_topics_slow_registration_is_no_outage_for_the_others(world, registry):
    known = await apply(world, "known", definition=V1, registry="Register")
    answer = registry.answer

    def time_out(method, *more):
        if method == "POST":
            raise RegistryDownError("didn't respond")
        return answer(method, *more)

    registry.answer = time_out
    assert world.condition(await apply(world, definition=V1, registry="Register"))[1] == "RegistryUnreachable"
    await world.try_reconcile(known)
    assert world.condition(known, "SchemaReady") == ACCEPTED


async def test_conditions_stay_while_the_registry_is_busy_until_that_lasts_too_long(world, registry):
    known = await apply(world, "known", definition=V1, registry="Register")
    await apply(world, "refused", definition=make_money(2), registry="Register")
    refused = await apply(world, "refused", definition=make_money(4), registry="Register", against="All")
    waiting = await apply(world, "waiting", definition=V1, registry="Follow")
    before = [world.status(key) for key in (known, refused, waiting)]
    registry.limit, registry.retry_after = 0, 60
    registry.arrivals.clear()
    new = put(world, "new", definition=V1, registry="Register")
    await world.reconcile(known, refused, waiting, new)
    assert [world.status(key) for key in (known, refused, waiting)] == before
    assert (world.condition(new), world.find_events("RegistryUnreachable")) == (("False", "Progressing"), [])
    world.now += timedelta(minutes=5)
    await world.reconcile(known)
    assert len(registry.arrivals) == 1
    assert "status 429" in world.message(known, "SchemaReady")
    assert world.condition(known) == ("True", "Ready")


async def test_a_soft_deleted_subject_that_the_registry_hides_gets_a_new_version(world, registry):
    registry.hides_deleted = True
    register(registry, "orders-value", V1)
    registry.answer("DELETE", "/subjects/orders-value")
    key = await apply(world, definition=V2, registry="Register")
    assert (world.condition(key, "SchemaReady"), world.status(key)["schema"]["version"]) == (ACCEPTED, 2)
    assert [version.number for version in (await resolve(world, key)).versions] == [1, 2]
    assert not world.find_events("SchemaVersionsUnreadable")


async def test_a_follower_says_at_once_that_its_schema_cannot_be_compiled(world, registry):
    registry.answer("POST", "/subjects/orders-value/versions", {"schema": '{"pattern": "(?=a)"}', "schemaType": "JSON"})
    key = await apply(world, format="JSONSchema", registry="Follow")
    assert (world.condition(key), world.condition(key, "SchemaReady")) == (
        ("True", "Ready"),
        ("False", "SchemaInvalid"),
    )
    assert "look-around" in world.message(key, "SchemaReady")


@pytest.mark.parametrize(
    ("earlier", "why"),
    [
        ({"schema": '{"pattern": "(?=a)"}', "schemaType": "JSON"}, "can't be compiled: "),
        ({"schema": V1}, "has the format Avro instead of JSONSchema"),
    ],
)
async def test_an_earlier_version_that_replays_cannot_use_is_reported(world, registry, earlier, why):
    registry.answer("PUT", "/config/orders-value", {"compatibility": "NONE"})
    for version in (earlier, {"schema": '{"type": "string"}', "schemaType": "JSON"}):
        registry.answer("POST", "/subjects/orders-value/versions", version)
    key = await apply(world, format="JSONSchema", registry="Follow")
    assert [version.number for version in (await resolve(world, key)).versions] == [2]
    (message,) = world.find_events("SchemaVersionsUnreadable")
    assert message.startswith("Sluice can't use version 1 (id 1) of this topic's schema, so replays treat")
    assert f"; version 1 (id 1) {why}" in message


async def test_an_import_may_be_longer_than_a_definition_and_comments_are_not_registered(world, registry):
    long = json.dumps(json.loads(MONEY) | {"doc": "x" * 200_000})
    schema = IMPORTING | {"definition": "// A licence\n" + make_order(PRICE), "imports": {"shop.Money": long}}
    assert world.condition(await apply(world, **schema), "SchemaReady") == ACCEPTED
    assert (
        world.condition(await apply(world, "a", registry="Follow", subject="orders-value"), "SchemaReady") == ACCEPTED
    )
    follower = await apply(world, "b", registry="Follow", subject="shop.Money")
    assert "exceeds Sluice's limit of 100,000 characters" in world.message(follower, "SchemaReady")


async def test_a_number_of_a_soft_deleted_version_is_not_registered_again(world, registry):
    for field in ("string email = 2;", "", "string coupon = 2;"):
        if "coupon" in field:
            registry.answer("DELETE", "/subjects/orders-value/versions/1")
        text = f'syntax = "proto3"; message Order {{ int64 id = 1; {field} }}'
        key = await apply(world, format="Protobuf", definition=text, registry="Register")
    assert "which version 1 (id 1) uses for email" in world.message(key)


async def test_a_revert_ends_the_pass_that_its_change_has_begun(world):
    shop, options = {"name": "shop", "type": "string"}, {"registry": "Register", "against": "Retained"}
    for definition in (V1, accepted := make_order(ID, shop | {"default": ""}), make_order(ID, shop)):
        key = await apply(world, definition=definition, **options)
    assert "result" not in world.status(key)["verification"]
    world.restart()
    await apply(world, definition=accepted, **options)
    assert "verification" not in world.status(key)
    await wait_for_passes()


async def test_a_topic_with_a_reserved_name_registers_nothing(world, registry):
    error = await world.try_reconcile(put(world, "sluice-audit", definition=V1, registry="Register"))
    assert (error.reason, registry.requests) == ("InvalidSpec", [])
