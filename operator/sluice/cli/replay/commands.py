"""The commands ``kubectl sluice replay …`` and ``kubectl sluice audit``."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from sluice.cli.browse.options import AsUser, ConfigFile
from sluice.cli.options import (
    Context,
    ManifestFormat,
    ManifestOutput,
    Namespace,
    Output,
    StreamOutput,
    add_commands,
    add_group,
    parse_seconds,
)
from sluice.cli.replay import selection_options as selects

Job = Annotated[str, typer.Argument(metavar="JOB", help="Name of the ReplayJob.")]
Start = Annotated[
    str | None,
    typer.Option(
        "--from",
        help="Start of the range, inclusive: Earliest, an offset, a time (RFC 3339, or 2026-11-01 for 00:00 "
        "UTC), 6h or 7d (ago), snapshot:NAME, or snapshot:GROUP@TIME (where the group was then). For dead "
        "letters also Waiting: the first that no Redrive has read.",
        show_default="Earliest",
    ),
]
End = Annotated[
    str | None,
    typer.Option(
        "--to",
        help="End of the range, exclusive: Latest, or as for --from. With --rewind the new position of the "
        "group: also Earliest, or +N or -N offsets from where it is.",
        show_default="Latest",
    ),
]
AuditUser = Annotated[
    str | None,
    typer.Option(
        "--user",
        metavar="[NAMESPACE/]NAME",
        help="User whose credentials read the audit log; it needs an ACL for Read.",
    ),
]
AuditConfig = Annotated[
    Path | None,
    typer.Option(
        "--config", help="Instead of --user: file with librdkafka's configuration as JSON, as in Users' Secrets."
    ),
]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, audit)
    replay = add_group(app, "replay", "Create, watch and control replays.")
    add_commands(replay, create, plan, approve, watch, suspend, resume, cancel, revoke, undo, report)


def audit(
    job: Annotated[
        str | None, typer.Argument(metavar="OBJECT", help="Show only this object: NAME, or NAMESPACE/NAME.")
    ] = None,
    user: AuditUser = None,
    config: AuditConfig = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print each entry as a line of JSON.")] = False,
    output: StreamOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show who replayed, deleted, held or erased records, and who rotated keys."""
    from sluice.cli.replay.audit_and_report import AuditIdentity, run_audit

    if as_json and output is ManifestFormat.YAML:
        raise typer.BadParameter("set either --json or -o yaml")
    form = "json" if as_json else output.value if output else None
    raise typer.Exit(run_audit(job, AuditIdentity(user, config), form, namespace, context))


def report(
    job: Job,
    user: AuditUser = None,
    config: AuditConfig = None,
    output: Output = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Print what happened to a replay, in order: from the audit log or, without it, from its status and Events."""
    from sluice.cli.replay.audit_and_report import AuditIdentity, run_report

    raise typer.Exit(run_report(job, AuditIdentity(user, config), namespace, context, output.value if output else None))


def plan(
    job: Job,
    output: Annotated[
        ManifestFormat | None,
        typer.Option(
            "--output", "-o", help="Print the plan in a machine-readable format, as it is in the object's status."
        ),
    ] = None,
    records: Annotated[
        bool | None,
        typer.Option(
            "--records/--no-records",
            help="For a migration: read a few records with your own credentials, and show them before and after.",
            show_default="for a dry run",
        ),
    ] = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show the plan of a replay: the range of each partition or, for a Rewind, the old and the new position."""
    from sluice.cli.replay.plan_output import run_plan

    form = output.value if output else None
    raise typer.Exit(run_plan(job, namespace, context, form, records=records, user=user, config=config))


def watch(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Follow a replay to its end; exit code 0 if it completed, 1 if it failed, was refused or cancelled."""
    from sluice.cli.replay.watch import run_watch

    raise typer.Exit(run_watch(job, namespace, context))


def create(
    job: Job,
    cluster: Annotated[str, typer.Option(help="The MessagingCluster: NAME, or NAMESPACE/NAME.")],
    source: Annotated[str | None, typer.Option(help="Topic to read from.")] = None,
    target: Annotated[str | None, typer.Option(help="Topic to write to.")] = None,
    target_cluster: Annotated[
        str | None,
        typer.Option(help="The MessagingCluster of the target, if it is another one: NAME, or NAMESPACE/NAME."),
    ] = None,
    archive: Annotated[
        str | None,
        typer.Option(
            metavar="NAME", help="Read from this Archive of the cluster, and the rest of the range from Kafka."
        ),
    ] = None,
    topic_id: Annotated[
        str | None,
        typer.Option(metavar="ID", help="With --archive: the id of --source, if several topics have had its name."),
    ] = None,
    start: Start = None,
    end: End = None,
    rewind: Annotated[
        str | None, typer.Option(metavar="GROUP", help="Copy nothing: move the positions of this consumer group.")
    ] = None,
    redrive: Annotated[
        str | None,
        typer.Option(
            metavar="FORMAT",
            help="Send dead letters back to the topics that their headers name. Format of the headers: Connect,"
            " Spring, Sluice, ShareGroup or SmallRye.",
        ),
    ] = None,
    dead_letters_of: Annotated[
        str | None,
        typer.Option(
            metavar="GROUP",
            help="Redrive this ConsumerGroup's dead letters: the waiting ones, unless you set a range or a selection."
            " The ConsumerGroup provides the defaults for --redrive and --topic.",
        ),
    ] = None,
    topic: Annotated[
        list[str] | None,
        typer.Option(
            help="Can be repeated. SOURCE=TARGET copies several topics, instead of --source and --target. With "
            "--rewind, TOPIC: move positions only in this topic. With --redrive, ORIGIN: send back dead letters that "
            "came from this topic; ORIGIN=TARGET sends them to TARGET instead."
        ),
    ] = None,
    only_back: Annotated[
        bool, typer.Option("--only-back", help="With --rewind: move positions back only, so that no record is skipped.")
    ] = False,
    yes: Annotated[
        bool,
        typer.Option(
            "--yes",
            "-y",
            help="Don't ask before a Rewind skips unread records, records are written a second time, an empty flag is"
            " ignored, or the replay waits for a missing topic.",
        ),
    ] = False,
    read_to_end: selects.ReadToEnd = False,
    skip_expired: Annotated[
        bool,
        typer.Option("--skip-expired", help="Go on with what is left if Kafka has deleted records that are needed."),
    ] = False,
    wait: Annotated[
        int | None,
        typer.Option(
            parser=parse_seconds,
            metavar="DURATION",
            help="With --rewind: how long to wait until the group has no members: 10m, or seconds.",
        ),
    ] = None,
    by_key: Annotated[
        bool, typer.Option("--by-key", help="Choose each record's partition by its key, instead of keeping its number.")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only make a plan: nothing is copied or moved.")] = False,
    accept_reordering: Annotated[
        bool,
        typer.Option("--accept-reordering", help="Accept that old values may come after newer ones in the target."),
    ] = False,
    allow_repeats_in: Annotated[
        list[str] | None,
        typer.Option(metavar="TOPIC", help="Deliver records again in this AtMostOnce topic; can be repeated."),
    ] = None,
    run_id: Annotated[
        str | None, typer.Option(help="A new id of your choice, to repeat a replay that was completed or cancelled.")
    ] = None,
    parallelism: Annotated[int | None, typer.Option(min=1, max=100, help="Workers.")] = None,
    records_per_second: Annotated[
        int | None, typer.Option(min=1, help="Most records per second, of all workers together.")
    ] = None,
    bytes_per_second: Annotated[
        int | None, typer.Option(min=1024, help="Most bytes of record batches per second.")
    ] = None,
    key: selects.Key = None,
    key_prefix: selects.KeyPrefix = None,
    key_regex: selects.KeyRegex = None,
    key_share: selects.KeyShare = None,
    header: selects.Header = None,
    text: selects.Text = None,
    is_hex: selects.Hex = False,
    exclude_replayed: selects.ExcludeReplayed = False,
    provenance: Annotated[
        bool, typer.Option("--provenance", help="Add headers that say where each record comes from.")
    ] = False,
    latest_per_key: Annotated[
        bool, typer.Option("--latest-per-key", help="Only the last record of each key in the range.")
    ] = False,
    skip_superseded: Annotated[
        bool, typer.Option("--skip-superseded", help="Leave out records whose key has a newer one in the target.")
    ] = False,
    skip_present: Annotated[
        str | None,
        typer.Option(
            help="Leave out records that the target has already, recognised by: provenance (the header that "
            "--provenance adds), header:NAME, or field:value.ID."
        ),
    ] = None,
    where: selects.Where = None,
    on_error: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help="Handle records for which --where can't be evaluated by: Fail, Exclude or Include.",
            show_default="Fail",
        ),
    ] = None,
    on_invalid: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help="Validate values with the target's schema, and handle invalid ones by: Fail, Skip, or "
            "DeadLetter=TOPIC.",
        ),
    ] = None,
    samples: Annotated[
        str | None,
        typer.Option(
            metavar="HOW",
            help="Validate values, and report them as: Redacted or Full. With Full, the status has the contents of"
            " invalid records and of a dry run's samples, for everybody who may read ReplayJobs.",
            show_default="Redacted",
        ),
    ] = None,
    schema: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help="Keep: copy schema ids unchanged. Translate: write the ids of the target's registry. Migrate: write"
            " values in the target's current schema.",
        ),
    ] = None,
    migration: Annotated[
        list[str] | None,
        typer.Option(
            metavar="FROM=CEL",
            help="Can be repeated. With --schema Migrate: convert the values of version:N or id:N by this expression.",
        ),
    ] = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Create a replay, or print its manifest for Git with -o yaml.

    Exit code 1 if it isn't created, and 2 if a number could be an offset or a time and there is no terminal to ask on.
    """
    from sluice.cli.replay.create import ReplayFlags, SelectionFlags, run_create

    chosen = SelectionFlags(
        key or (),
        key_prefix or (),
        key_regex,
        key_share,
        header or (),
        exclude_replayed,
        provenance,
        latest_per_key,
        skip_present,
        on_invalid,
        on_error,
        samples=samples,
        where=where,
        text=text,
        hex=is_hex,
    )
    request = ReplayFlags(
        job,
        cluster,
        source,
        target,
        start,
        end,
        dry_run,
        run_id,
        parallelism,
        accept_reordering,
        skip_superseded,
        rewind,
        redrive,
        tuple(topic or ()),
        wait,
        chosen,
        records_per_second,
        bytes_per_second,
        target_cluster,
        only_back,
        read_to_end,
        skip_expired,
        dead_letters_of,
        archive,
        topic_id,
        allow_repeats_in=tuple(allow_repeats_in or ()),
        schema=schema,
        migrations=tuple(migration or ()),
        by_key=by_key,
    )
    raise typer.Exit(run_create(request, output.value if output else None, namespace, context, yes=yes))


def approve(
    job: Job,
    plan: Annotated[str | None, typer.Option(help="Approve only if the plan has this hash.")] = None,
    break_glass: Annotated[
        str | None,
        typer.Option(
            metavar="REASON",
            help="Start without the approvals that the replay needs; an Event and the audit log record it.",
        ),
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Approve the plan of a replay that somebody else requested."""
    from sluice.cli.replay.control import run_approve

    raise typer.Exit(run_approve(job, break_glass, plan, namespace, context))


def suspend(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Stop a replay's workers. The replay keeps its positions, and continues when it is resumed."""
    _act("suspend", job, namespace, context)


def resume(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Continue a suspended replay from its positions, with the same plan."""
    _act("resume", job, namespace, context)


def cancel(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Cancel a replay. Copied records stay in the target. Applying the same spec again doesn't restart it."""
    _act("cancel", job, namespace, context)


def revoke(
    job: Job,
    reason: Annotated[str, typer.Option(help="Reason; it is shown, and kept in the audit log.")],
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Revoke a replay's credentials at once, whatever its workers do, and cancel the replay."""
    from sluice.cli.replay.control import run_act
    from sluice.plan.replay.control import ControlAct

    raise typer.Exit(run_act(ControlAct.REVOKE, job, namespace, context, reason))


def undo(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Put a group back to where it was before a completed Rewind.

    This is possible only one time, and only while the group has no members.
    """
    _act("undo", job, namespace, context)


def _act(act: str, job: str, namespace: str | None, context: str | None) -> None:
    from sluice.cli.replay.control import run_act
    from sluice.plan.replay.control import ControlAct

    raise typer.Exit(run_act(ControlAct(act), job, namespace, context))
