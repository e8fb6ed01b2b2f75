"""Today's code opens each value that a recorded release has stored, and neither drops nor changes any field.

A value is opened by the product's reader, and then turned into JSON again, so that the tests know no attribute's name.
"""

import json
import zlib
from dataclasses import asdict
from functools import partial
from itertools import pairwise

import pytest
from pydantic import TypeAdapter

from sluice.api.deleted_topic import DeletedTopicStatus
from sluice.api.objects import KINDS
from sluice.archive.format import documents, summaries
from sluice.journal.audit import deduplicate_facts
from sluice.journal.audit_entries import AuditFact
from sluice.journal.group_snapshots import parse_snapshot, serialize_snapshot
from sluice.journal.ledger import LedgerEntry
from sluice.journal.restore_record import RestoreRecord, decode_record
from sluice.journal.rewind_ledger import RewindEntry
from sluice.journal.trimming_rules import TrimmingRule
from sluice.manifests.revision import previous_revision
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY, read_approvals, read_recorded_glass
from sluice.plan.cluster.keys.rotations import RotationHistory
from sluice.plan.cluster.nodes.identity import parse_identity
from sluice.plan.hold.release import RELEASED_BY, read_release
from sluice.plan.replay.position import offset_metadata
from sluice.plan.replay.suspend_resume_cancel import STEERED_BY, read_control_record
from sluice.plan.standby.handover import Handover
from sluice.plan.standby.offset_map import parse_map_record
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.remaining_keys import RemainingKey
from sluice.plan.user.rotation import IssuedLogin
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.assignment import Assignment
from sluice.worker.pace.rate import Rates
from sluice.worker.restore.options import RestoreOptions
from tests.unit.releases.recorded import VERSIONS, list_differences, read_lines

PLAN_PIECES = (
    *("plan", "planMore", "versionLists", "expressionRules", "warningCodes", "gaps"),
    *("addedEndTimes", "destinations"),
)
"""The fields over which releases up to 0.6.0 have spread the plan of a ledger entry."""


def reopen_as(type_, stored):
    adapter = TypeAdapter(type_)
    return adapter.dump_python(adapter.validate_json(json.dumps(stored)), mode="json", by_alias=True)


def reopen_file(type_, stored):
    return json.loads(type_.from_json(json.dumps(stored)).to_json())


def reopen_annotation(name, read, stored):
    found = read({name: json.dumps(stored)})
    return [each.manifest() for each in found] if isinstance(stored, list) else found.manifest()


def reopen_entry(stored):
    entry = LedgerEntry.from_json("key", json.dumps(stored))
    schemas = [each.as_json() for each in entry.schemas]
    # Releases up to 0.6.0 store the schemas of a single topic at the top level.
    return json.loads(entry.to_json()) | schemas[0] | {"schemas": schemas, "plan": entry.plan.manifest()}


def reopen_rewind(stored):
    entry = RewindEntry.from_json("key", json.dumps(stored))
    return json.loads(entry.to_json()) | {"mark": entry.mark}


def reopen_audit_entry(stored):
    (entry,) = deduplicate_facts([json.dumps(stored).encode()])
    return entry | {"fact": AuditFact(entry["fact"]).value}


def reopen_position(stored):
    note = offset_metadata.note_of(stored)
    return offset_metadata.Counts.parse(stored).to_offset_metadata(
        producers=offset_metadata.producers_of(stored),
        pause=offset_metadata.pause_of(stored),
        event=offset_metadata.event_time_of(stored),
        owner=offset_metadata.position_owner(stored),
        transaction=offset_metadata.transaction_of(stored),
        bookmarks=offset_metadata.bookmarks_of(stored),
        note=note.to_text(),
        handled=offset_metadata.handled_of(stored),
    )


def reopen_offset_map(stored):
    record = parse_map_record(json.dumps(stored).encode(), 0, 1_000_000)
    return {
        "format": 1,
        "page": record.page,
        "previous": record.previous,
        "partitions": [[*partition[:3], start.source, start.target] for partition, start in record.starts.items()],
        "runs": [end - start for start, end in pairwise(record.bounds)],
        **dict(zip(("source_gaps", "target_gaps", "records"), map(list, record.columns), strict=True)),
    }


def reopen_amendment(stored):
    def reopen(amendment):
        return documents.encode_amendment(documents.decode_amendment(amendment, "name"))

    earlier = [reopen(amendment) for amendment in stored.get("earlier", ())]
    return {"previous": stored["previous"], "amendment": reopen(stored["amendment"]), "earlier": earlier}


def reopen_listing(stored):
    """Only the chunks in a page of a listing have a reader. Its other fields are used as they are."""
    if "chunks" not in stored:
        return stored
    topics = documents.IndexTable()
    tables = documents.encode_chunks(documents.decode_chunks(stored, stored["chunks"]), topics)
    return stored | tables | {"topics": list(topics)}


def reopen_previous_revision(stored):
    revision = previous_revision({"metadata": {"annotations": {"sluice.dev/previous": json.dumps(stored)}}})
    return asdict(revision) | {"since": revision.since.isoformat()}


def reopen_restore_record(stored):
    return TypeAdapter(RestoreRecord).dump_python(decode_record(json.dumps(stored).encode()), mode="json")


def reopen_writer_topics(stored):
    topics = WriterTopics.from_bytes(zlib.compress(json.dumps(stored).encode()))
    return json.loads(zlib.decompress(topics.to_bytes()))


REOPEN = {
    "replay's entry": reopen_entry,
    "Rewind's entry": reopen_rewind,
    "snapshot": lambda stored: json.loads(serialize_snapshot(parse_snapshot("name", json.dumps(stored)))),
    "trimming rule": partial(reopen_as, TrimmingRule),
    "audit entry": reopen_audit_entry,
    "position": reopen_position,
    "restore's record": reopen_restore_record,
    "standby's record": partial(reopen_as, StandbyRecord),
    "remaining key": partial(reopen_as, RemainingKey),
    "offset map": reopen_offset_map,
    "archive's commits": lambda stored: documents.encode_commit(documents.decode_commit(stored, "digest")),
    "archive's summaries": lambda stored: summaries.encode_summary(summaries.decode_summary(stored)),
    "archive's amendments": reopen_amendment,
    "archive's listings": reopen_listing,
    "archive's handovers": lambda stored: {"handover": reopen_as(Handover, stored["handover"])},
    "identity": lambda stored: parse_identity(stored).data(),
    "annotation approved-by": partial(reopen_annotation, APPROVED_BY, read_approvals),
    "annotation glass-broken-by": partial(reopen_annotation, GLASS_BROKEN_BY, read_recorded_glass),
    "annotation steered-by": partial(reopen_annotation, STEERED_BY, read_control_record),
    "annotation released-by": partial(reopen_annotation, RELEASED_BY, read_release),
    "annotation before-window": partial(reopen_as, DeletedTopicStatus),
    "annotation login": partial(reopen_as, IssuedLogin),
    "annotation rotations": partial(reopen_as, RotationHistory | int),
    "annotation previous": reopen_previous_revision,
    "worker's plan.json": partial(reopen_file, Assignment),
    "worker's pace.json": partial(reopen_file, Rates),
    "worker's options.json": partial(reopen_file, RestoreOptions),
    "writer's plan.json": partial(reopen_file, WriterAssignment),
    "writer's topics": reopen_writer_topics,
    **{f"{name}'s spec": partial(reopen_as, kind.spec) for name, kind in KINDS.items()},
    **{f"{name}'s status": partial(reopen_as, kind.status) for name, kind in KINDS.items()},
}
FORMATS = [
    (version, format_)
    for version in VERSIONS
    for format_ in dict.fromkeys(sample["format"] for sample in read_lines(version, "writes"))
]


def join_pieces(sample):
    """The content of a sample, without the ways in which its release has hidden parts of it from an earlier one."""
    stored = sample["stored"]
    if sample["format"] == "replay's entry":
        return {name: value for name, value in stored.items() if name not in PLAN_PIECES} | sample["derived"]
    if sample["format"] == "restore's record":
        status = stored["status"] | stored.get("added_to_status", {})
        return {name: value for name, value in stored.items() if name != "added_to_status"} | {"status": status}
    return stored | sample["derived"] if "derived" in sample else stored


def list_samples(version, format_):
    return [sample for sample in read_lines(version, "writes") if sample["format"] == format_]


@pytest.mark.parametrize("version", VERSIONS)
def test_the_samples_have_a_replay_and_a_rewind_in_each_state(version):
    states = {
        format_: {sample["stored"]["state"] for sample in list_samples(version, format_)}
        for format_ in ("replay's entry", "Rewind's entry")
    }

    assert states["replay's entry"] >= {"planned", "started", "cancelled", "lost", "completed"}
    assert states["Rewind's entry"] >= {"planned", "cancelled", "completed", "undoing", "undone"}


@pytest.mark.parametrize(("version", "format_"), FORMATS)
def test_a_stored_value_opens_whole(version, format_):
    samples = list_samples(version, format_)

    opened = [json.loads(json.dumps(REOPEN[format_](sample["stored"]))) for sample in samples]

    assert list_differences(list(map(join_pieces, samples)), opened) == []


@pytest.mark.parametrize("version", VERSIONS)
def test_a_stored_plan_gains_no_end_time_and_no_other_value(version):
    samples = list_samples(version, "replay's entry")

    plans = [reopen_entry(sample["stored"])["plan"] for sample in samples]

    assert plans == [sample["derived"]["plan"] for sample in samples]
