"""The cache keeps recent results, and forgets the rest."""

import weakref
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


def test_a_result_is_kept_for_ten_minutes(clock):
    make = function_result_cache.cache_recent(10)(lambda name: [name])
    first = make("present")
    clock.now = 599

    assert make("present") is first


def test_a_result_that_went_out_of_use_is_released_although_the_cache_has_room(clock):
    make = function_result_cache.cache_recent(10)(lambda name: {name})
    make("present")
    previous = weakref.ref(make("previous"))
    clock.now = 601

    make("present")

    assert previous() is None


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
