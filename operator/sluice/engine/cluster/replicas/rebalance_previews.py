"""Previews for ``kubectl sluice rebalance --dry-run``, which has no credentials for Kafka. They change nothing."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import datetime, timedelta
from math import ceil
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.placement import Rebalance, Transfer
from sluice.api.rebalance_request import PREVIEW_ANNOTATION, BalanceBy, RebalanceRequest, parse_rebalance_request
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.traffic_meter import TrafficMeter
from sluice.engine.cluster.step_values import KafkaView
from sluice.engine.runtime.config_map_answers import ConfigMapAnswers
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, placements_after_moves
from sluice.plan.replicas.rebalance_messages import describe_unmatched
from sluice.plan.replicas.rebalance_preview import preview_rebalance
from sluice.plan.replicas.rebalance_report import (
    ANSWER_KEY,
    PreviewAnswer,
    RebalanceReport,
    list_brokers,
    list_moved_topics,
    preview_name,
)
from sluice.plan.replicas.rebalance_types import RebalanceOptions
from sluice.plan.replicas.traffic_rates import TrafficMeasurement

ObserveReplicas = Callable[[KafkaSnapshot], Awaitable[ObservedReplicas]]

_PATIENCE: Final = timedelta(seconds=75)
"""The longest time that a preview waits for a measurement. The command waits longer, so that it learns the reason."""


class RebalancePreviews:
    """Answers the preview annotation of each cluster once for each of its values."""

    def __init__(self, context: Context, meter: TrafficMeter) -> None:
        self._context = context
        self._meter = meter
        self._answers = ConfigMapAnswers(context, PREVIEW_ANNOTATION, preview_name)
        self._asked: dict[Key, tuple[str, datetime]] = context.index.make_cluster_cache()

    async def refuse(self, cluster: Cluster, why: str) -> None:
        """Answer a request, if there is one, with the reason that the cluster can't be reconciled."""
        if self._answers.is_in_use(cluster) and (token := await self._answers.find_question(cluster)) is not None:
            await self._write(cluster, token, PreviewAnswer(error=why))

    async def answer(
        self, cluster: Cluster, kafka: KafkaView, transfers: Mapping[int, Transfer], observe: ObserveReplicas
    ) -> bool:
        """Answer a request, if there is one. Return whether it still waits for a measurement."""
        token = await self._answers.find_question(cluster)
        if token is None:
            return False
        try:
            answer = await self._prepare(cluster, token, kafka, transfers, observe)
        except KafkaError as error:
            answer = PreviewAnswer(error=error.message)
        await self._write(cluster, token, answer)
        return answer.waiting is not None

    async def _write(self, cluster: Cluster, token: str, answer: PreviewAnswer) -> None:
        content = {"data": {ANSWER_KEY: answer.model_dump_json(by_alias=True, exclude_none=True)}}
        await self._answers.write(cluster, token, content, is_final=answer.waiting is None)

    async def _prepare(
        self,
        cluster: Cluster,
        token: str,
        kafka: KafkaView,
        transfers: Mapping[int, Transfer],
        observe: ObserveReplicas,
    ) -> PreviewAnswer:
        """Build the response to the preview request in the annotation value ``token``: a report, a wait or an error.

        The preview waits for a traffic measurement for a limited time. After that, a rebalance by traffic fails, and a
        rebalance by size is previewed without the measurement.
        """
        try:
            request = parse_rebalance_request(token)
        except ValueError as error:
            return PreviewAnswer(error=str(error))
        if kafka.snapshot is None or not kafka.answers:
            return PreviewAnswer(error=kafka.unreachable or "no broker is ready")
        if unmatched := request.find_unmatched(await kafka.snapshot.topics()):
            why = f"{describe_unmatched(unmatched)}. Use the name that a topic has in Kafka, or remove the exclusion"
            return PreviewAnswer(error=why)
        if self._asked.get(cluster.key, (None,))[0] != token:
            self._asked[cluster.key] = token, self._context.clock()
        _, asked_at = self._asked[cluster.key]
        measured = await self._meter.measure(cluster, kafka.snapshot, asked_at)
        # A string is the reason why there is no measurement yet.
        if isinstance(measured, str):
            if self._context.clock() - asked_at < _PATIENCE:
                return PreviewAnswer(waiting=measured)
            if request.by is BalanceBy.TRAFFIC:
                return PreviewAnswer(error=measured)
        state = await observe(kafka.snapshot)
        rate = (cluster.spec.rebalance or Rebalance()).bytes_per_second
        notes = _list_other_work(state, transfers)
        return PreviewAnswer(report=await asyncio.to_thread(_build_report, state, rate, request, measured, notes))


def _list_other_work(state: ObservedReplicas, transfers: Mapping[int, Transfer]) -> list[str]:
    """Sentences about circumstances because of which the real rebalance may differ from the preview."""
    if state.moving or Transfer.BALANCING in transfers.values():
        return ["replicas are already being moved, and this plan assumes that the running moves have finished"]
    return []


def _build_report(
    state: ObservedReplicas,
    rate: int,
    request: RebalanceRequest,
    measured: TrafficMeasurement | str,
    notes: Sequence[str],
) -> RebalanceReport:
    """Plan the whole rebalance. ``measured``: the measurement, or the reason that there is none."""
    measurement = None if isinstance(measured, str) else measured
    traffic = None if measurement is None else measurement.estimate_all()
    excluded = request.find_excluded(topic.name for topic in state.topics)
    options = RebalanceOptions(traffic if request.by is BalanceBy.TRAFFIC else None, excluded)
    preview = preview_rebalance(state, rate, options, traffic)
    before = {partition.name: partition.replicas for partition in placements_after_moves(state)}
    return RebalanceReport(
        by=request.by,
        excluded_topics=len(excluded),
        measured_from=None if measurement is None else measurement.began.replace(microsecond=0),
        measured_until=None if measurement is None else measurement.ended.replace(microsecond=0),
        brokers=list_brokers(preview, state.brokers.racks, is_measured=measurement is not None),
        moves=len(preview.moves),
        rack_repairs=preview.rack_repairs,
        leader_changes=len(preview.reorders),
        bytes_to_move=preview.copied_bytes,
        topics=list_moved_topics(preview, before, state.brokers.disks.sizes),
        seconds=None if preview.seconds is None else ceil(preview.seconds),
        bytes_per_second=rate,
        needed_bytes_per_second=preview.needed_rate,
        limits=preview.limits,
        notes=[*notes, *([measured] if isinstance(measured, str) else measured.list_caveats())],
    )
