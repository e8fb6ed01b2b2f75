"""The records that a replay's expression couldn't evaluate: an example of each cause, and the command to list them."""

from collections.abc import Iterator

from sluice.api.choices import DeadLetterFormat, ExpressionProblem, Framing
from sluice.api.objects import ReplayJob
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_progress import ProblemRecords, ReplayProgress
from sluice.api.replay_range import From
from sluice.api.replay_selection import Selection
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.cli.usage_errors_and_suggestions import list_place_flags
from sluice.plan.browse.hex_notation import format_hex
from sluice.plan.browse.shell_quoting import join_for_shell
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.replay.expression_report import describe_example
from sluice.plan.replay.position.expression_problems import describe_cause
from sluice.plan.replay.range_parsing import OFFSET
from sluice.plan.text import format_count
from sluice.plan.times import format_rfc3339, to_utc


def describe_unevaluated(job: ReplayJob, context: str | None) -> list[str]:
    """Lines on the records that a replay couldn't evaluate so far; none if there are no such records."""
    if (progress := job.status.progress) is None or not (listing := explain_listing(job, context)):
        return []
    causes = (f"  {describe_cause(problem)}, such as {describe_example(problem)}" for problem in _list_causes(progress))
    total = f"the expression can't be evaluated for {format_count(progress.unevaluated, 'record')}:"
    return [total, *map(escape_controls, causes), *listing]


def _list_causes(progress: ReplayProgress) -> list[ProblemRecords]:
    return [
        problem
        for problem in progress.expression_problems or ()
        if problem.cause is not ExpressionProblem.DIFFERENT_TYPES
    ]


def explain_listing(job: ReplayJob, context: str | None) -> list[str]:
    """Lines with the ``topic search`` command that lists the records that a replay's expression couldn't evaluate.

    If no command can list them, the lines explain why. The result is empty if there are no such records.
    """
    progress = job.status.progress
    plan = job.status.plan
    select = job.spec.select
    if progress is None or not progress.unevaluated or plan is None or select is None or select.value is None:
        return []
    if select.value.framing is Framing.CONFLUENT and not _has_source_schema(plan):
        return ["topic search can list them once the source's Topic has a schema with framing: Confluent"]
    if job.spec.mode is Mode.REDRIVE and job.spec.redrive.format is DeadLetterFormat.SHARE_GROUP:
        return [
            "topic search can't list them, because the Redrive evaluated the original records that the dead "
            "letters point to"
        ]
    problem_topics = [problem.topic for problem in _list_causes(progress) if problem.topic]
    topic = problem_topics[0] if problem_topics else (job.status.source_topic or job.spec.sources[0])
    flags = [*_list_bounds(job.spec, plan, topic), *_list_conditions(select), ("--where", select.value.cel)]
    command = _format_search_command(job, topic, flags, context)
    caveats = [f"note: {caveat}" for caveat in _list_caveats(job.spec, select, plan, topic)]
    return ["to list them (to list only one cause, replace All with its name):", f"  {command}", *caveats]


def _format_search_command(job: ReplayJob, topic: str, selection: list[tuple[str, str]], context: str | None) -> str:
    """The command that lists a replay's unevaluated records. ``selection``: flags for the range and the filters."""
    cluster = job.spec.cluster_ref
    flags = [("--cluster", f"{cluster.namespace}/{cluster.name}" if cluster.namespace else cluster.name)]
    flags += [("--partition", str(number)) for number in job.spec.source.range.partitions]
    flags += selection
    words = ["kubectl", "sluice", "topic", "search", topic]
    is_hex = ("--key", "") in flags  # only hexadecimal notation can express the empty key
    for flag, text in flags:
        value = _write_for_hex(flag, text) if is_hex else text
        words += [f"{flag}={value}"] if value.startswith("-") else [flag, value]
    if is_hex:
        words.append("--hex")
    if job.spec.exclude_replayed:
        words.append("--exclude-replayed")
    if job.spec.source.range.read_to_end is False:
        words.append("--no-read-to-end")
    words += ["--unevaluated", "All", *list_place_flags(job.namespace, context)]
    return join_for_shell(words)


def _write_for_hex(flag: str, text: str) -> str:
    """The value that keeps the meaning of a flag in a command with ``--hex``."""
    name, _, value = text.partition("=")
    if flag == "--header" and value.startswith("0x"):
        return f"{name}={format_hex(value.encode())}"
    return format_hex(text.encode()) if flag == "--key" else text


def _has_source_schema(plan: ReplayPlan) -> bool:
    return bool(plan.source_schema_hash) or any(topic.source_schema_hash for topic in plan.topics or ())


def _list_bounds(spec: ReplayJobSpec, plan: ReplayPlan, topic: str) -> Iterator[tuple[str, str]]:
    """The narrowest ``--from`` and ``--to`` that cover the plan's ranges in all partitions of a topic.

    A bound is a time if every partition has one, and otherwise an offset. A start at Earliest needs no flag.
    """
    parts = [part for part in plan.partitions if part.topic in (None, topic)]
    starts = [time for part in parts if (time := part.from_time or plan.from_time)]
    ends = [time for part in parts if (time := part.to_time or plan.to_time)]
    if len(starts) == len(parts):
        yield "--from", format_rfc3339(to_utc(min(starts)))
    elif spec.source.range.from_.at is not From.EARLIEST:
        yield "--from", f"{OFFSET}{min(part.start for part in parts)}"
    if len(ends) == len(parts):
        yield "--to", format_rfc3339(to_utc(max(ends)))
    else:
        yield "--to", f"{OFFSET}{max(part.end for part in parts)}"


def _list_conditions(select: Selection) -> Iterator[tuple[str, str]]:
    """The flags for a selection's key, and for each header that has a flag."""
    if (key := select.key) is not None:
        yield from (("--key", text) for text in key.exact or ())
        yield from (("--key-prefix", text) for text in key.prefix or ())
        if key.regex is not None:
            yield "--key-regex", key.regex
        if key.hash_range is not None:
            yield "--key-share", f"{key.hash_range.from_}-{key.hash_range.to}"
    for header in select.headers:
        values = header.exact or ()
        needs_manifest = header.prefix or header.regex or header.absent or len(values) > 1 or "=" in header.name
        if not needs_manifest:
            yield "--header", f"{header.name}={values[0]}" if values else header.name


def _list_caveats(spec: ReplayJobSpec, select: Selection, plan: ReplayPlan, topic: str) -> Iterator[str]:
    """The reasons that the search may list other records than the replay has counted."""
    chosen = spec.source.range
    bounds = (chosen.from_.snapshot, chosen.from_.snapshot_at, chosen.to.snapshot, chosen.to.snapshot_at)
    is_by_partition = chosen.overrides or any(bounds) or chosen.from_.at is From.WAITING
    lacks_header = sum(flag == "--header" for flag, _ in _list_conditions(select)) < len(select.headers)
    if is_by_partition or lacks_header or plan.topics:
        yield "the search may list more records, since its flags can't express all of the replay's range and selection"
    if len(plan.topics or ()) > 1:
        yield f"repeat the search for the sources other than {topic}"
    if spec.source.archive is not None:
        yield "the search lists only records that are still in Kafka, and doesn't read the archive"
