"""Decide whether to fence a broker whose container has died, and with which epochs.

If a broker is killed, the controllers only notice when its session times out, after nine seconds by default. Until then
it remains the leader of its partitions, and producers can't write to them. Sluice shortens that outage by sending the
controllers a heartbeat in the dead broker's name that asks for it to be *fenced*, which makes them elect other leaders
immediately. If the node also led the controller quorum, Sluice first resigns in its name.

There are two cases (``broker_image/README.md`` has the details):

- If only Kafka's process dies, the supervisor in the same container sends the requests.
- If the whole container is killed, for example for exceeding its memory limit, the operator sends them. This module
  decides that, `engine.cluster.failover.broker_fencing` acts, and `kafka.broker_fencing` has the requests.

The danger is to fence a broker that has already restarted. Each registration of a broker has a new *epoch*, and the
controllers reject a heartbeat with an old one. So the operator must use the epoch of the process that died, and must
never look up the current one. For that purpose, the supervisor keeps the epochs in the container's termination log::

    {"brokerEpoch":42,"quorumEpoch":7}

The kubelet copies that text into the pod's status however the container ends. A supervisor that has handled the exit
itself replaces the text with a sentence, so that the operator does nothing.

Fencing only saves time. If it fails, the session times out as it would without Sluice.
"""

import json
from collections.abc import Container, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.body import labels_of
from sluice.manifests import labels
from sluice.plan.cluster.nodes.kafka_container_status import kafka_status
from sluice.plan.cluster.nodes.termination_message import last_termination

_TOO_LATE: Final = timedelta(minutes=5)
"""After this time, Kafka has certainly noticed the death. It is far longer than a session because clocks differ."""


@dataclass(frozen=True)
class DeadNode:
    """A Kafka node whose container died, with the epochs needed to fence it at the controllers.

    Attributes:
        container: id of the container that died.
        broker_epoch: the registration that died with it; None: it was no registered broker.
        quorum_epoch: the last epoch in which it led the controllers; None: it never did.
        how: reason and exit code, for messages.
    """

    node: int
    container: str
    broker_epoch: int | None
    quorum_epoch: int | None
    how: str


@dataclass(frozen=True)
class NoFencing:
    """The reason that a pod's status calls for no fencing request."""

    why: str


def find_dead_node(pod: Mapping[str, Any], known: Container[str], now: datetime) -> DeadNode | NoFencing:
    """The fencing request for a dead container, read from its pod's status, or the reason that there is none.

    Args:
        known: ids of containers whose fencing request has been sent, or is being sent.
    """
    node = labels_of(pod).get(labels.NODE_ID, "")
    if not node.isdecimal():
        return NoFencing("it is neither a broker nor a controller")
    ended = _terminated_state(pod)
    if ended is None:
        return NoFencing("its container hasn't exited")
    container = str(ended.get("containerID") or "")
    if not container or container in known:
        return NoFencing("this failure has been handled already" if container else "its container never ran")
    epochs = _epochs(ended.get("message"))
    if epochs is None:
        return NoFencing("it left no termination message, so it either stopped on request or notified Kafka itself")
    finished = ended.get("finishedAt")
    if not finished or now - datetime.fromisoformat(finished) > _TOO_LATE:
        return NoFencing("it died so long ago that Kafka has already detected the failure")
    how = f"{ended.get('reason') or 'ended'}, exit code {ended.get('exitCode')}"
    return DeadNode(int(node), container, *epochs, how)


def _terminated_state(pod: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """The terminated state of Kafka's container: of the present container, or else of the previous one."""
    return last_termination(kafka_status(pod)) or None


def _epochs(message: object) -> tuple[int | None, int | None] | None:
    """Broker and quorum epoch in the termination message of a killed supervisor; None if it has neither."""
    try:
        # A second line may describe a disk fault.
        payload = json.loads(message.partition("\n")[0]) if isinstance(message, str) else None
    except ValueError, RecursionError:
        return None
    if not isinstance(payload, dict):
        return None
    broker, quorum = (payload.get(key) for key in ("brokerEpoch", "quorumEpoch"))
    # Not isinstance: a bool is an int.
    if any(epoch is not None and (type(epoch) is not int or epoch < 0) for epoch in (broker, quorum)):
        return None
    return None if broker is None and quorum is None else (broker, quorum)
