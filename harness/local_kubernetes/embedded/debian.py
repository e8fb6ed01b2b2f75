"""Programs that Debian and Ubuntu have ready-made: unpacked from their packages, and nothing is installed."""

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path


def offered(name: str, oldest: tuple[int, ...]) -> str | None:
    """Version of the package that apt would install here; None without apt, or if there is none that is new enough."""
    try:
        said = _run(["apt-cache", "policy", name])
    except OSError, RuntimeError:
        return None
    found = re.search(r"^  Candidate: ((?:\d+:)?(\d+(?:\.\d+)*)\S*)$", said, re.MULTILINE)
    if found is None or tuple(map(int, found[2].split("."))) < oldest:
        return None
    return found[1]


def fetch(name: str, version: str, into: Path) -> Path:
    """Unpack a package into a new folder in ``into``, and return it; programs are in its ``usr/bin``.

    apt holds it to its distribution's signature. Raises RuntimeError if it can't be had.
    """
    _run(["apt-get", "download", "-q", f"{name}={version}"], into)
    (package,) = into.glob("*.deb")
    _run(["dpkg-deb", "--extract", str(package), str(into / "unpacked")])
    package.unlink()
    return into / "unpacked"


def _run(command: Sequence[str], folder: Path | None = None) -> str:
    done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"`{' '.join(command)}` failed:\n{done.stderr[-2000:]}")
    return done.stdout
