"""Replica placement: when Sluice moves replicas between brokers, and how fast."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model

REBALANCE_ANNOTATION: Final = f"{GROUP}/rebalance"
"""A new token in it (``now``, say) has replicas evened out over all brokers, once. Removing it stops that.

Options may follow the token: see `sluice.api.rebalance_request`.
"""


class NewBrokers(StrEnum):
    """Policy for brokers that are added to a cluster that has topics."""

    FILL = "Fill"
    LEAVE = "Leave"


class Rebalance(Model):
    """Replicas that Sluice moves from broker to broker."""

    new_brokers: NewBrokers = Field(
        default=NewBrokers.FILL,
        description="`Fill`: new brokers receive their share of the existing replicas, with as few moves as possible, "
        "and nothing moves between the other brokers. `Leave`: new brokers receive only replicas that are "
        "created later.",
    )
    bytes_per_second: int = Field(
        default=50 * 1024 * 1024,
        ge=1024,
        le=1024**4,
        description="Maximum rate at which each broker copies replicas that are moved or added, in bytes per second in "
        "each direction. You can change it during a move. Kafka also counts the new records that a leader "
        "sends to each follower of a moving partition. A partition's move therefore finishes only if this rate exceeds "
        "the partition's write rate multiplied by its replication factor.",
    )
    disk_limit_percent: int | None = Field(
        default=None,
        ge=50,
        le=99,
        description="Maximum percentage of a broker's disk that may be used after replicas are moved or added to it. "
        "Defaults to 85. Moves that would exceed the limit wait, and the `Ready` condition reports how "
        "much space is missing.",
    )


class Transfer(StrEnum):
    """Kind of transfer that a broker's replicas are in."""

    FILLING = "Filling"
    DRAINING = "Draining"
    REPLACED = "Replaced"
    BALANCING = "Balancing"
