"""Replica placement: when Sluice moves replicas between brokers, and how fast."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model

REBALANCE_ANNOTATION: Final = f"{GROUP}/rebalance"
"""A new token in it (``now``, say) has replicas evened out over all brokers, once. Removing it stops that."""


class NewBrokers(StrEnum):
    """Policy for brokers that are added to a cluster that has topics."""

    FILL = "Fill"
    LEAVE = "Leave"


class Rebalance(Model):
    """Replicas that Sluice moves from broker to broker."""

    new_brokers: NewBrokers = Field(
        default=NewBrokers.FILL,
        description="`Fill`: new brokers get their share of the existing replicas, with as few moves as possible; nothing is moved between the other brokers. `Leave`: new brokers get only replicas that are created later.",
    )
    bytes_per_second: int = Field(
        default=50 * 1024 * 1024,
        ge=1024,
        le=1024**4,
        description="Highest number of bytes that each broker sends, and receives, in a second for replicas that are moved or added. It can be changed during a move. It has to exceed what producers write to the partitions that are moving, or the move never ends.",
    )
    disk_limit_percent: int | None = Field(
        default=None,
        ge=50,
        le=99,
        description="Highest percentage of a broker's disk that may be used after replicas were moved or added there; 85 unless set. Moves that would exceed it wait, and the condition says how much room is missing.",
    )


class Transfer(StrEnum):
    """Kind of transfer that a broker's replicas are in."""

    FILLING = "Filling"
    DRAINING = "Draining"
    REPLACED = "Replaced"
    BALANCING = "Balancing"
