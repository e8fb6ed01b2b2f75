"""The benchmark of moving in notices what a conversion loses, and the page shows what it has recorded."""

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import yaml

from bench.moving import __main__ as benchmark
from bench.moving.conversions import Body, convert_input
from bench.moving.fields import ConversionOutput, FieldFate, convert_in_process, find_fates
from bench.moving.serving import choose_different
from harness.builds.cache import ROOT
from tests.unit.plan.importing.strimzi_objects import (
    MUTUAL,
    PLAIN,
    READING,
    SIMPLE,
    build_kafka,
    build_object,
    build_pool,
    build_user,
)

OUTSIDE = PLAIN | {"name": "far", "port": 9094, "type": "loadbalancer"}
LIBRARY = [
    build_kafka(
        listeners=[PLAIN, MUTUAL, OUTSIDE], authorization=SIMPLE, beside={"kafkaExporter": {"topicRegex": "l"}}
    ),
    build_pool(),
    build_user("desk", "tls", authorization=READING, quotas={"controllerMutationRate": 2}),
    build_object("KafkaTopic", "loans", {"partitions": 4, "config": {"retention.ms": 9}})
    | {"status": {"topicId": "a"}},
]


def test_a_directory_of_inputs_gives_the_figures(tmp_path: Path) -> None:
    (tmp_path / "library.yaml").write_text(yaml.safe_dump_all(LIBRARY))
    oversized = [build_kafka(listeners=[PLAIN], config={"default.replication.factor": 5}), build_pool()]
    (tmp_path / "oversized.yaml").write_text(yaml.safe_dump_all(oversized))
    output = tmp_path / "moving.json"
    assert benchmark.main([str(tmp_path), "--only", "conversion", "--output", str(output)]) == 1
    results = json.loads(output.read_text())
    figures = results["figures"]
    assert (figures["converted"], figures["listeners"], figures["listeners_kept"]) == (1, 3, 1)
    assert benchmark.list_missed_goals(figures) == ["converted"]
    assert results["conversion"]["measured"]["library.yaml"]["confirmations"] == 1


def test_a_listener_with_another_login_is_not_kept_and_equal_inputs_are_served_once(tmp_path: Path) -> None:
    (tmp_path / "library.yaml").write_text(yaml.safe_dump_all(LIBRARY))
    converted = convert_input(tmp_path / "library.yaml")
    converted.manifests[0]["spec"]["listeners"][1]["authentication"] = "SCRAM-SHA-512"
    assert [listener.port for listener in converted.kept_listeners] == [9092, 9094]
    assert choose_different([converted, replace(converted, name="again")], 5) == [converted]


def test_each_field_is_converted_or_named() -> None:
    fates = find_fates(LIBRARY)
    assert fates["KafkaNodePool mixed: spec.storage.size"] is FieldFate.CONVERTED
    assert fates["Kafka library: spec.kafkaExporter.topicRegex"] is FieldFate.ONLY_NAMED
    assert fates["KafkaUser desk: spec.quotas.controllerMutationRate"] is FieldFate.ONLY_NAMED
    assert FieldFate.DROPPED_SILENTLY not in fates.values()


def test_a_conversion_that_hides_a_field_is_found_out() -> None:
    def convert_and_hide(documents: Sequence[Body]) -> ConversionOutput:
        manifests, report = convert_in_process(documents)
        return ConversionOutput(manifests, [line for line in report if "kafkaExporter" not in line])

    fates = find_fates(LIBRARY, convert_and_hide)
    silent = [path for path, fate in fates.items() if fate is FieldFate.DROPPED_SILENTLY]
    assert silent == ["Kafka library: spec.kafkaExporter.topicRegex"]


def test_the_page_shows_the_recorded_figures() -> None:
    figures = json.loads(benchmark.RESULTS.read_text())["figures"]
    section = (ROOT / "bench" / "README.md").read_text(encoding="utf-8").partition("\n## moving\n")[2]
    rows = re.findall(r"^\| `(\w+)` \| ([\d.]+)", section.partition("\n## ")[0], re.MULTILINE)
    shown = {name: float(value) for name, value in rows}
    assert shown.keys() >= {"converted", "listeners_kept", "fields_dropped_silently", "fields_only_named"}
    assert ("served" in shown) == ("served" in figures)
    assert shown.items() <= figures.items()
