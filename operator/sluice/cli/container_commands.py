"""The commands that containers run, which start the operator and the workers, and the ``version`` command."""

from pathlib import Path
from typing import Annotated

import typer

from sluice.cli.usage_errors_and_suggestions import PlainCommand


def operator() -> None:
    """Run the operator; settings come from the environment (SLUICE_…)."""
    from sluice.handlers.process import run_until_signal

    raise typer.Exit(run_until_signal())


def replay_worker(
    plan: Annotated[Path, typer.Option(help="File that contains the replay's plan.")],
    credentials: Annotated[Path, typer.Option(help="Directory that contains the worker's credentials.")],
    shard: Annotated[
        int, typer.Option(help="Number of the plan's shard that this worker processes.", envvar="JOB_COMPLETION_INDEX")
    ],
    pace: Annotated[
        Path | None, typer.Option(help="File that sets the replay's speed. It may change while the worker runs.")
    ] = None,
    plan_sha256: Annotated[str | None, typer.Option(help="Expected SHA-256 hash of the plan.")] = None,
    grant: Annotated[
        Path | None, typer.Option(help="File that grants access to an archive. It is renewed while the worker runs.")
    ] = None,
    archive: Annotated[
        Path | None, typer.Option(help="Directory that contains the bucket settings and the root key for a restore.")
    ] = None,
) -> None:
    """Run one worker of a replay or a restore, to the end of its shard."""
    from sluice.worker.process import main

    raise typer.Exit(main(plan, credentials, shard, pace, plan_sha256, grant, archive))


def archive_worker(
    plan: Annotated[Path, typer.Option(help="File that contains the archive writer's assignment.")],
    credentials: Annotated[Path, typer.Option(help="Directory that contains the credentials for Kafka.")],
    topics: Annotated[
        Path, typer.Option(help="File that lists the topics and encryption keys. It may change while the writer runs.")
    ],
    bucket: Annotated[Path | None, typer.Option(help="Directory that contains the credentials for the bucket.")] = None,
    plan_sha256: Annotated[str | None, typer.Option(help="Expected SHA-256 hash of the assignment.")] = None,
) -> None:
    """Run the writer of an Archive, until it is stopped."""
    from sluice.worker.archiver.process import main

    raise typer.Exit(main(plan, credentials, topics, bucket, plan_sha256))


def archive_maintenance(
    access: Annotated[Path, typer.Option(help="File that specifies the bucket, its credentials and the root key.")],
    task: Annotated[Path, typer.Option(help="File that describes the task, such as a verification.")],
) -> None:
    """Run a maintenance task of an Archive."""
    from sluice.worker.archiver.maintenance import main

    raise typer.Exit(main(access, task))


def version() -> None:
    """Print the version."""
    from sluice import __version__

    typer.echo(__version__)


def register(app: typer.Typer) -> None:
    """Add these commands. The help leaves out those that only the operator starts."""
    app.command("operator", cls=PlainCommand)(operator)
    app.command("replay-worker", cls=PlainCommand, hidden=True)(replay_worker)
    app.command("archive-worker", cls=PlainCommand, hidden=True)(archive_worker)
    app.command("archive-maintenance", cls=PlainCommand, hidden=True)(archive_maintenance)
    app.command("version", cls=PlainCommand)(version)
