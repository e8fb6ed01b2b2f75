"""Keeps a replay from selecting or migrating one part of its range by one release's rules, and the rest by another's.

Workers keep their image as long as their Job exists, so only a new Job can bring other rules.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import ReplayJobSpec
from sluice.api.replay_target import TargetSchema
from sluice.cel.expressions import VARIABLES
from sluice.cel.parser import CelParser
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence
from sluice.schema.schema import Schemas

CURRENT_RULES: Final = 1
"""Raise this when a release changes a result of expressions or migrations, and name the change in its upgrade notes."""
_NEW_CALLS: Final = {
    ("charAt", 2),
    ("enumName", 1),
    ("indexOf", 3),
    ("split", 3),
    ("lastIndexOf", 2),
    ("lastIndexOf", 3),
}
"""Functions, with their numbers of arguments, that failed for each record in release 0.3.0."""


@warning_sentence(WarningCode.OTHER_EXPRESSION_RULES)
def warn_of_other_rules() -> str:
    """The rest of a range is evaluated by other rules than its beginning."""
    return (
        "another release of Sluice began to copy this range, and this release may evaluate expressions and migrations "
        "differently for the remaining records"
    )


def _migrates(spec: ReplayJobSpec) -> bool:
    return spec.converts and spec.target.schema_ is TargetSchema.MIGRATE


def choose_rules(spec: ReplayJobSpec) -> int | None:
    """The ``expressionRules`` of a replay that begins now; None if it has neither an expression nor a migration."""
    return CURRENT_RULES if _migrates(spec) or (spec.select and spec.select.value) else None


def explain_changed_rules(
    spec: ReplayJobSpec, plan: ReplayPlan, schemas: Sequence[Schemas], *, is_before_0_3: bool
) -> str | None:
    """The reason that new workers must not continue a replay that has begun; None if they would copy the same.

    ``is_before_0_3``: a release before 0.3.0 planned it, which evaluated expressions with another library.
    """
    if choose_rules(spec) in (None, plan.expression_rules):
        return None
    if _migrates(spec):
        change = "migrate values differently"
    elif is_before_0_3 or plan.expression_rules is not None or _may_differ_from_0_3(spec, schemas):
        change = "select different records with spec.select.value.cel"
    else:
        return None
    return (
        "the replay needs new workers, but it was started by another release of Sluice. Workers of this release may "
        f"{change}. Records committed so far stay in the target. To copy the rest with this "
        "release, create another ReplayJob whose range begins at status.progress.positions. To copy the whole range "
        "again, delete this ReplayJob and apply it with another spec.runId"
    )


def _may_differ_from_0_3(spec: ReplayJobSpec, schemas: Sequence[Schemas]) -> bool:
    """Enums and the reading of earlier versions have changed since. Plain JSON and the other variables haven't."""
    with suppress(ValueError, RecursionError):
        parser = CelParser(spec.select.value.cel if spec.select and spec.select.value else "", VARIABLES)
        calls = {(part.name, len(part.parts)) for part in parser.tree.walk() if part.kind == "call"}
        return bool(calls & _NEW_CALLS) or ("value" in parser.names and any(source.read_by for source in schemas))
    return True
