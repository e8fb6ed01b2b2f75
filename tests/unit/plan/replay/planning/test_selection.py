"""What a replay takes and changes, as its plan sees it: whose key it has, what is refused, what workers are told."""

from dataclasses import replace
from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.replay import ReplayJobSpec
from sluice.cel.regex import compile_regex
from sluice.engine.replay.assignment import build_record_rules
from sluice.engine.workers.credentials import worker_acls
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.selection import reads_target, replay_mark
from sluice.plan.replay.planning.topics import extra_read_topics, written_topics
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.worker.selection.record_rules import NO_RULES, BytesMatch, HeaderRule, RecordRules
from tests.support.plan_warnings import codes_of
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec

TENTH = {"select": {"key": {"hashRange": {"to": 10}}}}
ASKED: list[dict[str, Any]] = [
    TENTH,
    {"select": {"key": {"exact": ["a"]}}},
    {"select": {"key": {"prefix": ["a"]}}},
    {"select": {"headers": [{"name": "h"}]}},
    {"select": {"headers": [{"name": "h", "absent": True}]}},
    {"excludeReplayed": True},
    {"headers": {"drop": ["h"]}},
    {"headers": {"rename": {"h": "i"}}},
    {"provenance": "Headers"},
    {"select": {"latestPerKey": True}},
    {"ordering": "SkipSuperseded"},
    {"skipPresent": {"by": "Provenance"}},
    {"skipPresent": {"by": "Header", "header": "id"}},
    {"skipPresent": {"by": "Header", "header": "other"}},
    {"skipPresent": {"by": "Field", "field": "value.id"}},
    {"skipPresent": {"by": "Field", "field": "value.other"}},
]


def test_each_of_them_is_another_replay_with_another_plan() -> None:
    specs = [spec(), *(spec(**asked) for asked in ASKED)]
    assert len({ledger_key("ns", "job", one) for one in specs}) == len(specs)
    plans = [plan_replay(one, [make_input(KEPT)], NOW).plan for one in specs]
    assert len({plan.hash for plan in plans if plan}) == len(specs)


def test_a_plan_without_any_of_them_has_the_hash_that_it_always_had() -> None:
    plan = plan_replay(spec(), [make_input(KEPT)], NOW).plan
    assert plan is not None
    assert plan.hash == "9644773aad"


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (spec(excludeReplayed=False, provenance="None"), spec()),
        (spec(**TENTH), spec(select={"key": {"hashRange": {"from": 0, "to": 10}}})),
        (spec(select={"key": {"exact": ["a", "b", "a"]}}), spec(select={"key": {"exact": ["b", "a"]}})),
        (
            spec(select={"headers": [{"name": "a"}, {"name": "b", "prefix": ["y", "x"]}]}),
            spec(select={"headers": [{"name": "b", "prefix": ["x", "y"]}, {"name": "a", "absent": False}]}),
        ),
        (spec(headers={"drop": ["a", "b"]}), spec(headers={"drop": ["b", "a"]})),
    ],
)
def test_what_is_said_in_another_way_is_the_same(one: ReplayJobSpec, other: ReplayJobSpec) -> None:
    assert ledger_key("ns", "job", one) == ledger_key("ns", "job", other)


@pytest.mark.parametrize("select", [{"key": {"regex": "(a"}}, {"headers": [{"name": "h", "regex": "(?=a)"}]}])
def test_what_is_no_expression_is_refused_before_anything_moves(select: dict[str, Any]) -> None:
    planned = plan_replay(spec(select=select), [make_input(KEPT)], NOW)
    assert planned.plan is None
    assert "isn't a valid regular expression (RE2)" in (planned.refusal or "")


def test_an_expression_that_would_hang_others_is_done_at_once() -> None:
    assert not compile_regex(r"^(a+)+$")(b"a" * 100_000 + b"b")


def test_the_plan_says_what_to_know() -> None:
    planned = plan_replay(spec(provenance="Headers", select={"key": {"exact": ["a"]}}), [make_input(KEPT)], NOW)
    assert planned.plan is not None
    assert codes_of(planned.plan) == [WarningCode.KEYLESS_SKIPPED]


@pytest.mark.parametrize(("limit", "is_warned"), [("1048588", False), ("1000012", False), ("65536", True)])
def test_provenance_headers_get_a_warning_only_if_the_target_accepts_unusually_little(limit, is_warned) -> None:
    planned = plan_replay(spec(provenance="Headers"), [make_input(KEPT, max_message_bytes=limit)], NOW)
    assert codes_of(planned.plan) == ([WarningCode.HEADERS_MAY_NOT_FIT] if is_warned else [])


def test_workers_are_told_what_the_spec_says() -> None:
    assert build_record_rules(spec(), "ns/job") == NO_RULES
    assert build_record_rules(spec(**TENTH), "ns/job") == RecordRules(hash_range=(0, 10))
    asked = spec(
        select={
            "key": {"regex": "^a"},
            "headers": [{"name": "h"}, {"name": "i", "exact": ["1"]}, {"name": "j", "absent": True}],
        },
        headers={"drop": ["d"], "rename": {"old": "new"}},
        excludeReplayed=True,
        provenance="Headers",
    )
    assert build_record_rules(asked, "ns/job") == RecordRules(
        key=BytesMatch(regex="^a"),
        headers=(HeaderRule("h"), HeaderRule("i", BytesMatch(exact=("1",))), HeaderRule("j", absent=True)),
        exclude_replayed=True,
        drop=("d",),
        rename=(("old", "new"),),
        mark="ns/job",
    )


def test_the_mark_names_the_run() -> None:
    assert replay_mark("ns", "job", None) == "ns/job"
    assert replay_mark("ns", "job", "2") == "ns/job/2"


def test_workers_are_told_what_leaves_out_by_other_records_and_nothing_else_about_it() -> None:
    asked = spec(ordering="SkipSuperseded", select={"latestPerKey": True}, skipPresent={"by": "Header", "header": "id"})
    found = build_record_rules(asked, "ns/job")
    assert found == RecordRules(latest_per_key=True, skip_superseded=True, skip_present=True, id_header="id")
    assert RecordRules.read(found.as_json()) == found
    plain = RecordRules(exclude_replayed=True).as_json()
    assert plain is not None
    assert not {"latest_per_key", "skip_superseded", "skip_present", "id_header"} & set(plain)


def test_the_way_to_a_field_is_written_as_in_expressions() -> None:
    asked = spec(skipPresent={"by": "Field", "field": "value.order['event-id']['a.b']._id"})
    found = build_record_rules(asked, "ns/job")
    assert found == RecordRules(skip_present=True, id_field=("order", "event-id", "a.b", "_id"))
    assert RecordRules.read(found.as_json()) == found


@pytest.mark.parametrize("field", ["value", "id", "value.", "value.a b", "value['a", "value[0]", "value.a == 1", ""])
def test_what_is_no_way_to_a_field_is_refused_when_it_is_applied(field: str) -> None:
    """By the API server, whose CRD has the same pattern."""
    with pytest.raises(ValidationError, match=r"skipPresent\.field"):
        spec(skipPresent={"by": "Field", "field": field})


def test_what_is_superseded_is_left_out_instead_of_refused_unless_times_tell_nothing() -> None:
    skips = spec(ordering="SkipSuperseded")
    live = replace(make_input(KEPT, cleanup_policy="compact"), target_writers=("producer 7 in partition 0",))
    plan = plan_replay(skips, [live], NOW).plan
    assert plan is not None
    assert WarningCode.SUPERSEDED_MAY_BE_COPIED in codes_of(plan)
    refused = plan_replay(skips, [make_input(KEPT, message_timestamp_type="LogAppendTime")], NOW)
    assert "LogAppendTime" in (refused.refusal or "")


@pytest.mark.parametrize("asked", [{"ordering": "SkipSuperseded"}, {"skipPresent": {"by": "Provenance"}}])
def test_only_who_has_to_look_at_the_target_may_read_it(asked: dict[str, Any]) -> None:
    looks, looks_not = spec(**asked), spec(ordering="AcceptReordering", select={"latestPerKey": True})
    assert reads_target(looks)
    assert not reads_target(looks_not)
    first, second = (
        worker_acls("run", "run", extra_read_topics(one), written_topics(one)) for one in (looks, looks_not)
    )
    assert [(acl.resource, acl.name, acl.operation) for acl in first - second] == [("Topic", "target", "Read")]
