"""Measurements of a cluster without the new revision, kept in the upgrade's status: latency, load and clients.

Brokers aren't alike, so each is compared with itself before the change. The cluster's medians are kept too, because the
nodes beside the canary can't always show what is usual. None is left in the last soak, and a slow canary slows down the
writes through all brokers that it copies from.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from statistics import median
from typing import Final

from sluice.api.upgrade import NodeBaseline, SteadyOffsets, Upgrade, UpgradeBaseline, UpgradeStatus
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeState
from sluice.plan.cluster.upgrade.client_refusals import Rates, measure_failure_rates
from sluice.plan.cluster.upgrade.client_samples import (
    PARTS,
    ClientSample,
    WatchedOffset,
    count_sampled_seconds,
    find_steady_offsets,
    seconds_of_client_baseline,
)
from sluice.plan.cluster.upgrade.load_analysis import ENOUGH_SECONDS, NodeLoad, NodeLoads, measure_load
from sluice.plan.cluster.upgrade.probe_analysis import ENOUGH, ProbeResults
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import format_time

_FRESH_FOR: Final = timedelta(minutes=5)
"""Samples that are older when the first broker's turn comes, as after a wait for a maintenance window, are replaced.
Otherwise the canary would be blamed for the silence of a job that has ended in the meantime."""
_HOUR: Final = 3600
_BOTH_ROLES_RANK: Final = 1000
"""Added to the rank of a broker that both leads busy partitions and coordinates groups, so that it outranks others."""


def measure_latencies(measured: Mapping[int, ProbeResults]) -> UpgradeBaseline | None:
    """A baseline with the probe's median latencies, through all brokers and through each; None without enough."""
    overall = _median_millis(measured.values())
    of_each = {broker: _median_millis([results]) for broker, results in sorted(measured.items())}
    nodes = [NodeBaseline(id=broker, latency_millis=millis) for broker, millis in of_each.items() if millis]
    return UpgradeBaseline(latency_millis=overall, nodes=nodes) if overall else None


def add_latencies(baseline: UpgradeBaseline | None, measured: Mapping[int, ProbeResults]) -> UpgradeBaseline | None:
    """Add the latencies that a baseline doesn't have, because the operator had only just started at its upgrade."""
    fresh = measure_latencies(measured)
    if baseline is None or fresh is None:
        return baseline or fresh
    known = recall_own_latencies(baseline)
    own = {node.id: {"latency_millis": {**node.latency_millis, **known.get(node.id, {})}} for node in fresh.nodes}
    changes = {"latency_millis": fresh.latency_millis | baseline.latency_millis, "nodes": _update_nodes(baseline, own)}
    return baseline.model_copy(update=changes)


def _median_millis(measured: Iterable[ProbeResults]) -> dict[str, int]:
    seconds: dict[str, list[float]] = {}
    for results in measured:
        for operation, values in results.seconds.items():
            seconds.setdefault(operation, []).extend(values)
    return {name: round(median(values) * 1000) for name, values in seconds.items() if len(values) >= ENOUGH}


def has_own_latencies(baseline: UpgradeBaseline | None, brokers: Iterable[int]) -> bool:
    """Whether the baseline has the latency of the probe's last operation, and so of all, through each broker."""
    known = recall_own_latencies(baseline)
    return all("end_to_end" in known.get(broker, {}) for broker in brokers)


def needs_samples(baseline: UpgradeBaseline | None, policy: Upgrade, now: datetime, *, awaits_probe: bool) -> bool:
    """Whether the cluster has to be sampled before the first broker restarts, because a soak will need the result.

    ``awaits_probe``: the probe is turned on, but the baseline doesn't have its latencies yet.
    """
    has_soak = policy.soak_seconds or policy.canary.soak_seconds or any(one.soak_seconds for one in policy.canary.steps)
    if not seconds_of_client_baseline(policy) and not (has_soak and (policy.analysis.load.enabled or awaits_probe)):
        return False
    sampled_at = baseline.sampled_at if baseline else None
    return sampled_at is None or now - datetime.fromisoformat(sampled_at) > _FRESH_FOR


def inherit_baseline(unfinished: UpgradeStatus) -> UpgradeBaseline | None:
    """The baseline for a second change. It is sampled again, unless the first change may have silenced clients."""
    if unfinished.baseline is None or not unfinished.clients or unfinished.clients_failing_since:
        return unfinished.baseline
    return unfinished.baseline.model_copy(update={"sampled_at": None})


def has_enough_samples(samples: Sequence[ClientSample], client_seconds: int) -> bool:
    """Whether the sampling before the canary can end. ``client_seconds``: its full length, or 0 without clients."""
    if count_sampled_seconds(samples) < ENOUGH_SECONDS:
        return False
    if samples[-1].error:
        return len(samples) >= PARTS and all(sample.error for sample in samples[-PARTS:])
    readable = [sample for sample in samples if not sample.error]
    # If no offset has grown in every sample so far, more samples can't change that.
    is_idle = len(readable) > 1 and not find_steady_offsets(samples)
    return is_idle or count_sampled_seconds(readable) >= client_seconds


def add_samples(
    baseline: UpgradeBaseline | None,
    samples: Sequence[ClientSample],
    members: Sequence[UpgradeNode],
    client_seconds: int,
    now: datetime,
) -> UpgradeBaseline:
    """Add the load and the clients of each node that isn't upgraded yet to a copy of the baseline."""
    stored = baseline or UpgradeBaseline()
    has_offsets = client_seconds > 0 and not samples[-1].error
    steady = find_steady_offsets(samples) if has_offsets else set()
    is_brief = count_sampled_seconds(samples) < client_seconds
    changes: dict[int, dict[str, object]] = {}
    for node in (member.node for member in members if member.proven):
        changes[node.id] = _format_load(_measure_own_load(samples, node.id))
        if client_seconds and node.broker:
            changes[node.id]["failures_per_hour"] = _measure_own_failures(samples, node.id, is_brief=is_brief)
            changes[node.id]["canary_rank"] = _rank_as_canary(samples[-1], steady, node.id)
    return stored.model_copy(
        update={
            "sampled_at": format_time(now),
            "nodes": _update_nodes(stored, changes),
            "steady_offsets": _format_offsets(steady) if has_offsets else None,
        }
    )


def _measure_own_load(samples: Sequence[ClientSample], node: int) -> NodeLoad | None:
    readings = [sample.nodes[node] for sample in samples if node in sample.nodes]
    readings = [reading for reading in readings if reading.started == readings[-1].started]
    return measure_load(readings[0], readings[-1]) if readings else None


def _format_load(load: NodeLoad | None) -> dict[str, object]:
    if load is None:
        return {}
    return {"busy_percent": round(100 * (1 - load.idle)), "gc_percent": round(100 * load.collecting)}


def _measure_own_failures(samples: Sequence[ClientSample], broker: int, *, is_brief: bool) -> dict[str, int] | None:
    """A broker's client failures in an hour. Brief samples miss rare ones, so the mean since its start counts too."""
    measured = measure_failure_rates(samples, broker)
    if measured is None:
        return None
    rates = dict(measured)
    latest = samples[-1].nodes.get(broker)
    if is_brief and latest is not None and latest.clients is not None:
        age = max(latest.at - latest.started, 1.0)
        for failure, total in latest.clients.failures.items():
            rates[failure.key] = max(rates.get(failure.key, 0.0), total / age)
    return {key: math.ceil(rate * _HOUR) for key, rate in sorted(rates.items()) if rate}


def _rank_as_canary(sample: ClientSample, steady: Iterable[WatchedOffset], broker: int) -> int:
    topics = {one.place.topic for one in steady if not one.group and sample.leaders.get(one.place) == broker}
    groups = {one.group for one in steady if sample.coordinators.get(one.group) == broker}
    return len(topics) + len(groups) + (_BOTH_ROLES_RANK if topics and groups else 0)


def _format_offsets(offsets: Iterable[WatchedOffset]) -> list[SteadyOffsets]:
    partitions: dict[tuple[str, str], list[int]] = {}
    for offset in sorted(offsets):
        partitions.setdefault((offset.group, offset.place.topic), []).append(offset.place.partition)
    return [
        SteadyOffsets(topic=topic, group=group or None, partitions=numbers)
        for (group, topic), numbers in sorted(partitions.items())
    ]


def _update_nodes(baseline: UpgradeBaseline, changes: Mapping[int, Mapping[str, object]]) -> list[NodeBaseline]:
    nodes = {node.id: node for node in baseline.nodes}
    for node_id, changed in changes.items():
        if changed:
            nodes[node_id] = nodes.get(node_id, NodeBaseline(id=node_id)).model_copy(update=changed)
    return [nodes[node_id] for node_id in sorted(nodes)]


def drop_unsteady_offsets(baseline: UpgradeBaseline | None, samples: Sequence[ClientSample]) -> UpgradeBaseline | None:
    """Keep only the offsets that also grew in every sample of a soak that has passed, for the next soak."""
    if baseline is None or not baseline.steady_offsets or len(samples) < 2:
        return baseline
    steady = recall_steady_offsets(baseline) & find_steady_offsets(samples)
    return baseline.model_copy(update={"steady_offsets": _format_offsets(steady)})


def add_loads(
    baseline: UpgradeBaseline | None, members: Sequence[UpgradeNode], loads: NodeLoads | None
) -> UpgradeBaseline | None:
    """Add the loads of the nodes that aren't upgraded yet to a copy of the baseline, and their medians by role.

    Values that the baseline already has are kept. Upgraded nodes are compared with them when no other nodes are left.
    """
    known = loads.known if loads is not None else {}
    unchanged = [one.node for one in members if one.proven and not one.node.drained and one.node.id in known]
    if not unchanged:
        return baseline
    by_roles: dict[str, list[NodeLoad]] = {}
    for node in unchanged:
        by_roles.setdefault(_roles(node), []).append(known[node.id])
    stored = baseline or UpgradeBaseline()
    busy = {roles: round(100 * median(1 - load.idle for load in group)) for roles, group in by_roles.items()}
    in_gc = {roles: round(100 * median(load.collecting for load in group)) for roles, group in by_roles.items()}
    measured = recall_own_loads(stored)
    own = {node.id: _format_load(known[node.id]) for node in unchanged if node.id not in measured}
    return stored.model_copy(
        update={
            "busy_percent": busy | stored.busy_percent,
            "gc_percent": in_gc | stored.gc_percent,
            "nodes": _update_nodes(stored, own),
        }
    )


def recall_loads(baseline: UpgradeBaseline | None, members: Sequence[UpgradeNode]) -> dict[int, NodeLoad]:
    """The load that nodes of the same roles had without the new revision, by node id, as far as it is known."""
    known = baseline or UpgradeBaseline()
    return {
        member.node.id: NodeLoad(1 - known.busy_percent[roles] / 100, known.gc_percent.get(roles, 0) / 100, 0)
        for member in members
        if (roles := _roles(member.node)) in known.busy_percent
    }


def recall_own_loads(baseline: UpgradeBaseline | None) -> dict[int, NodeLoad]:
    """The load that each node had without the new revision, by its id, as far as it is known."""
    return {
        node.id: NodeLoad(1 - node.busy_percent / 100, (node.gc_percent or 0) / 100, 0)
        for node in (baseline.nodes if baseline else ())
        if node.busy_percent is not None
    }


def recall_own_latencies(baseline: UpgradeBaseline | None) -> dict[int, Mapping[str, int]]:
    """The probe's latencies through each broker before the upgrade, in milliseconds, by broker id and operation."""
    return {node.id: node.latency_millis for node in (baseline.nodes if baseline else ())}


def has_client_baseline(baseline: UpgradeBaseline) -> bool:
    """Whether the clients' offsets or any broker's counters were sampled before the first broker restarted."""
    return baseline.steady_offsets is not None or any(node.failures_per_hour is not None for node in baseline.nodes)


def recall_failure_rates(baseline: UpgradeBaseline) -> dict[int, Rates]:
    """The rates of client failures before the upgrade, for each broker whose counters could be read."""
    return {
        node.id: {key: count / _HOUR for key, count in node.failures_per_hour.items()}
        for node in baseline.nodes
        if node.failures_per_hour is not None
    }


def recall_steady_offsets(baseline: UpgradeBaseline | None) -> set[WatchedOffset]:
    """The offsets that have grown in every sample so far."""
    return {
        WatchedOffset(TopicPartition(entry.topic, partition), entry.group or "")
        for entry in (baseline and baseline.steady_offsets) or ()
        for partition in entry.partitions
    }


def recall_canary_ranks(baseline: UpgradeBaseline | None) -> dict[int, int]:
    """Each broker's value for `NodeState.canary_rank`, by its id."""
    return {node.id: node.canary_rank or 0 for node in (baseline.nodes if baseline else ())}


def _roles(node: NodeState) -> str:
    return ",".join(role for role, has in (("broker", node.broker), ("controller", node.controller)) if has)
