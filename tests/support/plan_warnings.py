"""The warnings of a replay's plan, for assertions on their codes and values.

A plan stores no values. To check them, compare with the warning that the same values give::

    assert warn_of_many_keys(3_000_000) in warnings_of(plan)
"""

from collections.abc import Mapping

from sluice.plan.replay.rewind.new_group_offsets import RewindPlan
from sluice.plan.warnings.stored_warnings import parse_warnings


def warnings_of(plan):
    """The warnings of a plan, of its JSON, or of the JSON of a ReplayJob's status."""
    if isinstance(plan, RewindPlan):
        return list(plan.warnings)
    stored = plan if isinstance(plan, Mapping) else plan.manifest()
    stored = stored.get("plan") or stored.get("rewind") or stored
    assert len(stored.get("warningCodes", ())) == len(stored.get("warnings", ())), "each warning has its code"
    return parse_warnings(stored)


def codes_of(plan):
    """The codes of the warnings, in their order."""
    return [warning.code for warning in warnings_of(plan)]


def texts_of(plan, code):
    """The sentences of the warnings with this code."""
    return [warning.text for warning in warnings_of(plan) if warning.code == code]
