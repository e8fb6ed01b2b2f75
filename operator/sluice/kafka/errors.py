"""Kafka's errors in two kinds: transient errors, which are retried, and refusals, which need a person."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from kafka import errors as client_errors

from sluice.api.reasons import Reason

_UNKNOWN: Final = "UNKNOWN_SERVER_ERROR"


class KafkaError(Exception):
    """Failure of a request to Kafka, or of the connection. ``code`` is Kafka's name of the error."""

    def __init__(self, message: str, *, code: str | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.cluster: str | None = None
        """The cluster that the error is about, if the message names it."""
        self.request: str | None = None
        """The start of the message, which names the request, if Kafka has answered it with ``code``."""
        self.kafka_words = ""
        """The end of that message, which quotes Kafka."""
        self.is_logged = False
        """Whether the log already reports the outage that caused this error."""

    @property
    def may_last(self) -> bool:
        """Whether retrying may never help: a refusal, or an error of which Kafka doesn't say what it is."""
        return isinstance(self, KafkaRefusedError) or self.code == _UNKNOWN


class KafkaUnreachableError(KafkaError):
    """A transient error: no broker answers, or the answer is retriable. Retried with backoff."""


class BrokerStartingError(KafkaUnreachableError):
    """A connection has failed because its broker is starting. The message leaves out the network's error."""


class KafkaRefusedError(KafkaError):
    """A refusal that retrying can't cure. ``reason`` and ``message`` go into the resource's condition."""

    def __init__(self, reason: Reason, message: str, *, code: str | None = None) -> None:
        super().__init__(message, code=code)
        self.reason = reason


@contextmanager
def name_cluster_in_errors(cluster: str | None) -> Iterator[None]:
    """Prefix errors with the cluster's name, unless they have one already or ``cluster`` is None."""
    try:
        yield
    except KafkaError as error:
        if cluster is None or error.cluster is not None:
            raise
        message = f"{cluster}: {error.message}"
        wrapped: KafkaError = KafkaUnreachableError(message, code=error.code)
        if isinstance(error, KafkaRefusedError):
            wrapped = KafkaRefusedError(error.reason, message, code=error.code)
        wrapped.cluster = cluster
        wrapped.request = error.request and f"{cluster}: {error.request}"
        wrapped.kafka_words = error.kafka_words
        wrapped.is_logged = error.is_logged
        raise wrapped from error


@dataclass
class ResultsByKey[K, V]:
    """Outcome of a request about many topics, partitions or groups: a result or an error for each key."""

    found: dict[K, V] = field(default_factory=dict)
    errors: dict[K, KafkaError] = field(default_factory=dict)

    def all(self) -> dict[K, V]:
        """All results, for callers that need every answer. Raises the first error, if any."""
        for error in self.errors.values():
            raise error
        return self.found

    def add(self, others: ResultsByKey[K, V]) -> None:
        """Merge the results and errors of ``others`` into these."""
        self.found |= others.found
        self.errors |= others.errors


ADVICE: Final[dict[str, str]] = {
    "INVALID_TOPIC": "Kafka doesn't accept this topic name; choose a different one",
    "TOPIC_AUTHORIZATION_FAILED": "Sluice's own user isn't authorized for this topic; grant it the required ACLs",
    "GROUP_AUTHORIZATION_FAILED": "Sluice's own user isn't authorized for this group; grant it the required ACLs",
    "CLUSTER_AUTHORIZATION_FAILED": "Sluice's own user isn't authorized for this operation on the cluster; grant it"
    " the required ACLs",
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": "Sluice's own user isn't authorized for this transactional id; grant it"
    " the Describe and Write ACLs",
    "INVALID_PARTITIONS": "Kafka doesn't accept this number of partitions",
    "INVALID_REPLICATION_FACTOR": "Kafka doesn't accept this number of replicas; lower it or add brokers",
    "INVALID_REPLICATION_ASSIGNMENT": "Kafka doesn't accept this replica assignment",
    "INVALID_CONFIG": "Kafka doesn't accept a configuration value; correct it",
    "INVALID_REQUEST": "Kafka doesn't accept this request",
    "POLICY_VIOLATION": "a policy of the Kafka cluster forbids this request; contact the cluster's administrators",
    "SECURITY_DISABLED": "the cluster has no authorizer, so ACLs can't be set; remove them from the User or configure"
    " an authorizer",
    "UNSUPPORTED_SASL_MECHANISM": "the cluster doesn't support this SASL mechanism",
    "ILLEGAL_SASL_STATE": "the authentication method doesn't match the listener",
    "TOPIC_DELETION_DISABLED": "the brokers have delete.topic.enable=false; change that or use deletionPolicy: Retain",
    "UNSUPPORTED_VERSION": "this version of Kafka doesn't support the request",
    "UNACCEPTABLE_CREDENTIAL": "Kafka doesn't accept the credential",
    "INVALID_GROUP_ID": "Kafka doesn't accept this group id; choose a different one",
    "NON_EMPTY_GROUP": "the group has active members; stop them first",
    "UNKNOWN_MEMBER_ID": "the group has active members; stop them first",
    "GROUP_SUBSCRIBED_TO_TOPIC": "the group has active members on this topic; stop them first",
    "INVALID_PRINCIPAL_TYPE": "Kafka doesn't accept this kind of principal",
    "DELEGATION_TOKEN_AUTHORIZATION_FAILED": "Sluice's own user isn't authorized for this request",
    "UNKNOWN_CONTROLLER_ID": "this controller isn't registered in Kafka",
    "INVALID_UPDATE_VERSION": "not every node supports this feature level",
    "FEATURE_UPDATE_FAILED": "Kafka rejected this feature level",
    "RESOURCE_NOT_FOUND": "it doesn't exist in Kafka",
    "INVALID_COMMIT_OFFSET_SIZE": "Kafka can't commit this many offsets in one request; move fewer offsets at a time",
    "GROUP_ID_NOT_FOUND": "the group doesn't exist",
}
"""Errors that trying again can't cure, by Kafka's name, each with what is wrong and what to do.

Every other code counts as transient: a leader is moving, a coordinator is loading, a topic was just created.
"""
TOPIC_OR_GROUP_DENIED: Final = ("TOPIC_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED")
NOT_ACCEPTED: Final = "SASL_AUTHENTICATION_FAILED"
"""Counts as transient: the credentials may be right, and not have reached the broker yet."""
NOT_ACCEPTED_ADVICE: Final = (
    "the credentials are not accepted; correct them in the Secret, or correct the user in Kafka"
)

NOT_OFFERED: Final = "UNSUPPORTED_VERSION"
"""The code of a request that this Kafka doesn't have, or only in another version."""
NO_ACLS: Final = frozenset({"SECURITY_DISABLED", NOT_OFFERED})
"""Answers to a request about ACLs which say that this Kafka has none that Sluice could manage."""
SETTING_REFUSED: Final = frozenset({"INVALID_CONFIG", "POLICY_VIOLATION"})
"""Refusals of a topic, or of a change of it, that may be about one setting of several."""

NONE: Final = 0
_NEEDS: Final = re.compile(r"Request .* needs ([A-Z_]+) permission", re.DOTALL)
"""A refusal by controllers, which describe the whole request in the way that Java prints it."""
_NOT_AUTHORIZED: Final = re.compile(r"Request .* is not authorized\.?", re.DOTALL)
"""The refusal by older brokers, which doesn't name the permission. Its text differs with each connection."""


def code_name(code: int) -> str:
    """Kafka's name of an error code (``INVALID_CONFIG``), or the number if it is newer than the client library."""
    if code == -1:
        return _UNKNOWN
    name: str | None = client_errors.for_code(code).message if code in client_errors.kafka_errors else None
    return name or f"error {code}"


def error_from_code(code: int, what: str, detail: str | None = None) -> KafkaError:
    """The error for a response's ``code``; ``what`` names the thing ("topic orders"), ``detail`` is Kafka's text."""
    name = code_name(code)
    detail = _NOT_AUTHORIZED.sub("", _NEEDS.sub(r"the request needs \1 permission", detail or ""))
    suffix = (f" Kafka's message: {detail.rstrip('.')}.") if detail else ""
    error: KafkaError
    if name in ADVICE:
        error = KafkaRefusedError(Reason.KAFKA_REFUSED, f"{what}: {ADVICE[name]} ({name}).{suffix}", code=name)
    elif name == NOT_ACCEPTED:
        error = KafkaUnreachableError(f"{what}: {NOT_ACCEPTED_ADVICE} ({name}).{suffix}", code=name)
    else:
        error = KafkaUnreachableError(f"{what}: Kafka returned {name}.{suffix}", code=name)
    error.request = what
    error.kafka_words = suffix
    return error


def error_of(code: int, what: str, detail: str | None = None) -> KafkaError | None:
    """The error for a response's ``code``; None if the code means success."""
    return None if code == NONE else error_from_code(code, what, detail)


def check_error_code(code: int, what: str, detail: str | None = None) -> None:
    """Raise the error for a response's ``code``, unless the code means success."""
    if code != NONE:
        raise error_from_code(code, what, detail)


class ThrottledError(client_errors.KafkaError):  # type: ignore[misc] # the library ships no types
    """A quota is used up, so brokers take no request from us for a while. This one wasn't sent."""


def classify_error(error: BaseException, what: str) -> KafkaError:
    """Convert an exception of the client library or the network to a transient error or a refusal."""
    if isinstance(error, KafkaError):
        return error
    if isinstance(error, client_errors.IncompatibleBrokerVersion):
        return KafkaRefusedError(
            Reason.KAFKA_REFUSED,
            f"{what}: this version of Kafka doesn't support the request ({error}).",
            code=NOT_OFFERED,
        )
    if isinstance(error, client_errors.BrokerResponseError) and error.errno is not None:
        return error_from_code(error.errno, what, ", ".join(map(str, error.args)) or None)
    if isinstance(error, ThrottledError):
        return KafkaUnreachableError(
            f"{what}: Sluice's Kafka user is throttled by a quota, so the brokers temporarily don't accept its"
            " requests; increase the quota",
            code="THROTTLING_QUOTA_EXCEEDED",
        )
    if isinstance(error, client_errors.NodeNotReadyError):
        return KafkaUnreachableError(f"{what}: no broker can be reached at the moment")
    return KafkaUnreachableError(f"{what}: {error or type(error).__name__}")
