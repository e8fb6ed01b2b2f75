"""An approver sees all that the approval covers: each field that changes a plan's hash changes its description."""

import inspect
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.base import Model
from sluice.api.erasure import ErasureMethod, ErasureSpec, ErasureStatus
from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.api.restore import RestoreFrom, RestoreStatus
from sluice.plan.approval.plan_description import PlanDescription
from sluice.plan.erasure.description import describe_erasure
from sluice.plan.erasure.key_search import add_schema_ids
from sluice.plan.erasure.results import plan_erasure
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.description.copy_and_redrive import describe_copy_or_redrive
from sluice.plan.replay.description.rewind import describe_rewind_plan
from sluice.plan.replay.planning.frozen_plan import with_plan_hash
from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan
from sluice.plan.replay.rewind.plan_status import rewind_status
from sluice.plan.restore.description import describe_restore, list_approved_fields
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.standby.description import describe_opening, describe_promotion, list_left_behind_in_opening
from sluice.plan.standby.opening import imply_opening
from sluice.plan.standby.promotion import hash_promotion
from sluice.plan.standby.record import StandbyRecord, hash_standby_start
from tests.support.field_changes import list_field_changes

NOW = datetime(2026, 11, 24, tzinfo=UTC)
CLUSTER = {"clusterRef": {"name": "demo"}}


def check_fields(
    cases: Iterable[Any],
    compute_hash: Callable[[Any], str],
    describe: Callable[[Any], PlanDescription],
    *,
    among_them: set[str],
    counters: frozenset[str] = frozenset(),
) -> None:
    """Change each field of each case. If the hash changes, more than the hash must change in the description.

    A change that makes a spec invalid may go unnoticed, provided that another change of the same field is noticed.
    ``among_them`` are some fields that the hash is known to cover, which shows that the changes reach them.
    """
    hashed: set[str] = set()
    shown: set[str] = set()
    hidden: set[str] = set()
    for case in cases:
        for path, before, after in list_field_changes(case):
            try:
                if compute_hash(before) == compute_hash(after):
                    continue
            except LookupError:  # the spec lacks a part that its mode needs
                continue
            hashed.add(path)
            if _describe_without_hash(describe, before) != _describe_without_hash(describe, after):
                shown.add(path)
            elif _is_valid(before) and _is_valid(after):
                hidden.add(path)
    assert among_them <= hashed
    assert (hashed - shown) | hidden == counters


def _describe_without_hash(describe: Callable[[Any], PlanDescription], case: Any) -> PlanDescription | None:
    with suppress(LookupError):
        return replace(describe(case), plan_hash=None, planned_at=None)
    return None


def _is_valid(case: Any) -> bool:
    try:
        for part in vars(case).values():
            if isinstance(part, Model):
                parsed = type(part).model_validate(part.manifest())
                if isinstance(part, ReplayJobSpec) and parsed.provenance is not part.provenance:
                    return False  # parsing gives every Redrive provenance headers
    except ValidationError:
        return False
    return True


@dataclass(frozen=True)
class PlannedReplay:
    spec: ReplayJobSpec
    plan: ReplayPlan


def plan_replay(spec: dict[str, Any], **plan: Any) -> PlannedReplay:
    partitions = [{"partition": 0, "start": 10, "end": 20, "shard": 0}]
    usual = {"hash": "", "plannedAt": NOW, "sourceTopicId": "s", "targetTopicId": "t", "offsets": 10}
    planned = ReplayPlan.model_validate(usual | {"partitions": partitions} | plan)
    return PlannedReplay(ReplayJobSpec.model_validate(CLUSTER | spec), planned)


def plan_copy(*, target: dict[str, Any] | None = None, **spec: Any) -> PlannedReplay:
    return plan_replay({"source": {"topic": "orders"}, "target": {"topic": "again", **(target or {})}, **spec})


def plan_many_topics() -> PlannedReplay:
    """More topics than a sentence lists."""
    names = [f"topic-{number}" for number in range(7)]
    source = {"topics": [{"topic": name} for name in names]}
    target = {"topics": [{"source": name, "topic": f"{name}-again"} for name in names]}
    ids = {"sourceId": "s", "targetId": "t", "offsets": 10}
    topics = [{"source": name, "target": f"{name}-again", **ids} for name in names]
    partitions = [{"topic": name, "partition": 0, "start": 0, "end": 10, "shard": 0} for name in names]
    return plan_replay({"source": source, "target": target}, topics=topics, partitions=partitions)


def plan_redrive() -> PlannedReplay:
    redrive = {"format": "Connect", "topics": [{"origin": "orders", "target": "retry"}]}
    spec = {"mode": "Redrive", "source": {"topic": "dlq"}, "redrive": redrive, "provenance": "Headers"}
    return plan_replay(spec, destinations=[{"origin": "orders", "target": "retry", "targetId": "t", "partitions": 3}])


REPLAYS = [
    plan_copy(),
    plan_copy(select={"key": {"exact": [str(number) for number in range(200)]}}, skipPresent={"by": "Provenance"}),
    plan_copy(skipPresent={"by": "Header", "header": "id"}),
    plan_copy(skipPresent={"by": "Field", "field": "value.id"}),
    plan_copy(target={"partitioning": "Explicit", "partition": 1}, validation={}),
    plan_copy(target={"schema": "Migrate", "migrations": [{"fromVersion": 1, "cel": "value"}]}),
    plan_many_topics(),
    plan_redrive(),
]


def with_readable_gaps(plan: ReplayPlan) -> ReplayPlan:
    """Turn each different sample text in the gaps into different numbers."""
    gaps = {str(len(key)): str(len(text)) for key, text in (plan.gaps or {}).items()}
    return plan.model_copy(update={"gaps": gaps})


def test_each_field_in_the_hash_of_a_copy_or_a_redrive_is_described() -> None:
    check_fields(
        REPLAYS,
        lambda replay: with_plan_hash(replay.spec, replay.plan).hash,
        lambda replay: describe_copy_or_redrive(replay.spec, with_readable_gaps(replay.plan)),
        among_them={
            ".spec.select.key.exact[]",
            ".spec.select.value.cel",
            ".spec.headers.rename[key]",
            ".spec.target_.migrations[].cel",
            ".spec.redrive_.max_replays",
            ".plan.gaps[]",
            ".plan.partitions[].to_time",
            ".plan.topics[].schema_map[].to_guid",
        },
    )


def test_each_field_in_the_hash_of_a_rewind_is_described() -> None:
    def describe(plan: RewindPlan) -> PlanDescription:
        if plan.targets:  # they are made from the moves, so they can't change alone
            skips = (PositionMove(place, target.skip_from, target.offset) for place, target in plan.targets.items())
            plan = replace(plan, moves=tuple(skips))
        rewind = {"group": plan.group, "to": {"offset": 5}}
        spec = ReplayJobSpec.model_validate(CLUSTER | {"mode": "Rewind", "rewind": rewind})
        return describe_rewind_plan(spec, rewind_status(plan, snapshot=False))

    moves = (PositionMove(TopicPartition("orders", 0), 20, 5),)
    check_fields(
        [RewindPlan(group="billing", planned_at=NOW, snapshot="before", moves=moves, topic_ids={"orders": "id"})],
        lambda plan: plan.hash,
        describe,
        among_them={".group", ".moves[].after", ".moves[].place.partition", ".topic_ids[]", ".targets[].offset"},
    )


def describe_long_rewind(last: tuple[int, int], *, is_dry_run: bool = False) -> PlanDescription:
    """A Rewind of 101 partitions, whose ``last`` move is too small for the table."""
    offsets = [*[(5000, 5)] * 100, last]
    moves = tuple(PositionMove(TopicPartition("orders", number), *pair) for number, pair in enumerate(offsets))
    status = rewind_status(
        RewindPlan(group="billing", planned_at=NOW, snapshot="before", moves=moves, topic_ids={"orders": "id"}),
        snapshot=False,
    )
    spec = {"mode": "Rewind", "rewind": {"group": "billing", "to": {"at": "Earliest"}}, "dryRun": is_dry_run}
    return describe_rewind_plan(ReplayJobSpec.model_validate(CLUSTER | spec), status)


def find_fact(description: PlanDescription, label: str) -> str:
    return next(fact.text for fact in description.facts if fact.label == label)


def test_a_move_that_the_table_leaves_out_still_counts_in_the_size() -> None:
    one, further = describe_long_rewind((20, 5)), describe_long_rewind((20, 4))
    assert one.table == further.table
    assert find_fact(one, "Size") != find_fact(further, "Size")


def test_an_approver_of_a_long_rewind_is_sent_to_the_audit_entry_of_exactly_that_plan() -> None:
    one, shifted = describe_long_rewind((20, 5)), describe_long_rewind((21, 6))
    assert one.plan_hash != shifted.plan_hash
    for description in (one, shifted):
        assert f"Planned entry of plan {description.plan_hash}" in find_fact(description, "All moves")


def test_a_long_dry_run_sends_nobody_to_an_audit_entry_that_it_does_not_write() -> None:
    assert find_fact(describe_long_rewind((20, 5), is_dry_run=True), "All moves").startswith("not recorded")


RESTORE_FROM = RestoreFrom.model_validate({"archive": {"name": "main"}})
WAITING = {"phase": "AwaitingApproval"}


def test_each_field_in_the_hash_of_a_restore_is_described() -> None:
    def describe(plan: RestorePlan) -> PlanDescription:
        return describe_restore(
            "demo", RESTORE_FROM, RestoreStatus.model_validate(WAITING | list_approved_fields(plan))
        )

    check_fields(
        [
            RestorePlan(
                archive_id="archive",
                kafka_id="kafka",
                commit=5,
                newest_commit=9,
                point_ms=0,
                parallelism=1,
                topics=[],
                groups={},
                acls=[],
                missing=0,
                warnings=[],
            )
        ],
        lambda plan: plan.hash,
        describe,
        among_them={".commit", ".newest_commit", ".missing"},
    )


@pytest.mark.parametrize("name", inspect.signature(hash_standby_start).parameters)
def test_each_field_in_the_hash_of_a_standbys_start_is_described(name: str) -> None:
    status = RestoreStatus.model_validate(WAITING)
    changes = [change for change in list_field_changes(status) if change.path == f".{name}"]
    assert changes
    for _, before, after in changes:
        assert describe_restore("demo", RESTORE_FROM, before) != describe_restore("demo", RESTORE_FROM, after)


@dataclass(frozen=True)
class Standby:
    spec: RestoreFrom
    record: StandbyRecord


RECORD = StandbyRecord(
    archive="main",
    archive_id="archive",
    timeline=1,
    primary_kafka_id="east",
    kafka_id="west",
    parallelism=1,
    start_time="",
    approval=None,
    random_id="s1",
    allow_missing=("topics/a",),
)
COUNTS_REQUESTS = "cancellations"
"""This field only makes the approvals of a withdrawn request invalid. It changes nothing that a promotion does."""


def test_each_field_in_the_hash_of_a_promotion_is_described() -> None:
    promote = {"mode": "Switchover", "standbyId": "s1"}
    spec = RESTORE_FROM.manifest() | {"follow": True, "promote": promote, "allowMissing": ["topics/a"]}
    status = RestoreStatus.model_validate(WAITING)
    check_fields(
        [Standby(RestoreFrom.model_validate(spec), RECORD)],
        lambda standby: hash_promotion(standby.spec, standby.record),
        lambda standby: describe_promotion("west", standby.spec, standby.spec.promote, status),
        among_them={".spec.promote.mode", ".spec.promote.deadline", ".spec.allow_missing[]"},
        counters=frozenset({f".record.{COUNTS_REQUESTS}"}),
    )


def test_each_field_in_the_hash_of_an_opening_is_described() -> None:
    def imply(record: StandbyRecord) -> RestoreFrom:
        spec = imply_opening(None, record)
        assert spec is not None
        return spec

    def describe(record: StandbyRecord) -> PlanDescription:
        standby = {"id": record.id, "state": "Following", "primaryKafkaId": "east", "timeline": 1}
        status = WAITING | {"standby": standby, "leftBehind": list_left_behind_in_opening(imply(record))}
        return describe_opening("west", RestoreStatus.model_validate(status))

    check_fields(
        [RECORD],
        lambda record: hash_promotion(imply(record), record),
        describe,
        among_them={".allow_missing[]", ".random_id"},
        counters=frozenset({f".{COUNTS_REQUESTS}"}),
    )


@dataclass(frozen=True)
class ErasureInputs:
    """All that `plan_erasure` gets here. If it starts to read anything else, it fails until that is added."""

    uid: str
    spec: ErasureSpec
    method: ErasureMethod
    kafka: str
    topic_id: str
    key_hmac: str
    any_id: bool


def test_each_field_in_the_hash_of_an_erasure_is_described() -> None:
    def plan(inputs: Any) -> Any:
        planned = plan_erasure(inputs, inputs, inputs.topic_id, inputs.key_hmac, [], NOW, any_id=inputs.any_id)
        return add_schema_ids(planned, () if inputs.any_id else None, [])

    def describe(inputs: ErasureInputs) -> PlanDescription:
        erasure: Any = SimpleNamespace(uid=inputs.uid, spec=inputs.spec, status=ErasureStatus())
        return describe_erasure(erasure, plan(inputs))

    parameters = ["erasure", "target", "topic_id", "key_hmac", "readings", "now", "any_id"]
    assert list(inspect.signature(plan_erasure).parameters) == parameters
    spec = ErasureSpec.model_validate(CLUSTER | {"topic": "customers", "secretName": "key"})
    check_fields(
        [ErasureInputs("uid", spec, ErasureMethod.COMPACTION, "kafka", "id", "hmac", any_id=False)],
        lambda inputs: plan(inputs).hash,
        describe,
        among_them={".uid", ".method", ".topic_id", ".key_hmac", ".any_id"},
    )


def test_a_field_that_is_hashed_but_not_described_is_found() -> None:
    with pytest.raises(AssertionError, match="backoff_limit"):
        check_fields(
            [plan_copy()],
            lambda replay: str(replay.spec.backoff_limit),
            lambda replay: describe_copy_or_redrive(replay.spec, with_readable_gaps(replay.plan)),
            among_them=set(),
        )


def list_facts(spec: dict[str, Any]) -> list[tuple[str, str]]:
    description = describe_copy_or_redrive(ReplayJobSpec.model_validate(CLUSTER | spec), None)
    return [(fact.label, fact.text) for fact in description.facts if not fact.is_background]


def test_a_request_is_described_with_every_condition_and_change() -> None:
    overrides = [{"partition": 2, "to": {"offset": 0}}]
    spec = {
        "source": {"topic": "a", "range": {"from": {"ago": "6h"}, "partitions": [0, 2], "overrides": overrides}},
        "target": {"topic": "b", "schema": "Migrate", "migrations": [{"fromVersion": 1, "cel": "{'id': value.id}"}]},
        "excludeReplayed": True,
        "ordering": "AcceptReordering",
        "allowRepeatsIn": ["b"],
        "headers": {"drop": ["trace"]},
        "select": {
            "key": {"exact": ["a", 'b" or "c']},
            "headers": [{"name": "app", "regex": "^x"}, {"name": "retry", "absent": True}, {"name": "id"}],
            "value": {"cel": "value.amount > 0", "onError": "Include"},
            "latestPerKey": True,
        },
    }
    assert list_facts(spec) == [
        ("Range", "from 6h before the plan to Latest, partitions 0, 2"),
        ("Range in partition 2", "from 6h before the plan to offset 0"),
        ("Key", r'is "a" or "b\" or \"c"'),
        ("Header", '"app" matches "^x"'),
        ("Header", '"retry" is absent'),
        ("Header", '"id" is present'),
        ("Expression", "value.amount > 0"),
        ("On an error", "the record is included"),
        ("Of each key", "only the last selected record"),
        ("Left out", "records that a replay has written"),
        ("Schemas", "values are converted to the target's current schema"),
        ("Migration of version 1", "{'id': value.id}"),
        ("Headers dropped", '"trace"'),
        ("Order", "old values may follow newer ones of the same key in the target"),
        ("Repeats", "allowed in b, in spite of delivery: AtMostOnce"),
    ]


def test_a_dismissal_says_that_nothing_is_sent_or_deleted() -> None:
    replay = plan_replay({"mode": "Dismiss", "source": {"deadLettersOf": "billing", "topic": "dlq"}})
    description = describe_copy_or_redrive(replay.spec, replay.plan)
    assert description.subject == "dismissal of dead letters in dlq"
    assert any("nothing is sent or deleted" in fact.text for fact in description.facts)
    assert description.table.rows == (("0", "10", "20", "10"),)
