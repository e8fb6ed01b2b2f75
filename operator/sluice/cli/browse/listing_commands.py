"""The commands that show what is there: ``status``, and ``list`` and ``show`` of topics, groups and Users."""

from typing import Annotated
from urllib.parse import quote, unquote

import typer

from sluice.cli.browse.options import (
    AccessFlags,
    AsUser,
    ClusterOfUser,
    ConfigFile,
    OfCluster,
    TopicName,
    Watch,
    require_user_for_cluster,
)
from sluice.cli.options import Context, Everywhere, ManifestFormat, Namespace, Output, add_commands
from sluice.cli.usage_errors_and_suggestions import fail


def _keep_whole(text: str) -> str:
    """Quote the slash, at which an argument is otherwise split into namespace and name: a group's id may have one."""
    return quote(text, safe="", errors="replace")


GroupName = Annotated[
    str, typer.Argument(metavar="GROUP", callback=_keep_whole, help="Name of the ConsumerGroup, or the group's id.")
]
WithInternal = Annotated[bool, typer.Option("--all", help="Include the internal topics or groups of Kafka and Sluice.")]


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
    user: AsUser = None,
    cluster: ClusterOfUser = None,
    namespace: Namespace = None,
    everywhere: Everywhere = False,
    context: Context = None,
) -> None:
    """Show clusters with their brokers and disks, each object's state, and the groups' lag and dead letters.

    The exit code is 1 if an object isn't ready, a kind can't be listed, or the namespace doesn't exist.
    Finished replays and erasures, and objects that wait for a standby's promotion, don't affect the exit code.
    """
    from sluice.cli.status import run_status

    require_user_for_cluster(user, cluster)
    if user is not None and output is not None:
        fail("--output prints only the Kubernetes objects, which need no Kafka credentials: leave out --user", 2)
    code = run_status(namespace, everywhere, context, output and output.value, watch=watch, user=user, cluster=cluster)
    raise typer.Exit(code)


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
    """List a cluster's topics with their offsets and sizes, including topics that have no Topic object.

    The exit code is 3 if some or all of the information couldn't be read from Kafka.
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

    The exit code is 3 if some or all of the information couldn't be read from Kafka.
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
    """List a cluster's groups with their lag and dead letters, including groups that have no ConsumerGroup.

    The exit code is 3 if some or all of the information couldn't be read from Kafka.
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

    If the group has a ConsumerGroup object, the operator measures its lag. For other groups, and with -w, --user or
    --config, the command queries Kafka directly.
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
    """List Users with their credentials and current quotas."""
    from sluice.cli.browse.listing_users import show_users

    show_users(None, everywhere, output and output.value, watch, namespace, context)


def show_user(
    name: Annotated[str, typer.Argument(metavar="USER", help="Name of the User.")],
    output: Output = None,
    watch: Watch = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show the age and use of a User's credentials, its ACLs and its current quotas, without reading its Secret."""
    from sluice.cli.browse.listing_users import show_users

    show_users(name, False, output and output.value, watch, namespace, context)
