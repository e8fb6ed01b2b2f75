"""The estimate that a dry run adds to its plan: the replay's size, its duration, and sample records."""

import asyncio
import contextlib
import logging
import sys
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import asdict, replace
from itertools import accumulate
from typing import Final

from sluice.api.choices import OnInvalid
from sluice.api.objects import ReplayJob
from sluice.api.replay import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_estimate import MigratedRecord, ReplayEstimate, SampleRecord
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.api.replay_validation import Samples
from sluice.engine.replay.archive import open_source_log
from sluice.engine.replay.assignment import build_record_rules, build_redrive_rules
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaRefusedError, name_cluster_in_errors
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.parallelism_change import shard_count
from sluice.plan.replay.planning import missing_estimate
from sluice.plan.replay.planning.estimate import estimate_replay, spread_samples
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.redrive import follows_pointers
from sluice.plan.times import round_to_ms_or_none
from sluice.plan.warnings.warning_codes import ReplayWarning
from sluice.schema.schema import Schemas
from sluice.worker.dry_run import DryRunBatch, DryRunInput, DryRunResult
from sluice.worker.migration_samples import MigrationSample
from sluice.worker.selection.record_rules import RecordRules, RedriveRules

logger = logging.getLogger(__name__)

_BATCHES: Final = 16
"""Number of batches sampled from all over the range."""
_LONGEST_VALUE: Final = 2000
"""Characters of a migrated value in the status."""
_MOST_BYTES: Final = 16 * 1024 * 1024
"""Limit on all sampled batches together: a topic may accept batches of any size."""
_SECONDS: Final = 60.0
"""Timeout of the process that applies the replay's rules to the samples."""


def explain_no_estimate(job: ReplayJob, *, withheld: bool, approvals: int) -> ReplayWarning | None:
    """The reason that a dry run gets no estimate, or None.

    Even the counts of an estimate reveal which records match the spec's expression. So there is none if the replay
    needs ``approvals``, or if its workers would get no credentials (``withheld``). Nor is there one for a selection
    from a share group's dead letters.
    """
    if not job.spec.dry_run:
        return None
    if follows_pointers(job.spec) and (job.spec.select or job.spec.exclude_replayed):
        return missing_estimate.warn_of_pointers()
    if approvals:
        return missing_estimate.warn_of_needed_approvals(approvals)
    return missing_estimate.warn_of_missing_access() if withheld else None


async def estimate_dry_run(
    context: Context, kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan, schemas: Sequence[Schemas]
) -> tuple[ReplayEstimate | None, ReplayWarning | None]:
    """The estimate of a dry run, or a warning that says why it has none.

    Both are None if it isn't a dry run, or has nothing to copy. ``schemas`` has an entry for each source topic.

    Sluice reads the batches at a few offsets from all over the range, applies the replay's rules to them in a separate
    process (the trial), and scales the result up to the whole range.
    """
    if not job.spec.dry_run or not plan.offsets:
        return None, None
    sources = job.spec.sources
    sampled = _choose_samples(plan)
    sample_at = [(TopicPartition(part.topic or sources[0], part.partition), offset) for part, offset in sampled]
    try:
        with name_cluster_in_errors(kafkas.source_label):
            log = await open_source_log(context, kafkas, job, plan)
            batches = await log.committed_batches_at(sample_at)
    except KafkaRefusedError as error:
        return None, missing_estimate.warn_of_unreadable_source(error.message)

    # Several sampled offsets can be in the same batch.
    samples_per_batch = Counter((part, data) for (part, _), data in zip(sampled, batches, strict=True) if data)
    trial_batches = [
        _describe_batch(plan, part, sources[0], data, count) for (part, data), count in samples_per_batch.items()
    ]
    if not trial_batches:
        return None, missing_estimate.warn_of_no_samples()

    rules_by_topic = {topic: build_trial_rules(job.spec, own) for topic, own in zip(sources, schemas, strict=True)}
    has_full_samples = job.spec.validation is not None and job.spec.validation.samples is Samples.FULL
    try:
        trial = DryRunInput(
            rules_by_topic, _limit_bytes(trial_batches), has_full_samples, _build_trial_routing(job, plan)
        )
        trial_result = await _run_trial_process(trial)
    except TimeoutError:  # the plan is there all the same
        logger.warning("%s: the trial run for its estimate took more than %g s", job.key, _SECONDS)
        return None, missing_estimate.warn_of_slow_trial(_SECONDS)
    except (RuntimeError, OSError) as error:  # the error may reveal records, so only the log gets it
        logger.error("%s: the trial run for its estimate failed: %s", job.key, error)
        return None, missing_estimate.warn_of_failed_trial()

    # A sample without a batch stands for offsets that have no committed records.
    offsets_with_records = round(plan.offsets * samples_per_batch.total() / len(sampled))
    return _build_estimate(job.spec, plan, offsets_with_records, trial_result), None


def _build_estimate(spec: ReplayJobSpec, plan: ReplayPlan, offsets: int, trial: DryRunResult) -> ReplayEstimate:
    """Scale the result of the trial up to this number of ``offsets``, and add its sample records."""
    samples = [SampleRecord.model_validate(sample) for sample in trial.samples]
    estimate = estimate_replay(spec, offsets, shard_count(plan), trial.batches, samples, trial.problem)
    migrated = [_shorten(sample) for sample in trial.migrated]
    return estimate.model_copy(update={"migrated": migrated or None})


def _choose_samples(plan: ReplayPlan) -> list[tuple[PartitionRange, int]]:
    """Offsets that are spread evenly over the plan's ranges, each with its range."""
    gaps = read_gaps(plan)
    pieces = []
    for part in plan.partitions:
        planned = OffsetRanges.between(part.start, part.end) - gaps.get(part.partition, NO_OFFSETS)
        pieces += [(part, start, end) for start, end in planned]
    sizes = [end - start for _, start, end in pieces]
    chosen = []
    for number, distance in spread_samples(sizes, _BATCHES):
        part, start, _ = pieces[number]
        chosen.append((part, start + distance))
    return chosen


def _describe_batch(plan: ReplayPlan, part: PartitionRange, first_topic: str, data: bytes, hits: int) -> DryRunBatch:
    from_ms = round_to_ms_or_none(part.from_time or plan.from_time)
    to_ms = round_to_ms_or_none(part.to_time or plan.to_time)
    gaps = (plan.gaps or {}).get(str(part.partition), "")
    topic = part.topic or first_topic
    return DryRunBatch(
        topic=topic,
        partition=part.partition,
        data=data,
        from_ms=from_ms,
        to_ms=to_ms,
        met=hits,
        start=part.start,
        end=part.end,
        gaps=gaps,
    )


def _shorten(sample: MigrationSample) -> MigratedRecord:
    """A sample for the status, which has little room."""
    fields = asdict(sample)
    long = {name: text for name, text in fields.items() if isinstance(text, str) and len(text) > _LONGEST_VALUE}
    return MigratedRecord.model_validate(fields | {name: text[:_LONGEST_VALUE] + "…" for name, text in long.items()})


def build_trial_rules(spec: ReplayJobSpec, schemas: Schemas) -> RecordRules:
    """Build the record rules for a dry run's trial, which sees only a few sampled batches.

    Rules that depend on other records, such as ``latestPerKey`` and ``skipPresent``, are turned off. Invalid records
    are skipped, so that the trial counts them instead of failing.
    """
    select = spec.select
    validation = spec.validation
    skip_invalid = {"on_invalid": OnInvalid.SKIP, "dead_letter_topic": None}
    overrides = {
        "select": select.model_copy(update={"latest_per_key": False}) if select else None,
        "validation": validation.model_copy(update=skip_invalid) if validation and schemas.validation_hash else None,
        "skip_present": None,
        "ordering": Ordering.ACCEPT_REORDERING if spec.mode is not Mode.REWIND else spec.ordering,
    }
    return build_record_rules(spec.model_copy(update=overrides), "", schemas)


def _build_trial_routing(job: ReplayJob, plan: ReplayPlan) -> RedriveRules | None:
    """Rules that route dead letters, or None. Pointers aren't resolved: such letters count as they are."""
    redrive_rules = build_redrive_rules(job, plan, defaultdict(int))
    return redrive_rules and replace(
        redrive_rules, ways=tuple(replace(way, origin_id=None) for way in redrive_rules.ways)
    )


def _limit_bytes(specimens: Sequence[DryRunBatch]) -> tuple[DryRunBatch, ...]:
    """The first batches up to the size limit, and at least one."""
    fitting = sum(total <= _MOST_BYTES for total in accumulate(len(batch.data) for batch in specimens))
    return tuple(specimens[: max(1, fitting)])


async def _run_trial_process(trial: DryRunInput) -> DryRunResult:
    """Apply the replay's rules to the sampled batches in a subprocess.

    Raises:
        RuntimeError: the process failed.
        TimeoutError: it took too long.
    """
    pipe = asyncio.subprocess.PIPE
    command = (sys.executable, "-m", "sluice.worker.dry_run")
    process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
    try:
        async with asyncio.timeout(_SECONDS):
            out, errors = await process.communicate(trial.to_json().encode())
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()
    if process.returncode:
        error_lines = errors.decode(errors="replace").strip().splitlines()
        raise RuntimeError(
            f"the trial run exited with code {process.returncode}: {error_lines[-1] if error_lines else 'no output'}"
        )
    return DryRunResult.from_json(out.decode())
