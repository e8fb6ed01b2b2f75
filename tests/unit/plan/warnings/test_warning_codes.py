"""Each warning of a replay has a code, and a sentence that is made from its values."""

import inspect
import re
from annotationlib import Format
from datetime import UTC, datetime, timedelta
from importlib import import_module
from pathlib import Path

import pytest

import sluice
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.records.offset_at_time import OlderRecords
from sluice.plan.records.record_expiry import TopicExpiry
from sluice.plan.replay.planning.duplicate_warnings import SharedOffsets
from sluice.plan.replay.planning.frozen_plan import empty_plan
from sluice.plan.replay.planning.plan_input import Incarnation
from sluice.plan.replay.planning.schema_conversion import ChangeVerdict, SchemaDifference
from sluice.plan.replay.rewind.active_clients import describe_other_clients
from sluice.plan.warnings.stored_warnings import add_warnings, read_warnings, translate_released_warning, with_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, Weight, warning_sentence

PACKAGE = Path(sluice.__file__).parent
NOW = datetime(2026, 11, 24, 12, tzinfo=UTC)
PLACE = TopicPartition("orders", 2)
DIFFERENCE = SchemaDifference(verdict=ChangeVerdict.BREAKING, field="Order.id", reason="it is missing")
SAMPLES = {
    "str": "orders",
    "int": 7,
    "float": 1.5,
    "bool": True,
    "datetime": NOW,
    "timedelta": timedelta(days=2),
    "list[str]": ["a", "b"],
    "Sequence[str]": ["a", "b"],
    "Sequence[int]": [0, 1],
    "Mapping[str, str]": {"orders": "retries"},
    "Mapping[str, int]": {"orders": 7},
    "TopicPartition": PLACE,
    "Places": [PLACE],
    "Sequence[TopicPartition]": [PLACE],
    "KeyPlacement": KeyPlacement(3, None),
    "TopicExpiry": TopicExpiry(86_400_000, 1_795_521_600_000),
    "OlderRecords": OlderRecords(20, 0, 1),
    "SchemaDifference": DIFFERENCE,
    "Sequence[SchemaDifference]": [DIFFERENCE],
    "Sequence[Gap]": [Gap(PartitionId("id", 0), 5, 9, GapCause.EXPIRED)],
    "Sequence[Incarnation]": [Incarnation("id", {0: (0, 1000)})],
    "SharedOffsets": SharedOffsets(job="shop/first", target="orders", when="by noon", copied=5),
    "ActiveClients": describe_other_clients("billing", [PLACE]),
    "Snapshot": Snapshot(name="nightly", group="billing", taken_at="2026-11-24T10:00:00Z", topic_ids={}, positions={}),
}
"""A value for each type that a sentence takes."""
READ_BY_OLD_COMMANDS = {WarningCode.COPIED_BEFORE, WarningCode.UNKNOWN_COPIES}
"""The warnings that the commands of releases up to 0.4.0 recognize by their wording, to ask before a repeat."""


def list_sentence_functions():
    for path in sorted(PACKAGE.rglob("*.py")):
        for name in re.findall(r"^@warning_sentence\(.*\)\ndef (\w+)", path.read_text(), re.MULTILINE):
            module = ".".join(("sluice", *path.relative_to(PACKAGE).with_suffix("").parts))
            yield getattr(import_module(module), name)


def render(function):
    """The function's warning for sample values."""
    values = {}
    for name, parameter in inspect.signature(function, annotation_format=Format.STRING).parameters.items():
        values[name] = "replay" if name == "noun" else SAMPLES[parameter.annotation.split(" | ")[0]]
    return function(**values)


@pytest.fixture(scope="module")
def rendered():
    return [render(function) for function in list_sentence_functions()]


def test_every_code_has_a_sentence(rendered):
    assert {warning.code for warning in rendered} == set(WarningCode) - {WarningCode.UNCLASSIFIED}


def test_each_sentence_can_be_a_part_of_a_message(rendered):
    for warning in rendered:
        assert not warning.text.endswith("."), warning
        assert not re.search(r"None|\[|  |\n|\w\(\w+=", warning.text), warning


def test_the_warnings_that_old_commands_depend_on_are_recognized_without_their_codes(rendered):
    for warning in rendered:
        translated = translate_released_warning(warning.text)
        if READ_BY_OLD_COMMANDS & {warning.code, translated}:
            assert translated is warning.code, warning


def test_the_manual_lists_every_code_under_its_weight():
    page = (PACKAGE.parent.parent / "docs/reference/replay-behavior.md").read_text()
    for weight in Weight:
        (row,) = re.findall(rf"^\| {weight.name.capitalize()} \|.*\|(.*)\|$", page, re.MULTILINE)
        assert set(re.findall(r"`(\w+)`", row)) == {code for code in WarningCode if code.weight is weight}


def test_a_warning_keeps_the_values_of_its_sentence():
    @warning_sentence(WarningCode.LONG_READ)
    def warn(partition, *, offsets):
        return f"partition {partition} has {offsets} offsets"

    warning = warn(2, offsets=9).about_topic("orders")
    assert (warning.code, warning.text) == (WarningCode.LONG_READ, "orders: partition 2 has 9 offsets")
    assert warning.values == {"partition": 2, "offsets": 9, "source": "orders"}


def test_a_stored_code_counts_whatever_the_sentence_says():
    warning = ReplayWarning(WarningCode.RECOMPRESSED, "the beginning of partition 0 is deleted")
    assert read_warnings(with_warnings(empty_plan(NOW), [warning])) == [warning]


def test_a_warning_that_is_added_later_takes_its_place_by_weight_and_is_stored_once():
    note = ReplayWarning(WarningCode.RECOMPRESSED, "a note")
    harm = ReplayWarning(WarningCode.SHARED_CREDENTIALS, "a harm")
    plan = add_warnings(with_warnings(empty_plan(NOW), [note]), [harm, note])
    assert (plan.warnings, plan.warning_codes) == (["a harm", "a note"], ["SharedCredentials", "Recompressed"])


def test_the_code_of_a_later_release_does_not_hide_its_warning():
    plan = empty_plan(NOW).model_copy(update={"warnings": ["something new"], "warning_codes": ["New"]})
    assert read_warnings(plan) == [ReplayWarning(WarningCode.UNCLASSIFIED, "something new")]
