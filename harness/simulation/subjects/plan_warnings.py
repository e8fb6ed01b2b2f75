"""The warnings in the status of a ReplayJob, by their codes, as a script would read them."""

import re

_RELEASED_WORDING = {
    "StartDeleted": "is deleted",
    "UndatedRecords": "no timestamp",
    "OlderRecordsRead": "in timestamp order|in order of time",
    "NoCommittedOffset": "no committed offset|no position",
    "OffsetsNotMoved": "snapshot has no",
    "OpenTransaction": "transaction",
    "TombstonesMissing": "tombstones",
    "PointersOutdated": "restored",
    "CopiedBefore": "this replay copies them again",
    "CopiedUnlessPresent": "this replay copies them again, except",
    "UnknownCopies": "may already be in",
    "SentElsewhere": "count as waiting",
    "KeysSplit": "two partitions",
    "SchemaIdsUnchanged": "copied unchanged:",
    "ValuesUnconverted": "copied unchanged, but",
    "VersionDiffers": "differs from the schema of",
    "VersionNotConvertible": "may not be convertible",
    "ExpressionMistake": r"\.cel\b",
    "BackpressureBypassed": "backpressure",
    "OtherGroupsReceive": "every consumer group",
}
"""Releases up to 0.4.0 store no codes, and the benchmark runs the simulation on those too."""


def list_warned(status, *codes):
    """The sentences of those warnings of a ReplayJob's plan that have one of the codes."""
    plan = status.get("plan") or status.get("rewind") or {}
    texts = plan.get("warnings", ())
    if "warningCodes" not in plan:
        return keep_worded_as(texts, *codes)
    return [text for text, code in zip(texts, plan["warningCodes"], strict=True) if code in codes]


def keep_worded_as(texts, *codes):
    """The same for sentences that come without codes."""
    return [text for text in texts if any(re.search(_RELEASED_WORDING[code], text) for code in codes)]
