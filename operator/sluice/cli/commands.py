"""The commands ``kubectl sluice …`` with their arguments and help. `sluice.cli.replay.commands` has those of replays.

Everything here can be had with kubectl alone; these show it better. Each command imports its code when it runs.
"""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from sluice.cli import group_commands, hold_commands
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
from sluice.cli.kubectl_flags import PlainCommand, describe_bad_name, fail, read_name
from sluice.cli.options import (
    ClusterName,
    Context,
    ManifestFormat,
    Namespace,
    Output,
    Seconds,
    add_commands,
    add_group,
    parse_seconds,
)
from sluice.cli.replay import commands as replay_commands

UserName = Annotated[str, typer.Argument(metavar="USER", help="Name of the User.")]
Why = Annotated[str, typer.Option("--reason", help="Reason, for the audit log.", show_default=False)]
ErasureName = Annotated[str, typer.Argument(metavar="ERASURE", help="Name of the Erasure.")]
ErasureTimeout = Annotated[
    int,
    typer.Option(
        parser=parse_seconds,
        metavar="DURATION",
        help="How long to wait: 2m, or seconds. The erasure goes on afterwards.",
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
    add_commands(add_group(app, "upgrade", "Control a cluster's upgrade."), finalize, retry, roll)
    replay_commands.register(app)
    archive_commands.register(app)
    add_commands(
        add_group(app, "restore", "Approve the restore of a cluster from its archive."), approve=approve_restore
    )
    add_commands(app, **{"import": import_})
    add_commands(add_group(app, "retention", "Show how long topics keep records."), report, changes)
    holds = add_group(app, "hold", "Create, list and release holds on topics.")
    hold_commands.register(holds)
    add_commands(holds, release)
    rotation = add_group(app, "rotate", "Replace credentials while clients keep working.")
    add_commands(rotation, user=rotate, cluster=rotate_cluster)
    add_commands(add_group(app, "revoke", "Take credentials away at once."), user=revoke)
    add_commands(add_group(app, "erasure", "Follow and approve erasures of keys."), watch, approve)
    topics = add_group(app, "topic", "Show topics, and read, search, write or erase their records.")
    listing_commands.register_topics(topics)
    timeline_command.register(topics)
    search_command.register(topics)
    record_commands.register(topics)
    add_commands(topics, erase, restore, verify)
    groups = add_group(app, "group", "Show consumer groups, rewind them, and send their dead letters back.")
    listing_commands.register_groups(groups)
    group_commands.register(groups)
    add_commands(groups, snapshot, snapshots)
    listing_commands.register_users(add_group(app, "user", "Show Users' logins and rights."))
    client_command.register(app)
    app.command(cls=PlainCommand)(completion)


def doctor(
    cluster: ClusterName,
    output: Output = None,
    bundle: Annotated[
        Path | None,
        typer.Option(help="Also write an archive (tar.gz) for support: objects, Events, logs, without secrets."),
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Say what is wrong with a cluster, since when, what it blocks, and what to do next.

    Exit code 1 if anything is wrong.
    """
    from sluice.cli.doctor.report import run_doctor

    raise typer.Exit(run_doctor(cluster, output.value if output else None, bundle, namespace, context))


def check(
    paths: Annotated[
        list[str], typer.Argument(metavar="PATH...", help="Folders or files with manifests; - for standard input.")
    ],
    against: Annotated[
        list[str] | None,
        typer.Option(metavar="PATH", help="The manifests before the change: a folder, a file or -. May be repeated."),
    ] = None,
    output: Output = None,
    namespace: Annotated[str, typer.Option("--namespace", "-n", help="Namespace of objects without one.")] = "default",
) -> None:
    """Check manifests and their change as admission would, without a cluster or a registry.

    Exit code 1 after an error, and 3 if the check is incomplete.
    """
    from sluice.cli.check import run_check

    raise typer.Exit(run_check(paths, against or [], namespace, output.value if output else None))


def rebalance(cluster: ClusterName, namespace: Namespace = None, context: Context = None) -> None:
    """Spread partitions over a cluster's racks and balance its brokers once, at the rate in spec.rebalance."""
    from sluice.cli.cluster_rebalance import run_rebalance

    raise typer.Exit(run_rebalance(cluster, namespace, context))


def let_go(
    namespaces: Annotated[list[str], typer.Argument(metavar="NAMESPACE", help="Namespaces, by name.")],
    context: Context = None,
) -> None:
    """Remove Sluice's finalizers in namespaces that no operator watches any more; nothing in Kafka is touched."""
    from sluice.cli.remove_finalizers import run_remove_finalizers

    raise typer.Exit(run_remove_finalizers(namespaces, context))


def finalize(cluster: ClusterName, namespace: Namespace = None, context: Context = None) -> None:
    """Raise the feature levels that upgrades didn't raise. After that, there is no way back to the older version."""
    _upgrade_act("finalize", cluster, namespace, context)


def retry(cluster: ClusterName, namespace: Namespace = None, context: Context = None) -> None:
    """Retry an upgrade that was rolled back, with the same spec."""
    _upgrade_act("retry", cluster, namespace, context)


def roll(cluster: ClusterName, namespace: Namespace = None, context: Context = None) -> None:
    """Restart nodes with the pods of a new Sluice release now, instead of in the next maintenance window."""
    _upgrade_act("roll", cluster, namespace, context)


def _upgrade_act(act: str, cluster: str, namespace: str | None, context: str | None) -> None:
    from sluice.cli.cluster_upgrade import UpgradeAct, run_upgrade_act

    raise typer.Exit(run_upgrade_act(UpgradeAct(act), cluster, namespace, context))


def import_(
    cluster: Annotated[
        str,
        typer.Argument(
            metavar="[NAMESPACE/]CLUSTER",
            help="The MessagingCluster. With --from-strimzi, the objects refer to it from their own namespaces, or "
            "from that of -n.",
        ),
    ],
    to: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Write a file for each kind into this folder, instead of standard output."),
    ] = None,
    from_strimzi: Annotated[
        str | None,
        typer.Option(
            metavar="PATH",
            help="Convert the KafkaTopics and KafkaUsers in this file or folder (- for standard input), without "
            "connecting to a cluster.",
        ),
    ] = None,
    strimzi_cluster: Annotated[
        str | None,
        typer.Option(
            metavar="NAME", help="With --from-strimzi: convert only objects with this label strimzi.io/cluster."
        ),
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Write manifests of the topics, users and groups that a Kafka has; applying them changes nothing there.

    A report goes to standard error. Exit code 1 if it lists anything as "not written".
    """
    from sluice.cli.importing import run_import, run_strimzi

    if from_strimzi is not None:
        home, name = read_name("CLUSTER", cluster)
        raise typer.Exit(run_strimzi(name, from_strimzi, to, namespace, strimzi_cluster, home))
    if strimzi_cluster is not None:
        raise typer.BadParameter("--strimzi-cluster needs --from-strimzi: set both, or leave it out")
    namespace, name = read_name("CLUSTER", cluster, namespace)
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
    cluster: ClusterName, output: ReportOutput = None, namespace: Namespace = None, context: Context = None
) -> None:
    """Show each topic's class, oldest record and holds, and how long a record written now will be kept."""
    from sluice.cli.retention_report import run_retention_report

    raise typer.Exit(run_retention_report(cluster, output.value if output else None, namespace, context))


def changes(
    cluster: ClusterName, output: ReportOutput = None, namespace: Namespace = None, context: Context = None
) -> None:
    """Show shorter retentions that wait for consent: the records and bytes to be deleted, and who needs them."""
    from sluice.cli.retention_report import run_changes

    raise typer.Exit(run_changes(cluster, output.value if output else None, namespace, context))


def release(
    hold: Annotated[str, typer.Argument(metavar="HOLD", help="Name of the RetentionHold.")],
    reason: Annotated[str | None, typer.Option(help="Why, for the audit log. Needed with --yes.")] = None,
    yes: Annotated[
        bool, typer.Option("--yes", help="Release the hold, instead of only showing what a release would do.")
    ] = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show what Kafka would delete if a hold were released. With --yes, release the hold."""
    from sluice.cli.hold import run_release

    if yes and reason is None:
        fail("a release needs a reason for the audit log: add --reason TEXT", 2)
    raise typer.Exit(run_release(hold, reason, yes, namespace, context))


def rotate(
    user: UserName, reason: Why = "", timeout: Seconds = 60, namespace: Namespace = None, context: Context = None
) -> None:
    """Give a User a new password or certificate. The former one stays valid until it is unused."""
    from sluice.cli.user_keys import run_new_keys

    raise typer.Exit(run_new_keys(user, reason, timeout, False, namespace, context))


def rotate_cluster(
    cluster: ClusterName,
    *,
    certificates: Annotated[
        bool, typer.Option("--certificates", help="The brokers' certificates. This is the default.")
    ] = False,
    ca: Annotated[bool, typer.Option("--ca", help="The listeners' CA, which clients trust.")] = False,
    clients_ca: Annotated[bool, typer.Option("--clients-ca", help="The CA of Users' certificates.")] = False,
    quorum_ca: Annotated[bool, typer.Option("--quorum-ca", help="The quorum's CA. Restarts each node once.")] = False,
    wait: Annotated[bool, typer.Option("--wait", help="Also wait for the overlap of CAs, and for restarts.")] = False,
    reason: Why = "",
    timeout: Seconds = 180,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Replace a cluster's certificates or CAs. Only the quorum's CA restarts nodes."""
    from sluice.api.certificates import Subject
    from sluice.cli.cluster_keys import run_rotation

    flags = zip(Subject, (certificates, ca, clients_ca, quorum_ca), strict=True)
    subjects = [subject for subject, given in flags if given] or [Subject.CERTIFICATES]
    raise typer.Exit(run_rotation(cluster, subjects, reason, timeout, wait, namespace, context))


def revoke(
    user: UserName, reason: Why = "", timeout: Seconds = 60, namespace: Namespace = None, context: Context = None
) -> None:
    """End all passwords, certificates and tokens of a User now, also on open connections. New ones work."""
    from sluice.cli.user_keys import run_new_keys

    raise typer.Exit(run_new_keys(user, reason, timeout, True, namespace, context))


def erase(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the Topic, or its name in Kafka.")],
    key: Annotated[str | None, typer.Option(help="The key. It stays in your shell's history.")] = None,
    key_file: Annotated[
        Path | None,
        typer.Option(help="File with the key, or - for stdin. A line break at the end of a text is ignored."),
    ] = None,
    encoding: Annotated[
        KeyEncoding, typer.Option(help="How the key is written. text is UTF-8, and raw takes every byte of a file.")
    ] = KeyEncoding.TEXT,
    name: Annotated[
        str | None,
        typer.Option(help="Name of the Erasure, such as a ticket number; capitals become small. Don't use the key."),
    ] = None,
    allow_early_compaction: Annotated[
        bool,
        typer.Option("--allow-early-compaction", help="Lift the topic's min.compaction.lag.ms during the erasure."),
    ] = False,
    timeout: ErasureTimeout = 600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Erase all records of a key from a topic. Without --key and --key-file, it asks for the key.

    Exit code 0 if the key's values are gone, 3 if they aren't gone yet, and 1 if they remain or the key wasn't found.
    """
    from sluice.cli.erasure import ErasureRequest, run_erase

    name = name and name.lower()
    if name and (refusal := describe_bad_name("Erasure", name)):
        fail(refusal)
    request = ErasureRequest(topic, read_given_key(key, key_file, encoding), name, allow_early_compaction)
    raise typer.Exit(run_erase(request, timeout, namespace, context))


def watch(
    erasure: ErasureName, timeout: ErasureTimeout = 600, namespace: Namespace = None, context: Context = None
) -> None:
    """Follow an erasure, and show its result and other places that may have the key."""
    from sluice.cli.erasure import run_erasure_watch

    raise typer.Exit(run_erasure_watch(erasure, timeout, namespace, context))


def approve_restore(
    cluster: ClusterName,
    plan: Annotated[str | None, typer.Option(help="Hash of the plan that you have read.")] = None,
    break_glass: Annotated[
        str | None, typer.Option(metavar="REASON", help="Let the restore begin without approvals, for this reason.")
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Approve a restore that waits for approval. You also need the rights to get and patch the MessagingCluster."""
    from sluice.cli.restore_approval import run_restore_approve

    raise typer.Exit(run_restore_approve(cluster, plan, break_glass, namespace, context))


def approve(
    erasure: ErasureName,
    plan: Annotated[str | None, typer.Option(help="Hash of the plan that you have read.")] = None,
    break_glass: Annotated[
        str | None, typer.Option(metavar="REASON", help="Let the erasure begin without approvals, for this reason.")
    ] = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Approve an erasure that waits for approval."""
    from sluice.cli.erasure import run_erasure_approve

    raise typer.Exit(run_erasure_approve(erasure, plan, break_glass, namespace, context))


def restore(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the deleted Topic, or of its topic in Kafka.")],
    output: Annotated[
        ManifestFormat | None,
        typer.Option("--output", "-o", help="Change nothing, and print the Topic that restores it."),
    ] = None,
    timeout: Seconds = 120,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Bring a topic back from its deletion window: its Topic, records, settings, producers and groups' offsets."""
    from sluice.cli.topic_restore import run_restore

    raise typer.Exit(run_restore(topic, output.value if output else None, timeout, namespace, context))


def verify(
    topic: Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the Topic, or its name in Kafka.")],
    output: Output = None,
    timeout: Seconds = 3600,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Have the operator read all committed records: versions of the schema, writers, and keys in two partitions.

    Exit code 0 if the topic is sound, and 1 if it has problems or can't be read. Exit code 3 if records are unread or
    leave a question open, or if the operator reads on after --timeout.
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
    """List the snapshots of a group's committed offsets, the newest last."""
    from sluice.cli.group_snapshots import run_snapshots

    raise typer.Exit(run_snapshots(name, output.value if output else None, namespace, context))
