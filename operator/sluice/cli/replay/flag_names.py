"""Name the flags of ``replay create`` in the operator's messages, whose remedies name fields of the spec."""

from __future__ import annotations

import re
from typing import Final

FLAG_OF_REMEDY: Final = {
    "spec.ordering to AcceptReordering": "--accept-reordering",
    "spec.ordering: AcceptReordering": "--accept-reordering",
    "or to SkipSuperseded": "--skip-superseded",
    "spec.source.onExpired to Skip": "--skip-expired",
    "spec.source.range.readToEnd": "--read-to-end",
    "spec.source.range.from.at to Waiting": "--from Waiting",
    "spec.target.partitioning to ByKey": "--by-key",
    "spec.validation.onInvalid to Skip or DeadLetter": "--on-invalid",
    "spec.select.value.onError": "--on-error",
    "spec.rewind.onlyBack": "--only-back",
    "spec.rewind.waitForInactiveSeconds": "--wait",
    "spec.runId": "--run-id",
}
_REMEDY: Final = re.compile("|".join(map(re.escape, FLAG_OF_REMEDY)))


def add_flag_names(message: str) -> str:
    """The message with a flag in parentheses behind each setting that has one."""
    return _REMEDY.sub(lambda found: f"{found[0]} ({FLAG_OF_REMEDY[found[0]]})", message)
