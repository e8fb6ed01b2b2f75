"""Decides into which targets a filtered copy also writes the tombstones of the keys that it selects."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.cel.expressions import compile_cel
from sluice.plan.replay.planning.plan_input import PlanInput

_SAME_IN_TOMBSTONES: Final = frozenset({"key", "keyHex", "timestamp", "offset", "partition"})
"""The variables by which an expression can judge a tombstone like any other record."""


def list_tombstone_targets(spec: ReplayJobSpec, observed: Iterable[PlanInput]) -> list[str]:
    """The compacted targets of a copy whose filter reads values or headers. Deleted keys would remain alive there."""
    if spec.mode is not Mode.COPY or not _filters_by_contents(spec):
        return []
    return sorted({one.target.name for one in observed if "compact" in one.target_config.get("cleanup.policy", "")})


def _filters_by_contents(spec: ReplayJobSpec) -> bool:
    if spec.select is None:
        return False
    if spec.select.value is not None:
        with suppress(ValueError):  # the replay is refused for an invalid expression
            if compile_cel(spec.select.value.cel).names - _SAME_IN_TOMBSTONES:
                return True
    return bool(spec.select.headers)
