"""A broker's counters of what goes wrong for its clients: failed logins, lost connections and error responses.

No single counter shows every bad change. A request that is too large, for example, closes the connection without an
error code. The counters run from the start of the broker's process, so only the difference of two readings matters.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final, NamedTuple

_CLIENT_REQUESTS: Final = frozenset(
    {
        "Produce",
        "Fetch",
        "ListOffsets",
        "Metadata",
        "FindCoordinator",
        "OffsetCommit",
        "OffsetFetch",
        "JoinGroup",
        "SyncGroup",
        "Heartbeat",
        "ConsumerGroupHeartbeat",
        "StreamsGroupHeartbeat",
        "ShareGroupHeartbeat",
        "ShareFetch",
        "ShareAcknowledge",
        "InitProducerId",
        "AddPartitionsToTxn",
        "AddOffsetsToTxn",
        "TxnOffsetCommit",
        "EndTxn",
    }
)
"""The requests that producers and consumers need. Kafka doesn't count errors by listener, so the errors of other
requests could be those of the operator or of other nodes. `ApiVersions` fails whenever a newer client connects."""

_HEALTHY_ERRORS: Final = frozenset(
    {
        "NONE",
        # Leaders move, and brokers learn of that at different times.
        "NOT_LEADER_OR_FOLLOWER",
        "LEADER_NOT_AVAILABLE",
        "REPLICA_NOT_AVAILABLE",
        "OFFSET_NOT_AVAILABLE",
        "FENCED_LEADER_EPOCH",
        "UNKNOWN_LEADER_EPOCH",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "UNKNOWN_TOPIC_ID",
        "LISTENER_NOT_FOUND",
        # A broker that restarts forgets its sessions.
        "FETCH_SESSION_ID_NOT_FOUND",
        "FETCH_SESSION_TOPIC_ID_ERROR",
        "INVALID_FETCH_SESSION_EPOCH",
        "SHARE_SESSION_NOT_FOUND",
        "INVALID_SHARE_SESSION_EPOCH",
        # Coordinators move, and their groups rebalance.
        "NOT_COORDINATOR",
        "COORDINATOR_NOT_AVAILABLE",
        "COORDINATOR_LOAD_IN_PROGRESS",
        "CONCURRENT_TRANSACTIONS",
        "MEMBER_ID_REQUIRED",
        "UNKNOWN_MEMBER_ID",
        "REBALANCE_IN_PROGRESS",
        "ILLEGAL_GENERATION",
        "FENCED_MEMBER_EPOCH",
        "STALE_MEMBER_EPOCH",
        # A consumer asks for its offsets while a transaction that commits them is open, and then asks again.
        "UNSTABLE_OFFSET_COMMIT",
    }
)
"""The error codes that healthy restarts, elections and transactions produce."""

_ERRORS_OF_A_CHANGE: Final = frozenset(
    {
        "MESSAGE_TOO_LARGE",
        "INVALID_RECORD",
        "INVALID_TIMESTAMP",
        "INVALID_SESSION_TIMEOUT",
        "INVALID_TRANSACTION_TIMEOUT",
        "UNSUPPORTED_VERSION",
    }
)
"""The error codes with which a broker rejects what its settings or its version don't allow."""


class FailureKind(StrEnum):
    """The ways in which a broker turns a client away."""

    LOGIN = "failedLogins"
    CLOSED = "closedConnections"
    REJECTED = "rejectedConnections"
    ERROR = "errors"


class ClientFailure(NamedTuple):
    """One counter of a broker. ``place`` is the listener, or the request if the failure is an ``error`` code."""

    kind: FailureKind
    place: str
    error: str = ""

    @property
    def key(self) -> str:
        """The counter's name in the upgrade's status."""
        return "/".join(filter(None, self))

    @property
    def is_caused_by_broker(self) -> bool:
        """Whether only a change of the broker explains that it begins to return this error, and other brokers don't."""
        return self.error in _ERRORS_OF_A_CHANGE


@dataclass(frozen=True)
class ClientCounters:
    """A broker's counters at one moment, for its client listeners only.

    Attributes:
        failures: the number of failures since the start of the process. An error appears with its first occurrence.
        created: the number of connections since the start of the process, by listener.
        accept_rates: the connections a second that each listener has accepted in the last ten seconds or so.
    """

    failures: Mapping[ClientFailure, float] = field(default_factory=dict)
    created: Mapping[str, float] = field(default_factory=dict)
    accept_rates: Mapping[str, float] = field(default_factory=dict)


def is_client_error(request: str, error: str) -> bool:
    """Whether this response can mean that a broker refuses a producer or a consumer."""
    return request in _CLIENT_REQUESTS and error not in _HEALTHY_ERRORS


def count_failures(earlier: ClientCounters, later: ClientCounters, seconds: float) -> Counter[ClientFailure]:
    """The failures between two readings of one process, which are ``seconds`` apart."""
    counts = Counter(
        {failure: round(total - earlier.failures.get(failure, 0)) for failure, total in later.failures.items()}
    )
    # Kafka has no counter for connections beyond `max.connections.per.ip`: it accepts them, and never creates them. The
    # rate covers a slightly different time than the counter, so only a large difference counts. The estimate can be
    # negative, which makes up for a burst of connections that is still in the rate at the next reading.
    for listener, rate in later.accept_rates.items():
        created = later.created.get(listener, 0) - earlier.created.get(listener, 0)
        counts[ClientFailure(FailureKind.REJECTED, listener)] = int(rate * seconds - 2 * created)
    return counts
