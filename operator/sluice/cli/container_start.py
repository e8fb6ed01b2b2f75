"""The start of ``sluice`` in a container. An archive's writer does without Typer, which takes long to load."""

from __future__ import annotations

import gc
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

_REQUIRED: Final = frozenset({"--plan", "--credentials", "--topics"})
_OPTIONAL: Final = frozenset({"--bucket", "--plan-sha256"})


def read_writer_options(arguments: Sequence[str]) -> dict[str, str] | None:
    """The options of ``archive-worker``, if they are as its Job has them. Typer reads, and refuses, all others."""
    if not arguments or arguments[0] != "archive-worker" or len(arguments) % 2 == 0:
        return None
    options = dict(zip(arguments[1::2], arguments[2::2], strict=True))
    return options if _REQUIRED <= options.keys() <= _REQUIRED | _OPTIONAL else None


def run_command() -> None:
    """Run the command of this process, and exit."""
    if (options := read_writer_options(sys.argv[1:])) is None:
        from sluice.cli.main import app

        app(prog_name="sluice")
        return
    gc.disable()  # imports leave almost no garbage
    from sluice.worker.archiver.process import main

    gc.freeze()
    gc.enable()
    plan, credentials, topics = (Path(options[name]) for name in ("--plan", "--credentials", "--topics"))
    bucket = Path(options["--bucket"]) if "--bucket" in options else None
    sys.exit(main(plan, credentials, topics, bucket, options.get("--plan-sha256")))
