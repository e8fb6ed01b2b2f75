"""The definition of a case, and the settings that several cases use."""

import secrets
import socket
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from confluent_kafka.admin import AdminClient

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


def read_harmless_setting(trial: Trial) -> Body:
    """The change that undoes the next `make_harmless_change`."""
    return {"config": {"queued.max.requests": trial.cluster.body()["spec"]["config"].get("queued.max.requests")}}


def start_health_checks(trial: Trial, per_second: float = 1) -> None:
    """Open and close TCP connections to each broker, as a load balancer does."""
    brokers = AdminClient(trial.cluster.client()).list_topics(timeout=30).brokers.values()
    stopped = threading.Event()
    trial.findings.facts["health_checks"] = 0

    def check() -> None:
        while not stopped.wait(1 / per_second):
            for broker in brokers:
                with socket.socket() as connection:
                    connection.settimeout(1)
                    trial.findings.facts["health_checks"] += connection.connect_ex((broker.host, broker.port)) == 0

    thread = threading.Thread(target=check, daemon=True)
    thread.start()
    trial.cleanup.callback(thread.join)
    trial.cleanup.callback(stopped.set)
    trial.arrange(lambda: trial.findings.facts["health_checks"], "a health check succeeds")


def set_sick_leader_policy(trial: Trial, *, restart: bool) -> None:
    """Allow Sluice to stop a sick leader without being asked, or restore the default."""
    policy = "Restart" if restart else None
    trial.cluster.patch({"failover": {"sickLeader": policy}})
    if restart and trial.cluster.body()["spec"].get("failover", {}).get("sickLeader") != policy:
        raise RuntimeError("the installed CRD has no field spec.failover.sickLeader")
