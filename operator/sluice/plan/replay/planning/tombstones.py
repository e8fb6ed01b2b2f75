"""Decides into which targets a filtered copy also writes the tombstones of the keys that it selects."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from sluice.api.replay_spec import Mode, Ordering, ReplayJobSpec
from sluice.cel.expressions import compile_cel
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.schema_conversion import list_changes
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence

_SAME_IN_TOMBSTONES: Final = frozenset({"key", "keyHex", "timestamp", "offset", "partition"})
"""The variables by which an expression can judge a tombstone like any other record."""


def list_tombstone_targets(spec: ReplayJobSpec, observed: Iterable[PlanInput]) -> list[str]:
    """The compacted targets of a copy whose filter reads values or headers. Deleted keys would remain alive there."""
    if spec.mode is not Mode.COPY or not _filters_by_contents(spec):
        return []
    return sorted({one.target.name for one in observed if "compact" in one.target_config.get("cleanup.policy", "")})


def _filters_by_contents(spec: ReplayJobSpec) -> bool:
    return spec.select is not None and bool(spec.select.headers or _list_variables(spec) - _SAME_IN_TOMBSTONES)


def _list_variables(spec: ReplayJobSpec) -> frozenset[str]:
    if spec.select is not None and spec.select.value is not None:
        with suppress(ValueError):  # the replay is refused for an invalid expression
            return frozenset(compile_cel(spec.select.value.cel).names)
    return frozenset()


def is_target_older(spec: ReplayJobSpec) -> bool:
    """Whether planning makes sure that a compacted target contains only records from before the range."""
    return spec.ordering is Ordering.REFUSE and spec.skip_present is None


def explain_unknown_keys(spec: ReplayJobSpec, found: PlanInput) -> str | None:
    """The reason that the filter can't recognize what it has selected in an earlier range, as a clause; or None."""
    variables, select = _list_variables(spec), spec.select
    cel = select.value.cel if select and select.value else ""
    dropped, renamed = (spec.headers.drop, spec.headers.rename) if spec.headers else ([], {})
    removed = [one.name for one in (select.headers if select else ()) if one.name in dropped]
    removed += [name for name in (*dropped, *renamed) if variables & {"headers", "headersHex"} and name in cel]
    if removed:
        return f"spec.headers removes the header {removed[0]}, which the filter reads"
    if variables & {"offset", "partition"}:
        return "the filter reads offsets or partition numbers"
    lost_fields = (path.rpartition(".")[2] for changes in list_changes(found.schemas) for path in changes.dropped)
    if "value" in variables and (spec.target.migrations or any(name in cel for name in lost_fields)):
        return "the migration may change the fields that the filter reads"
    is_stamped = found.target_config.get("message.timestamp.type") == "LogAppendTime"
    if is_stamped and ("timestamp" in variables or not is_target_older(spec)):
        return "the topic replaces timestamps"
    return None


@warning_sentence(WarningCode.TOMBSTONES_MISSING)
def warn_of_unknown_keys(target: str, reason: str) -> str:
    """A filtered copy of a later range can't tell which tombstones delete the copies of an earlier range."""
    return (
        f"keys that an earlier copy wrote to topic {target} would remain there although the range deletes them, "
        f"because {reason}: copy the whole range with one ReplayJob into an empty topic"
    )
