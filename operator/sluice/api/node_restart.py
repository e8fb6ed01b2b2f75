"""The request to restart one Kafka node, which is an annotation of a MessagingCluster, and its record in the status."""

import hashlib
import re
from enum import StrEnum
from typing import Final, NamedTuple

from pydantic import Field

from sluice.api.base import GROUP, Model

RESTART_ANNOTATION: Final = f"{GROUP}/restart"
"""A node's id, a word that makes the value unique, and a reason: ``101 ticket-4711 it leaks file handles``."""
RESTART_BY: Final = f"{GROUP}/restart-by"
"""The user who set `RESTART_ANNOTATION` to its value. Admission writes it."""
LONGEST_REQUEST: Final = 1024
REMEMBERED_REQUESTS: Final = 100

_REQUEST: Final = re.compile(r"\s*(0|[1-9][0-9]{0,8})(?:\s+\S+(?:\s+(.*?))?)?\s*", re.DOTALL)


class RestartRequest(NamedTuple):
    """The content of `RESTART_ANNOTATION`. ``reason`` is empty if none was given."""

    node: int
    reason: str


def parse_restart(value: str) -> RestartRequest:
    """The node and the reason in a value of `RESTART_ANNOTATION`.

    Raises:
        ValueError: the value doesn't start with a node id, or is too long. The message is for the user.
    """
    if len(value) > LONGEST_REQUEST:
        raise ValueError(f"the annotation {RESTART_ANNOTATION} can't be longer than {LONGEST_REQUEST:,} characters")
    if (found := _REQUEST.fullmatch(value)) is None:
        raise ValueError(
            f"the annotation {RESTART_ANNOTATION} must contain the id of one node, a space, and a word that you "
            'haven\'t used before, such as "101 ticket-4711"'
        )
    return RestartRequest(int(found[1]), " ".join((found[2] or "").split()))


def hash_request(value: str) -> str:
    """The short form in which the status remembers a value of `RESTART_ANNOTATION`."""
    return hashlib.sha256(value.encode()).hexdigest()[:12]


class NodeRestartState(StrEnum):
    """State of a requested restart."""

    WAITING = "Waiting"
    RESTARTING = "Restarting"
    RESTARTED = "Restarted"
    WITHDRAWN = "Withdrawn"
    IGNORED = "Ignored"


class RequestedRestart(Model):
    """The latest request to restart one node."""

    request: str = Field(description=f"The value of the annotation `{RESTART_ANNOTATION}`.")
    node: int | None = Field(default=None, description="Id of the node. Not set if the value is malformed.")
    by: str | None = Field(default=None, description="The user who requested the restart.")
    requested_at: str = Field(description="When Sluice first saw the request.")
    state: NodeRestartState = Field(
        description="`Waiting`: the node can't be restarted yet. `Restarting`: its pod has been deleted. `Restarted`: "
        "the node is ready again, and has caught up. `Withdrawn`: the annotation was removed before the restart. "
        "`Ignored`: the request can't be carried out."
    )
    message: str | None = Field(
        default=None, description="What the restart is waiting for, or why the request is ignored."
    )
    warnings: list[str] = Field(
        default_factory=list, description="Effects of the restart on clients, which waiting couldn't have avoided."
    )
    pod_uid: str | None = Field(
        default=None,
        description="UID of the pod that the node had at the time of the request. Sluice deletes only this pod, so "
        "that the node is restarted only once.",
    )
    handled: list[str] = Field(
        default_factory=list,
        description=f"Hashes of the last {REMEMBERED_REQUESTS} values of the annotation. If one of these values is "
        "set again, for example by a GitOps tool, no node is restarted.",
    )

    @property
    def is_open(self) -> bool:
        """Whether the restart has yet to start, or to finish."""
        return self.state in (NodeRestartState.WAITING, NodeRestartState.RESTARTING)

    def has_handled(self, value: str) -> bool:
        """Whether a value of the annotation is this request, or a recent one."""
        return hash_request(value) in self.handled
