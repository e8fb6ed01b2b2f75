"""Programs of this project that are written in Go, built once for each state of their sources."""

import hashlib
from pathlib import Path

from harness.builds.cache import cached_state, locked
from harness.local_kubernetes.embedded.binaries import SMALL_PROGRAMS, go_build


def go_program(sources: Path) -> Path:
    """The program whose sources are in a folder, and named like it: static, for Linux on this machine's processor.

    It needs Go and what go.mod names, and takes seconds. Raises RuntimeError with Go's words if it can't be built.
    """
    files = [file for file in sorted(sources.iterdir()) if file.suffix in (".go", ".mod", ".sum")]
    stamp = hashlib.sha256(b"\0".join(file.name.encode() + b"\0" + file.read_bytes() for file in files)).hexdigest()

    def build(folder: Path) -> None:
        with locked(SMALL_PROGRAMS):
            go_build(sources, folder, "-ldflags=-s -w", ".", settings={"GOOS": "linux"})

    return cached_state(sources.name, stamp, build) / sources.name
