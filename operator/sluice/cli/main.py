"""The commands: ``sluice operator``, the workers, and what people use as ``kubectl sluice …``.

Each command imports what it needs when it runs. Otherwise ``--help`` would load every library, and each worker would
keep the operator's libraries in its memory.
"""

import atexit
import gc
import os
import sys
from collections.abc import Sequence
from typing import Any, Final

import typer

from sluice.cli import commands, container_commands
from sluice.cli.command_selection import select_command
from sluice.cli.usage_errors_and_suggestions import KubectlGroup

_FIRST_GC_THRESHOLD: Final = 250_000
"""More objects than a command creates while it imports its modules."""
_GC_THRESHOLD: Final = 50_000
_HELP = """Sluice: a Kubernetes operator for Apache Kafka with bounded, exactly-once, audited replay.

\b
During an incident, run "kubectl sluice" with one of these commands:
  status                        show problems (or run dashboard for a browser)
  topic timeline TOPIC          show when records arrived, and groups' offsets
  topic search TOPIC --from 9h  find records, and print a command to replay them
  topic get TOPIC/2:68          show the record at a partition and offset
  replay create JOB ...         copy records to a topic exactly once
  group rewind GROUP --to 9h    make a group read the last nine hours again
  group redrive GROUP           send a group's dead letters back

To create, change or delete topics, users, ACLs and groups, use kubectl with a manifest. The help of the commands topic,
user, group and node lists these jobs, and docs/README.md is the index of the manual.
"""


class SluiceProgram(typer.Typer):
    """The commands, as the installed scripts call them."""

    def __call__(self, args: Sequence[str] | None = None, **options: Any) -> Any:
        """Run the command. As a plugin of kubectl, the program calls itself ``kubectl sluice`` in its help."""
        if args is None and os.path.basename(sys.argv[0]) == "kubectl-sluice":
            options.setdefault("prog_name", "kubectl sluice")
            _collect_garbage_rarely()
        selected = select_command(self, sys.argv[1:] if args is None else args)
        return typer.Typer.__call__(selected, args, **options)


def _collect_garbage_rarely() -> None:
    """Save the seventh of a short command's time that the collector would spend on the libraries' objects.

    These objects live until the process exits. The operator and the workers keep the default, which needs less memory.
    """
    gc.set_threshold(_FIRST_GC_THRESHOLD)
    gc.callbacks.append(lambda *_: gc.set_threshold(_GC_THRESHOLD))
    atexit.register(gc.freeze)  # otherwise Python searches all objects for garbage when it exits


app = SluiceProgram(
    name="sluice",
    cls=KubectlGroup,
    callback=lambda: None,  # without one, typer would replace the group with its only selected command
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
