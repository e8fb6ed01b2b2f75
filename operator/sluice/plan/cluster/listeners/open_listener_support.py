"""Whether all nodes run the Java classes for listeners without authentication, by their own reports.

The spec can't answer that, since ``spec.image`` may be any image. Older classes never serve such a listener
(broker_image/README.md), so waiting for the nodes only spares clients the errors of a cluster that is half upgraded.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.objects import Cluster, find_condition
from sluice.plan.text import join_some, name_items

SUPPORT_LOGGER: Final = "sluice.open-listeners"
"""A logger that only an authorizer with these classes creates."""
_NOT_CHECKED: Final = "Sluice hasn't checked yet whether all Kafka nodes support listeners without authentication"
_NOT_APPLIED: Final = "Sluice hasn't applied the cluster's latest spec to its Services and its NetworkPolicy yet"


@dataclass(frozen=True)
class OpenListenerSupport:
    """Whether all nodes support open listeners; ``is_supported`` is None if that isn't known."""

    is_supported: bool | None
    message: str


def assess_support(loggers: Mapping[str, Collection[str] | None], *, was_supported: bool) -> OpenListenerSupport:
    """Decide whether all nodes support listeners without authentication, which they show by having `SUPPORT_LOGGER`.

    ``loggers`` has the names of each node's loggers, or None if the node isn't ready or didn't respond.
    ``was_supported`` is the previous verdict.
    """
    silent = sorted(node for node, found in loggers.items() if found is None)
    unable = sorted(node for node, found in loggers.items() if found is not None and SUPPORT_LOGGER not in found)
    if unable:
        message = (
            f"Sluice is waiting for {name_items('node', unable)} to restart with a broker image of "
            "Sluice 0.5.0 or later, and opens no listener without authentication until then. If you set spec.image, "
            "update or remove it. If no restart is under way, run kubectl sluice upgrade roll"
        )
        return OpenListenerSupport(False, message)
    if not loggers:
        return OpenListenerSupport(None, _NOT_CHECKED)
    # One node that is down must not keep a listener from getting another User.
    if silent and not was_supported:
        message = (
            f"Sluice is waiting for {name_items('node', silent)} to respond, because it opens a listener without "
            "authentication only after every node has confirmed that it supports such listeners"
        )
        return OpenListenerSupport(None, message)
    return OpenListenerSupport(True, "all Kafka nodes support listeners without authentication")


def report_unapplied_network(objects: Sequence[str]) -> OpenListenerSupport:
    """The verdict while these objects may admit clients that the spec keeps away from a listener."""
    message = (
        f"Sluice couldn't update {join_some(objects)}, and opens no listener without authentication until it has, "
        "because clients that the spec excludes could reach that listener. See the cluster's Ready condition"
    )
    return OpenListenerSupport(False, message)


def explain_missing_support(cluster: Cluster) -> str | None:
    """The reason why no open listener may be given to a User now; None if the nodes and the network are ready."""
    condition = find_condition(cluster, ConditionType.OPEN_LISTENERS_SUPPORTED)
    if condition is None:
        return _NOT_CHECKED
    if condition.status != "True":
        return condition.message
    # One edit can give a listener both a User with more permissions and fewer peers.
    if condition.observed_generation != cluster.generation:
        return _NOT_APPLIED
    return None
