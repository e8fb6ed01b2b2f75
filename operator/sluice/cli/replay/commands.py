"""The commands ``kubectl sluice replay …`` and ``kubectl sluice audit``."""

from pathlib import Path
from typing import Annotated

import typer

from sluice.cli.browse.options import AsUser, ConfigFile
from sluice.cli.browse.range_options import Partitions
from sluice.cli.only_cluster import choose_cluster_reference
from sluice.cli.options import (
    ApproveWithoutAsking,
    Context,
    Everywhere,
    ManifestFormat,
    ManifestOutput,
    Namespace,
    Output,
    ReviewedPlan,
    StreamOutput,
    add_commands,
    add_group,
    parse_seconds,
    reject_empty,
)
from sluice.cli.replay import selection_options as selects
from sluice.cli.replay.create_help import ReplayCreateCommand
from sluice.cli.usage_errors_and_suggestions import with_kubeconfig

Job = Annotated[str, typer.Argument(metavar="JOB", help="Name of the ReplayJob.")]
Start = Annotated[
    str | None,
    typer.Option(
        "--from",
        callback=reject_empty,
        help=(
            "Start of the range, inclusive. Use Earliest, an offset, PARTITION:OFFSET (which reads only that "
            "partition), a time (RFC 3339, or 2026-11-01 for 00:00 UTC), "
            "an age such as 6h or 7d, snapshot:NAME, or snapshot:GROUP@TIME (the group's offsets at that time). A "
            "Redrive also accepts Waiting, which is the first dead letter that hasn't been redriven or dismissed."
        ),
        show_default="Earliest",
    ),
]
End = Annotated[
    str | None,
    typer.Option(
        "--to",
        callback=reject_empty,
        help=(
            "End of the range, exclusive. Use Latest, or an offset, time, age or snapshot as for --from. With "
            "--rewind, this is where the group is moved to, and can also be Earliest, or +N or -N offsets from the "
            "current offset."
        ),
        show_default="Latest",
    ),
]
AuditUser = Annotated[
    str | None,
    typer.Option(
        "--user",
        metavar="[NAMESPACE/]NAME",
        help="User whose credentials are used to read the audit log, or on an external cluster a Secret with "
        "credentials. The user needs a Read ACL on the audit topic.",
    ),
]
AuditConfig = Annotated[
    Path | None,
    typer.Option(
        "--config", help="JSON file with a librdkafka configuration, as in a User's Secret. Use it instead of --user."
    ),
]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, audit)
    replay = add_group(app, "replay", "Copy records to a topic, and list, watch and control such replays.")
    add_commands(replay, list=list_replays)
    replay.command(cls=ReplayCreateCommand)(with_kubeconfig(create))
    add_commands(replay, plan, approve, watch, suspend, resume, cancel, revoke, undo, report)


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


def list_replays(
    output: Output = None, everywhere: Everywhere = False, namespace: Namespace = None, context: Context = None
) -> None:
    """List the copies, Rewinds and Redrives that are waiting, are running or have run, from oldest to newest.

    Replays whose ReplayJob was deleted remain in the audit log, which kubectl sluice audit shows.
    """
    from sluice.cli.replay.listing import run_list_replays

    raise typer.Exit(run_list_replays(everywhere, output.value if output else None, namespace, context))


def report(
    job: Job,
    user: AuditUser = None,
    config: AuditConfig = None,
    output: Output = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Print the history of a replay in chronological order.

    With --user or --config, the history comes from the audit log. Otherwise it comes from the status and Events.
    """
    from sluice.cli.replay.audit_and_report import AuditIdentity, run_report

    raise typer.Exit(run_report(job, AuditIdentity(user, config), namespace, context, output.value if output else None))


def plan(
    job: Job,
    output: Annotated[
        ManifestFormat | None,
        typer.Option(
            "--output",
            "-o",
            help="Print the plan in a machine-readable format, as it appears in the ReplayJob's status.",
        ),
    ] = None,
    records: Annotated[
        bool | None,
        typer.Option(
            "--records/--no-records",
            help=(
                "For a schema migration, read a few records with your own credentials, and show them before and after "
                "the migration."
            ),
            show_default="for a dry run",
        ),
    ] = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show the plan of a replay: its filters and its range in each partition, or a Rewind's old and new offsets."""
    from sluice.cli.replay.plan_output import run_plan

    form = output.value if output else None
    raise typer.Exit(run_plan(job, namespace, context, form, records=records, user=user, config=config))


def watch(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Show a replay's progress until it finishes.

    The exit code is 0 if the replay completed, and 1 if it failed, was refused or was cancelled. It is 3 if a Redrive
    completed, but couldn't send some dead letters, which are still waiting.
    """
    from sluice.cli.replay.watch import run_watch

    raise typer.Exit(run_watch(job, namespace, context))


def create(
    job: Job,
    cluster: Annotated[
        str | None,
        typer.Option(
            help="MessagingCluster to use, as NAME or NAMESPACE/NAME. Defaults to the cluster of --dead-letters-of, "
            "or to the only cluster that the namespace uses."
        ),
    ] = None,
    source: Annotated[str | None, typer.Option(help="Topic to read from.")] = None,
    target: Annotated[str | None, typer.Option(help="Topic to write to.")] = None,
    target_cluster: Annotated[
        str | None,
        typer.Option(
            help=(
                "MessagingCluster that contains the target topic, as NAME or NAMESPACE/NAME, if it differs from "
                "--cluster."
            )
        ),
    ] = None,
    archive: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="Read records from this Archive of the cluster. The rest of the range is read from Kafka.",
        ),
    ] = None,
    topic_id: Annotated[
        str | None,
        typer.Option(
            metavar="ID",
            help="Kafka's id of the --source topic. Use it with --archive if several topics have had the same name.",
        ),
    ] = None,
    partition: Partitions = None,
    start: Start = None,
    end: End = None,
    rewind: Annotated[
        str | None,
        typer.Option(
            metavar="GROUP", help="Move the committed offsets of this consumer group instead of copying records."
        ),
    ] = None,
    redrive: Annotated[
        str | None,
        typer.Option(
            metavar="FORMAT",
            help=(
                "Send dead letters back to the topics that they came from. FORMAT is the format of their headers: "
                "Connect, Spring, Sluice, ShareGroup, SmallRye or Streams."
            ),
        ),
    ] = None,
    dead_letters_of: Annotated[
        str | None,
        typer.Option(
            metavar="GROUP",
            help=(
                "Send this ConsumerGroup's dead letters back. Only the waiting dead letters are sent, unless you set "
                "--from and --accept CopiedBefore. The ConsumerGroup provides the defaults for --redrive and --topic."
            ),
        ),
    ] = None,
    topic: Annotated[
        list[str] | None,
        typer.Option(
            callback=reject_empty,
            help=(
                "Topic to include; can be repeated. For a copy of several topics, use SOURCE=TARGET instead of "
                "--source and --target. With --rewind, use TOPIC or TOPIC:0,1,2 to move offsets only in that topic or "
                "in those partitions. With --redrive, "
                "use ORIGIN to send back the dead letters that came from that topic, or ORIGIN=TARGET to send them to "
                "another topic."
            ),
        ),
    ] = None,
    only_back: Annotated[
        bool,
        typer.Option(
            "--only-back", help="With --rewind, never move an offset forward, so that the group skips no records."
        ),
    ] = False,
    only_forward: Annotated[
        bool,
        typer.Option(
            "--only-forward",
            help="With --rewind, never move an offset back, so that the group reads no record again. To skip "
            "records up to a time or an offset, you have to set this flag.",
        ),
    ] = False,
    yes: Annotated[
        bool,
        typer.Option(
            "--yes",
            "-y",
            help=(
                "Don't ask for confirmation. A script needs this flag for a Rewind that skips unread records. It "
                "accepts no risk for which Sluice refuses a replay."
            ),
        ),
    ] = False,
    read_to_end: selects.ReadToEnd = None,
    skip_expired: Annotated[
        bool,
        typer.Option(
            "--skip-expired",
            help="If Kafka has deleted some of the requested records, continue with the remaining records.",
        ),
    ] = False,
    skip_unroutable: selects.SkipUnroutable = False,
    max_replays: selects.MaxReplays = None,
    wait: Annotated[
        int | None,
        typer.Option(
            parser=parse_seconds,
            metavar="DURATION",
            help=(
                "With --rewind, how long to wait for all members to leave the group, as a duration such as 10m or a "
                "number of seconds."
            ),
        ),
    ] = None,
    by_key: Annotated[
        bool,
        typer.Option(
            "--by-key", help="Choose each record's partition by its key, instead of keeping its partition number."
        ),
    ] = False,
    dry_run: Annotated[
        bool,
        typer.Option(
            "--dry-run",
            help="Print the plan, without copying records or moving offsets. The ReplayJob remains as a "
            "dry run, which the next replay create with the same name replaces.",
        ),
    ] = False,
    accept: selects.Accept = None,
    accept_reordering: Annotated[
        bool,
        typer.Option(
            "--accept-reordering", help="Allow the replay even if it writes old values after newer ones in the target."
        ),
    ] = False,
    allow_repeats_in: Annotated[
        list[str] | None,
        typer.Option(
            metavar="TOPIC",
            help=(
                "Allow duplicate deliveries in this topic, even though it is set to delivery: AtMostOnce. Can be "
                "repeated."
            ),
        ),
    ] = None,
    run_id: Annotated[
        str | None,
        typer.Option(
            help="A new id of your choice, which lets you repeat a replay that has completed or was cancelled."
        ),
    ] = None,
    parallelism: Annotated[int | None, typer.Option(min=1, max=100, help="Number of worker pods.")] = None,
    records_per_second: Annotated[
        int | None, typer.Option(min=1, help="Maximum number of records per second, for all workers together.")
    ] = None,
    bytes_per_second: Annotated[
        int | None,
        typer.Option(min=1024, help="Maximum number of bytes of record batches per second, for all workers together."),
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
        bool, typer.Option("--provenance", help="Add headers that identify where each record was copied from.")
    ] = False,
    latest_per_key: Annotated[
        bool, typer.Option("--latest-per-key", help="Copy only the last record of each key in the range.")
    ] = False,
    skip_superseded: Annotated[
        bool,
        typer.Option(
            "--skip-superseded", help="Skip a record if the target already contains a newer record with the same key."
        ),
    ] = False,
    skip_present: Annotated[
        str | None,
        typer.Option(
            help=(
                "Skip records that are already in the target. Choose how they are recognized: provenance (the header "
                "that --provenance adds), header:NAME, or field:value.ID."
            )
        ),
    ] = None,
    where: selects.Where = None,
    on_error: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help="What to do with a record for which --where can't be evaluated: Fail, Exclude or Include.",
            show_default="Fail",
        ),
    ] = None,
    on_invalid: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            callback=reject_empty,
            help=(
                "Validate values against the target's schema, and choose what to do with an invalid record: Fail, "
                "Skip, or DeadLetter=TOPIC."
            ),
        ),
    ] = None,
    samples: Annotated[
        str | None,
        typer.Option(
            metavar="HOW",
            help=(
                "Validate values, and choose how examples are reported: Redacted or Full. With Full, the status "
                "includes the contents of invalid records and of a dry run's samples. Anyone who can read ReplayJobs "
                "can then see that data."
            ),
            show_default="Redacted",
        ),
    ] = None,
    schema: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help=(
                "How to handle schema ids. Keep copies them unchanged, Translate replaces them with the ids in the "
                "target's registry, and Migrate converts values to the target's current schema."
            ),
        ),
    ] = None,
    migration: Annotated[
        list[str] | None,
        typer.Option(
            metavar="FROM=CEL",
            help=(
                "With --schema Migrate, convert the values of one schema with a CEL expression. FROM is version:N or "
                "id:N. Can be repeated."
            ),
        ),
    ] = None,
    output: ManifestOutput = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Create a replay, or print its manifest for Git with -o yaml.

    The command waits up to 20 seconds for the replay's plan. It replaces a dry run or a refused replay with the same
    name. The exit code is 1 if the replay isn't created or is refused, and 0 if it is waiting for a missing topic. It
    is 2 if a flag is empty, or if a Rewind's number could be either an offset or a time and there is no terminal.
    """
    from sluice.cli.replay.create import ReplayFlags, SelectionFlags, run_create

    chosen = SelectionFlags(
        keys=key or (),
        key_prefixes=key_prefix or (),
        key_regex=key_regex,
        key_share=key_share,
        headers=header or (),
        exclude_replayed=exclude_replayed,
        provenance=provenance,
        latest_per_key=latest_per_key,
        skip_present=skip_present,
        on_invalid=on_invalid,
        on_error=on_error,
        samples=samples,
        where=where,
        text=text,
        hex=is_hex,
    )
    request = ReplayFlags(
        name=job,
        cluster=choose_cluster_reference(cluster, namespace, context, dead_letters_of),
        source=source,
        target=target,
        start=start,
        end=end,
        dry_run=dry_run,
        run_id=run_id,
        parallelism=parallelism,
        accept=tuple(accept or ()),
        accept_reordering=accept_reordering,
        skip_superseded=skip_superseded,
        rewind=rewind,
        redrive=redrive,
        topics=tuple(topic or ()),
        wait_seconds=wait,
        selection=chosen,
        records_per_second=records_per_second,
        bytes_per_second=bytes_per_second,
        target_cluster=target_cluster,
        only_back=only_back,
        read_to_end=read_to_end,
        skip_expired=skip_expired,
        dead_letters_of=dead_letters_of,
        archive=archive,
        topic_id=topic_id,
        allow_repeats_in=tuple(allow_repeats_in or ()),
        schema=schema,
        migrations=tuple(migration or ()),
        by_key=by_key,
        only_forward=only_forward,
        partitions=tuple(partition or ()),
        skip_unroutable=skip_unroutable,
        max_replays=max_replays,
    )
    raise typer.Exit(run_create(request, output.value if output else None, namespace, context, yes=yes))


def approve(
    job: Job,
    plan: ReviewedPlan = None,
    yes: ApproveWithoutAsking = False,
    break_glass: Annotated[
        str | None,
        typer.Option(
            metavar="REASON",
            help=(
                "Start the replay without its required approvals. The reason is recorded in an Event and in the audit "
                "log."
            ),
        ),
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Approve the plan of a replay that someone else requested."""
    from sluice.cli.plan_review import ApprovalFlags
    from sluice.cli.replay.control import run_approve

    raise typer.Exit(run_approve(job, ApprovalFlags(plan, break_glass, yes), namespace, context))


def suspend(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Stop a replay's workers temporarily. The replay keeps its progress, and continues when you resume it."""
    _act("suspend", job, namespace, context)


def resume(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Continue a suspended replay from where it stopped, with the same plan."""
    _act("resume", job, namespace, context)


def cancel(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Cancel a replay. Copied records stay in the target. Applying the same spec again doesn't restart it."""
    _act("cancel", job, namespace, context)


def revoke(
    job: Job,
    reason: Annotated[
        str,
        typer.Option(
            help="Why the credentials are revoked. The reason is shown in the status and recorded in the audit log."
        ),
    ],
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Revoke a replay's credentials immediately, even if its workers don't respond, and cancel the replay."""
    from sluice.cli.replay.control import run_act
    from sluice.plan.replay.suspend_resume_cancel import ControlAct

    raise typer.Exit(run_act(ControlAct.REVOKE, job, namespace, context, reason))


def undo(job: Job, namespace: Namespace = None, context: Context = None) -> None:
    """Move a consumer group back to the offsets that it had before a completed Rewind.

    You can undo a Rewind only once, and only while the group has no members.
    """
    _act("undo", job, namespace, context)


def _act(act: str, job: str, namespace: str | None, context: str | None) -> None:
    from sluice.cli.replay.control import run_act
    from sluice.plan.replay.suspend_resume_cancel import ControlAct

    raise typer.Exit(run_act(ControlAct(act), job, namespace, context))
