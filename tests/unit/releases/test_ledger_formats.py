"""The previous release reads today's ledger entries completely, and today's code reads those of release 0.6.0.

The previous release meets today's entries in a standby's region, and in an old replica of the operator.
"""

import json
from dataclasses import replace

import pytest

from harness.scenarios.releases import PREVIOUS, SIXTH
from sluice.api.replay_plan import ReplayPlan
from sluice.api.schema import SchemaFormat, TopicSchema
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.planning.gaps import with_gaps
from sluice.schema.schema import NO_SCHEMAS, Schema, Schemas
from tests.support.released_code import run_in_release
from tests.unit.plan.replay.filtered_redrives import NOW, SENT, SOME, make_plan

KEY = "shop/job/v1/h"
SCHEMAS = Schemas(read_by=Schema.of(TopicSchema(format=SchemaFormat.AVRO, definition='"long"')))
VERSION = {
    "key": False,
    "version": 1,
    "by": "Expression",
    "droppedFields": ["a"],
    "defaultedFields": ["b"],
    "unlisted": 2,
}
COPY = {"hash": "h", "plannedAt": NOW, "sourceTopicId": "a", "targetTopicId": "b", "offsets": 9, "expressionRules": 1}
RANGE = {"partition": 0, "start": 0, "end": 9, "shard": 0, "unreadFrom": 7}
MIGRATION = ReplayPlan.model_validate(COPY | {"partitions": [RANGE], "schemaMap": [VERSION]})
TOPICS = [
    {"source": name, "sourceId": name, "target": "all", "targetId": "b", "offsets": 9, "schemaMap": [VERSION]}
    for name in ("east", "west")
]
SEVERAL = ReplayPlan.model_validate(
    COPY | {"topics": TOPICS, "partitions": [RANGE | {"topic": topic["source"]} for topic in TOPICS]}
)
REST = with_gaps(make_plan(14), {0: OffsetRanges.parse("1-8,10-12")})
AROUND_SKIPPED = REST.model_copy(update={"warnings": ["some weren't sent"], "warning_codes": ["UnroutableBeforeStart"]})
DISMISSAL = REST.model_copy(update={"destinations": []})

BASE = LedgerEntry(key=KEY, state=LedgerState.PLANNED, uid="uid", plan=make_plan(14), max_batch_bytes=5, at="2026")
KINDS = {
    "migration": replace(BASE, plan=MIGRATION, schemas=(SCHEMAS,)),
    "several topics": replace(BASE, plan=SEVERAL, schemas=(NO_SCHEMAS, SCHEMAS)),
    "filtered Redrive": replace(BASE, counts=SENT, handled={0: SOME.offsets}, stopped_at=(7,)),
    "Redrive with gaps": replace(BASE, plan=REST, from_waiting=True),
    "Redrive around skipped dead letters": replace(BASE, plan=AROUND_SKIPPED, from_waiting=True),
    "chosen dismissal": replace(BASE, group_topics=("orders",)).with_chosen_dismissal(DISMISSAL, {}),
}


def list_stages(kind):
    """An entry for each stage of a replay."""
    entry = KINDS[kind]
    ended = replace(entry, schemas=(NO_SCHEMAS,))
    running = (LedgerState.PLANNED, LedgerState.STARTED)
    return [replace(entry if state in running else ended, state=state) for state in LedgerState]


def read_and_store_again(key, texts_by_kind):
    from sluice.journal.ledger import LedgerEntry

    found = {}
    for kind, texts in texts_by_kind.items():
        entries = [LedgerEntry.from_json(key, text) for text in texts]
        found[kind] = {"plans": [one.plan.manifest() for one in entries], "texts": [one.to_json() for one in entries]}
    return found


def pass_through_release(commit):
    texts = {kind: [entry.to_json() for entry in list_stages(kind)] for kind in KINDS}
    return run_in_release(read_and_store_again, KEY, texts, commit=commit)


@pytest.fixture(scope="module")
def in_previous_release():
    return pass_through_release(PREVIOUS)


@pytest.fixture(scope="module")
def in_0_6_0():
    return pass_through_release(SIXTH)


@pytest.mark.parametrize("kind", KINDS)
def test_the_previous_release_reads_the_complete_plan_at_each_stage(in_previous_release, kind):
    assert in_previous_release[kind]["plans"] == [entry.plan.manifest() for entry in list_stages(kind)]


@pytest.mark.parametrize("kind", KINDS)
def test_an_entry_loses_nothing_if_the_previous_release_stores_it_again(in_previous_release, kind):
    entries = [LedgerEntry.from_json(KEY, text) for text in in_previous_release[kind]["texts"]]

    assert entries == list_stages(kind)


@pytest.mark.parametrize(
    ("kind", "state", "field"),
    [
        ("migration", LedgerState.STARTED, "planMore"),
        ("several topics", LedgerState.STARTED, "versionLists"),
        ("Redrive around skipped dead letters", LedgerState.COMPLETED, "addedEndTimes"),
        ("chosen dismissal", LedgerState.PLANNED, "destinations"),
    ],
)
def test_a_plan_that_release_0_6_0_has_split_or_altered_is_read_as_it_was_planned(in_0_6_0, kind, state, field):
    text = in_0_6_0[kind]["texts"][list(LedgerState).index(state)]
    assert field in json.loads(text)

    entry = LedgerEntry.from_json(KEY, text)

    assert entry.plan == KINDS[kind].plan
