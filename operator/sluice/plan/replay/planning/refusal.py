"""The refusal of a replay that would lose, repeat, misplace or alter records.

A warning is a risk if its code is a value of `Risk`. Harmless cases of the same subject have other codes, so the codes
in a stored plan show what its ReplayJob has accepted.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from sluice.api.replay_risks import Risk
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.text import format_count, join_sentences
from sluice.plan.warnings.warning_codes import ReplayWarning

_SOLUTIONS_OF_REPEATS: Final[Mapping[str, str]] = {
    Risk.COPIED_BEFORE: (
        "to finish an earlier replay, let it run or apply its ReplayJob again. Otherwise choose a range or a filter "
        "that leaves those records out, or set spec.skipPresent after that replay has ended (by: Provenance finds only "
        "copies that have provenance headers)"
    ),
    Risk.COPIED_BEFORE_RESTORE: "start the range at a time after the records that were copied",
    Risk.UNKNOWN_COPIES: "upgrade the operator to that version",
}
"""These risks can have a warning for each of several replays, so their solution follows them only once."""
_RISKS_OF_MODE: Final = {
    Mode.COPY: frozenset(Risk),
    Mode.REWIND: frozenset([Risk.OFFSET_LOOKS_LIKE_TIME, Risk.STATE_NOT_RESET]),
    Mode.REDRIVE: frozenset(Risk),
    Mode.DISMISS: frozenset([Risk.SHARED_DEAD_LETTERS]),
}
_SOLUTIONS_FOR_REDRIVES: Final[Mapping[str, str]] = {
    **_SOLUTIONS_OF_REPEATS,
    Risk.COPIED_BEFORE: (
        "those dead letters still count as waiting, so first give up the ones that were sent with kubectl sluice group "
        "dismiss --only. If you accept the repeats instead, start the range at Waiting, so that no other dead letter "
        "is sent again"
    ),
}
_MOST_OF_ONE_RISK: Final = 3
"""A replay of 200 topics may have the same risk in each, and its refusal has to fit into a condition."""


def list_unaccepted(spec: ReplayJobSpec, warnings: Iterable[ReplayWarning]) -> list[ReplayWarning]:
    """The warnings that refuse a replay with this spec."""
    accepted = spec.accept or ()
    refusing = {risk.value for risk in _RISKS_OF_MODE.get(spec.mode, ()) if risk not in accepted}
    return [warning for warning in warnings if warning.code in refusing]


def explain_refusal(spec: ReplayJobSpec, problems: Sequence[str], warnings: Iterable[ReplayWarning]) -> str | None:
    """One message with all reasons to refuse a replay, or None if there are none.

    ``problems`` are the reasons that no spec can accept. Each reason contains its own solution, and the exception
    follows all of them.
    """
    texts_by_code: defaultdict[str, list[str]] = defaultdict(list)
    for warning in list_unaccepted(spec, warnings):
        texts_by_code[warning.code].append(warning.text)
    solutions = _SOLUTIONS_FOR_REDRIVES if spec.mode is Mode.REDRIVE else _SOLUTIONS_OF_REPEATS
    sentences = list(problems)
    for code, texts in texts_by_code.items():
        sentences += texts[:_MOST_OF_ONE_RISK]
        if further := texts[_MOST_OF_ONE_RISK:]:
            sentences.append(f"the plan has {format_count(len(further), 'more warning')} with the code {code}")
        if code in solutions:
            sentences.append(solutions[code])
    if texts_by_code:
        sentences.append(_describe_exception([*(spec.accept or ()), *texts_by_code], has_problems=bool(problems)))
    return join_sentences(sentences) or None


def _describe_exception(codes: Sequence[str], *, has_problems: bool) -> str:
    field = f"spec.accept: [{', '.join(codes)}]"
    if has_problems:
        return f"{field} would accept some of this, but the replay would still be refused for the other reasons"
    return f"to run the replay anyway, create it again with {field}"
