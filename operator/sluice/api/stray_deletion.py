"""The request to delete stray folders, which is an annotation of a MessagingCluster, and its record in the status."""

import re
from collections.abc import Iterable
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final, NamedTuple

from pydantic import Field

from sluice.api.base import GROUP, Model
from sluice.api.node_restart import REMEMBERED_REQUESTS, hash_request

DELETE_STRAY_ANNOTATION: Final = f"{GROUP}/delete-stray"
"""A broker's id, the time of the request, and the names of the folders, separated by spaces."""
DELETE_STRAY_BY: Final = f"{GROUP}/delete-stray-by"
"""The user who set `DELETE_STRAY_ANNOTATION` to its value. Admission writes it."""
MOST_FOLDERS: Final = 100
REQUEST_LIFETIME: Final = timedelta(hours=1)
"""The time is part of the request, so that it also expires in Git, in a backup, and while no operator runs."""

_BROKER: Final = re.compile(r"0|[1-9][0-9]{0,8}")
_TIME: Final = re.compile(r"2[0-9]{3}-[0-9]{2}-[0-9]{2}T[0-9:.]{8,15}(Z|[+-][0-9]{2}:[0-9]{2})")
_FOLDER: Final = re.compile(r"[A-Za-z0-9._-]{1,213}-[0-9]{1,10}\.[0-9a-f]{32}-stray")


class StrayDeletionRequest(NamedTuple):
    """The content of `DELETE_STRAY_ANNOTATION`."""

    broker: int
    at: datetime
    folders: tuple[str, ...]


def format_stray_deletion(broker: int, at: datetime, folders: Iterable[str]) -> str:
    """The value of `DELETE_STRAY_ANNOTATION`. The milliseconds make a repeated request a new one."""
    return " ".join([str(broker), at.isoformat(timespec="milliseconds"), *folders])


def parse_stray_deletion(value: str) -> StrayDeletionRequest:
    """The broker, the time and the folders in a value of `DELETE_STRAY_ANNOTATION`.

    Raises:
        ValueError: the value is malformed. The message is for the user.
    """
    words = value.split()
    malformed = ValueError(
        f"the annotation {DELETE_STRAY_ANNOTATION} must contain a broker's id, the current time and the names of stray "
        'folders, such as "101 2027-03-01T09:30:00Z orders-0.<32 hexadecimal digits>-stray"'
    )
    if len(words) < 3 or not _BROKER.fullmatch(words[0]) or not _TIME.fullmatch(words[1]):
        raise malformed
    try:
        at = datetime.fromisoformat(words[1])
    except ValueError:
        raise malformed from None
    check_folder_names(words[2:])
    return StrayDeletionRequest(int(words[0]), at, tuple(dict.fromkeys(words[2:])))


def check_folder_names(names: list[str]) -> None:
    """Raise ValueError, with a message for the user, unless one request can delete these folders."""
    if len(names) > MOST_FOLDERS:
        raise ValueError(f"one request can delete at most {MOST_FOLDERS} stray folders, so split the list")
    for name in names:
        if not _FOLDER.fullmatch(name):
            raise ValueError(
                f"{name[:255]!r} isn't the name of a stray folder. Specify the complete name, which ends with -stray, "
                "without a path"
            )


class StrayDeletionState(StrEnum):
    """State of a request to delete stray folders."""

    WAITING = "Waiting"
    DELETING = "Deleting"
    DELETED = "Deleted"
    REFUSED = "Refused"
    STOPPED = "Stopped"


class StrayDeletion(Model):
    """The latest request to delete stray folders."""

    request: str = Field(description=f"The value of the annotation `{DELETE_STRAY_ANNOTATION}`.")
    by: str | None = Field(default=None, description="The user who requested the deletion.")
    state: StrayDeletionState = Field(
        description="`Waiting`: nothing has been deleted yet. `Deleting`: the audit log contains the request, and the "
        "deletion has started. `Deleted`: all of the folders are gone. `Refused`: the request has ended, and nothing "
        "was deleted. `Stopped`: the request has ended during the deletion, and some folders may remain."
    )
    message: str | None = Field(
        default=None, description="What the deletion is waiting for, or why it was refused or stopped."
    )
    handled: list[str] = Field(
        default_factory=list,
        description=f"Hashes of the last {REMEMBERED_REQUESTS} values of the annotation. If one of these values is "
        "set again, for example by a GitOps tool, nothing is deleted.",
    )

    @property
    def is_open(self) -> bool:
        """Whether the deletion has yet to start, or to finish."""
        return self.state in (StrayDeletionState.WAITING, StrayDeletionState.DELETING)

    def has_handled(self, value: str) -> bool:
        """Whether a value of the annotation is this request, or a recent one."""
        return hash_request(value) in self.handled
