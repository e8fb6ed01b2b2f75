"""The cache keeps what is in use, and forgets the rest."""

from types import SimpleNamespace

import pytest

from sluice import function_result_cache
from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(function_result_cache, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


def test_a_result_stays_while_it_is_used_and_goes_ten_minutes_after_its_last_use(clock):
    make = function_result_cache.cache_recent(10)(lambda name: [name])
    present, previous = make("present"), make("former")
    for clock.now in range(0, 1000, 60):
        assert make("present") is present
    assert make("former") is not previous


def test_the_result_that_was_used_longest_ago_makes_room(clock):
    make = function_result_cache.cache_recent(2)(lambda name: [name])
    first, second = make("first"), make("second")
    make("first")
    make("third")
    assert make("first") is first
    assert make("second") is not second


def test_a_schema_in_use_is_compiled_once():
    assert compile_schema(SchemaText(format="Avro", definition='"long"')) is compile_schema(
        SchemaText(format="Avro", definition='"long"')
    )
