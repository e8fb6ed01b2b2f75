"""A Topic's settings are read into Kafka's notation once, if they have one clear meaning."""

import json

import pytest

from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.settings import TOPIC_SETTINGS, parse
from sluice.api.retention import AppliedRetention
from sluice.api.topic import TopicSpec
from sluice.api.topic_settings import load_definitions, normalize_value
from sluice.plan.topic.config_validation import find_faults
from sluice.versions import KAFKA_VERSIONS
from tests.support.typed_settings import draw_settings

WEEK = "604800000"
MEANINGS = {
    ("retention.ms", WEEK): (
        *("7d", "1w", "168h", "7 days", "1 Week", "7D", "6d24h", "6d 23h 60m", "10080min", " +604800000 "),
        *("6.048e+08", "6.048E8", "604800000.0", "604_800_000", "0604800000"),
    ),
    ("retention.ms", "129600000"): ("1.5d", "1.50d", "129600000.000"),
    ("retention.ms", "10800000"): ("0.125d",),
    ("retention.ms", "31536000000"): ("1y",),
    ("retention.ms", "-1"): ("-1.0", "forever", "Unlimited"),
    ("retention.ms", str(2**63 - 1)): ("9.223372036854776e+18", "9223372036854776000", str(2**63 - 1)),
    ("retention.ms", str(2**63 - 2)): (str(2**63 - 2),),
    ("segment.ms", "600000"): ("10m",),
    ("retention.bytes", "1073741824"): ("1GiB", "1Gi", "1 gib", "1024MiB", "1.073741824e+09"),
    ("segment.bytes", "1572864"): ("1.5MiB",),
    ("cleanup.policy", "compact"): ("Compact", "COMPACT", "compact,compact", "[compact]"),
    ("cleanup.policy", "compact,delete"): ("Compact, Delete", "[compact delete]", "['compact', 'delete']"),
    ("cleanup.policy", ""): ("",),
    ("message.timestamp.type", "LogAppendTime"): ("logappendtime", "LOG_APPEND_TIME"),
    ("preallocate", "true"): ("True", "yes"),
    ("min.cleanable.dirty.ratio", "0.25"): ("0.25", "25%"),
}
UNCLEAR = {
    "retention.ms": ("6m", "6M", "1y6m", "6 months", "0.5", "-7d", "12h1d", "1d1d", "1GiB", "604,800,000", "", "1e999"),
    "min.compaction.lag.ms": ("600.000", "2.555 days", "1.825d", "1y 1.000h"),
    "retention.bytes": ("500.000", "1.500MiB", "1GB", "1G", "100m", "0.1KiB", "7d"),
    "segment.ms": ("forever", "10M"),
    "flush.messages": ("1Ki", "1s"),
    "cleanup.policy": ("compacted", "[]", ",", "compact;delete"),
    "min.cleanable.dirty.ratio": ("0,5", "nan"),
    "vendor.retention.ms": ("7d",),
}


def test_whatever_has_one_clear_meaning_becomes_the_text_that_kafka_reads() -> None:
    for (name, meant), texts in MEANINGS.items():
        assert {text: normalize_value(name, text) for text in texts} == dict.fromkeys(texts, meant)


def test_everything_else_stays_as_it_is_and_has_a_fault() -> None:
    for name, texts in UNCLEAR.items():
        for text in texts:
            assert normalize_value(name, text) == text
            assert list(find_faults({name: text})), (name, text)


def test_settings_confirmations_and_remembered_confirmations_are_read_alike() -> None:
    typed = {"retention.ms": "1w"}
    spec = TopicSpec.model_validate({"clusterRef": {"name": "a"}, "config": typed, "allowShorterRetention": typed})
    had = AppliedRetention.model_validate({"class": "a", "keep": "7d", "earlierConsents": typed})
    assert spec.config == spec.allow_shorter_retention == had.earlier_consents == {"retention.ms": WEEK}


@pytest.mark.parametrize("version", KAFKA_VERSIONS)
def test_each_version_of_kafka_has_its_definitions(version: str) -> None:
    assert "retention.ms" in load_definitions(version), "run `python -m hack.topic_settings`"


def _read_as_kafka(name: str, text: str) -> object:
    try:
        return parse(name, text, TOPIC_SETTINGS[name])
    except RefusalError:
        return None


def test_drawn_values_keep_their_meaning_and_kafka_takes_exactly_those_without_a_fault() -> None:
    for name, text in draw_settings(3000):
        value = normalize_value(name, text)
        assert normalize_value(name, value) == value
        faults = [fault.sentence for fault in find_faults({name: value})]
        assert (_read_as_kafka(name, value) is None) == bool(faults), json.dumps([name, text, value, faults])
        assert _read_as_kafka(name, text) in (None, _read_as_kafka(name, value)), (name, text)
