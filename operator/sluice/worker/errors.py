"""Outcomes of a replay, and the errors that only workers raise."""

from enum import IntEnum
from typing import Final

from sluice.kafka.record_errors import (
    CorruptBatchError,
    DoubtError,
    FencedError,
    PositionLostError,
    RefusedError,
    ReplayError,
)


class ExitCode(IntEnum):
    """Exit code of a worker. The Kubernetes Job uses it to decide whether to start another worker."""

    DONE = 0
    """Every position of the shard is at its end."""
    UNEXPECTED = 1
    """A fault of the worker itself; worth another try."""
    BAD_PLAN = 2
    """Plan or credentials can't be read; another try would read the same."""
    FENCED = 10
    """Another worker took over this shard; nothing is wrong with the replay."""
    POSITION_LOST = 11
    """The committed position is gone; starting again would copy records twice."""
    RANGE_LOST = 12
    """Records of the range don't exist in the source any more."""
    REFUSED = 13
    """Kafka refuses what the replay needs (a record's size, a permission, a topic that is gone)."""
    GAVE_UP = 14
    """Nothing moved for too long, though Kafka answered. It is waited for: no try is used up."""
    UNREACHABLE = 17
    """Kafka could not be reached, or do its part, for too long. It is waited for: no try is used up."""
    INVALID = 16
    """A record isn't what the target's schema says, and the replay is to fail then."""
    STOPPED = 15
    """Asked to stop (SIGTERM); what was committed stands."""


class BadPlanError(ReplayError):
    """Plan or credentials can't be used."""


class AlteredPlanError(ReplayError):
    """The plan isn't the one that this worker is to carry out. The operator replaces it, so another try may do."""


class RangeLostError(ReplayError):
    """Part of the frozen range is gone from the source."""


class TooScatteredError(RefusedError):
    """A Redrive stops early, because it can't record the offsets of further dead letters."""


class GaveUpError(ReplayError):
    """The worker gives up because it made no progress for too long."""


class UnreachableError(GaveUpError):
    """The worker gives up because Kafka was unreachable for too long."""


class InvalidRecordError(ReplayError):
    """A record fails validation, evaluation or routing, and the replay is set to fail then."""


class ArchiveOutageError(DoubtError):
    """The bucket doesn't answer, or refuses."""


class DamagedError(DoubtError):
    """The target says that a batch is damaged."""


_EXIT_CODES: Final[dict[type, ExitCode]] = {
    ReplayError: ExitCode.UNEXPECTED,
    BadPlanError: ExitCode.BAD_PLAN,
    FencedError: ExitCode.FENCED,
    PositionLostError: ExitCode.POSITION_LOST,
    RangeLostError: ExitCode.RANGE_LOST,
    RefusedError: ExitCode.REFUSED,
    GaveUpError: ExitCode.GAVE_UP,
    UnreachableError: ExitCode.UNREACHABLE,
    InvalidRecordError: ExitCode.INVALID,
    CorruptBatchError: ExitCode.REFUSED,
}


def find_exit_code(error: ReplayError) -> ExitCode:
    """The exit code of a worker that ends with ``error``: that of its nearest class."""
    return next(_EXIT_CODES[kind] for kind in type(error).__mro__ if kind in _EXIT_CODES)
