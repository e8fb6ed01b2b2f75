"""The commands: ``sluice operator``, the workers, and what people use as ``kubectl sluice …``.

Each command imports what it needs when it runs, so that every command starts fast and small.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from typing import Any, Final

import typer

from sluice.cli import commands, container_commands
from sluice.cli.kubectl_flags import KubectlGroup
from sluice.cli.quick_start import narrow_commands, prepare_quick_start

_HELP = """Sluice: a Kubernetes operator for Apache Kafka with bounded, exactly-once, audited replay.

\b
During an incident, run "kubectl sluice" with one of these commands:
  status                        show problems (or run dashboard for a browser)
  topic timeline TOPIC          show when records arrived, and groups' offsets
  topic search TOPIC --from 9h  find records, and print a command to replay them
  replay create JOB ...         copy records to a topic exactly once
  group rewind GROUP --to 9h    make a group read the last nine hours again
  group redrive GROUP           send a group's dead letters back
"""
_IN_CONTAINERS: Final = frozenset({"operator", "replay-worker", "archive-worker", "archive-maintenance"})


class SluiceProgram(typer.Typer):
    """The commands, as the installed scripts call them."""

    def __call__(self, args: Sequence[str] | None = None, **options: Any) -> Any:
        """Run the command of this process. Those of containers care for memory more than for their start."""
        words = sys.argv[1:] if args is None else args
        if _IN_CONTAINERS.isdisjoint(words[:1]):
            prepare_quick_start()
        if args is None and os.path.basename(sys.argv[0]) == "kubectl-sluice":
            options.setdefault("prog_name", "kubectl sluice")
        return typer.Typer.__call__(narrow_commands(self, words), args, **options)


app = SluiceProgram(
    name="sluice",
    callback=lambda: None,  # so that it stays a group when it is narrowed to one command
    cls=KubectlGroup,
    epilog="-n, --context and --kubeconfig can come before or after the command, as with kubectl. Specify an object "
    "as NAME or NAMESPACE/NAME.",
    context_settings={"help_option_names": ["-h", "--help"]},
    help=_HELP,
    no_args_is_help=True,
    add_completion=False,
    pretty_exceptions_show_locals=False,
    rich_markup_mode=None,  # plain text, as kubectl's: it fits 80 columns, and takes half the time
)

commands.register(app)
container_commands.register(app)
