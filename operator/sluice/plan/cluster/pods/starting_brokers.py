"""Brokers that are starting, so that a failed connection to them is expected and needs nobody's attention.

A new pod has a new address. For a while after it has become ready, caches of DNS still return the previous address or
none, and a network plugin may not have applied its NetworkPolicy yet.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.plan.cluster.nodes.kafka_container_status import is_serving, serving_since
from sluice.plan.cluster.pods.pod_health import has_never_been_ready
from sluice.plan.text import name_items

TIME_TO_BE_REACHED: Final = timedelta(minutes=1)
"""Twice the time for which CoreDNS usually caches a response."""


@dataclass(frozen=True)
class StartingBrokers:
    """A cluster's brokers at one moment.

    Attributes:
        names: the names of all brokers, by id.
        time_left: for each starting broker, the time for which it may still be unreachable.
        ready: the brokers whose pods are ready.
    """

    names: Mapping[int, str]
    time_left: Mapping[int, timedelta]
    ready: frozenset[int]

    def explain_failure(self, broker: int | None, age: timedelta) -> str | None:
        """The message for a failed connection that a start explains, or None. ``age`` is the time since this moment.

        ``broker`` is None if any broker could have responded. A start explains that only if no other broker is ready.
        """
        starting = {id_ for id_, left in self.time_left.items() if age < left}
        tried = (self.ready or starting) if broker is None else {broker}
        if not tried or not tried <= starting:
            return None
        brokers = name_items("broker", [self.names[id_] for id_ in sorted(tried)], "are")
        return f"{brokers} starting, and Sluice is waiting for a connection"


def find_starting_brokers(
    names: Mapping[int, str], pods: Mapping[int, Mapping[str, Any] | None], now: datetime
) -> StartingBrokers:
    """Find the brokers whose pods are being replaced, or have just become ready. ``pods`` has each broker's pod."""
    time_left = {}
    ready = set()
    for id_, pod in pods.items():
        if pod is None or "deletionTimestamp" in pod["metadata"] or has_never_been_ready(pod):
            time_left[id_] = TIME_TO_BE_REACHED
        elif is_serving(pod):
            ready.add(id_)
            since = serving_since(pod)
            # The kubelet's clock may be ahead, but a clock that is far ahead must not hide errors for that long.
            if since is not None and abs(now - since) < TIME_TO_BE_REACHED:
                time_left[id_] = since + TIME_TO_BE_REACHED - now
    return StartingBrokers(names, time_left, frozenset(ready))
