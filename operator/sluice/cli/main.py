"""The commands: ``sluice operator``, the workers, and what people use as ``kubectl sluice …``.

Each command imports what it needs when it runs, so that every command starts fast and small.
"""

from __future__ import annotations

import typer

from sluice.cli import commands, container_commands
from sluice.cli.kubectl_flags import KubectlGroup

_HELP = """Sluice: a Kubernetes operator for Apache Kafka with bounded, exactly-once, audited replay.

\b
Something went wrong? After "kubectl sluice":
  status                        what is in trouble (dashboard: in a browser)
  topic timeline TOPIC          when records came, and where groups are
  topic search TOPIC --from 9h  find them, and the command that replays them
  replay create JOB ...         copy these records, each once
  group rewind GROUP --to 9h    or have a group read everything since then
  group redrive GROUP           or send its dead letters back
"""

app = typer.Typer(
    name="sluice",
    cls=KubectlGroup,
    epilog="-n, --context and --kubeconfig may stand before the command or after it, as with kubectl. An object is"
    " NAME, or NAMESPACE/NAME.",
    context_settings={"help_option_names": ["-h", "--help"]},
    help=_HELP,
    no_args_is_help=True,
    add_completion=False,
    pretty_exceptions_show_locals=False,
    rich_markup_mode=None,  # plain text, as kubectl's: it fits 80 columns, and takes half the time
)

commands.register(app)
container_commands.register(app)
