"""Run a library's compiler in a child process with limits: on some schemas it crashes, or can't be interrupted."""

import subprocess
import sys
from os.path import isabs
from pathlib import Path
from typing import Final

_MOST_CPU_SECONDS: Final = 5
_MOST_MEMORY: Final = 256 << 20
_TIMEOUT_SECONDS: Final = 60
LIMITS: Final = f"{_MOST_CPU_SECONDS} seconds and {_MOST_MEMORY >> 20} MiB"
_PREAMBLE: Final = f"""
import sys
sys.path += {[str(Path(__file__).parents[2]), *filter(isabs, sys.path)]!r}
def set_limits():
    if sys.platform == "linux":
        import resource
        for limit, most in ("CPU", {_MOST_CPU_SECONDS}), ("DATA", {_MOST_MEMORY}), ("CORE", 0):
            resource.setrlimit(getattr(resource, "RLIMIT_" + limit), (most, most))
"""


def run_child(program: str, *arguments: str, folder: str | None = None, data: bytes = b"") -> tuple[int, str]:
    """The exit code, negative beyond a limit, and the errors of Python code that calls ``set_limits()`` after imports.

    A failure of the machine raises an OSError.
    """
    command = [sys.executable, "-I", "-S", "-c", _PREAMBLE + program, *arguments]
    try:
        run = subprocess.run(
            command, cwd=folder, input=data, capture_output=True, timeout=_TIMEOUT_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"compiling a schema didn't finish within {_TIMEOUT_SECONDS} seconds") from None
    errors = run.stderr.decode(errors="replace")
    if run.returncode > 0 and errors.startswith("Traceback"):
        raise OSError(f"the schema compiler can't run: {errors.splitlines()[-1]}")
    return run.returncode, errors
