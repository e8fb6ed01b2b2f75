"""The commands that show what is there: ``status``, and ``list`` and ``show`` of topics, groups and Users."""

from __future__ import annotations

from typing import Annotated
from urllib.parse import quote, unquote

import typer

from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName, Watch
from sluice.cli.options import Context, Everywhere, ManifestFormat, Namespace, Output, add_commands


def _keep_whole(text: str) -> str:
    """Quote the slash, at which an argument is otherwise split into namespace and name: a group's id may have one."""
    return quote(text, safe="", errors="replace")


GroupName = Annotated[
    str, typer.Argument(metavar="GROUP", callback=_keep_whole, help="Name of the ConsumerGroup, or the group's id.")
]
WithInternal = Annotated[bool, typer.Option("--all", help="Also list those of Kafka and Sluice themselves.")]


def register_status(app: typer.Typer) -> None:
    """Add ``status`` to ``app``."""
    add_commands(app, status)


def register_topics(topics: typer.Typer) -> None:
    """Add the commands of the group ``topic``."""
    add_commands(topics, list=list_topics, show=show_topic)


def register_groups(groups: typer.Typer) -> None:
    """Add the commands of the group ``group``."""
    add_commands(groups, list=list_groups, show=show_group)


def register_users(users: typer.Typer) -> None:
    """Add the commands of the group ``user``."""
    add_commands(users, list=list_users, show=show_user)


def status(
    output: Annotated[
        ManifestFormat | None,
        typer.Option("--output", "-o", help="Print the objects in a machine-readable format, as kubectl get does."),
    ] = None,
    watch: Watch = False,
    namespace: Namespace = None,
    everywhere: Everywhere = False,
    context: Context = None,
) -> None:
    """Show each cluster, every object with its trouble, and the groups' lag and dead letters.

    Exit code 1 if an object isn't ready, a kind can't be listed, or the namespace doesn't exist.
    Finished replays and erasures don't count.
    """
    from sluice.cli.status import run_status

    raise typer.Exit(run_status(namespace, everywhere, context, output and output.value, watch=watch))


def list_topics(
    internal: WithInternal = False,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """List a cluster's topics with their offsets and sizes, with or without a Topic.

    Exit code 3 if Kafka's part is missing, or some of it.
    """
    from sluice.cli.browse.listing_output import run_topic_list

    flags = AccessFlags(cluster, user, config, namespace, context)
    raise typer.Exit(run_topic_list(flags, output and output.value, watch=watch, internal=internal))


def show_topic(
    topic: TopicName,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show a topic's partitions, settings, schema and groups, and who may read and write it.

    Exit code 3 if Kafka's part is missing, or some of it.
    """
    from sluice.cli.browse.listing_output import run_topic_show

    flags = AccessFlags(cluster, user, config, namespace, context)
    raise typer.Exit(run_topic_show(topic, flags, output and output.value, watch=watch))


def list_groups(
    internal: WithInternal = False,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """List a cluster's groups with their lag and dead letters, with or without a ConsumerGroup.

    Exit code 3 if Kafka's part is missing, or some of it.
    """
    from sluice.cli.browse.listing_output import run_group_list

    flags = AccessFlags(cluster, user, config, namespace, context)
    raise typer.Exit(run_group_list(flags, output and output.value, watch=watch, internal=internal))


def show_group(
    name: GroupName,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show a group's lag in each partition, its objective, members and stuck partitions.

    The operator measures a ConsumerGroup. Kafka is asked about other groups, and with -w, --user or --config.
    """
    from sluice.cli.group_show import run_show

    flags = AccessFlags(cluster, user, config, namespace, context)
    raise typer.Exit(run_show(unquote(name), flags, output and output.value, watch=watch))


def list_users(
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    everywhere: Everywhere = False,
    context: Context = None,
) -> None:
    """List Users with their logins and present limits."""
    from sluice.cli.browse.listing_users import show_users

    show_users(None, everywhere, output and output.value, watch, namespace, context)


def show_user(
    name: Annotated[str, typer.Argument(metavar="USER", help="Name of the User.")],
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show a User's logins with their age and use, its rights and its present limits. It reads no Secret."""
    from sluice.cli.browse.listing_users import show_users

    show_users(name, False, output and output.value, watch, namespace, context)
