"""An erasure doesn't succeed while the key seems to remain under another schema id, unless it is told otherwise."""

import pytest

from harness.simulated_engine.archive_aging import commit
from tests.unit.engine.archive.erasures import make_world
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    count_values,
    find_tombstones,
    list_certificates,
    make_filled_world,
    put_erasure,
    read_phase,
    run_round,
    run_to_end,
    write_record,
)

OLD, NEW = b"\0\0\0\0\1ann", b"\0\0\0\0\2ann"


async def make_world_with_both_ids(config=COMPACTED, **spec):
    world = await make_filled_world(config, **spec)
    write_record(world, 0, OLD)
    write_record(world, 1, NEW)
    return world


@pytest.mark.parametrize("config", [COMPACTED, {"retention.ms": "86400000"}], ids=["compacted", "expiring"])
async def test_a_value_under_another_id_refuses_the_erasure_with_both_solutions(config):
    world = await make_world_with_both_ids(config)

    await run_to_end(world, key := put_erasure(world, key=NEW))

    assert world.condition(key) == ("False", "Refused")
    assert "the same key under schema id 1," in world.message(key)
    assert "spec.keyFraming: Confluent" in world.message(key)
    assert "spec.keyFraming: None" in world.message(key)
    assert [one["result"]["phase"] for one in list_certificates(world)] == ["Refused"]
    assert find_tombstones(world) == []


async def test_a_value_with_its_id_in_a_header_refuses_the_erasure():
    world = await make_filled_world()
    write_record(world, 0, NEW)
    write_record(world, 1, b"ann", headers=(("__key_schema_id", b"\0\0\0\0\3"),))

    await run_to_end(world, key := put_erasure(world, key=NEW))

    assert "the same key without a schema id in front" in world.message(key)


async def test_the_erasure_can_declare_schema_ids_for_a_topic_without_a_schema():
    world = await make_world_with_both_ids()

    await run_to_end(world, key := put_erasure(world, key=NEW, keyFraming="Confluent"))

    assert read_phase(world, key) == "ValuesErased"
    assert [count_values(world, one) for one in (OLD, NEW)] == [0, 0]


async def test_a_number_that_only_looks_like_a_key_with_a_schema_id_is_erased_alone():
    number, other = (2**24 + 5).to_bytes(8), (2**25 + 5).to_bytes(8)
    world = await make_filled_world()
    for one in (number, other):
        write_record(world, 0, one)

    await run_to_end(world, key := put_erasure(world, key=number, keyFraming="None"))

    assert read_phase(world, key) == "ValuesErased"
    assert [count_values(world, one) for one in (number, other)] == [0, 2]
    assert list_certificates(world)[0]["keyFraming"] == "None"


async def test_an_erasure_cannot_deny_the_schema_ids_that_the_topic_declares():
    world = await make_world_with_both_ids(schema={"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"})

    await run_to_end(world, key := put_erasure(world, key=NEW, keyFraming="None"))

    assert read_phase(world, key) == "Refused"


async def test_a_key_with_only_one_schema_id_needs_no_declaration():
    world = await make_filled_world()
    write_record(world, 0, NEW)
    write_record(world, 1, OLD, None)

    await run_to_end(world, key := put_erasure(world, key=NEW))

    assert read_phase(world, key) == "ValuesErased"


async def test_a_value_that_arrives_under_another_id_during_the_compaction_prevents_success():
    world = await make_filled_world()
    write_record(world, 0, OLD)
    await run_round(world, key := put_erasure(world, key=OLD))
    write_record(world, 1, NEW)

    await run_to_end(world, key)

    assert world.condition(key) == ("False", "NotErased")
    assert "the same key under schema id 2," in world.message(key)


async def test_an_id_that_only_the_archive_has_refuses_the_erasure():
    world = await make_world()
    write_record(world, 0, NEW)
    world.writer.append(world.live, 1, [(NEW, b"ann")])
    await commit(world)
    world.writer.append(world.live, 1, [(OLD, b"ann")])
    await commit(world)

    await run_to_end(world, key := put_erasure(world, key=NEW))

    assert read_phase(world, key) == "Refused"
    assert "the same key under schema id 1," in world.message(key)
