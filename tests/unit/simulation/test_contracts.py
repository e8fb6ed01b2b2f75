"""Contracts of topics: what histories have found, and defects that the checks have to find."""

import json
from datetime import timedelta
from unittest.mock import patch

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import TEXTS
from harness.simulation.subjects.contracts.registries import register
from harness.simulation.subjects.contracts.schemas import ORDERS
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.cel import expression_fix_suggestions, type_rules
from sluice.engine.topic import delivery as sampling
from sluice.engine.topic import record_batch_statistics
from sluice.engine.topic import schemas as schema_step
from sluice.kafka.schema_registry import RegistryClient
from sluice.kafka.schema_registry_rate_limit import RegistryPace
from sluice.plan.erasure.key_search import KeySearch
from sluice.plan.replay.planning import delivery
from sluice.plan.schema import compatibility
from sluice.plan.topic.partitioners import DeliveryVerdict
from sluice.schema import avro_encoding
from sluice.schema.record_schema_version_lookup import VersionFinder

_REGISTERS = 6
"""A seed with which the Topic registers its versions."""
_KEPT = DeliveryVerdict(True, Reason.KEPT, "all is well")


def test_a_pass_from_before_a_change_does_not_show_that_a_version_is_gone():
    with story("contracts", _REGISTERS) as simulation:
        simulation.schemas.outgrow_first_version(wait="8d", old_writer=True)
        simulation.wait(2)
        assert "version 1 (id 1) still has records" in simulation.get_condition(ORDERS)["message"]
        simulation.skip(8 * 86_400, looks=1)
        assert simulation.get_status(ORDERS)["schema"]["version"] == 4


def test_a_replay_that_was_planned_after_a_revert_outlasts_the_loss_of_the_ledger():
    with story("contracts", _REGISTERS) as simulation:
        simulation.schemas.change(shape="noted", checked=True)
        simulation.schemas.revert(checked=True)
        simulation.conversions.replay(kind="Migrate", shape="noted", where="here", on_invalid=None, slow=True)
        simulation.conversions.disturb(shape="noted", ledger="lost", then=30)
        [replay] = simulation.conversions.replays
        assert replay.has_lost_ledger
        assert simulation.get_status(replay.key)["phase"] == "Completed"


def test_many_topics_share_a_registry_with_a_limit_and_their_conditions_stay():
    with story("contracts", _REGISTERS) as simulation:
        registry, keys = simulation.registries.here, [Key("Topic", "shop", f"t{number}") for number in range(70)]
        schema = {"format": "Avro", "framing": "Confluent", "registry": "Follow", "subject": "shared"}
        register(registry, "shared", TEXTS["first"])
        registry.limit, registry.retry_after = 20, 1
        for key in keys:
            simulation.apply(*key, {"clusterRef": CLUSTER_REF, "partitions": 1, "schema": schema})
        simulation.wait(60)
        register(registry, "shared", TEXTS["noted"])
        simulation.wait(240)
        assert [simulation.get_status(key)["schema"]["version"] for key in keys] == [2] * len(keys)
        assert not all(is_answered for _, is_answered in registry.arrivals)
        assert not [notice for notice in simulation.notices if notice.reason == "RegistryUnreachable"]


def test_a_copy_to_another_registry_is_refused_until_it_says_what_becomes_of_ids():
    with story("formats", 1) as simulation:
        simulation.migrations.copy(how="Keep", where="elsewhere")

        assert simulation.get_status(Key("ReplayJob", "shop", "sales-1-careless"))["phase"] == "Refused"


def _exhaust_limit(simulation):
    simulation.registries.cut_off(which="here", retry_after=1, then=0)
    simulation.faults.wait(time="70s")


@pytest.mark.parametrize(("to", "divisor"), [("Avro", None), ("Avro", "100"), ("JSONSchema", "100.0")])
def test_a_dry_run_shows_the_records_that_its_migration_then_writes(to, divisor):
    with story("contracts", _REGISTERS) as simulation:
        simulation.meanings.migrate(to=to, divisor=divisor)
        assert simulation.get_status(Key("ReplayJob", "shop", "paid"))["phase"] == "Completed"
        plan = ("replay", "plan", "paid", "-n", "shop", "-o", "json")
        assert "migrated" not in json.loads(simulation.command(*plan).stdout)
        first = json.loads(simulation.command(*plan, "--records").stdout)["migrated"][0]
        assert json.loads(first["after"])["at"] == 1000 * json.loads(first["before"])["at"]
        simulation.delete(Key("User", "shop", "payments-reader"))
        simulation.wait(4)
        for name, flags, code in (("paid-trial", (), 0), ("paid", ("--records",), 3)):
            result = simulation.command("replay", "plan", name, "-n", "shop", *flags)
            assert (result.exit_code, "jane@" in result.output) == (code, False)
            assert "no migrated records are shown" in result.output


def test_records_are_shown_with_the_versions_of_a_registry_as_the_plan_has_frozen_them():
    with story("contracts", _REGISTERS) as simulation:
        simulation.schemas.produce(version=-1, place="header")
        simulation.conversions.replay(kind="Migrate", shape="noted", where="elsewhere", on_invalid="Skip", then=4)
        acls = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
        simulation.apply(
            "User", "shop", "reader", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        )
        simulation.wait(4)
        with patch("sluice.kafka.schema_registry.connect_by_http", simulation.registries._connect):
            result = simulation.command("replay", "plan", "orders-1", "-n", "shop", "--records")
        assert result.exit_code == 0, result.output
        assert '"note":null' in result.output
        assert "differs from the schema in the plan" not in result.output


def _replay_across_reordered_symbols(kind):
    def act(simulation):
        simulation.schemas.change(shape="noted", checked=True)
        simulation.schemas.produce(version=-1, place="header")
        simulation.schemas.change(shape="reordered", checked=True)
        simulation.conversions.replay(kind=kind, shape="reordered", where="elsewhere", on_invalid="Skip", then=4)

    return act


def _change_to(shape):
    return lambda simulation: simulation.schemas.change(shape=shape, checked=True)


def _sample(kind, partitioner):
    def act(simulation):
        simulation.delivery.produce(kind=kind, partitioner=partitioner, count=70)
        simulation.delivery.read_conditions()

    return act


def _repair(partitioner, guarantee):
    return lambda simulation: simulation.delivery.repair(
        partitioner=partitioner, delivery=guarantee, confirmation=False, then=4
    )


def _erase(simulation):
    simulation.customers.erase(customer="ann", key_id=300)


def _find_current_version(finder, frame):
    return finder.current


async def _read_after_deleting(client, subject, read=RegistryClient.read_subject):
    await client._send("DELETE", f"/subjects/{subject}/versions/9", None)
    return await read(client, subject)


def _keep_aborted(batches, aborted, keep=record_batch_statistics._keep_committed):
    return keep(batches, ())


def _try(cel):
    return lambda simulation: simulation.expressions.try_expression(cel=cel)


_DEFECTS = {
    "an expression that can never be true": (type_rules, "may_be_equal", lambda *_: True, _try("value.id == '17'")),
    "an expression that can be true": (
        type_rules,
        "may_be_ordered",
        lambda *_: False,
        _try("value.id == 17.0 && value.amount > 1"),
    ),
    "a refusal has the expression": (
        expression_fix_suggestions,
        "find_nearest",
        lambda *_: None,
        _try("value.status != 'SHIPED'"),
    ),
    "no record is misread": (VersionFinder, "find", _find_current_version, _replay_across_reordered_symbols("select")),
    "a converted record means": (
        VersionFinder,
        "find",
        _find_current_version,
        _replay_across_reordered_symbols("Migrate"),
    ),
    "a dry run shows records": (
        avro_encoding,
        "count_in",
        lambda *_: None,
        lambda simulation: simulation.meanings.migrate(to="Avro", divisor="100.0"),
    ),
    "nothing incompatible is registered": (compatibility, "_list_differences", lambda *_: [], _change_to("rescaled")),
    "Sluice deletes no subject": (RegistryClient, "read_subject", _read_after_deleting, _change_to("noted")),
    "Sluice waits after status 429": (RegistryPace, "_pause", lambda *_: None, _exhaust_limit),
    "conditions stay as they are": (schema_step, "_PATIENCE", timedelta(0), _exhaust_limit),
    "a condition claims no more": (
        record_batch_statistics,
        "_keep_committed",
        _keep_aborted,
        _sample("aborted", "declared"),
    ),
    "a writer that doesn't fit is told": (sampling, "assess_writers", lambda *_: _KEPT, _sample("Plain", "declared")),
    "a misplaced key is told": (sampling, "assess_keys", lambda *_: _KEPT, _sample("Idempotent", "CRC32")),
    "a repair puts each key": (delivery, "choose_partitioners", lambda *_: {}, _repair("CRC32", "ExactlyOnce")),
    "a key is erased under each": (KeySearch, "match_key", lambda _, key, other, *__, **___: key == other, _erase),
}


@pytest.mark.parametrize("promise", _DEFECTS)
def test_a_planted_defect_is_found(promise, monkeypatch):
    *defect, act = _DEFECTS[promise]
    with pytest.raises(ViolationError, match=f"^{promise}"), story("contracts", _REGISTERS) as simulation:  # noqa: PT012
        monkeypatch.setattr(*defect)
        act(simulation)
