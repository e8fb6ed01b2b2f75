"""Tests a Copy's filter against the copies in its targets. A match proves an overlap that no two filters show."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from sluice.api.choices import OnError
from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.cel.expressions import compile_cel
from sluice.engine.replay.planning.estimate import build_trial_rules, find_matching
from sluice.engine.replay.planning.range_samples import read_logs, walk_logs
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.records.batch import RecordBatch
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import RUN_PREFIX
from sluice.plan.times import round_to_ms_or_none
from sluice.schema.schema import Schemas
from sluice.worker.dry_run import DryRunBatch
from sluice.worker.selection.record_rules import RecordRules

FORGOTTEN: Final = ""
"""The run name of the producers that Kafka has forgotten, which it does after about a week."""
_MOST_BATCHES: Final = 2000
_MOST_BYTES: Final = 16 * 1024 * 1024


async def match_copies(
    admin: KafkaAdmin, spec: ReplayJobSpec, plan: ReplayPlan, schemas: Sequence[Schemas]
) -> dict[str, bool]:
    """By a replay's run name, whether one of its first copies in the plan's times matches the filter of ``spec``."""
    value = spec.select and spec.select.value
    if value and compile_cel(value.cel).names & {"offset", "partition"}:  # a copy has others than its original
        return {}
    runs = {one.producer_id: one.transactional_id.rpartition("-")[0] for one in await admin.list_transactions()}
    from_ms, to_ms = round_to_ms_or_none(plan.from_time), round_to_ms_or_none(plan.to_time)
    batches: list[DryRunBatch] = []
    writers: list[str] = []
    size = 0

    def note_copies(place: TopicPartition, batch: RecordBatch) -> bool:
        nonlocal size
        run = runs.get(batch.producer_id, FORGOTTEN)
        if batch.transactional and (run.startswith(RUN_PREFIX) or batch.producer_id not in runs):
            copies = DryRunBatch(topic=place.topic, partition=place.partition, data=bytes(batch.view), from_ms=from_ms)
            batches.append(copies if batch.log_append_time else replace(copies, to_ms=to_ms))
            writers.append(run)
            size += len(batch.view)
        return len(batches) >= _MOST_BATCHES or size >= _MOST_BYTES

    topics = await admin.describe_topics(list(spec.targets))
    logs = {place: log for topic in topics.values() for place, log in (await read_logs(admin, topic)).items()}
    if from_ms is not None:
        firsts = await admin.offsets_for_times(dict.fromkeys(logs, from_ms))
        logs = {at: range(first.offset, logs[at].stop) for at, first in firsts.items() if first.offset is not None}
    await walk_logs(admin.read_at, logs, note_copies)
    rules = {part.target.topic: _build_filter(part, plan, own) for part, own in zip(spec.parts, schemas, strict=True)}
    matches = await find_matching(rules, batches) if batches else []
    matched = {run for run, is_match in zip(writers, matches, strict=False) if is_match}
    return {run: run in matched for run in (*runs.values(), FORGOTTEN)}


def _build_filter(spec: ReplayJobSpec, plan: ReplayPlan, schemas: Schemas) -> RecordRules:
    """Only the rules that select records, for values as the target has them. An error proves nothing."""
    rules = build_trial_rules(spec, plan, schemas)
    expression = rules.expression and replace(rules.expression, on_error=OnError.EXCLUDE.value)
    read_by = rules.read_there if rules.mappings else rules.read_by
    return RecordRules(
        key=rules.key, hash_range=rules.hash_range, headers=rules.headers, expression=expression, read_by=read_by
    )
