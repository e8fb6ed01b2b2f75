"""The ReplayJob that ``sluice replay create`` builds from its flags."""

import asyncio
import re
import shlex
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any, Final

import typer
from pydantic import ValidationError

from sluice.api.base import API_VERSION, problems
from sluice.api.objects import ConsumerGroup, ReplayJob
from sluice.api.replay import ReplayPhase
from sluice.api.replay_risks import Risk
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.cli.kubernetes import current_namespace, get_resource, open_kubernetes, with_kubernetes
from sluice.cli.printing import format_output, print_note
from sluice.cli.replay.flag_names import add_flag_names
from sluice.cli.replay.plan_output import describe_after_phase, list_plan_warnings, print_plan
from sluice.cli.replay.prompts import (
    has_verdict,
    may_create,
    print_warnings,
    read_first_verdict,
    try_before_creating,
    warn_if_missing,
)
from sluice.cli.replay.replacement import create_or_replace
from sluice.cli.replay.retry_note import print_retry_note
from sluice.cli.replay.rewind_topics import parse_rewind_topics, replace_position
from sluice.cli.replay.watch import is_finished_dry_run
from sluice.cli.usage_errors_and_suggestions import describe_bad_name, fail, list_place_flags, print_failure
from sluice.kube.client import Kube
from sluice.plan.browse.positions import reject_times_of_day, replace_positions
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.replay.range_parsing import (
    EARLIEST,
    LATEST,
    WAITING,
    describe_bound_time,
    names_snapshot,
    parse_copy_bound,
    parse_rewind_goal,
)

_WILL_NOT_RUN: Final = {
    ReplayPhase.REFUSED: "it was refused",
    ReplayPhase.CANCELLED: "it won't run",
    ReplayPhase.FAILED: "it has failed",
}
"""The final phases without success that a new replay can have at once, also because of an earlier run."""


@dataclass(frozen=True, kw_only=True)
class SelectionFlags(SearchSelection):
    """Selection and provenance of records, as set by flags."""

    provenance: bool = False
    latest_per_key: bool = False
    skip_present: str | None = None
    on_invalid: str | None = None
    on_error: str | None = None
    samples: str | None = None


@dataclass(frozen=True, kw_only=True)
class ReplayFlags:
    """The arguments and flags of ``sluice replay create``."""

    name: str
    cluster: str
    source: str | None
    target: str | None
    start: str | None
    end: str | None
    dry_run: bool = False
    run_id: str | None = None
    parallelism: int | None = None
    accept: tuple[Risk, ...] = ()
    accept_reordering: bool = False
    skip_superseded: bool = False
    rewind: str | None = None
    redrive: str | None = None
    topics: tuple[str, ...] = ()
    wait_seconds: int | None = None
    selection: SelectionFlags = SelectionFlags()
    records_per_second: int | None = None
    bytes_per_second: int | None = None
    target_cluster: str | None = None
    only_back: bool = False
    read_to_end: bool | None = None
    skip_expired: bool = False
    dead_letters_of: str | None = None
    archive: str | None = None
    topic_id: str | None = None
    allow_repeats_in: tuple[str, ...] = ()
    schema: str | None = None
    migrations: tuple[str, ...] = ()
    by_key: bool = False
    partitions: tuple[int, ...] = ()
    skip_unroutable: bool = False
    max_replays: int | None = None
    only_forward: bool = False
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    """Time of the command, from which a Rewind's ``6h`` counts back."""


def run_create(
    request: ReplayFlags,
    output: str | None,
    namespace: str | None,
    context: str | None,
    *,
    yes: bool = False,
    has_warned: bool = False,
) -> int:
    """Create a ReplayJob, or print its manifest in the format ``output``; return the exit code.

    The code is 1 if the replay isn't created, or is known to be refused. It is 2 if a filter is empty.

    ``yes`` skips the prompt about skipped records. ``has_warned`` means that the caller
    prints the plan's warnings, so this function doesn't.
    """
    if refusal := describe_bad_name("ReplayJob", request.name):
        return print_failure(refusal)
    if why := request.selection.explain_empty_flag():
        fail(why, 2)
    if request.dead_letters_of is not None and (request.redrive is None or not request.topics):
        request = _with_group(request, namespace, context)
    body = _validated_body(request)
    if note := request.selection.describe_hex_as_text():
        typer.echo(note, err=True)
    if output is None:
        body["metadata"]["namespace"] = namespace or current_namespace(context)
        return asyncio.run(_create(request, body, context, yes=yes, has_warned=has_warned))
    if namespace:
        body["metadata"]["namespace"] = namespace
    _print_bound_times(request, body)
    sys.stdout.write(format_output(body, output) + "\n")
    return 0


@with_kubernetes
async def _with_group(kube: Kube, request: ReplayFlags, namespace: str) -> ReplayFlags:
    """Fill in a Redrive's format and topics from its ConsumerGroup, where flags don't set them."""
    group: ConsumerGroup = await get_resource(kube, "ConsumerGroup", namespace, request.dead_letters_of or "")
    form = request.redrive or group.spec.dead_letter_format
    if group.spec.dead_letters is None or form is None:
        missing = "spec.deadLetters: set it there, or use --source"
        if group.spec.dead_letters is not None:
            missing = "spec.deadLetters.format: set it there, or use --redrive FORMAT"
        fail(f"{group.key} has no {missing}")
    return replace(request, redrive=str(form), topics=request.topics or tuple(group.spec.topics))


async def _create(
    request: ReplayFlags, body: dict[str, Any], context: str | None, *, yes: bool, has_warned: bool
) -> int:
    """Create the ReplayJob ``body``, unless the user declines after seeing a dry run; return the exit code.

    ``yes`` skips the prompts. ``has_warned`` means that the caller prints the plan's warnings, and then the
    operator's verdict isn't awaited.
    """
    async with open_kubernetes(context) as kube:
        _print_bound_times(request, body)
        asks = not (yes or request.dry_run)
        trial = await try_before_creating(kube, body, has_warned=has_warned) if asks else None
        if trial is not None and not may_create(trial, body, has_warned=has_warned):
            return 1
        await create_or_replace(kube, body)
        job = None if has_warned else await read_first_verdict(kube, body)
    place = shlex.join(list_place_flags(body["metadata"]["namespace"], context))
    return _report_creation(request, place, job, trial, has_warned=has_warned)


def _report_creation(
    request: ReplayFlags, place: str, job: ReplayJob | None, trial: ReplayJob | None, *, has_warned: bool
) -> int:
    """Print what is known about the ReplayJob that was just created; return exit code 1 if it won't run.

    ``job`` is the object as it was read back, and ``trial`` is the dry run that preceded it. Either can be None. The
    dry run's result is used only if the operator hasn't processed the real ReplayJob yet. ``place`` has the flags for
    the commands that are printed.
    """
    if job is not None and job.status.phase in _WILL_NOT_RUN:
        if request.dry_run and job.status.plan_hash is not None:
            print_plan(job)
        why = add_flag_names(describe_after_phase(job))
        print_note(f"{request.name} was created, but {_WILL_NOT_RUN[job.status.phase]}: {why}")
        print_retry_note(job, place)
        return 1
    there = f"{request.name} {place}"
    is_unchecked = not has_warned and (job is None or not has_verdict(job))
    if is_unchecked and trial is not None and trial.status.phase in _WILL_NOT_RUN:
        why = add_flag_names(describe_after_phase(trial))
        return print_note(
            f"{request.name} was created, but its dry run has shown that it won't run: {why}. To see the operator's "
            f"decision, run kubectl sluice replay watch {there}",
            1,
        )
    if request.dry_run:
        _report_dry_run(request.name, there, job)
        return 0
    if job is not None:
        warn_if_missing(job)
    if job is not None and job.spec.mode is not Mode.REWIND:  # a Rewind's warnings came from its dry run
        print_warnings(map(add_flag_names, list_plan_warnings(job)))
    doubt = " The operator may still refuse it." if is_unchecked else ""
    typer.echo(f"{request.name}: created.{doubt} To follow its progress, run kubectl sluice replay watch {there}")
    return 0


def _report_dry_run(name: str, there: str, job: ReplayJob | None) -> None:
    """Print the plan of a dry run that was just created, or the reason that it has none yet."""
    if job is not None and is_finished_dry_run(job):
        print_plan(job)
        typer.echo(f"{name}: created as a dry run. To run the replay, repeat this command without --dry-run")
        return
    advice = f"To see its plan later, run kubectl sluice replay plan {there}"
    if job is not None and warn_if_missing(job):
        advice = "To get a plan, create what is missing or correct its name, and repeat this command"
    elif job is not None:
        print_note(f"{name} has no plan yet: {describe_after_phase(job)}")
    typer.echo(f"{name}: created as a dry run, but there is no plan yet. {advice}")


def _validated_body(request: ReplayFlags) -> dict[str, Any]:
    try:
        return replay_manifest(request)
    except ValueError as error:
        fail(str(error))


def _print_bound_times(request: ReplayFlags, body: Mapping[str, Any]) -> None:
    """Print the exact times that relative or partial bounds stand for."""
    spec = body["spec"]
    bounds = (spec.get("source") or {}).get("range") or {"to": (spec.get("rewind") or {}).get("to")}
    for end, text in (("from", request.start), ("to", request.end)):
        if explanation := describe_bound_time(f"--{end}", text, bounds.get(end) or {}):
            typer.echo(explanation, err=True)


def replay_manifest(request: ReplayFlags) -> dict[str, Any]:
    """Build the ReplayJob's manifest, with only the fields that flags set.

    Raises:
        ValueError: the flags conflict, or the replay is invalid.
    """
    spec: dict[str, Any] = {"clusterRef": _reference("--cluster", request.cluster), **_requested_spec(request)}
    if request.accept_reordering and request.skip_superseded:
        raise ValueError("set only one of --accept-reordering and --skip-superseded")
    if request.accept_reordering:
        spec["ordering"] = "AcceptReordering"
    if request.skip_superseded:
        spec["ordering"] = "SkipSuperseded"
    if request.allow_repeats_in:
        spec["allowRepeatsIn"] = sorted(set(request.allow_repeats_in))
    if request.accept:
        spec["accept"] = sorted({risk.value for risk in request.accept})
    if request.dry_run:
        spec["dryRun"] = True
    if request.run_id is not None:
        spec["runId"] = request.run_id
    if request.parallelism is not None:
        spec["parallelism"] = request.parallelism
    limits = {"recordsPerSecond": request.records_per_second, "bytesPerSecond": request.bytes_per_second}
    if pace := {name: limit for name, limit in limits.items() if limit is not None}:
        spec["pace"] = pace
    if request.redrive is not None:
        # A Redrive counts how often a record was replayed, by its provenance headers.
        spec["provenance"] = "Headers"
    spec |= selection_fields(request.selection)
    try:
        ReplayJobSpec.model_validate(spec)
    except ValidationError as error:
        raise ValueError(f"the replay is invalid: {'; '.join(problems(error))}") from error
    return {"apiVersion": API_VERSION, "kind": "ReplayJob", "metadata": {"name": request.name}, "spec": spec}


def _reference(flag: str, text: str) -> dict[str, str]:
    parts = text.split("/")
    if len(parts) > 2 or not all(parts):
        raise ValueError(f"{flag} {text} isn't valid: use NAME or NAMESPACE/NAME")
    if len(parts) == 1:
        return {"name": text}
    namespace, name = parts
    return {"name": name, "namespace": namespace}


def _requested_spec(request: ReplayFlags) -> dict[str, Any]:
    """The fields of the spec that depend on the mode: a Rewind, a Redrive or a copy."""
    _check_source_and_target_flags(request)
    _check_flags_of_mode(request)
    if request.rewind is not None:
        return _rewind_spec(request, request.rewind)
    if request.redrive is not None:
        return _redrive_spec(request, request.redrive)
    return _copy_spec(request)


def _check_source_and_target_flags(request: ReplayFlags) -> None:
    if request.target_cluster is not None and request.target is None and not request.topics:
        raise ValueError(
            "--target-cluster specifies the cluster of the target topic, so it requires --target or --topic"
        )
    if request.dead_letters_of is not None and (request.source is not None or request.rewind is not None):
        raise ValueError("--dead-letters-of specifies the source of a Redrive: leave out --source and --rewind")
    if request.rewind is not None and request.redrive is not None:
        raise ValueError("set only one of --rewind and --redrive")
    if request.topic_id is not None and (request.archive is None or request.source is None):
        raise ValueError(
            "--topic-id identifies the --source topic in an archive, so it requires both --source and --archive"
        )
    if request.rewind is not None and request.archive is not None:
        raise ValueError(
            "a consumer group can't be rewound into an archive, because it reads only from Kafka: leave out "
            "--archive, or copy the records with --source and --target"
        )


def _check_flags_of_mode(request: ReplayFlags) -> None:
    """Reject the flags that only another mode uses."""
    is_copy = request.rewind is None and request.redrive is None
    if not is_copy and (request.schema or request.migrations):
        raise ValueError("--schema and --migration work only for a copy: leave them out")
    if not is_copy and request.by_key:
        raise ValueError("--by-key works only for a copy: leave it out")
    if request.redrive is None and (request.skip_unroutable or request.max_replays is not None):
        name = "--skip-unroutable" if request.skip_unroutable else "--max-replays"
        raise ValueError(f"{name} works only with --dead-letters-of or --redrive: leave it out")
    of_rewind = {
        "--only-back": request.only_back,
        "--only-forward": request.only_forward,
        "--wait": request.wait_seconds is not None,
    }
    flag = next((flag for flag, is_set in of_rewind.items() if is_set), None)
    if request.rewind is None and flag is not None:
        raise ValueError(f"{flag} works only with --rewind: leave it out")


def _copy_spec(request: ReplayFlags) -> dict[str, Any]:
    target_fields: dict[str, Any] = {}
    if request.target_cluster is not None:
        target_fields["clusterRef"] = _reference("--target-cluster", request.target_cluster)
    target_fields |= _schema_fields(request)
    if request.by_key:
        target_fields["partitioning"] = "ByKey"
    if request.topics:
        if request.source is not None or request.target is not None:
            raise ValueError("set either --source and --target, or --topic SOURCE=TARGET for each of several topics")
        pairs = [_parse_topic_pair(text, same=request.target_cluster is not None) for text in request.topics]
        return {
            "source": {"topics": [{"topic": source} for source, _ in pairs], **_range_spec(request)},
            "target": {"topics": [{"source": source, "topic": target} for source, target in pairs], **target_fields},
        }
    if request.source is None or request.target is None:
        raise ValueError("set --source and --target, or --rewind GROUP and --to, or --redrive FORMAT and --source")
    return {
        "source": {"topic": request.source, **_range_spec(request)},
        "target": {"topic": request.target, **target_fields},
    }


def _schema_fields(request: ReplayFlags) -> dict[str, Any]:
    """The target's fields for ``--schema`` and each ``--migration``, which is ``version:N=CEL`` or ``id:N=CEL``."""
    migrations = []
    for text in request.migrations:
        if (match := re.fullmatch(r"(version|id):(\d+)=(.+)", text, re.ASCII | re.DOTALL)) is None:
            raise ValueError(f"--migration {text} isn't valid: use version:N=CEL or id:N=CEL")
        migrations.append({f"from{match[1].capitalize()}": int(match[2]), "cel": match[3]})
    schema = {} if request.schema is None else {"schema": request.schema.capitalize()}
    return schema | ({"migrations": migrations} if migrations else {})


def _parse_topic_pair(text: str, *, same: bool) -> tuple[str, str]:
    """Parse ``SOURCE=TARGET``. With ``same`` (the target is in another cluster), the target's name is optional."""
    source, separator, target = text.partition("=")
    if not separator and not same:
        raise ValueError(f"--topic {text} has no target: use {text}=TARGET")
    return source, target if separator else source


def _redrive_spec(request: ReplayFlags, form: str) -> dict[str, Any]:
    if (request.source or request.dead_letters_of) is None or not request.topics:
        raise ValueError(
            "set --source to the dead-letter topic, and add --topic for each topic that the dead letters may have "
            "come from"
        )
    if request.target is not None:
        raise ValueError(
            "with --redrive, dead letters go back to the topics they came from: leave out --target, or set "
            "another target with --topic ORIGIN=TARGET"
        )
    topics = []
    for text in request.topics:
        origin, separator, target = text.partition("=")
        topics.append({"origin": origin, "target": target} if separator else {"origin": origin})
    source = {"topic": request.source} if request.source is not None else {"deadLettersOf": request.dead_letters_of}
    redrive: dict[str, Any] = {"format": form, "topics": topics}
    if request.skip_unroutable:
        redrive["onUnroutable"] = "Skip"
    if request.max_replays is not None:
        redrive["maxReplays"] = request.max_replays
    return {"mode": "Redrive", "source": source | _range_spec(request), "redrive": redrive}


def _range_spec(request: ReplayFlags) -> dict[str, Any]:
    """The fields of ``spec.source`` that select what is read: the range, the archive, and ``onExpired``."""
    reject_times_of_day(request.start, request.end, request.now)
    # A bound such as 2:38 becomes a plain offset and a partition.
    plain = replace_positions(request.source, request.start, request.end, request.partitions)
    bounds: dict[str, Any] = {}
    if _wants_waiting(request):
        bounds["from"] = {"at": WAITING}
    else:
        bounds["from"] = parse_copy_bound("--from", plain.start or EARLIEST, EARLIEST, request.now)
    bounds["to"] = parse_copy_bound("--to", plain.end or LATEST, LATEST, request.now)
    if request.read_to_end is not None:
        bounds["readToEnd"] = request.read_to_end
    if plain.partitions:
        bounds["partitions"] = list(plain.partitions)
    source: dict[str, Any] = {}
    if request.archive is not None:
        source["archive"] = {"name": request.archive}
        if request.topic_id is not None:
            source["archive"]["topicId"] = request.topic_id
    source["range"] = bounds
    if request.skip_expired:
        source["onExpired"] = "Skip"
    return source


def _wants_waiting(request: ReplayFlags) -> bool:
    """Whether the range is that of the waiting dead letters.

    That is so with ``--from Waiting``. It is also the default for ``--dead-letters-of``, unless a range is set.
    """
    if request.start is None:
        return request.dead_letters_of is not None and request.end is None
    waiting = request.start.capitalize() == WAITING
    if waiting and request.redrive is None:
        raise ValueError(f"--from {WAITING} works only with --redrive or --dead-letters-of: choose a different start")
    return waiting


def _rewind_spec(request: ReplayFlags, group: str) -> dict[str, Any]:
    if request.source is not None or request.target is not None or request.start is not None:
        raise ValueError("--rewind doesn't copy records: leave out --source, --target and --from")
    if request.end is None:
        raise ValueError(
            "set --to to specify where the group is moved to: Earliest, Latest, an offset, a time, an age such as 6h "
            "or 7d, +N, -N, snapshot:NAME, or snapshot:@TIME"
        )
    if request.partitions:
        raise ValueError(f"with --rewind, add the partitions to the topic: use --topic TOPIC:{request.partitions[0]}")
    if request.read_to_end is not None:
        raise ValueError("--read-to-end and --no-read-to-end work only when records are copied: leave them out")
    if request.only_back and request.only_forward:
        raise ValueError("set only one of --only-back and --only-forward")
    to, topics = replace_position(request.end, request.topics)
    rewind: dict[str, Any] = {"group": group, "to": parse_rewind_goal(to, request.now, group)}
    if request.skip_expired:
        if not names_snapshot(request.end):
            raise ValueError("in a Rewind, --skip-expired works only with --to snapshot:…: leave it out")
        rewind["onExpired"] = "Skip"
    if request.only_back:
        rewind["onlyBack"] = True
    if request.only_forward:
        rewind["onlyForward"] = True
    if topics:
        rewind["topics"] = parse_rewind_topics(topics)
    if request.wait_seconds is not None:
        rewind["waitForInactiveSeconds"] = request.wait_seconds
    return {"mode": "Rewind", "rewind": rewind}


def selection_fields(flags: SelectionFlags) -> dict[str, Any]:
    """The spec's fields for selection, provenance and validation, as far as flags set them.

    Raises:
        ValueError: a flag can't be read, or two flags conflict.
    """
    select = dict(flags.build_select())
    if flags.latest_per_key:
        select["latestPerKey"] = True
    if flags.on_error is not None:
        if "value" not in select:
            raise ValueError("--on-error works only with --where: leave it out")
        select["value"]["onError"] = flags.on_error.capitalize()
    validation = parse_on_invalid(flags.on_invalid)
    if flags.samples is not None:
        validation.setdefault("validation", {})["samples"] = flags.samples.capitalize()
    fields: dict[str, Any] = {}
    if select:
        fields["select"] = select
    if flags.exclude_replayed:
        fields["excludeReplayed"] = True
    if flags.provenance:
        fields["provenance"] = "Headers"
    if flags.skip_present is not None:
        fields["skipPresent"] = parse_skip_present(flags.skip_present)
    return fields | validation


def parse_skip_present(text: str) -> Mapping[str, str]:
    """Parse ``--skip-present``: records are recognized by ``provenance``, ``header:NAME`` or ``field:value.ID``.

    Raises:
        ValueError: the text is none of these.
    """
    if text.lower() == "provenance":
        return {"by": "Provenance"}
    kind, _, name = text.partition(":")
    if kind not in ("header", "field") or not name:
        raise ValueError(f"--skip-present {text} isn't valid: use provenance, header:NAME or field:value.ID")
    return {"by": kind.capitalize(), kind: name}


def parse_on_invalid(text: str | None) -> dict[str, Any]:
    """Parse the policy for invalid records: ``Fail``, ``Skip``, or ``DeadLetter=TOPIC``."""
    if not text:
        return {}
    what, _, topic = text.partition("=")
    return {"validation": {"onInvalid": what, **({"deadLetterTopic": topic} if topic else {})}}
