"""The broker image's first process: for the image and for tests."""

from pathlib import Path

from harness.builds.cache import ROOT
from harness.go_programs.go_program import go_program


def supervisor() -> Path:
    """The program, built from ``broker_image/supervisor``. Raises RuntimeError if it can't be."""
    return go_program(ROOT / "broker_image" / "supervisor")
