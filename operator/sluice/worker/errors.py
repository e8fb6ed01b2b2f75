"""Outcomes of a replay, and the errors that are retried."""

from __future__ import annotations

from enum import IntEnum

from sluice.kafka.errors import code_name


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
    """Kafka refuses what the replay needs (a record's size, a right, a topic that is gone)."""
    GAVE_UP = 14
    """Nothing moved for too long, though Kafka answered. It is waited for: no try is used up."""
    UNREACHABLE = 17
    """Kafka could not be reached, or do its part, for too long. It is waited for: no try is used up."""
    INVALID = 16
    """A record isn't what the target's schema says, and the replay is to fail then."""
    STOPPED = 15
    """Asked to stop (SIGTERM); what was committed stands."""


class ReplayError(Exception):
    """A replay's worker can't go on. ``code`` is the exit code, the text a sentence for people."""

    code = ExitCode.UNEXPECTED


class BadPlanError(ReplayError):
    """Plan or credentials can't be used."""

    code = ExitCode.BAD_PLAN


class AlteredPlanError(ReplayError):
    """The plan isn't the one that this worker is to carry out. The operator replaces it, so another try may do."""


class FencedError(ReplayError):
    """Another worker of the same shard started after this one."""

    code = ExitCode.FENCED


class PositionLostError(ReplayError):
    """There is no committed position where there must be one."""

    code = ExitCode.POSITION_LOST


class RangeLostError(ReplayError):
    """Part of the frozen range is gone from the source."""

    code = ExitCode.RANGE_LOST


class RefusedError(ReplayError):
    """Kafka says no, and would again."""

    code = ExitCode.REFUSED


class DeniedError(RefusedError):
    """Kafka says no, but perhaps only for a moment: rights and topics made just now reach each broker by themselves."""


class MissingRightError(DeniedError):
    """A right is missing. ``what`` names the request, and ``error_code`` is Kafka's."""

    def __init__(self, what: str, error_code: int) -> None:
        super().__init__(f"{what}: a right is missing ({code_name(error_code)})")
        self.what = what
        self.error_code = error_code


class GaveUpError(ReplayError):
    """No progress for too long."""

    code = ExitCode.GAVE_UP


class UnreachableError(GaveUpError):
    """Kafka is away for too long."""

    code = ExitCode.UNREACHABLE


class InvalidRecordError(ReplayError):
    """A record's value isn't what it has to be."""

    code = ExitCode.INVALID


class DoubtError(Exception):
    """The outcome of the open transaction is unknown, or the transaction can't be completed.

    The session is cancelled: a new InitProducerId aborts the transaction, the committed position is read again,
    and copying goes on from there.
    """


class DamagedError(DoubtError):
    """The target says that a batch is damaged."""


class CorruptBatchError(ReplayError):
    """Bytes of the source are no valid record batch."""

    code = ExitCode.REFUSED


class OversizeError(CorruptBatchError):
    """Without its compression a batch is larger than there is room for."""
