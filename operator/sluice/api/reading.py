"""Reading parts of objects that another release of Sluice may have written, or whose CRD is another release's.

The API server judges specs by the CRD, which refuses typos. So a field that this release doesn't know is a later
release's, and the rest can be read without it. What no CRD judges (manifests that the CLI sends, plans of replays) is
validated as it is: there an unknown field is a typo, or an instruction that must not be ignored.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Mapping, Sequence
from typing import Any, Final, TypeVar

from pydantic import ValidationError

from sluice.api.base import Model

_UNKNOWN: Final = "extra_forbidden"
_OWN: Final = "value_error"
"""Error type of the models' own validators. No CRD has all of their rules."""

ModelT = TypeVar("ModelT", bound=Model)


def read(model: type[ModelT], part: Mapping[str, Any]) -> tuple[ModelT, tuple[str, ...]]:
    """A part of an object, and the paths of fields that this release doesn't know, which are ignored.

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


def read_what_is_known(model: type[ModelT], part: Mapping[str, Any]) -> ModelT | None:
    """A part of an object without anything that this release can't read; None if too little is left."""
    left: dict[str, Any] | None = None
    while True:
        try:
            return model.model_validate(part if left is None else left, extra="ignore")
        except ValidationError as error:
            left = copy.deepcopy(dict(part)) if left is None else left
            if not _remove(left, error):
                return None


def unknown_fields(error: ValidationError) -> tuple[str, ...]:
    """Paths of fields that a model doesn't have."""
    return tuple(".".join(map(str, problem["loc"])) for problem in error.errors() if problem["type"] == _UNKNOWN)


def breaks_own_rules(error: ValidationError) -> bool:
    """Whether all that is wrong is what the models' own validators say, which the API server may not have judged."""
    return all(problem["type"] == _OWN for problem in error.errors())


def keep_unknown(model: type[Model], old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """``new``, a status of this release, with what a later release has written in ``old`` and still holds.

    A field of the status that this release doesn't know, or can't read, stays. So does everything inside a known one
    that is the same as before in all that this release reads; in one that has changed it may no longer be true.
    """
    kept = dict(new)
    for name, before in old.items():
        after = new.get(name)
        if before == after or _knows(model, {name: before}):
            continue
        parsed = read_what_is_known(model, {name: before})
        known = None if parsed is None else parsed.manifest().get(name)
        if known == after or (after is None and known in ([], {})):
            kept[name] = before
        elif isinstance(before, list) and isinstance(after, list) and isinstance(known, list):
            kept[name] = _keep_entries(before, known, after)
    return kept


def _knows(model: type[Model], part: Mapping[str, Any]) -> bool:
    """Whether this release can read all of a part."""
    try:
        model.model_validate(part)
    except ValidationError:
        return False
    return True


def _keep_entries(before: Sequence[Any], known: Sequence[Any], after: Sequence[Any]) -> list[Any]:
    """Entries of ``after``, each as it was ``before`` if all that is ``known`` of it is the same."""
    if len(before) != len(known):  # some can't be read
        return list(after)
    by_text = {_text(entry): old for entry, old in zip(known, before, strict=True)}
    return [by_text.get(_text(entry), entry) for entry in after]


def _text(entry: Any) -> str:
    return json.dumps(entry, sort_keys=True)


def _remove(part: dict[str, Any], error: ValidationError) -> bool:
    """Take out of a part what is wrong in it; False if nothing can be taken out."""
    places = {problem["loc"][:-1] if problem["type"] == "missing" else problem["loc"] for problem in error.errors()}
    removed = False
    # The last entries of a list first: those before them keep their places.
    for place in sorted(places, key=_order, reverse=True):
        removed = _remove_at(part, place) or removed
    return removed


def _order(place: Sequence[int | str]) -> list[tuple[str, int]]:
    return [(step, 0) if isinstance(step, str) else ("", step) for step in place]


def _remove_at(part: Any, place: Sequence[int | str]) -> bool:
    """Take out the innermost value on the way to a place, which may go on with names of types."""
    ancestors: list[tuple[Any, int | str]] = []
    for step in place:
        try:
            inner = part[step]
        except (LookupError, TypeError):
            continue
        ancestors.append((part, step))
        part = inner
    if not ancestors:
        return False
    holder, last = ancestors[-1]
    del holder[last]
    return True
