"""The estimate that a dry run adds to its plan: the replay's size, its duration, and sample records."""

import asyncio
import contextlib
import logging
import signal
import sys
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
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
from sluice.engine.replay.planning.archived_log import ArchivedLog
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, name_cluster_in_errors
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.parallelism_change import shard_count
from sluice.plan.replay.planning import missing_estimate
from sluice.plan.replay.planning.estimate import estimate_replay, spread_samples
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.redrive import follows_pointers
from sluice.plan.times import round_to_ms, round_to_ms_or_none
from sluice.plan.warnings.warning_codes import ReplayWarning
from sluice.schema.child_process import CHILD_SLOT, MOST_MEMORY
from sluice.schema.schema import Schemas
from sluice.worker.dry_run import OUT_OF_MEMORY, DryRunBatch, DryRunInput, DryRunResult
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
_SLOT_POLL_SECONDS: Final = 0.1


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
    places = {part: TopicPartition(part.topic or sources[0], part.partition) for part in plan.partitions}
    try:
        with name_cluster_in_errors(kafkas.source_label):
            log = await open_source_log(context, kafkas, job, plan)
            sampled = await _choose_samples(log, plan, places)
            batches = await log.committed_batches_at([(places[part], offset) for part, offset, _ in sampled])
    except KafkaRefusedError as error:
        return None, missing_estimate.warn_of_unreadable_source(error.message)

    # Several sampled offsets can be in the same batch.
    weights: Counter[tuple[PartitionRange, bytes]] = Counter()
    for (part, _, weight), data in zip(sampled, batches, strict=True):
        if data:
            weights[part, data] += weight
    trial_batches = [_describe_batch(plan, part, sources[0], data, weight) for (part, data), weight in weights.items()]
    if not trial_batches:
        return None, missing_estimate.warn_of_no_samples()

    rules_by_topic = {
        part.source.topic: build_trial_rules(part, plan, own) for part, own in zip(job.spec.parts, schemas, strict=True)
    }
    has_full_samples = job.spec.validation is not None and job.spec.validation.samples is Samples.FULL
    try:
        trial = DryRunInput(
            rules_by_topic, _limit_bytes(trial_batches), has_full_samples, _build_trial_routing(job, plan)
        )
        trial_result = await _run_trial_process(trial)
    except TimeoutError:  # the plan is there all the same
        logger.warning("%s: the trial run for its estimate took more than %g s", job.key, _SECONDS)
        return None, missing_estimate.warn_of_slow_trial(_SECONDS)
    except MemoryError:
        logger.warning("%s: the trial run for its estimate reached its memory limit", job.key)
        return None, missing_estimate.warn_of_large_trial(MOST_MEMORY >> 20)
    except (RuntimeError, OSError) as error:  # the error may reveal records, so only the log gets it
        logger.error("%s: the trial run for its estimate failed: %s", job.key, error)
        return None, missing_estimate.warn_of_failed_trial()

    # A sample without a batch stands for offsets that have no committed records.
    offsets_with_records = round(plan.offsets * weights.total() / sum(weight for _, _, weight in sampled))
    return _build_estimate(job.spec, plan, offsets_with_records, trial_result), None


def _build_estimate(spec: ReplayJobSpec, plan: ReplayPlan, offsets: int, trial: DryRunResult) -> ReplayEstimate:
    """Scale the result of the trial up to this number of ``offsets``, and add its sample records."""
    samples = [SampleRecord.model_validate(sample) for sample in trial.samples]
    estimate = estimate_replay(spec, offsets, shard_count(plan), trial.batches, samples, trial.problem)
    migrated = [_shorten(sample) for sample in trial.migrated]
    return estimate.model_copy(update={"migrated": migrated or None})


async def _choose_samples(
    log: KafkaAdmin | ArchivedLog, plan: ReplayPlan, places: Mapping[PartitionRange, TopicPartition]
) -> list[tuple[PartitionRange, int, int]]:
    """Offsets from all over the plan's ranges, each with its range and the number of offsets that it stands for.

    Offsets behind an open transaction can't be read yet. Those after the range's end time are sampled separately: they
    may be so many that evenly spread samples would miss the few that are copied.
    """
    stable = await log.stable_offsets(list(places.values()))
    to_times = {place: part.to_time or plan.to_time for part, place in places.items()}
    later = await log.offsets_for_times({place: round_to_ms(time) for place, time in to_times.items() if time})
    gaps = read_gaps(plan)
    before: dict[PartitionRange, OffsetRanges] = {}
    after: dict[PartitionRange, OffsetRanges] = {}
    for part, place in places.items():
        readable = OffsetRanges.between(part.start, part.end).within(0, stable[place])
        readable -= gaps.get(part.partition, NO_OFFSETS)
        first_later = later[place].offset if place in later else None
        before[part] = readable if first_later is None else readable.within(0, first_later)
        after[part] = readable - before[part]
    groups = [group for group in (before, after) if any(group.values())]
    return [sample for group in groups for sample in _spread(group, _BATCHES // len(groups))]


def _spread(offsets: Mapping[PartitionRange, OffsetRanges], count: int) -> list[tuple[PartitionRange, int, int]]:
    """Up to ``count`` evenly spread offsets, in the form of `_choose_samples`."""
    pieces = [(part, start, end) for part, ranges in offsets.items() for start, end in ranges]
    sizes = [end - start for _, start, end in pieces]
    points = spread_samples(sizes, count)
    weight = round(sum(sizes) / len(points))
    return [(pieces[number][0], pieces[number][1] + distance, weight) for number, distance in points]


def _describe_batch(plan: ReplayPlan, part: PartitionRange, first_topic: str, data: bytes, weight: int) -> DryRunBatch:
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
        met=weight,
        start=part.start,
        end=part.end,
        gaps=gaps,
    )


def _shorten(sample: MigrationSample) -> MigratedRecord:
    """A sample for the status, which has little room."""
    fields = asdict(sample)
    long = {name: text for name, text in fields.items() if isinstance(text, str) and len(text) > _LONGEST_VALUE}
    return MigratedRecord.model_validate(fields | {name: text[:_LONGEST_VALUE] + "…" for name, text in long.items()})


def build_trial_rules(spec: ReplayJobSpec, plan: ReplayPlan, schemas: Schemas) -> RecordRules:
    """Build the record rules of one source topic for a dry run's trial, which sees only a few sampled batches.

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
    rules = build_record_rules(spec.model_copy(update=overrides), "", schemas)
    return replace(rules, keeps_tombstones=any(name in spec.targets for name in plan.tombstone_targets or ()))


async def find_matching(rules: Mapping[str, RecordRules], batches: Sequence[DryRunBatch]) -> list[bool]:
    """For each of the first batches, whether the rules of its topic select a record. Empty if the trial fails."""
    try:
        result = await _run_trial_process(DryRunInput(rules, _limit_bytes(batches)))
    except (MemoryError, RuntimeError, OSError) as error:
        logger.warning("a filter can't be tested against the copies of other replays: %r", error)
        return []
    return [] if result.problem else [batch.taken > 0 for batch in result.batches]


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
    """Apply the replay's rules to the sampled batches in a subprocess, as soon as no other child process is running.

    Raises:
        MemoryError: the process reached its memory limit.
        RuntimeError: it failed.
        TimeoutError: it took too long.
    """
    # Polling lets the threads that compile schemas go first, and leaves nothing behind if this task is cancelled.
    while not CHILD_SLOT.acquire(blocking=False):  # noqa: ASYNC110
        await asyncio.sleep(_SLOT_POLL_SECONDS)
    try:
        return await _run_trial_now(trial)
    finally:
        CHILD_SLOT.release()


async def _run_trial_now(trial: DryRunInput) -> DryRunResult:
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
    if process.returncode in (OUT_OF_MEMORY, -signal.SIGABRT):  # native libraries abort if they get no memory
        raise MemoryError
    if process.returncode:
        error_lines = errors.decode(errors="replace").strip().splitlines()
        raise RuntimeError(
            f"the trial run exited with code {process.returncode}: {error_lines[-1] if error_lines else 'no output'}"
        )
    return DryRunResult.from_json(out.decode())
