"""What comes out of records is found wherever it stands, and left out of what is kept or given away."""

import json
from collections.abc import Iterator
from typing import Any, get_args

from hypothesis import given
from hypothesis import strategies as st

from sluice.api.base import Model
from sluice.api.record_text import nested_record_texts, record_texts
from sluice.api.replay import ReplayJobStatus
from sluice.api.replay_validation import InvalidRecord
from sluice.plan.records.record_redaction import REDACTED, quote_record_text, redact_record_texts, strip_record_text

NOT_OUT_OF_RECORDS = {
    "Approver": {"user", "at"},
    "BrokenGlass": {"user", "reason", "at"},
    "Condition": {"type", "reason", "lastTransitionTime"},
    "Destination": {"origin", "originId", "target", "targetId"},
    "InvalidRecord": {"topic"},
    "MigratedRecord": {"topic", "reason"},
    "PartitionRange": {"topic"},
    "PlannedArchive": {"name", "id"},
    "ProblemRecords": {"topic", "reason"},
    "ReplayApproval": {"planHash"},
    "ReplayControl": {"handled"},
    "ReplayJobStatus": {"sourceTopic", "traceId"},
    "ReplayOutage": {"reason"},
    "ReplayPlan": {
        "gaps",
        "ownerGroup",
        "sharingGroups",
        "hash",
        "sourceTopicId",
        "targetTopicId",
        "schemaHash",
        "sourceSchemaHash",
        "targetSchemaHash",
        "deadLetterTopicId",
        "partitioners",
        "residency",
        "tombstoneTargets",
        "warnings",
        "warningCodes",
    },
    "ReplayProgress": {"holding"},
    "RewindStatus": {"hash", "snapshot", "topicIds", "warnings", "warningCodes"},
    "RewoundPosition": {"topic"},
    "SampleRecord": {"topic"},
    "SchemaMapping": {"fromGuid", "toGuid", "droppedFields", "defaultedFields", "notes"},
    "TopicPlan": {
        "source",
        "sourceId",
        "target",
        "targetId",
        "schemaHash",
        "sourceSchemaHash",
        "targetSchemaHash",
        "residency",
    },
}
"""Texts in the status of a ReplayJob that people or Kafka have named."""
SENTENCES = {
    "Condition": {"message"},
    "InvalidRecord": {"reason"},
    "ReplayEstimate": {"problem"},
    "ReplayOutage": {"message"},
}
"""Those that may quote a record, between marks."""


def texts(model: type[Model]) -> Iterator[tuple[str, str]]:
    """Every field with a text in a model and below it."""
    for name, field in model.model_fields.items():
        parts = list(leaves(field.annotation))
        if str in parts:
            yield model.__name__, field.alias or name
        for part in parts:
            if isinstance(part, type) and issubclass(part, Model):
                yield from texts(part)


def leaves(annotation: Any) -> Iterator[Any]:
    inner = get_args(annotation)
    for part in inner:
        yield from leaves(part)
    if not inner:
        yield annotation


def test_each_text_in_the_status_of_a_replay_is_known_to_come_out_of_records_or_not() -> None:
    """A new field has to be a `RecordText`, or to be added above, or to be a sentence that uses `quote_record_text`."""
    of_records = {"InvalidRecord": {"key", "value"}, "SampleRecord": {"headers", "key", "value"}}
    of_records["MigratedRecord"] = {"before", "after"}
    found: dict[str, set[str]] = {}
    for model, field in texts(ReplayJobStatus):
        found.setdefault(model, set()).add(field)
    known = {
        model: NOT_OUT_OF_RECORDS.get(model, set()) | SENTENCES.get(model, set()) | of_records.get(model, set())
        for model in found
    }
    assert found == known
    assert nested_record_texts(ReplayJobStatus) == {
        "samples": frozenset(of_records["SampleRecord"]),
        "migrated": frozenset(of_records["MigratedRecord"]),
        "invalidRecords": frozenset(of_records["InvalidRecord"]),
    }


@given(st.text(), st.text(alphabet="ab \u201f\u201d\n"))
def test_nothing_that_is_quoted_stays_in_a_sentence(inner: str, odd: str) -> None:
    for text in (inner, odd):
        sentence = f"offset 7: key {quote_record_text(text)} isn't copied"
        assert strip_record_text(sentence) == f"offset 7: key {REDACTED} isn't copied"
        assert json.loads(strip_record_text(json.dumps({"error": sentence})))["error"] == strip_record_text(sentence)
        cut = sentence[: len(sentence) - len("\u201d isn't copied")]
        assert strip_record_text(cut) == f"offset 7: key {REDACTED}"


def test_a_failure_as_workers_of_the_first_release_told_it_is_known_too() -> None:
    place = "t-1, offset 7: the value is invalid"
    told = f"{place}: at /iban: 'DE89' is no number; key %s, value '\"DE89\"'. It isn't copied, and"
    for key in ("'alice'", "None", '"o\'hara"'):
        assert strip_record_text(told % key) == f"{place}: {REDACTED}. It isn't copied, and"
    shown_nothing = "t-1, offset 7: the value is invalid: it doesn't match the schema at /type. It isn't copied"
    assert strip_record_text(shown_nothing) == shown_nothing


def test_of_an_invalid_record_its_place_and_the_broken_rule_stay() -> None:
    names = record_texts(InvalidRecord)
    reason = f"it doesn't match the schema at /type: {quote_record_text('DE89 is no number')}"
    whole = {"partition": 1, "offset": 7, "reason": reason, "key": "alice", "value": '"DE89"'}
    left = {"partition": 1, "offset": 7, "key": REDACTED, "value": REDACTED}
    assert redact_record_texts(whole, names) == {**left, "reason": f"it doesn't match the schema at /type: {REDACTED}"}
    assert redact_record_texts({**whole, "reason": "DE89 is no number"}, names) == {**left, "reason": REDACTED}
    nothing_shown = {"partition": 1, "offset": 7, "reason": "it doesn't match the schema at /type"}
    assert redact_record_texts(nothing_shown, names) == nothing_shown
