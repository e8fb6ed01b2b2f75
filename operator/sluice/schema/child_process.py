"""Child processes with limits, for work that can crash, use all memory, or not be interrupted.

A child counts against the memory limit of its parent's container, and Kubernetes may kill the whole container at that
limit. So only one child runs at a time, and the chart's default limit has room for it.
"""

import subprocess
import sys
import threading
from contextlib import suppress
from os.path import isabs
from pathlib import Path
from typing import Final

_MOST_CPU_SECONDS: Final = 5
MOST_MEMORY: Final = 256 << 20
_TIMEOUT_SECONDS: Final = 60
LIMITS: Final = f"{_MOST_CPU_SECONDS} seconds and {MOST_MEMORY >> 20} MiB"
CHILD_SLOT: Final = threading.Lock()
"""Held while a child runs."""
_PREAMBLE: Final = f"""
import sys
sys.path += {[str(Path(__file__).parents[2]), *filter(isabs, sys.path)]!r}
from sluice.schema.child_process import limit_own_process
def set_limits():
    limit_own_process(DATA={MOST_MEMORY}, CPU={_MOST_CPU_SECONDS})
"""


def limit_own_process(**limits: int) -> None:
    """Set resource limits of this child, by their names after ``RLIMIT_``. Only Linux enforces the one for memory."""
    if sys.platform == "linux":
        import resource

        for name, most in (limits | {"CORE": 0}).items():
            kind = getattr(resource, f"RLIMIT_{name}")
            _, inherited = resource.getrlimit(kind)
            limit = most if inherited == resource.RLIM_INFINITY else min(most, inherited)
            resource.setrlimit(kind, (limit, limit))
        with suppress(OSError):  # if the kernel kills only one process of the container, it should be this one
            Path("/proc/self/oom_score_adj").write_text("1000")


def run_child(program: str, *arguments: str, folder: str | None = None, data: bytes = b"") -> tuple[int, str]:
    """The exit code, negative beyond a limit, and the errors of Python code that calls ``set_limits()`` after imports.

    A failure of the machine raises an OSError.
    """
    command = [sys.executable, "-I", "-S", "-c", _PREAMBLE + program, *arguments]
    if not CHILD_SLOT.acquire(timeout=2 * _TIMEOUT_SECONDS):
        raise TimeoutError("a schema wasn't compiled, because other schemas or dry runs are taking too long")
    try:
        run = subprocess.run(
            command, cwd=folder, input=data, capture_output=True, timeout=_TIMEOUT_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"compiling a schema didn't finish within {_TIMEOUT_SECONDS} seconds") from None
    finally:
        CHILD_SLOT.release()
    errors = run.stderr.decode(errors="replace")
    if run.returncode > 0 and errors.startswith("Traceback"):
        raise OSError(f"the schema compiler can't run: {errors.splitlines()[-1]}")
    return run.returncode, errors
