"""Errors of `sluice.kafka.wire` and `sluice.kafka.records`."""

from sluice.kafka.errors import code_name


class ReplayError(Exception):
    """Reading or writing records can't go on. The text is a sentence for people.

    ``advice`` says how to continue with a ReplayJob. Restores, standbys and searches show only the ``cause``.
    """

    def __init__(self, cause: str = "", *, advice: str = "") -> None:
        super().__init__(f"{cause}. {advice}" if advice else cause)
        self.cause = cause
        self.advice = advice


class FencedError(ReplayError):
    """This worker must stop: a newer worker of the same shard has started."""


class PositionLostError(ReplayError):
    """There is no committed position where there must be one."""


class RefusedError(ReplayError):
    """A permanent refusal by Kafka: retrying can't cure it."""


class RejectedBatchError(RefusedError):
    """The target rejects a batch. ``rejection`` is the cause without Kafka's words and without a solution."""

    def __init__(self, rejection: str, details: str, *, advice: str) -> None:
        super().__init__(f"{rejection}. {details}", advice=advice)
        self.rejection = rejection


class DeniedError(RefusedError):
    """A refusal that may be brief, since new ACLs and topics reach each broker at a different time."""


class MissingPermissionError(DeniedError):
    """A right is missing. ``what`` names the request, and ``error_code`` is Kafka's."""

    def __init__(self, what: str, error_code: int) -> None:
        super().__init__(f"{what}: a required ACL is missing ({code_name(error_code)})")
        self.what = what
        self.error_code = error_code


class DoubtError(Exception):
    """The outcome of the open transaction is unknown, or the transaction can't be completed.

    The session is cancelled: a new InitProducerId aborts the transaction, the committed position is read again,
    and copying goes on from there.
    """


class MetadataTooLargeError(DoubtError):
    """Kafka has rejected the metadata of an offset, because it exceeds ``offset.metadata.max.bytes``."""


class CorruptBatchError(ReplayError):
    """The fetched bytes aren't a valid record batch."""


class OversizeError(CorruptBatchError):
    """A decompressed batch exceeds the memory limit."""
