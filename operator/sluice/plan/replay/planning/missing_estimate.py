"""The warnings of a dry run that has no estimate."""

from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.text import format_count
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence

_FEW_OFFSETS: Final = 10_000
"""A replay of up to this many offsets takes only moments."""
_REVEALS: Final = "there is no estimate, because it would reveal information about the contents of records"
_RETRY: Final = "To estimate again, delete this ReplayJob and apply it again"


def needs_estimate(spec: ReplayJobSpec, plan: ReplayPlan) -> bool:
    """Whether an estimate would tell more than the plan does: the replay is large, or its result depends on records."""
    depends_on_records = spec.select or spec.exclude_replayed or spec.validation or spec.converts
    return plan.offsets > _FEW_OFFSETS or bool(depends_on_records)


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_pointers() -> str:
    """The records that the filter sees aren't in the source."""
    return (
        "there is no estimate, because a share group's dead letters refer to original records, which only workers read"
    )


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_needed_approvals(approvals: int) -> str:
    """Nobody has approved reading the records."""
    return f"{_REVEALS}, and this replay needs {format_count(approvals, 'approval')}"


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_missing_access() -> str:
    """The replay's namespace may not read the records."""
    return f"{_REVEALS}, and this replay's workers wouldn't get credentials to read them"


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_unreadable_source(error: str) -> str:
    """Kafka refused to return samples."""
    return f"there is no estimate, because the source's records can't be read: {error}. {_RETRY}"


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_no_samples() -> str:
    """The sampled offsets have no committed records."""
    return (
        "there is no estimate, because no records were found in the range: their transactions were aborted or are "
        f"still open, or Kafka has deleted them in the meantime. {_RETRY}"
    )


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_slow_trial(seconds: float) -> str:
    """The trial run timed out."""
    return (
        f"there is no estimate, because the trial run on a sample of the records took more than {seconds:g} s. "
        "Either the operator is short of CPU, or this replay uses a slow expression or schema, which would also slow "
        f"down its workers. {_RETRY}"
    )


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_large_trial(mebibytes: int) -> str:
    """The trial run reached its memory limit."""
    return (
        f"there is no estimate, because the trial run on a sample of the records needed more than {mebibytes} MiB of "
        "memory. The records are very large when they are decompressed, parsed or converted, so this replay's workers "
        "may need a higher memory limit too"
    )


@warning_sentence(WarningCode.NO_ESTIMATE)
def warn_of_failed_trial() -> str:
    """The trial run failed. Its error may reveal records, so only the log has it."""
    return (
        "there is no estimate, because the trial run on a sample of the records failed. See the operator's log for the "
        f"reason. If the trial run's process was killed, increase the operator's memory limit. {_RETRY}"
    )
