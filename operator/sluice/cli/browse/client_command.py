"""The command ``client``."""

from typing import Annotated

import typer

from sluice.cli.options import Context, Namespace, add_commands, parse_seconds


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, client)


def client(
    user: Annotated[str, typer.Argument(metavar="USER", help="Name of the User whose credentials the scripts use.")],
    command: Annotated[
        list[str] | None,
        typer.Argument(metavar="COMMAND", help="A command to run instead of a shell. Put it after --."),
    ] = None,
    image: Annotated[
        str | None,
        typer.Option(
            "--image", metavar="IMAGE", help="Sluice broker image to run. Defaults to the image that the cluster uses."
        ),
    ] = None,
    lifetime: Annotated[
        int,
        typer.Option(
            parser=parse_seconds,
            metavar="DURATION",
            help="Maximum time that the pod may run before Kubernetes deletes it.",
        ),
    ] = 4 * 3600,
    timeout: Annotated[
        int,
        typer.Option(
            parser=parse_seconds,
            metavar="DURATION",
            help="How long to wait for the pod, as a duration such as 2m or in seconds.",
        ),
    ] = 120,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Open a shell in which Kafka's command-line tools use the credentials of a User.

    The shell runs in a new pod, which is deleted afterwards. The scripts need no flags to connect, as in: kubectl
    sluice client billing -- kafka-topics.sh --list
    """
    from sluice.cli.browse.client_pod import ClientRequest, run_client
    from sluice.cli.kubernetes import with_kubernetes

    if lifetime < 1:
        raise typer.BadParameter("The pod would stop immediately. Set a duration such as 1h.", param_hint="--lifetime")
    request = ClientRequest(
        user=user, command=command or [], image=image, lifetime=lifetime, timeout=timeout, context=context
    )
    raise typer.Exit(with_kubernetes(run_client)(request, namespace, context))
