"""A Copy that leaves values as they are warns if the target's schema would misread them."""

import pytest

from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of
from tests.unit.engine.replay.replays import make_replay_world, put_topic, start_replay


def make_protobuf(names, more=""):
    text = f'syntax = "proto3"; message Order {{ Status status = 1; {more} }} enum Status {{ NONE = 0; {names} }}'
    return {"format": "Protobuf", "definition": text}


SOURCE, SWAPPED = make_protobuf("NEW = 1; PAID = 2;"), make_protobuf("PAID = 1; NEW = 2;")


@pytest.mark.parametrize(
    ("schema", "target", "reason"),
    [
        (SWAPPED, {}, "NEW is 1 in the records, but 2 in the consumer's schema"),
        ({"format": "JSONSchema", "definition": "{}"}, {}, "it is Protobuf, not JSONSchema"),
        (SWAPPED, {"schema": "Keep"}, None),
        (SWAPPED, {"schema": "Migrate"}, None),
        (SOURCE, {}, None),
        (make_protobuf("NEW = 1; PAID = 2;", "string note = 2;"), {}, None),
    ],
)
async def test_a_copy_to_a_topic_with_another_schema(monkeypatch, schema, target, reason):
    world = make_replay_world(monkeypatch)
    put_topic(world, topicName="source", schema=SOURCE)
    put_topic(world, topicName="target", schema=schema)
    await start_replay(world, target={"topic": "target", **target})
    warnings = texts_of(world.job.status, WarningCode.VALUES_UNCONVERTED)
    assert [reason in one for one in warnings] == ([] if reason is None else [True])
