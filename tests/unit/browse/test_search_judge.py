"""A search's judgement of the records in batches."""

import json
from collections.abc import Sequence
from random import Random

from sluice.browse.search import _group_candidates, _list_needles
from sluice.browse.search_record_matching import JudgedRecords, RecordJudge
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.byte_prefilter import RecordSieve
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.schema.schema import Schema

Pairs = Sequence[tuple[bytes | None, bytes | None]]


def judge(
    pairs: Pairs, selection: SearchSelection, schema: Schema | None = None, codec: int = 0
) -> list[JudgedRecords]:
    view = write_batch([Record(0, -1, content_of(*pair)) for pair in pairs], codec)
    groups = _group_candidates(list(split_batches(view, "a batch")), RecordSieve(_list_needles(selection)), None)
    chosen, span = RecordJudge(selection, schema, ResolvedRange(topic_id="", spans=())), PartitionSpan(0, 0, len(pairs))
    return [chosen.select(group, span, None, count_only=False) for group in groups if group]


def test_drawn_keys_and_texts_are_found_exactly_where_they_are() -> None:
    chance = Random(1)  # noqa: S311

    def draw(least: int = 0) -> str:
        return "".join(chance.choices("ab\x02", k=chance.randint(least, 3)))

    for number in range(300):
        pairs = [tuple(draw().encode() if chance.random() < 0.8 else None for _ in "kv") for _ in range(12)]
        keys, text = [draw() for _ in range(chance.choice((0, 1, 4, 5, 9)))], chance.choice((None, draw(1)))
        selection = SearchSelection(keys=[f"0x{key.encode().hex()}" for key in keys], hex=bool(keys), text=text)
        found = judge([(key, value) for key, value in pairs], selection, codec=number % 5)
        assert [(record.offset, record.timestamp) for some in found for record in some.records] == [
            (offset, None)
            for offset, (key, value) in enumerate(pairs)
            if (not keys or (key is not None and key.decode() in keys)) and (text or "").encode() in (value or b"")
        ]


def test_a_batch_without_the_bytes_is_not_parsed() -> None:
    assert judge([(b"a", b"Lisbon")], SearchSelection(text="Porto")) == []


def test_an_expression_reads_values_with_the_topics_schema() -> None:
    definition = {"type": "record", "name": "Flight", "fields": [{"name": "delay", "type": "int"}]}
    schema = Schema(format="Avro", definition=json.dumps(definition), framing="None")
    (found,) = judge([(None, b"\x02"), (None, b"\x14"), (None, b"")], SearchSelection(where="value.delay > 5"), schema)
    assert [record.offset for record in found.records] == [1]
    assert found.unjudged == 1
    assert (found.first_unjudged or "").startswith("offset 2 of partition 0: the value can't be read")


def test_a_regular_expression_finds_a_key_behind_a_schema_id_that_is_no_utf_8() -> None:
    pairs = [(b"\0\0\0\xe2\xff\x0c" + key, b"") for key in (b"N388HA", b"N389HA")]
    (found,) = judge(pairs, SearchSelection(key_regex="N388HA$"))
    assert [record.offset for record in found.records] == [0]
