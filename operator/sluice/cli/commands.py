"""The commands ``kubectl sluice …`` with their arguments and help. `sluice.cli.replay.commands` has those of replays.

Everything here can be had with kubectl alone; these show it better. Each command imports its code when it runs.
"""

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from sluice.api.choices import Framing
from sluice.cli import group_commands, help_texts, hold_commands
from sluice.cli.archive import commands as archive_commands
from sluice.cli.browse import (
    client_command,
    listing_commands,
    record_commands,
    search_command,
    timeline_command,
)
from sluice.cli.completion_scripts import completion
from sluice.cli.dashboard import command as dashboard_command
from sluice.cli.erasure_key import KeyEncoding, read_given_key
from sluice.cli.node import commands as node_commands
from sluice.cli.only_cluster import OptionalCluster, choose_cluster
from sluice.cli.options import (
    ApproveWithoutAsking,
    Context,
    ManifestFormat,
    Namespace,
    Output,
    ReviewedPlan,
    Seconds,
    add_commands,
    add_group,
    parse_seconds,
)
from sluice.cli.replay import commands as replay_commands
from sluice.cli.standby import commands as standby_commands
from sluice.cli.usage_errors_and_suggestions import PlainCommand, describe_bad_name, fail, read_name

UserName = Annotated[str, typer.Argument(metavar="USER", help="Name of the User.")]
Why = Annotated[str, typer.Option("--reason", help="Reason to record in the audit log.", show_default=False)]
ErasureName = Annotated[str, typer.Argument(metavar="ERASURE", help="Name of the Erasure.")]
ErasureTimeout = Annotated[
    int,
    typer.Option(
        parser=parse_seconds,
        metavar="DURATION",
        help="How long to wait, as a duration such as 2m or in seconds. The erasure continues after a timeout.",
    ),
]
GroupName = Annotated[str, typer.Argument(metavar="GROUP", help="Name of the ConsumerGroup.")]


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``, in the order of the help."""
    listing_commands.register_status(app)
    dashboard_command.register(app)
    add_commands(app, doctor)
    app.command(cls=PlainCommand)(check)
    add_commands(app, rebalance, let_go)
    add_commands(add_group(app, "upgrade", "Control a cluster's upgrade."), accept, finalize, retry, roll)
    node_commands.register(app)
    replay_commands.register(app)
    archive_commands.register(app)
    add_commands(
        add_group(app, "restore", "Approve a cluster's restore or a standby's promotion."), approve=approve_restore
    )
    standby_commands.register(app)
    add_commands(app, **{"import": import_})
    add_commands(add_group(app, "retention", "Show how long topics keep records."), report, changes)
    holds = add_group(app, "hold", "Create, list and release holds on topics.")
    hold_commands.register(holds)
    add_commands(holds, release)
    rotation = add_group(app, "rotate", "Replace credentials while clients keep working.")
    add_commands(rotation, user=rotate, cluster=rotate_cluster)
    add_commands(add_group(app, "revoke", "Revoke credentials immediately."), user=revoke)
    add_commands(add_group(app, "erasure", "Watch and approve erasures of record keys."), watch, approve)
    topics = add_group(
        app, "topic", "Show topics, and read, search, write or erase their records (messages).", help_texts.TOPIC_JOBS
    )
    listing_commands.register_topics(topics)
    timeline_command.register(topics)
    search_command.register(topics)
    record_commands.register(topics)
    add_commands(topics, erase, restore, verify)
    groups = add_group(
        app,
        "group",
        "Show consumer groups and their lag, reset (rewind) their offsets, and handle dead letters.",
        help_texts.GROUP_JOBS,
    )
    listing_commands.register_groups(groups)
    group_commands.register(groups)
    add_commands(groups, snapshot, snapshots)
    listing_commands.register_users(
        add_group(app, "user", "Show the credentials, ACLs and quotas of Users.", help_texts.USER_JOBS)
    )
    client_command.register(app)
    app.command(cls=PlainCommand)(completion)


def doctor(
    cluster: OptionalCluster = None,
    output: Output = None,
    bundle: Annotated[
        Path | None,
        typer.Option(
            help="Also write a support bundle (tar.gz) with objects, Events and logs. It contains no secrets."
        ),
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Diagnose a cluster: show each problem, when it began, what it blocks, and how to fix it.

    The exit code is 1 if there is any problem.
    """
    from sluice.cli.doctor.report import run_doctor

    namespace, cluster = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_doctor(cluster, output.value if output else None, bundle, namespace, context))


def check(
    paths: Annotated[
        list[str],
        typer.Argument(
            metavar="PATH...", help="Directories or files that contain the manifests, or - for standard input."
        ),
    ],
    against: Annotated[
        list[str] | None,
        typer.Option(
            metavar="PATH",
            help="Directory or file that contains the manifests before the change, or - for standard input. Can be "
            "repeated.",
        ),
    ] = None,
    output: Output = None,
    namespace: Annotated[
        str, typer.Option("--namespace", "-n", help="Namespace to use for manifests that don't specify one.")
    ] = "default",
) -> None:
    """Validate manifests and their changes offline, with the same rules as kubectl apply.

    The command needs no cluster or schema registry. The exit code is 1 if it finds an error, and 3 if it could
    not check everything.
    """
    from sluice.cli.check import run_check

    raise typer.Exit(run_check(paths, against or [], namespace, output.value if output else None))


class BalancedLoad(StrEnum):
    """The values of ``--by``. The API's own enum would load all models for each command."""

    BYTES = "bytes"
    TRAFFIC = "traffic"


def rebalance(
    cluster: OptionalCluster = None,
    by: Annotated[
        BalancedLoad,
        typer.Option(help="Balance the stored bytes, or also the traffic, which is the bytes written per second."),
    ] = BalancedLoad.BYTES,
    exclude: Annotated[
        list[str] | None,
        typer.Option(
            metavar="TOPIC",
            help="Topic to leave as it is, by its name in Kafka or by a pattern such as 'logs-*'. Can be repeated.",
        ),
    ] = None,
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Show each broker's load before and after, and change nothing.")
    ] = False,
    output: Output = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Spread partitions over a cluster's racks and balance its brokers once, at the rate in spec.rebalance."""
    from sluice.cli.cluster_rebalance import read_request, run_preview, run_rebalance

    request = read_request(by.value, exclude or [])
    format_ = output.value if output else None
    namespace, cluster = choose_cluster(cluster, namespace, context)
    if dry_run:
        raise typer.Exit(run_preview(cluster, request, format_, context, namespace, context))
    raise typer.Exit(run_rebalance(cluster, request, format_, namespace, context))


def let_go(
    namespaces: Annotated[list[str], typer.Argument(metavar="NAMESPACE", help="Names of the namespaces.")],
    context: Context = None,
) -> None:
    """Remove Sluice's finalizers in namespaces that no operator watches. This changes nothing in Kafka."""
    from sluice.cli.remove_finalizers import run_remove_finalizers

    raise typer.Exit(run_remove_finalizers(namespaces, context))


def accept(cluster: OptionalCluster = None, namespace: Namespace = None, context: Context = None) -> None:
    """Let one upgrade continue although clients fail on the upgraded brokers. Retries it if it was rolled back."""
    _upgrade_act("accept", cluster, namespace, context)


def finalize(cluster: OptionalCluster = None, namespace: Namespace = None, context: Context = None) -> None:
    """Finalize an upgrade by raising Kafka's feature levels. You can't downgrade Kafka afterwards."""
    _upgrade_act("finalize", cluster, namespace, context)


def retry(cluster: OptionalCluster = None, namespace: Namespace = None, context: Context = None) -> None:
    """Retry an upgrade that was rolled back, with the same spec."""
    _upgrade_act("retry", cluster, namespace, context)


def roll(cluster: OptionalCluster = None, namespace: Namespace = None, context: Context = None) -> None:
    """Start the rolling restart for a new Sluice release now, instead of in the next maintenance window."""
    _upgrade_act("roll", cluster, namespace, context)


def _upgrade_act(act: str, cluster: str | None, namespace: str | None, context: str | None) -> None:
    from sluice.cli.cluster_upgrade import UpgradeAct, run_upgrade_act

    namespace, cluster = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_upgrade_act(UpgradeAct(act), cluster, namespace, context))


def import_(
    cluster: Annotated[
        str | None,
        typer.Argument(
            metavar="[CLUSTER]",
            help="Name of the MessagingCluster that the generated objects refer to, as NAME or NAMESPACE/NAME. "
            "Defaults to the only cluster that the namespace uses. With --from-strimzi, the name is required, and the "
            "objects keep their own namespaces, unless -n specifies one for all of them. With --with-cluster, -n "
            "applies only to the objects in the Kafka's namespace.",
        ),
    ] = None,
    to: Annotated[
        Path | None,
        typer.Option(
            metavar="FOLDER",
            help="Write one file for each kind into this directory, instead of printing the manifests.",
        ),
    ] = None,
    from_strimzi: Annotated[
        str | None,
        typer.Option(
            metavar="PATH",
            help="Convert the KafkaTopics and KafkaUsers in this file or directory (- for standard input), "
            "without connecting to a cluster.",
        ),
    ] = None,
    strimzi_cluster: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="With --from-strimzi: convert only objects whose strimzi.io/cluster label has this value.",
        ),
    ] = None,
    with_cluster: Annotated[
        bool,
        typer.Option(
            "--with-cluster",
            help="With --from-strimzi: also convert the Kafka and its KafkaNodePools to a MessagingCluster, so that "
            "clients can keep their configuration.",
        ),
    ] = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Generate manifests for the topics, users and groups of an existing Kafka cluster.

    Without --from-strimzi, applying the manifests changes no existing topic, user or group. The command prints a report
    to standard error. The exit code is 1 if the report lists anything as "not written", as "would stop a client", or to
    confirm or correct.
    """
    from sluice.cli.importing import run_import, run_strimzi, run_strimzi_with_cluster

    if from_strimzi is not None:
        if cluster is None:
            raise typer.BadParameter("--from-strimzi doesn't connect to Kubernetes, so specify the cluster's name")
        home, name = read_name("CLUSTER", cluster)
        convert = run_strimzi_with_cluster if with_cluster else run_strimzi
        raise typer.Exit(convert(name, from_strimzi, to, namespace, strimzi_cluster, home))
    if with_cluster:
        raise typer.BadParameter("--with-cluster needs --from-strimzi: set both flags, or omit --with-cluster")
    if strimzi_cluster is not None:
        raise typer.BadParameter("--strimzi-cluster needs --from-strimzi: set both flags, or omit --strimzi-cluster")
    namespace, name = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_import(name, to, namespace, context))


class ReportFormat(StrEnum):
    """Machine-readable format of a report."""

    JSON = "json"
    YAML = "yaml"
    CSV = "csv"


ReportOutput = Annotated[
    ReportFormat | None,
    typer.Option("--output", "-o", help="Print the report in a format for programs or spreadsheets."),
]


def report(
    cluster: OptionalCluster = None, output: ReportOutput = None, namespace: Namespace = None, context: Context = None
) -> None:
    """Show each topic's class, oldest record and holds, and how long a record written now will be kept."""
    from sluice.cli.retention_report import run_retention_report

    namespace, cluster = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_retention_report(cluster, output.value if output else None, namespace, context))


def changes(
    cluster: OptionalCluster = None, output: ReportOutput = None, namespace: Namespace = None, context: Context = None
) -> None:
    """Show retention changes that wait for confirmation, what they would delete, and who still needs it."""
    from sluice.cli.retention_report import run_changes

    namespace, cluster = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_changes(cluster, output.value if output else None, namespace, context))


def release(
    hold: Annotated[str, typer.Argument(metavar="HOLD", help="Name of the RetentionHold.")],
    reason: Annotated[str | None, typer.Option(help="Reason to record in the audit log. Required with --yes.")] = None,
    yes: Annotated[
        bool, typer.Option("--yes", help="Release the hold, instead of only showing what a release would do.")
    ] = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show what Kafka would delete if a hold were released. With --yes, release the hold."""
    from sluice.cli.hold_list_and_release import run_release

    if yes and reason is None:
        fail("a release needs a reason for the audit log: add --reason TEXT", 2)
    raise typer.Exit(run_release(hold, reason, yes, namespace, context))


def rotate(
    user: UserName, reason: Why = "", timeout: Seconds = 60, namespace: Namespace = None, context: Context = None
) -> None:
    """Give a User a new password or certificate. The previous one remains valid until clients stop using it."""
    from sluice.cli.user_rotate_and_revoke import run_new_keys

    raise typer.Exit(run_new_keys(user, reason, timeout, False, namespace, context))


def rotate_cluster(
    cluster: OptionalCluster = None,
    *,
    certificates: Annotated[
        bool, typer.Option("--certificates", help="Replace the brokers' certificates. This is the default.")
    ] = False,
    ca: Annotated[bool, typer.Option("--ca", help="Replace the CA of the listeners, which clients trust.")] = False,
    clients_ca: Annotated[
        bool, typer.Option("--clients-ca", help="Replace the CA that signs the certificates of Users.")
    ] = False,
    quorum_ca: Annotated[
        bool,
        typer.Option(
            "--quorum-ca", help="Replace the CA of the controller quorum. This restarts each Kafka node once."
        ),
    ] = False,
    wait: Annotated[
        bool,
        typer.Option(
            "--wait",
            help="Also wait until the brokers use the new listeners' CA, and until all restarts have finished.",
        ),
    ] = False,
    reason: Why = "",
    timeout: Seconds = 180,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Replace a cluster's certificates or CAs. Only replacing the quorum's CA restarts Kafka nodes."""
    from sluice.api.certificates import Subject
    from sluice.cli.cluster_certificate_rotation import run_rotation

    flags = zip(Subject, (certificates, ca, clients_ca, quorum_ca), strict=True)
    subjects = [subject for subject, given in flags if given] or [Subject.CERTIFICATES]
    namespace, cluster = choose_cluster(cluster, namespace, context)
    raise typer.Exit(run_rotation(cluster, subjects, reason, timeout, wait, namespace, context))


def revoke(
    user: UserName, reason: Why = "", timeout: Seconds = 60, namespace: Namespace = None, context: Context = None
) -> None:
    """Revoke all passwords, certificates and tokens of a User immediately, even on open connections.

    Credentials that are issued after the revocation work as usual.
    """
    from sluice.cli.user_rotate_and_revoke import run_new_keys

    raise typer.Exit(run_new_keys(user, reason, timeout, True, namespace, context))


def erase(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the Topic, or its name in Kafka.")],
    key: Annotated[
        str | None,
        typer.Option(help="The record key to erase. A key that you pass in this way remains in your shell's history."),
    ] = None,
    key_file: Annotated[
        Path | None,
        typer.Option(
            help="File that contains the key, or - for standard input. A trailing line break in a text key is ignored."
        ),
    ] = None,
    encoding: Annotated[
        KeyEncoding,
        typer.Option(help="Encoding of the key. text means UTF-8, and raw uses every byte of the file unchanged."),
    ] = KeyEncoding.TEXT,
    name: Annotated[
        str | None,
        typer.Option(
            help="Name of the Erasure, such as a ticket number. It is converted to lower case. Don't use the record "
            "key as the name."
        ),
    ] = None,
    allow_early_compaction: Annotated[
        bool,
        typer.Option(
            "--allow-early-compaction", help="Disable the topic's min.compaction.lag.ms setting while the erasure runs."
        ),
    ] = False,
    key_framing: Annotated[
        Framing | None,
        typer.Option(
            case_sensitive=False,
            help="Confluent erases the key under every schema id. None erases only the exact bytes, even if other "
            "keys look like the same key with another schema id.",
        ),
    ] = None,
    timeout: ErasureTimeout = 600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Erase all records of a key from a topic. Without --key or --key-file, you are prompted for the key.

    The exit code is 0 if the key's values are gone, and 3 if they aren't gone yet. It is 1 if they will remain, or
    if the key wasn't found.
    """
    from sluice.cli.erasure import ErasureRequest, run_erase

    name = name and name.lower()
    if name and (refusal := describe_bad_name("Erasure", name)):
        fail(refusal)
    request = ErasureRequest(topic, read_given_key(key, key_file, encoding), name, allow_early_compaction, key_framing)
    raise typer.Exit(run_erase(request, timeout, namespace, context))


def watch(
    erasure: ErasureName, timeout: ErasureTimeout = 600, namespace: Namespace = None, context: Context = None
) -> None:
    """Watch an erasure, and show its result and the other places that may still contain the key."""
    from sluice.cli.erasure import run_erasure_watch

    raise typer.Exit(run_erasure_watch(erasure, timeout, namespace, context))


def approve_restore(
    cluster: OptionalCluster = None,
    plan: ReviewedPlan = None,
    yes: ApproveWithoutAsking = False,
    break_glass: Annotated[
        str | None, typer.Option(metavar="REASON", help="Start without approvals, and record this reason.")
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Approve a restore, the start of a standby, a switchover or a failover.

    To approve the promotion of a standby, you must specify the cluster. You also need permission to get and patch the
    MessagingCluster.
    """
    from sluice.cli.plan_review import ApprovalFlags
    from sluice.cli.restore_approval import run_restore_approve

    namespace, name = choose_cluster(cluster, namespace, context)
    is_named = cluster is not None
    raise typer.Exit(run_restore_approve(name, is_named, ApprovalFlags(plan, break_glass, yes), namespace, context))


def approve(
    erasure: ErasureName,
    plan: ReviewedPlan = None,
    yes: ApproveWithoutAsking = False,
    break_glass: Annotated[
        str | None, typer.Option(metavar="REASON", help="Start the erasure without approvals, and record this reason.")
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Approve an erasure that waits for approval."""
    from sluice.cli.erasure import run_erasure_approve
    from sluice.cli.plan_review import ApprovalFlags

    raise typer.Exit(run_erasure_approve(erasure, ApprovalFlags(plan, break_glass, yes), namespace, context))


def restore(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the deleted Topic, or of its topic in Kafka.")],
    output: Annotated[
        ManifestFormat | None,
        typer.Option(
            "--output", "-o", help="Only print the manifest of the Topic object that would restore the topic."
        ),
    ] = None,
    timeout: Seconds = 120,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Restore a deleted topic that is still in its deletion window.

    This restores the Topic object, the records, the settings, the producers' access and the groups' offsets.
    """
    from sluice.cli.topic_restore import run_restore

    raise typer.Exit(run_restore(topic, output.value if output else None, timeout, namespace, context))


def verify(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the Topic, or its name in Kafka.")],
    output: Output = None,
    timeout: Seconds = 3600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Scan all committed records of a topic, and check their schema versions, producers and partitioning.

    The operator does the scan. The exit code is 0 if it finds no problem, and 1 if it finds a problem or can't read
    the topic. It is 3 if the scan is incomplete or inconclusive, or is still running after --timeout.
    """
    from sluice.cli.topic_verify import run_verify

    raise typer.Exit(run_verify(topic, output.value if output else None, timeout, namespace, context))


def snapshot(name: GroupName, timeout: Seconds = 60, namespace: Namespace = None, context: Context = None) -> None:
    """Take a snapshot of a group's committed offsets, and wait until Kafka has stored it."""
    from sluice.cli.group_snapshots import run_snapshot

    raise typer.Exit(run_snapshot(name, timeout, namespace, context))


def snapshots(
    name: GroupName,
    output: Output = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """List the snapshots of a group's committed offsets, from oldest to newest."""
    from sluice.cli.group_snapshots import run_snapshots

    raise typer.Exit(run_snapshots(name, output.value if output else None, namespace, context))
