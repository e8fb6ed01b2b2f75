"""Find out why a value violates a JSON Schema, at about the cost of checking it.

The library's check is linear, because it stops at a branch's first error and remembers its results. Its search for
errors does neither, so under a recursive schema it multiplies its work and memory at each level of the value. Errors
are therefore searched with a rewritten schema that accepts the same values:

- Each branch of ``anyOf`` and ``oneOf`` is wrapped in a condition, which the library only checks.
- Each reference is followed only while a budget lasts, since ``allOf`` can lead to one part of a value many times.
"""

import re
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from jsonschema_rs import ValidationError, Validator

_SPARE_STEPS: Final = 20_000
"""References that a search may follow, in addition to one for each byte of the value."""
_STEP: Final = "x-sluice-step"
_REFERENCES: Final = ("$ref", "$dynamicRef", "$recursiveRef")
_UNCHANGED: Final = frozenset({"const", "enum", "default", "examples", "not"})
"""Keywords with data, and ``not``, which is only checked and whose error quotes its subschema."""
_BY_NAME: Final = frozenset(
    {"properties", "patternProperties", "dependentSchemas", "dependencies", "definitions", "$defs"}
)
_BRANCH: Final = r"(/(?:anyOf|oneOf)/\d+)"
_DRAFT_7: Final = "http://json-schema.org/draft-07/schema#"


@dataclass
class _StepBudget:
    steps: int


_BUDGET: Final = ContextVar[_StepBudget]("budget")


class _StepKeyword:
    """A keyword that accepts every value until the budget of the running search is used up."""

    def __init__(self, *_: object) -> None:
        """Take the library's arguments, none of which matter."""

    def validate(self, _: object) -> None:
        budget = _BUDGET.get()
        budget.steps -= 1
        if budget.steps < 0:
            raise ValueError


KEYWORDS: Final = {_STEP: _StepKeyword}
"""The keywords with which a rewritten schema has to be compiled."""


def find_errors(rewritten: Validator, value: Any, size: int, *, only_first: bool) -> list[ValidationError]:
    """The errors of a value of ``size`` bytes, or an empty list if the search has used up its budget."""
    from jsonschema_rs import ValidationError

    budget = _StepBudget(_SPARE_STEPS + size)
    errors: list[ValidationError] = []
    with _BUDGET.set(budget):
        if only_first:
            try:
                rewritten.validate(value)
            except ValidationError as error:
                errors.append(error)
        else:
            errors += rewritten.iter_errors(value)
    # Skipped references count as valid, which can also cause errors that the value doesn't have.
    return errors if budget.steps >= 0 else []


def restore_location(location: str) -> str:
    """The location in the original schema, for a JSON pointer or address in the rewritten schema."""
    return re.sub(_BRANCH + "/(?:if|not/not)", r"\1", location)


def has_old_draft(node: Any, *, otherwise: bool) -> bool:
    """Whether a schema specifies draft 7 or an earlier one; ``otherwise`` if it specifies no draft."""
    return "draft-0" in str(node["$schema"]) if isinstance(node, dict) and "$schema" in node else otherwise


def rewrite_schema(node: Any, *, is_old: bool) -> Any:
    """Rewrite a schema for the search of errors. ``is_old`` is `has_old_draft` of the schema around it."""
    if isinstance(node, list):
        return [rewrite_schema(item, is_old=is_old) for item in node]
    if not isinstance(node, dict):
        return node
    is_old = has_old_draft(node, otherwise=is_old)
    rewritten = {word: _rewrite_keyword(word, part, is_old=is_old) for word, part in node.items()}
    for word in _REFERENCES[:1] if is_old else _REFERENCES:
        if isinstance(node.get(word), str):
            rewritten = _limit_reference(rewritten, word, is_old=is_old)
    return rewritten


def _rewrite_keyword(word: str, part: Any, *, is_old: bool) -> Any:
    if word in _UNCHANGED:
        return part
    if word in _BY_NAME and isinstance(part, dict):
        return {name: rewrite_schema(member, is_old=is_old) for name, member in part.items()}
    part = rewrite_schema(part, is_old=is_old)
    if word in ("anyOf", "oneOf") and isinstance(part, list):
        # Old drafts may not have `if`, and in new ones `not` would hide a branch from `unevaluatedProperties`.
        return [{"not": {"not": branch}} if is_old else {"if": branch, "else": False} for branch in part]
    return part


def _limit_reference(node: dict[str, Any], word: str, *, is_old: bool) -> dict[str, Any]:
    """The node with its reference behind a condition that uses the budget."""
    file, mark, pointer = node.pop(word).partition("#")
    reference = file + mark + re.sub(_BRANCH, r"\1/not/not" if is_old else r"\1/if", pointer)
    limited: dict[str, Any] = {"if": {_STEP: True}, "then": {word: reference}}
    if is_old:
        limited["$schema"] = _DRAFT_7  # the first draft with `if`
        # These drafts ignore the keywords beside a reference.
        node = {name: node[name] for name in node.keys() & {"$schema", "definitions", "$defs"}}
    others = node.get("allOf")
    return node | {"allOf": [*others, limited] if isinstance(others, list) else [limited]}
