"""Requests for single Kafka nodes, which are annotations of a MessagingCluster, and their progress in its status."""

import re
from collections.abc import Iterable
from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model

DRAIN_ANNOTATION: Final = f"{GROUP}/drain"
"""Ids of brokers, such as ``101,102``, that keep running without replicas for as long as they are listed."""

_NODE_ID: Final = re.compile(r"0|[1-9][0-9]{0,8}")


def parse_drain(value: str | None) -> frozenset[int]:
    """The broker ids in a value of `DRAIN_ANNOTATION`; none if it is missing or empty.

    Raises:
        ValueError: the value isn't a list of ids. The message is for the user.
    """
    words = [word.strip() for word in value.split(",")] if value and value.strip() else []
    if not all(_NODE_ID.fullmatch(word) for word in words):
        raise ValueError(
            f"the annotation {DRAIN_ANNOTATION} must be a list of broker ids that are separated by commas, such as "
            '"101,102"'
        )
    return frozenset(map(int, words))


def format_drain(brokers: Iterable[int]) -> str | None:
    """The value of `DRAIN_ANNOTATION` for these brokers; None, which removes the annotation, if there are none."""
    return ",".join(map(str, sorted(set(brokers)))) or None


class DrainState(StrEnum):
    """State of a broker's drain."""

    MOVING = "Moving"
    WAITING = "Waiting"
    REFUSED = "Refused"
    DRAINED = "Drained"
    IGNORED = "Ignored"


class DrainCause(StrEnum):
    """A cause of a drain's state on which later steps depend."""

    LAST_OF_RACK = "LastOfRack"
    UNCHECKED = "Unchecked"


class NodeDrain(Model):
    """Progress of moving all replicas off a broker."""

    state: DrainState = Field(
        description="`Moving`: the replicas are being moved to other brokers. `Waiting`: no replica can be moved at "
        "the moment. `Refused`: the other brokers can't store the replicas, so none are moved. `Drained`: the broker "
        "has no replicas. `Ignored`: the annotation listed the id before this broker was added, so the broker isn't "
        "drained."
    )
    message: str | None = Field(
        default=None, description="Why the state is `Waiting`, `Refused` or `Ignored`, and what you can do."
    )
    cause: DrainCause | None = Field(
        default=None,
        description="`LastOfRack`: the drain is refused only because no other broker would remain in the rack. "
        "`Unchecked`: the drain is waiting until Sluice can read the broker's replicas. Not set for other causes.",
    )
    replicas: int | None = Field(
        default=None,
        description="Number of replicas that the broker still stores. Sluice updates the number when it has changed "
        "by at least 5%. Not set until the drain has started, so a drain that was refused from the start "
        "has no number.",
    )
    cordoned: bool = Field(
        default=False,
        description="Whether Sluice has cordoned the broker, so that Kafka places no new partitions on it.",
    )
    why_not_cordoned: str | None = Field(default=None, description="Why Sluice doesn't cordon the broker.")
