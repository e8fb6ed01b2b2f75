"""Sluice's definitions and parsing of topic settings, compared with the classes in Kafka's jars."""

import json

from hack.topic_settings import FILE, ask_kafka, format_definitions
from harness.servers.kafka import TESTED_VERSIONS, keep_tested
from sluice.api.topic_settings import load_definitions, normalize_value
from sluice.plan.topic.config_validation import find_faults
from tests.support.typed_settings import draw_settings


def test_the_setting_definitions_match_kafkas_and_sluice_accepts_exactly_the_values_that_kafka_accepts() -> None:
    definitions = {}
    for version in TESTED_VERSIONS:
        typed = [(name, text) for name, text in draw_settings(10_000, seed=2) if name in load_definitions(version)]
        sent = [(name, normalize_value(name, text)) for name, text in typed]
        definitions[version], values = ask_kafka(version, [*typed, *sent])
        for before, (name, text), as_typed, as_sent in zip(
            typed, sent, values[: len(typed)], values[len(typed) :], strict=True
        ):
            has_fault = bool(list(find_faults({name: text}, version)))
            is_ratio = isinstance(as_sent, float)  # Java also reads its own literals, such as 1d
            assert (as_sent is None) == has_fault or is_ratio, (version, before, text)
            assert as_typed in (None, as_sent), (version, before, text)
    stored = [row | {"versions": keep_tested(row["versions"])} for row in json.loads(FILE.read_text())]
    stored = [row for row in stored if row["versions"]]
    assert stored == json.loads(format_definitions(definitions)), "run `python -m hack.topic_settings`"
