"""The manual's troubleshooting pages for the dashboard, and the lookup of their advice by a condition's reason.

The package has a generated copy of them: the page loads nothing from elsewhere, and they must be of this release.
"""

import json
from functools import cache
from importlib.resources import files as package_files
from pathlib import Path
from typing import Final

from sluice.api.reasons import Reason

_COPY: Final = "generated/manual.json"
_DIRECTORIES: Final = ("troubleshooting", "runbooks")
"""The directories of ``docs`` that are copied. ``page/markdown.js`` links only to pages in these."""
_FIRST_PAGE: Final = "troubleshooting/README.md"
_REMEDY: Final = "**What to do:** "
RUNBOOKS: Final = {
    "SluiceArchiveBehind": (Reason.ARCHIVE_BEHIND, Reason.PARTITIONS_STUCK, Reason.CLOCK_SKEW),
    "SluiceArchiveIncomplete": (
        Reason.TOPICS_LEFT_OUT,
        Reason.RECORDS_MISSED,
        Reason.RECORDS_DAMAGED,
        Reason.VERIFICATION_FAILED,
    ),
    "SluiceArchiveLocksBehind": (Reason.LOCKS_BEHIND,),
    "SluiceArchiveBucketUnsuitable": (Reason.BUCKET_CHECK_FAILED,),
    "SluiceArchiveUnreadable": (Reason.READ_CHECK_FAILED,),
    "SluiceBackpressureFailing": (Reason.CANNOT_SLOW,),
    "SluiceBrokerDown": (Reason.WAITING_FOR_NODES, Reason.MACHINE_LOST, Reason.DISK_FAILED),
    "SluiceCanaryClientsFailing": (Reason.CLIENTS_FAILING,),
    "SluiceClientsNotRestarted": (Reason.ROLLOUT_STUCK, Reason.WORKLOAD_NOT_FOUND, Reason.MANUAL_RESTART_NEEDED),
    "SluiceConsumerGroupBehind": (Reason.LAGGING,),
    "SluiceConsumerGroupBudgetBurns": (Reason.BUDGET_BURNING,),
    "SluiceConsumerGroupBudgetSpent": (Reason.BUDGET_SPENT,),
    "SluiceConsumerGroupLostRecords": (Reason.POSITION_OUT_OF_RANGE, Reason.OFFSETS_LOST, Reason.DEAD_LETTERS_DELETED),
    "SluiceConsumerGroupStuck": (Reason.NO_COMMITS,),
    "SluiceConsumerGroupUnprotected": (Reason.DEAD_LETTERS_UNKNOWN,),
    "SluiceDeadLettersOverLimit": (Reason.TOO_MANY_DEAD_LETTERS,),
    "SluiceDeliveryNotKept": (Reason.UNSAFE_REPLICATION, Reason.NOT_IDEMPOTENT, Reason.NOT_TRANSACTIONAL),
    "SluiceDiskFilling": (Reason.DISK_FILLING,),
    "SluiceErasedKeyRemains": (Reason.ERASED_KEY_REMAINS,),
    "SluiceHoldBroken": (Reason.HOLD_BROKEN,),
    "SluiceKeysSplit": (Reason.WRONG_PARTITIONER,),
    "SluiceMovesStuck": (Reason.REASSIGNMENT_BLOCKED,),
    "SluicePartitionsOnTooFewRacks": (Reason.TOO_FEW_RACKS,),
    "SluicePrincipalWithoutUser": (Reason.PRINCIPAL_WITHOUT_USER,),
    "SluiceQuorumNotSpread": (Reason.MAJORITY_IN_ONE_ZONE, Reason.MAJORITY_ON_ONE_MACHINE),
    "SluiceRetentionPromiseBroken": (Reason.UNCONSUMED_DELETED, Reason.FUTURE_RECORDS, Reason.LATE_RECORDS),
    "SluiceRollStuck": (
        Reason.ROLL_BLOCKED,
        Reason.UPGRADE_PAUSED,
        Reason.UPGRADE_ROLLING_BACK,
        Reason.UPGRADE_ROLLED_BACK,
    ),
    "SluiceSchemaRefused": (
        Reason.SCHEMA_INVALID,
        Reason.SCHEMA_INCOMPATIBLE,
        Reason.SCHEMA_UNPROVEN,
        Reason.SCHEMA_NOT_REGISTERED,
        Reason.REGISTRY_REFUSED,
    ),
    "SluiceSchemaRegistryUnreachable": (Reason.REGISTRY_UNREACHABLE,),
    "SluiceSickLeader": (Reason.SICK_LEADER,),
    "SluiceStrayFoldersKept": (Reason.STRAY_FOLDERS,),
    "SluiceUnconsumedAtRisk": (Reason.UNCONSUMED_AT_RISK,),
    "SluiceVolumesCannotGrow": (
        Reason.VOLUME_LIMIT_NEAR,
        Reason.VOLUME_LIMIT_REACHED,
        Reason.VOLUME_NOT_EXPANDABLE,
        Reason.VOLUME_EXPANSION_FAILED,
    ),
}
"""The runbooks that are about certain reasons. Those of ReplayJobs go by whether the replay has ended."""


def files() -> dict[Path, str]:
    """The copy of the pages, made from a checkout, by its path in that checkout."""
    package = Path(__file__).resolve().parent
    root = package.parents[3]
    docs = root / "docs"
    paths = [path for directory in _DIRECTORIES for path in sorted((docs / directory).glob("*.md"))]
    pages = {path.relative_to(docs).as_posix(): path.read_text(encoding="utf-8").splitlines() for path in paths}
    return {package.relative_to(root) / _COPY: json.dumps(pages, indent=1, ensure_ascii=False) + "\n"}


@cache
def read_manual() -> dict[str, list[str]]:
    """The lines of each page, in Markdown, by its path below ``docs``."""
    pages: dict[str, list[str]] = json.loads((package_files(__package__) / _COPY).read_text(encoding="utf-8"))
    return pages


def find_advice(reason: str) -> dict[str, str | None]:
    """The troubleshooting entry of a reason, with its page and heading. For an unknown reason, only the first page.

    An entry is a heading with the reason in code font, and a paragraph with the cause. A paragraph that starts with
    "What to do:" follows, unless the reason needs no action or its message explains what to do. Each paragraph is one
    line. ``tests/unit/docs/test_troubleshooting.py`` checks this form.
    """
    heading = f"### `{reason}`"
    for page, lines in read_manual().items():
        if heading in lines:
            cause, *rest = filter(None, lines[lines.index(heading) + 1 :])
            has_remedy = bool(rest) and rest[0].startswith(_REMEDY)
            remedy = rest[0].removeprefix(_REMEDY) if has_remedy else None
            return {"page": page, "heading": reason, "cause": cause, "remedy": remedy}
    return {"page": _FIRST_PAGE, "heading": None, "cause": None, "remedy": None}


def find_runbook(kind: str, reason: str, *, has_ended: bool) -> str | None:
    """The page of the runbook for a trouble, if one is about it."""
    if kind == "ReplayJob":
        name = "SluiceReplayFailed" if has_ended else "SluiceReplayStuck"
        return None if reason in (Reason.SUSPENDED, Reason.CANCELLED, Reason.REVOKED) else f"runbooks/{name}.md"
    return next((f"runbooks/{name}.md" for name, reasons in RUNBOOKS.items() if reason in reasons), None)
