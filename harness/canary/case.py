"""The definition of a case, and the settings that several cases use."""

import secrets
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from harness.canary.trial import Trial
from harness.scenarios.kubectl import Body

GROUPS_TOPIC: Final = "__consumer_offsets"
TRANSACTIONS_TOPIC: Final = "__transaction_state"


@dataclass(frozen=True)
class Case:
    """A change or a fault, with the clients that meet it.

    Attributes:
        play: starts the clients, makes the change, and raises SluiceFailedError unless Sluice reacts correctly.
        minutes: the approximate duration, so that the longest cases can start first.
        listeners: further listeners that the cluster needs.
        own_cluster: whether the case leaves a cluster that no other case can use.
    """

    name: str
    description: str
    play: Callable[[Trial], None]
    minutes: float = 4
    listeners: tuple[str, ...] = ()
    own_cluster: bool = False


def make_harmless_change() -> Body:
    """A static setting that restarts all brokers and affects no client. Its value is new each time."""
    return {"config": {"queued.max.requests": str(501 + secrets.randbelow(10**6))}}


def set_sick_leader_policy(trial: Trial, *, restart: bool) -> None:
    """Allow Sluice to stop a sick leader without being asked, or restore the default."""
    policy = "Restart" if restart else None
    trial.cluster.patch({"failover": {"sickLeader": policy}})
    if restart and trial.cluster.body()["spec"].get("failover", {}).get("sickLeader") != policy:
        raise RuntimeError("the installed CRD has no field spec.failover.sickLeader")
