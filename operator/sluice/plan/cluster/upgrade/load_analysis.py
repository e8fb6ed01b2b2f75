"""The load of upgraded nodes compared with the other nodes and with their own past, from each node's own metrics.

Pure. A node's counters run from its start and are read twice or more. The difference is its load in that time.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median
from typing import Final, NamedTuple

from sluice.api.upgrade_analysis import LoadLimits
from sluice.plan.cluster.upgrade.client_counters import ClientCounters
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult, AnalysisVerdict, gravest_verdict
from sluice.plan.text import join_some, name_items

ENOUGH_SECONDS: Final = 5.0
"""The shortest useful time between two readings: request handlers count their idle time a bit late."""
NEVER_BUSY: Final = 0.5
"""Share of busy time up to which request handlers aren't compared with other nodes."""
NEVER_COLLECTING: Final = 0.05
"""Share of time in garbage collection up to which a node isn't compared with other nodes."""
ABOUT_AS_BUSY: Final = 0.05
"""Share of time by which a node beyond an absolute limit may exceed the nodes without the upgrade, and still pass."""


@dataclass(frozen=True, kw_only=True)
class LoadCounters:
    """Counters of a node's process at one moment. All times are in seconds.

    Attributes:
        at: the reader's clock.
        started: start time of the process, by the node's clock.
        idle: mean idle time of its request handlers.
        collecting: time spent in garbage collections.
        offline: number of log directories that can't be used.
        clients: the counters of its client listeners; None if it has none.
    """

    at: float
    started: float
    idle: float
    collecting: float
    offline: int
    clients: ClientCounters | None = None


@dataclass(frozen=True)
class NodeLoad:
    """A node's load between two readings: fractions of the time, from 0 to 1."""

    idle: float
    collecting: float
    offline: int


@dataclass(frozen=True)
class NodeLoads:
    """Measured loads by node id, and the error for each node whose metrics can't be read."""

    known: Mapping[int, NodeLoad] = field(default_factory=dict)
    trouble: Mapping[int, str] = field(default_factory=dict)


def measure_load(first: LoadCounters, latest: LoadCounters) -> NodeLoad | None:
    """The load between two readings of one process; None if they are too close in time."""
    seconds = latest.at - first.at
    if seconds < ENOUGH_SECONDS:
        return None
    idle = min(1.0, (latest.idle - first.idle) / seconds)
    return NodeLoad(idle, (latest.collecting - first.collecting) / seconds, latest.offline)


def assess_loads(
    peers: Mapping[int, Collection[int]],
    loads: NodeLoads | None,
    limits: LoadLimits,
    *,
    warm: bool = True,
    before: Mapping[int, NodeLoad] | None = None,
    own_before: Mapping[int, NodeLoad] | None = None,
) -> AnalysisVerdict:
    """Assess upgraded nodes by request handler load, garbage collection and offline log directories.

    Args:
        peers: for each upgraded node, the nodes with the same roles that aren't upgraded.
        loads: recent loads, since all upgraded nodes are ready; None if this analysis is turned off.
        warm: whether the upgraded nodes have warmed up; until then overload is no failure.
        before: for each upgraded node, the load that its peers had before they were upgraded too.
        own_before: for each upgraded node, its own load before its upgrade.
    """
    if loads is None:
        return AnalysisVerdict(AnalysisResult.PASSED)
    offline: list[str] = []
    busy: list[str] = []
    for node in sorted(peers.keys() & loads.known.keys()):
        load = loads.known[node]
        if load.offline:
            offline.append(f"node {node} has offline log directories: {load.offline}")
        of_peers = [loads.known[peer] for peer in peers[node] if peer in loads.known]
        busy += _describe_overload(node, load, of_peers, (before or {}).get(node), (own_before or {}).get(node), limits)
    if_busy = AnalysisResult.FAILED if warm else AnalysisResult.UNSETTLED
    return gravest_verdict(
        # A disk that fails isn't the revision's fault.
        AnalysisVerdict(AnalysisResult.UNKNOWN if offline else AnalysisResult.PASSED, offline),
        AnalysisVerdict(if_busy if busy else AnalysisResult.PASSED, busy),
        _assess_missing_metrics(peers, loads),
    )


def _assess_missing_metrics(peers: Mapping[int, Collection[int]], loads: NodeLoads) -> AnalysisVerdict:
    """UNKNOWN if the metrics of an upgraded node are missing, or those of all its peers; otherwise PASSED.

    ``peers`` has the ids of the nodes that each upgraded node is compared with.
    """
    unmeasured_groups = [others for others in peers.values() if loads.known.keys().isdisjoint(others)]
    unread = sorted(set(peers).union(*unmeasured_groups) - loads.known.keys())
    if not unread:
        return AnalysisVerdict(AnalysisResult.PASSED)
    trouble = [f"node {node}: {loads.trouble[node]}" for node in unread if node in loads.trouble]
    if not trouble:
        nodes = name_items("node", [str(node) for node in unread])
        return AnalysisVerdict(
            AnalysisResult.UNKNOWN, [f"Sluice hasn't collected metrics from {nodes} for long enough yet"]
        )
    message = (
        f"metrics can't be read: {join_some(trouble, 2)} (to upgrade without them, set "
        "upgrade.analysis.load.enabled: false)"
    )
    return AnalysisVerdict(AnalysisResult.UNKNOWN, [message])


def _describe_overload(
    node: int,
    load: NodeLoad,
    beside: Sequence[NodeLoad],
    before: NodeLoad | None,
    own_before: NodeLoad | None,
    limits: LoadLimits,
) -> list[str]:
    """Messages if a node's request handlers or its garbage collection take too much of the time.

    ``beside`` has the loads of comparable nodes that aren't upgraded, and ``before`` is the load that such nodes had
    earlier in the upgrade. ``own_before`` is the node's own load before its upgrade.
    """

    def compare(share_of: Callable[[NodeLoad], float]) -> _Shares:
        return _Shares(
            present=share_of(load),
            peers=[share_of(other) for other in beside],
            peers_before=None if before is None else share_of(before),
            own_before=None if own_before is None else share_of(own_before),
        )

    handling = _describe_excess(
        f"request handlers of node {node} were busy",
        compare(lambda one: 1 - one.idle),
        (100 - limits.min_idle_percent, limits.max_percent_of_others),
        NEVER_BUSY,
    )
    collecting = _describe_excess(
        f"garbage collection on node {node} took",
        compare(lambda one: one.collecting),
        (limits.max_gc_percent, limits.max_percent_of_others),
        NEVER_COLLECTING,
    )
    return [*handling, *collecting]


class _Shares(NamedTuple):
    """Fractions of the time that an activity takes on an upgraded node, and on the nodes that it is compared with."""

    present: float
    peers: Sequence[float]
    peers_before: float | None
    own_before: float | None


def _describe_excess(what: str, shares: _Shares, allowed: tuple[int, int], threshold: float) -> list[str]:
    """A message if a node spends too much of its time on an activity, in absolute terms or compared with the usual.

    The usual share is that of its peers, or its own before the upgrade if that was higher. A node may exceed the
    absolute limit if it is about as busy as usual.

    Args:
        what: the start of the message.
        allowed: the limit in percent of the time, and the limit in percent of the usual share.
        threshold: the fraction up to which the node isn't compared with the usual share.
    """
    absolute_limit, relative_limit = allowed
    share = shares.present
    usual = median(shares.peers) if shares.peers else shares.peers_before
    is_own = shares.own_before is not None and (usual is None or shares.own_before > usual)
    if is_own:
        usual = shares.own_before
    start = f"{what} {_percent(share)} of the time; the limit is"
    if share * 100 > absolute_limit and (usual is None or share > usual + ABOUT_AS_BUSY):
        source = "its value before the upgrade" if is_own else "the value on nodes that aren't upgraded"
        return [f"{start} {absolute_limit} %" + ("" if usual is None else f", and {source} was {_percent(usual)}")]
    if shares.peers and usual is not None and share > threshold and share * 100 > usual * relative_limit:
        source = "its value before the upgrade" if is_own else "the value on other nodes"
        return [f"{start} {relative_limit} % of {source} ({_percent(usual)})"]
    return []


def _percent(part: float) -> str:
    return f"{part * 100:.0f} %"
