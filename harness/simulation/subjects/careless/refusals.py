"""The exceptions that a refusal offers, and the counts of refusals that prevented no harm."""

import re
from typing import NamedTuple

RETENTION_CHECK_SECONDS = 300
_OVERRIDES = {
    "ordering": ("AcceptReordering", {"ordering": "AcceptReordering"}),
    "runId": ("with another spec.runId", {"runId": "anyway"}),
    "onlyForward": ("onlyForward", {"rewind": {"onlyForward": True}}),
}
"""The causes of a refusal that aren't codes for ``accept``, with the words that offer an exception, and its field."""


class Outcome(NamedTuple):
    """The end of a request. If it was refused for ``causes``, the rest describes the run that has overridden them."""

    causes: frozenset
    phase: str
    harms: dict


def read_causes(message):
    """The causes of a refusal, by the exceptions that its message offers."""
    offered = re.search(r"spec\.accept: \[(.*?)\]", message)
    codes = offered[1].split(", ") if offered else ()
    return {*codes, *(cause for cause, (words, _) in _OVERRIDES.items() if words in message)}


def write_exceptions(causes):
    """The fields of a spec that override these causes."""
    fields = {name: value for cause in causes & _OVERRIDES.keys() for name, value in _OVERRIDES[cause][1].items()}
    codes = sorted(causes - _OVERRIDES.keys())
    return fields | ({"accept": codes} if codes else {})


def count_outcome(counts, outcome, harms_of_cause):
    """A refusal was harmless if the same request did no harm, and a cause was if it did none of that kind."""
    has_result = outcome.phase == "Completed"
    counts["requests"] += 1
    if outcome.phase == "Refused":
        counts["refused as impossible"] += 1
    elif outcome.causes:
        counts["refused"] += 1
        counts["refused, harmless"] += has_result and not outcome.harms
        for cause in outcome.causes:
            is_justified = not harms_of_cause.get(cause, set()).isdisjoint(outcome.harms)
            counts[f"refused for {cause}"] += 1
            counts[f"refused for {cause}, harmless"] += has_result and not is_justified
    else:
        counts.update(f"completed with records {effect}" for effect in outcome.harms)
