"""Parses specs and statuses that another release of Sluice may have written, or whose CRD is another release's.

The CRD refuses typos in specs. So an unknown field comes from a later release, and the rest can be parsed without it.
Input that no CRD has checked (the CLI's manifests, replays' plans) is validated strictly instead: there an unknown
field is a typo, or an instruction that must not be ignored.
"""

import copy
from collections.abc import Mapping, Sequence
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.base import Model

_UNKNOWN: Final = "extra_forbidden"
_OWN: Final = "value_error"
"""Error type of the models' own validators. No CRD has all of their rules."""


def read[ModelT: Model](model: type[ModelT], part: Mapping[str, Any]) -> tuple[ModelT, tuple[str, ...]]:
    """Parse a spec or status with ``model``, ignoring unknown fields; return it with the paths of these fields.

    Raises:
        ValidationError: the part lacks what is needed, or has values that this release doesn't know.
    """
    try:
        return model.model_validate(part), ()
    except ValidationError as error:
        if not (unknown := unknown_fields(error)):
            raise
        try:
            return model.model_validate(part, extra="ignore"), unknown
        except ValidationError:
            raise error from None  # which names the unknown fields, too


def read_what_is_known[ModelT: Model](model: type[ModelT], part: Mapping[str, Any]) -> ModelT | None:
    """Parse a spec or status, and drop unknown fields and invalid values; None if a required field is lost."""
    left: dict[str, Any] | None = None
    while True:
        try:
            return model.model_validate(part if left is None else left, extra="ignore")
        except ValidationError as error:
            left = copy.deepcopy(dict(part)) if left is None else left
            if not _remove(left, error):
                return None


def unknown_fields(error: ValidationError) -> tuple[str, ...]:
    """Paths of the fields that a validation error reports as unknown."""
    return tuple(".".join(map(str, problem["loc"])) for problem in error.errors() if problem["type"] == _UNKNOWN)


def breaks_own_rules(error: ValidationError) -> bool:
    """Whether all errors come from the models' Python validators, whose rules the CRD may not have."""
    return all(problem["type"] == _OWN for problem in error.errors())


def _remove(part: dict[str, Any], error: ValidationError) -> bool:
    """Delete from ``part`` the values that a validation error names; False if none could be deleted."""
    places = {problem["loc"][:-1] if problem["type"] == "missing" else problem["loc"] for problem in error.errors()}
    removed = False
    # The last entries of a list first: those before them keep their places.
    for place in sorted(places, key=_order, reverse=True):
        removed = _remove_at(part, place) or removed
    return removed


def _order(place: Sequence[int | str]) -> list[tuple[str, int]]:
    return [(step, 0) if isinstance(step, str) else ("", step) for step in place]


def _remove_at(part: Any, place: Sequence[int | str]) -> bool:
    """Delete the innermost existing value on a pydantic error location, which may also contain names of types."""
    ancestors: list[tuple[Any, int | str]] = []
    for step in place:
        try:
            inner = part[step]
        except LookupError, TypeError:
            continue
        ancestors.append((part, step))
        part = inner
    if not ancestors:
        return False
    holder, last = ancestors[-1]
    del holder[last]
    return True
