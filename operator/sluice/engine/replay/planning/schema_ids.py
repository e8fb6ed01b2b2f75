"""Finds out whether a Copy would take schema ids to a cluster in whose registry they mean other schemas."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from typing import Final

from sluice.api.choices import Framing
from sluice.api.objects import ReplayJob
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.archive import open_source_log
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.replay.planning.schemas import find_declared_schema, find_registries, shares_registry
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaRefusedError, name_cluster_in_errors
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.records import each_record, headers_of, key_and_value
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.estimate import spread_samples
from sluice.plan.replay.planning.frozen_plan import PlanResult
from sluice.plan.replay.planning.schema_conversion import warn_of_foreign_ids, warn_of_unchecked_ids
from sluice.plan.warnings.stored_warnings import add_warnings
from sluice.schema.framing import seems_to_have_schema_id

_PLACES: Final = 8
"""Offsets of each topic's range at which records are read."""
_BYTES: Final = 4096
"""Bytes that are read at each offset, so that a transaction marker there doesn't leave the sample empty."""
_RECORDS_EACH: Final = 20


async def check_schema_ids(context: Context, kafkas: ReplayClusters, job: ReplayJob, planned: PlanResult) -> PlanResult:
    """Add a warning to the plan of a Copy between clusters that doesn't specify what happens to schema ids."""
    if planned.plan is None or shares_registry(context, job) or job.spec.target.schema_ is not None:
        return planned
    warning = warn_of_unchecked_ids()
    if all(find_registries(context, job)):
        with suppress(KafkaRefusedError):  # the workers may be allowed to read what Sluice's own user may not
            topics = await _list_topics_with_ids(context, kafkas, job, planned.plan)
            if not topics:
                return planned
            warning = warn_of_foreign_ids(topics)
    return replace(planned, plan=add_warnings(planned.plan, [warning]))


async def _list_topics_with_ids(
    context: Context, kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan
) -> Sequence[str]:
    """The sources whose Topics declare schema ids or, if none does, those in whose range a sample has ids."""
    sources = job.spec.sources
    declared = []
    for name in sources:
        schema = find_declared_schema(context, job, job.spec.cluster_ref, name)
        if schema and Framing.CONFLUENT in (schema.framing, schema.key_framing):
            declared.append(name)
    if declared:
        return declared

    places: list[tuple[TopicPartition, int]] = []
    for name in sources:
        ranges = [part for part in plan.partitions if part.topic in (None, name) and part.start < part.end]
        for number, distance in spread_samples([part.end - part.start for part in ranges], _PLACES):
            places.append((TopicPartition(name, ranges[number].partition), ranges[number].start + distance))
    with name_cluster_in_errors(kafkas.source_label):
        log = await open_source_log(context, kafkas, job, plan)
        found = await log.read_at(places, _has_schema_ids, _BYTES)
    return sorted({place.topic for (place, _), has_ids in zip(places, found, strict=True) if has_ids})


def _has_schema_ids(_: object, data: bytes | None) -> bool:
    """Whether one of the first records in these batches seems to have a schema id."""
    with suppress(ReplayError, IndexError):  # a worker reports a damaged batch, with its offset
        batches = split_batches(memoryview(bytearray(data or b"")), "a sample")
        records = (record for batch in batches if not batch.control for record in each_record(batch))
        return any(
            seems_to_have_schema_id(key_and_value(record.content), dict(headers_of(record.content)))
            for record in islice(records, _RECORDS_EACH)
        )
    return False
