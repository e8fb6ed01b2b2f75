"""Copies over logs with deleted beginnings, aborted transactions and records that expire."""

import pytest

from harness.replay_checks.copy_rules import PLACE
from harness.simulation.history import story
from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.copying.specs import write_time
from sluice.engine.replay.planning import target_checks, target_order
from sluice.plan.replay.planning.key_placement import warn_of_unknown_partitioner
from sluice.plan.replay.planning.target_order import explain_newer_record
from sluice.plan.warnings.stored_warnings import add_warnings


def _empty(simulation, *partitions):
    """Delete all records of these partitions of orders."""
    for number in partitions:
        simulation.copying.topics.delete_records(
            "orders", number, simulation.kafka.topics["orders"].partitions[number].end
        )


def _make_spec(chosen, on_expired="Fail", **fields):
    """A copy into a target that has newer records."""
    source = {"topic": "orders", "range": chosen, "onExpired": on_expired}
    return {"source": source, "target": {"topic": "copy"}, "ordering": "AcceptReordering", **fields}


@pytest.mark.parametrize(
    ("fields", "counter"),
    [({"ordering": "SkipSuperseded"}, "superseded"), ({"skipPresent": {"by": "Provenance"}}, "present")],
)
def test_a_deleted_record_hides_nothing_that_the_target_has(fields, counter):
    with story("copying", 1) as simulation:
        kafka, now_ms = simulation.kafka, simulation.kafka.now_ms()
        _empty(simulation, 0)
        [record] = kafka.produce("orders", 0, NewRecord(b"new key", b"{}"))
        deleted, _ = kafka.produce("copy", 0, NewRecord(b"a"), NewRecord(b"z", timestamp=1))
        kafka.delete_records("copy", 0, deleted.offset + 1)
        kafka.produce("copy", 0, NewRecord(b"new key", b"{}", ((PLACE, f"orders/0/{record.offset}"),)))
        simulation.copying.copy(
            spec=_make_spec({"from": {"time": write_time(now_ms)}, "partitions": [0]}, "Skip", **fields)
        )
        progress = simulation.copying.last.attempt.status["progress"]
        assert (progress["records"], progress[counter]) == (0, 1)


@pytest.mark.parametrize("older_batches", [0, 1])
def test_a_replay_from_a_time_copies_the_records_after_a_batch_that_compaction_has_emptied(older_batches):
    with story("copying", 1) as simulation:
        simulation.copying.copy_from_misdated_log(older_batches=older_batches, minutes=5)
        assert simulation.copying.last.attempt.status["progress"]["records"] == 1


def test_a_dry_run_neither_shows_nor_counts_aborted_records():
    with story("copying", 1) as simulation:
        kafka = simulation.kafka
        _empty(simulation, 0)
        transaction = kafka.begin()
        kafka.produce("orders", 0, *[b"no JSON"] * 7, transaction=transaction)
        kafka.abort(transaction)
        committed = kafka.produce("orders", 0, *[b'{"n": 1}'] * 8)
        select = {"value": {"cel": "value.n % 3 != 0"}}
        simulation.copying.copy(spec=_make_spec({"partitions": [0]}, select=select, dryRun=True))
        estimate = simulation.copying.last.attempt.status["estimate"]
        assert (estimate["records"], estimate.get("problem")) == (8, None)
        assert estimate["samples"][0]["offset"] == committed[0].offset


def test_one_of_several_topics_whose_range_ends_before_it_starts_is_refused():
    with story("copying", 1) as simulation:
        topics = [{"topic": "orders"}, {"topic": "refunds", "from": {"ago": "1h"}}]
        targets = [{"source": "orders", "topic": "copy"}, {"source": "refunds", "topic": "wide"}]
        source = {"topics": topics, "range": {"to": {"ago": "2h"}}}
        simulation.copying.copy(spec={"source": source, "target": {"topics": targets}})
        [refusal] = [notice.text for notice in simulation.notices if notice.source == "refusal"]
        assert "the range of topic refunds ends before it starts" in refusal


@pytest.mark.parametrize("start", [{"offset": 0}, {"ago": "1d"}])
def test_a_copy_says_that_all_records_of_one_partition_are_deleted(start):
    with story("copying", 1) as simulation:
        simulation.kafka.add_partitions("orders", 5)
        for partition in (3, 4):
            simulation.kafka.produce("orders", partition, b"{}")
        _empty(simulation, 4)
        spec = _make_spec({"from": start, "partitions": [3, 4]}, "Skip", target={"topic": "wide"})
        simulation.copying.copy(spec=spec)
        assert "Kafka had already deleted the beginning of the range" in simulation.copying.last.attempt.message


def test_a_copy_by_time_says_that_its_beginning_is_deleted_if_the_log_starts_in_a_gap():
    with story("copying", 1) as simulation:
        kafka = simulation.kafka
        _empty(simulation, 0)
        first, *_ = kafka.produce("orders", 0, (b"a", b"1"), (b"b", b"2"), (b"b", b"3"))
        kafka.set_config("orders", {"cleanup.policy": "compact,delete"})
        kafka.clean()
        simulation.copying.topics.delete_records("orders", 0, first.offset + 1)
        kafka.set_config("orders", {"cleanup.policy": "delete"})
        simulation.copying.copy(spec=_make_spec({"from": {"ago": "1h"}, "partitions": [0]}, "Skip"))
        assert "Kafka had already deleted the beginning of the range" in simulation.copying.last.attempt.message


@pytest.mark.parametrize(
    "fields",
    [
        {"select": {"headers": [{"name": "tenant", "prefix": ["acme"]}]}},
        {"select": {"value": {"cel": "value.n % 3 != 0", "onError": "Exclude"}, "latestPerKey": True}},
        {
            "select": {"headers": [{"name": "tenant"}]},
            "skipPresent": {"by": "Provenance"},
            "ordering": "SkipSuperseded",
        },
    ],
)
def test_a_filtered_copy_into_a_compacted_topic_writes_the_tombstones_that_the_model_expects(fields):
    with story("copying", 1) as simulation:
        selected = (b'{"n": 1}', (("tenant", b"acme"),))
        simulation.kafka.produce("latest", 0, NewRecord(b"there", *selected, 1))
        tombstones = [NewRecord(key, None) for key in (b"there", b"new", b"unknown", b"a", b"b", b"customer-7")]
        simulation.kafka.produce("orders", 0, NewRecord(b"new", *selected), *tombstones)
        spec = _make_spec({}, target={"topic": "latest"}, ordering="AcceptReordering") | fields

        simulation.copying.copy(spec=spec | {"select": spec["select"] | {"key": {"regex": ".*"}}}, fault="kill")

        deleted = {one.key for one in simulation.kafka.find_partition("latest", 0).records() if one.value is None}
        assert b"there" in deleted
        assert b"unknown" not in deleted


def _copy_one_record(simulation, key, **target):
    """Copy a record that is newer than all in the target, with the default ordering."""
    _empty(simulation, 0)
    simulation.kafka.produce("orders", 0, NewRecord(key, b"{}", (), simulation.kafka.now_ms() + 2 * 86_400_000))
    source = {"topic": "orders", "range": {"partitions": [0]}}
    simulation.copying.copy(spec={"source": source, "target": {"topic": "copy", **target}})


def test_a_needless_refusal_for_the_order_fails_the_history(monkeypatch):
    async def refuse(_admin, spec, *_):
        return explain_newer_record(spec, "copy", 0, 0)

    monkeypatch.setattr(target_order, "explain_newer_records", refuse)

    with pytest.raises(ViolationError, match="a valid replay isn't refused"), story("copying", 1) as simulation:
        _copy_one_record(simulation, b"z")


def test_a_needless_refusal_for_the_places_of_keys_fails_the_history(monkeypatch):
    refusal = [warn_of_unknown_partitioner("copy")]
    monkeypatch.setattr(target_checks, "place_keys", lambda _spec, plan, *_: add_warnings(plan, refusal))

    with pytest.raises(ViolationError, match="a valid replay isn't refused"), story("copying", 1) as simulation:
        _copy_one_record(simulation, None, partitioning="ByKey")
