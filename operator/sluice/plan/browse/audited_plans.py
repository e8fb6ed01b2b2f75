"""The description of a plan, rebuilt from an entry of the audit log. Earlier releases recorded fewer of its fields."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from sluice.api.base import Model
from sluice.api.erasure import ErasurePlan
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_rewind import RewindStatus
from sluice.api.replay_selection import ValueSelection
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import Promotion, PromotionMode
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.erasure.description import describe_erasure_plan
from sluice.plan.replay.description.copy_and_redrive import describe_copy_or_redrive
from sluice.plan.replay.description.request import describe_source_cluster
from sluice.plan.replay.description.rewind import describe_approval_scope, describe_rewind_plan
from sluice.plan.restore.description import describe_restore_source
from sluice.plan.standby.description import OPENING_EFFECT, describe_left_behind, describe_promotion_request

Entry = Mapping[str, Any]

_UNREADABLE: Final = PlanFact(
    "Plan", "this version of the command can't describe it. To see its fields, run kubectl sluice audit --json"
)
_HEADING: Final = {"hash": "", "plannedAt": "1970-01-01T00:00:00Z"}
"""Required fields of a plan that aren't among its facts."""
_UNRECORDED_CLUSTER: Final = {"name": "unknown"}


def describe_audited_plan(entry: Entry) -> list[PlanFact]:
    """The facts of the plan that an entry records; empty for entries that record no plan."""
    try:
        return list(_describe_entry(entry))
    except LookupError, TypeError, ValueError:  # a later release, or somebody else, has written the entry
        return [_UNREADABLE]


def _describe_entry(entry: Entry) -> Iterator[PlanFact]:
    """Yield the facts of the plan in an audit log entry. The entry's ``fact`` field is the type of its event."""
    match entry.get("fact"):
        case "Planned" if "restore" in entry:
            status = _select_fields(RestoreStatus, entry) | {"phase": RestorePhase.RUNNING}
            yield from describe_restore_source(RestoreStatus.model_validate(status))
        case "Planned":
            yield from _describe_replay(entry)
        case "Started" if "promotion" in entry:
            yield from _describe_promotion(entry)
        case "ErasureStarted":
            plan = ErasurePlan.model_validate(_select_fields(ErasurePlan, entry) | {"hash": entry["planHash"]})
            is_early = entry.get("allowEarlyCompaction", False)
            yield from describe_erasure_plan(entry["topic"], plan, allows_early_compaction=is_early)


def _select_fields(model: type[Model], entry: Entry) -> dict[str, Any]:
    """The parts of an entry that are fields of a model. An entry has the fields of several models side by side."""
    names = {field.alias for field in model.model_fields.values()}
    return {name: value for name, value in entry.items() if name in names}


def _describe_replay(entry: Entry) -> Sequence[PlanFact]:
    fields = {"clusterRef": _UNRECORDED_CLUSTER, **_select_fields(ReplayJobSpec, entry), "mode": _find_mode(entry)}
    spec = _rebuild_spec(fields)
    if spec.mode is Mode.REWIND:
        facts = _describe_rewind(spec, entry)
    else:
        facts = list(describe_copy_or_redrive(spec, _rebuild_plan(entry)).facts)
    if "clusterRef" in entry:
        return facts
    return [fact for fact in facts if fact != describe_source_cluster(spec)]


def _rebuild_spec(fields: dict[str, Any]) -> ReplayJobSpec:
    """Parse a spec. With HMACs in place of its literals, the filter's expression may be longer than a spec allows."""
    if "value" not in fields.get("select", ()):
        return ReplayJobSpec.model_validate(fields)
    stored = fields["select"]["value"]
    value = ValueSelection.model_validate(stored | {"cel": "true"}).model_copy(update={"cel": str(stored["cel"])})
    return ReplayJobSpec.model_validate(fields | {"select": fields["select"] | {"value": value}})


def _find_mode(entry: Entry) -> Mode:
    if "mode" in entry:
        return Mode(entry["mode"])
    if "rewind" in entry:
        return Mode.REWIND
    return Mode.REDRIVE if "redrive" in entry else Mode.COPY


def _rebuild_plan(entry: Entry) -> ReplayPlan:
    unrecorded = {"sourceTopicId": "", "targetTopicId": ""}
    rows = entry["partitions"]
    times = entry.get("partitionTimes") or [{}] * len(rows)
    partitions = [_rebuild_partition(row) | own for row, own in zip(rows, times, strict=True)]
    fields = unrecorded | _select_fields(ReplayPlan, entry) | _HEADING | {"partitions": partitions}
    return ReplayPlan.model_validate(fields)


def _describe_rewind(spec: ReplayJobSpec, entry: Entry) -> list[PlanFact]:
    """A Rewind that is approved in advance has a second entry, with its final moves and the same approval."""
    moves = _rebuild_moves(entry["positions"]).model_copy(update={"topic_ids": entry.get("topicIds")})
    facts = list(describe_rewind_plan(spec, moves).facts)
    if targets := entry.get("targets"):
        allowed = _rebuild_moves([(topic, number, skip_from, target) for topic, number, target, skip_from in targets])
        facts += describe_approval_scope(spec.rewind, allowed.model_copy(update={"in_advance": True}))
    return facts


def _rebuild_moves(rows: Sequence[Sequence[Any]]) -> RewindStatus:
    names = ("topic", "partition", "from", "to")
    positions = [dict(zip(names, row, strict=True)) for row in rows]
    shifts = [position["to"] - position["from"] for position in positions if position["from"] is not None]
    totals = {
        "moved": len(positions),
        "backward": -sum(shift for shift in shifts if shift < 0),
        "forward": sum(shift for shift in shifts if shift > 0),
    }
    return RewindStatus.model_validate(_HEADING | totals | {"positions": positions})


def _rebuild_partition(row: Sequence[Any]) -> dict[str, Any]:
    """A row is ``[partition, start, end]``, and begins with the topic in a replay of several topics."""
    *topic, partition, start, end = row
    return {"topic": topic[0] if topic else None, "partition": partition, "start": start, "end": end, "shard": 0}


def _describe_promotion(entry: Entry) -> Iterator[PlanFact]:
    if entry["promotion"] == "Opening":
        yield OPENING_EFFECT
    elif "promote" in entry:
        yield from describe_promotion_request(Promotion.model_validate(entry["promote"]))
    else:  # release 0.4.0 recorded only the mode and the reason
        mode = PromotionMode(entry["promotion"])
        reason = entry.get("reason") or None
        yield from describe_promotion_request(Promotion.model_construct(mode=mode, standby_id="", reason=reason))
    yield from describe_left_behind(entry.get("leftBehind") or ())
