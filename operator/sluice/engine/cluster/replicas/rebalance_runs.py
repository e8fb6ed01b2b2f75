"""The steps that only a requested rebalance needs: read its options, measure traffic, elect leaders and report."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from sluice.api.cluster import NodeStatus
from sluice.api.objects import Cluster, Key
from sluice.api.placement import REBALANCE_ANNOTATION, Transfer
from sluice.api.reasons import Reason
from sluice.api.rebalance_request import BalanceBy, RebalanceRequest, parse_rebalance_request
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.traffic_meter import TrafficMeter
from sluice.engine.cluster.step_values import ReplicaProgress
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.replicas import rebalance_messages
from sluice.plan.replicas.leadership import assess_leadership
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, ReassignmentStep, placements_after_moves
from sluice.plan.replicas.rebalance_admission import read_rebalance_token
from sluice.plan.replicas.rebalance_messages import explain_malformed_request
from sluice.plan.replicas.rebalance_types import PartitionTraffic, RebalanceOptions
from sluice.plan.replicas.traffic_rates import TrafficMeasurement, describe_period


def warn_of_malformed_request(cluster: Cluster) -> list[str]:
    """The note for the Ready condition on a value that admission didn't see, for example while no operator ran."""
    value = cluster.annotations.get(REBALANCE_ANNOTATION)
    # Earlier releases accepted any value, and have recorded it.
    why = None if value == cluster.status.rebalance else explain_malformed_request(value)
    return [why] if why else []


@dataclass(frozen=True)
class RebalanceTurn:
    """The contribution of a rebalance to one step of moving replicas.

    Attributes:
        options: None if no rebalance runs, or if it ``waits``.
        waits: the reason that the traffic isn't known yet.
    """

    options: RebalanceOptions | None = None
    waits: str | None = None

    def restrict(self, state: ObservedReplicas) -> ObservedReplicas:
        """The state to plan for. Before the traffic is known, nothing is balanced, and so the rebalance can't end."""
        if self.waits is None:
            return state
        return replace(state, brokers=replace(state.brokers, new=frozenset(), is_rebalance=False))

    def add_wait(self, progress: ReplicaProgress) -> ReplicaProgress:
        """The progress with the wait for a measurement, which needs a reconciliation every few seconds."""
        return progress if self.waits is None else replace(progress, moving=True, waits=[*progress.waits, self.waits])


@dataclass(kw_only=True)
class _Run:
    """A running rebalance. Its measurement doesn't change, because it could follow a changing load for ever."""

    token: str
    request: RebalanceRequest
    asked_at: datetime
    unmatched: list[str]
    measurement: TrafficMeasurement | None = None
    traffic: PartitionTraffic | None = None


class RebalanceRuns:
    """The running rebalance of each cluster. After the operator's restart, it continues with a new measurement."""

    def __init__(self, context: Context, meter: TrafficMeter) -> None:
        self._context = context
        self._meter = meter
        self._runs: dict[Key, _Run] = context.index.make_cluster_cache()

    async def prepare(
        self, cluster: Cluster, snapshot: KafkaSnapshot, transfers: Mapping[int, Transfer]
    ) -> RebalanceTurn:
        """Return the options of the requested rebalance for the next step of moving replicas, or why it has to wait.

        The result is empty if no rebalance is running. A rebalance by traffic waits for one measurement, which it then
        keeps to its end. Raises `KafkaError` if the topics can't be described.
        """
        token = read_rebalance_token(cluster)
        if token is None or Transfer.BALANCING not in transfers.values():
            self._runs.pop(cluster.key, None)
            return RebalanceTurn()
        topics = await snapshot.topics()
        run = self._runs.get(cluster.key)
        if run is None or run.token != token:
            request = parse_rebalance_request(token)
            run = self._runs[cluster.key] = _Run(
                token=token, request=request, asked_at=self._context.clock(), unmatched=request.find_unmatched(topics)
            )
            if run.unmatched:
                message = (
                    f"{rebalance_messages.describe_unmatched(run.unmatched)}. If that is a mistake, correct the "
                    f"annotation {REBALANCE_ANNOTATION}, because the rebalance continues with all other topics"
                )
                self._context.events.publish(cluster, "Warning", Reason.REASSIGNING, message)
        if run.request.by is BalanceBy.TRAFFIC and run.measurement is None:
            measured = await self._meter.measure(cluster, snapshot, run.asked_at)
            if isinstance(measured, str):
                return RebalanceTurn(waits=measured)
            run.traffic = measured.estimate_all()
            run.measurement = measured
        return RebalanceTurn(RebalanceOptions(run.traffic, run.request.find_excluded(topics)))

    async def elect(
        self,
        admin: KafkaAdmin,
        turn: RebalanceTurn,
        state: ObservedReplicas,
        step: ReassignmentStep,
        *,
        has_cold_broker: bool,
    ) -> None:
        """Elect the preferred leaders during a rebalance by traffic, because Kafka does that late or never.

        This covers the partitions that ``step`` has reordered, and those of earlier steps, because a move keeps a
        leader that remains among the replicas. The latter wait while a restarted broker is warming up
        (``has_cold_broker``). Raises `KafkaError` if Kafka doesn't respond or refuses.
        """
        if turn.options is None or turn.options.traffic is None or not state.calm:
            return
        included = [] if has_cold_broker else [one for one in state.topics if one.name not in turn.options.excluded]
        if due := {*assess_leadership(included).electable, *step.reorder}:
            await admin.elect_preferred(sorted(due))

    def report_result(self, cluster: Cluster, state: ObservedReplicas, step: ReassignmentStep) -> None:
        """Publish what the rebalance has reached, if this step ends it. That may be its first step."""
        if not step.moves.filled or (run := self._runs.pop(cluster.key, None)) is None:
            return
        details = [rebalance_messages.describe_unmatched(run.unmatched)] if run.unmatched else []
        measured = run.measurement
        if measured is not None:
            partitions = placements_after_moves(state)
            brokers = state.brokers.serving
            reached = rebalance_messages.describe_traffic_reached(partitions, run.traffic or {}, brokers)
            period = describe_period(measured.began, measured.ended)
            details = [f"with the traffic that was {period}, {reached}", *details, *measured.list_caveats()]
        falls_short_of_request = run.request.has_options and bool(step.limits or run.unmatched)
        message = rebalance_messages.describe_result(step.limits, details)
        self._context.events.publish(
            cluster, "Warning" if falls_short_of_request else "Normal", Reason.REASSIGNING, message
        )

    def report_change(self, cluster: Cluster, nodes: Sequence[NodeStatus]) -> None:
        """Publish an Event if a rebalance begins or is stopped with this new status of the nodes."""
        was_running = any(node.transfer is Transfer.BALANCING for node in cluster.status.nodes)
        is_running = any(node.transfer is Transfer.BALANCING for node in nodes)
        request = cluster.annotations.get(REBALANCE_ANNOTATION)
        events = self._context.events
        if is_running and request and (not was_running or request != cluster.status.rebalance):
            message = rebalance_messages.describe_beginning(parse_rebalance_request(request))
            events.publish(cluster, "Normal", Reason.REASSIGNING, message)
        elif was_running and not is_running:
            self._runs.pop(cluster.key, None)
            if why := explain_malformed_request(request):
                events.publish(cluster, "Warning", Reason.REASSIGNING, f"the rebalance was stopped: {why}")
            elif not request:
                message = "the rebalance was stopped, because its annotation was removed"
                events.publish(cluster, "Normal", Reason.REASSIGNING, message)
