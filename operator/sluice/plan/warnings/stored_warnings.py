"""Warnings as a status and the ledger store them: their texts in ``warnings``, and their codes in ``warningCodes``.

Releases up to 0.4.0 store only the texts, without the codes.
`translate_released_warning` is the only function that reads the wording of a warning.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_rewind import RewindStatus
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, list_texts, sort_by_weight

_CODES: Final = {str(code): code for code in WarningCode}
_RELEASED_PATTERNS: Final = (
    (
        WarningCode.EXPRESSION_MISTAKE,
        r"^(\S+: )?(in )?spec\.(select\.value\.cel|skipPresent\.field|target\.migrations\[)",
    ),
    (
        WarningCode.EMPTY_UNDATED_RANGE,
        r"(contains no records|no record lies in the range): .*records have no timestamp",
    ),
    (WarningCode.EMPTY_RANGE, r"the range contains no records|no record lies in the range"),
    (WarningCode.START_DELETED, r"(the beginning of .*|what was before) is deleted"),
    (WarningCode.UNDATED_RECORDS, r"records have no timestamp"),
    (WarningCode.END_NOT_REACHED, r"the range ends where"),
    (WarningCode.OPEN_TRANSACTION, r"records after the last stable offset are not replayed"),
    (WarningCode.ARCHIVE_GAPS, r"the archive lacks"),
    (WarningCode.OTHER_TOPIC_UNREAD, r"which this replay doesn't read"),
    (WarningCode.EMPTY_PARTITIONS, r"records, but none in the range"),
    (WarningCode.OFFSET_LOOKS_LIKE_TIME, r"there is no offset"),
    (WarningCode.LATE_RECORDS_UNREAD, r"the replay stops reading at|nothing is read from"),
    (WarningCode.OLDER_RECORDS_READ, r"^in .*, records aren't in timestamp order"),
    (WarningCode.LONG_READ, r"records aren't in (timestamp order|order of time)"),
    (WarningCode.SHORT_RETENTION, r"it deletes them at its next retention check"),
    (WarningCode.COPIED_BEFORE, r": this replay copies them again$"),
    (WarningCode.COPIED_UNLESS_PRESENT, r": this replay copies them again, except"),
    (WarningCode.UNKNOWN_COPIES, r"^some of these records may already be in "),
    (WarningCode.DEAD_LETTERS_TAKEN, r"^the dead letters were taken by "),
    (WarningCode.SENT_ELSEWHERE, r"^this Redrive sends the dead letters "),
    (WarningCode.RECORDS_SKIPPED, r"^the group skips up to |offsets will never be consumed"),
    (WarningCode.NO_COMMITTED_OFFSET, r"^(the group has no (committed offset|position) in|there is no position for) "),
    (WarningCode.GROUP_ACTIVE, r"spec\.rewind\.waitForInactiveSeconds"),
    (WarningCode.SHARED_CREDENTIALS, r"^the replay's workers use the credentials of the external cluster itself"),
    (WarningCode.SHARED_CREDENTIALS, r"^the external cluster (requires|knows) no credentials"),
)
"""The wording of releases up to 0.4.0, for the warnings that decide something or report a loss.

The first pattern that matches gives the code. Findings about expressions come first, because they quote users' words.
"""


def translate_released_warning(text: str) -> WarningCode:
    """The code of a warning that a release up to 0.4.0 has stored without one."""
    for code, pattern in _RELEASED_PATTERNS:
        if re.search(pattern, text):
            return code
    return WarningCode.UNCLASSIFIED


def parse_warnings(stored: Mapping[str, Any]) -> list[ReplayWarning]:
    """The warnings of a plan in its JSON form, the heaviest first."""
    return _pair_with_codes(stored.get("warnings") or (), stored.get("warningCodes") or ())


def serialize_warnings(warnings: Iterable[ReplayWarning]) -> dict[str, list[str]]:
    """The fields that `parse_warnings` reads."""
    ordered = sort_by_weight(warnings)
    return {"warnings": list_texts(ordered), "warningCodes": [str(warning.code) for warning in ordered]}


def read_warnings(plan: ReplayPlan | RewindStatus) -> list[ReplayWarning]:
    """The warnings of a plan, the heaviest first."""
    return _pair_with_codes(plan.warnings, plan.warning_codes or ())


def find_warnings(plan: ReplayPlan | RewindStatus, *codes: WarningCode) -> list[ReplayWarning]:
    """The warnings of a plan that have one of these codes, the heaviest first."""
    return [warning for warning in read_warnings(plan) if warning.code in codes]


def with_warnings[Plan: (ReplayPlan, RewindStatus)](plan: Plan, warnings: Iterable[ReplayWarning]) -> Plan:
    """A copy of the plan with these warnings instead of its own."""
    stored = serialize_warnings(warnings)
    return plan.model_copy(update={"warnings": stored["warnings"], "warning_codes": stored["warningCodes"] or None})


def add_warnings[Plan: (ReplayPlan, RewindStatus)](plan: Plan, warnings: Iterable[ReplayWarning]) -> Plan:
    """A copy of the plan that also has these warnings. It may have one already, without a code or with another."""
    by_text = {warning.text: warning for warning in [*read_warnings(plan), *warnings]}
    return with_warnings(plan, by_text.values())


def _pair_with_codes(texts: Sequence[str], names: Sequence[str]) -> list[ReplayWarning]:
    if len(names) == len(texts):
        codes = [_CODES.get(name, WarningCode.UNCLASSIFIED) for name in names]  # a later release may have more
    else:
        codes = [translate_released_warning(text) for text in texts]
    return sort_by_weight(map(ReplayWarning, codes, texts, strict=True))
