"""The lifecycle that all worker processes share: retries, stopping on a signal, and the termination message."""

import asyncio
import contextlib
import json
import logging
import random
import signal
import time
from pathlib import Path
from typing import Final, Protocol

from sluice.kafka.record_errors import DeniedError, DoubtError
from sluice.worker.errors import ArchiveOutageError, ExitCode, GaveUpError, UnreachableError

log = logging.getLogger(__name__)

TERMINATION_LOG: Final = Path("/dev/termination-log")
STOP_SECONDS: Final = 20.0
"""Time for the last commit after SIGTERM. Kubernetes would kill the worker after 30 s, which can use up a try."""
_DENIED_SECONDS: Final = 20.0
"""Period in which a missing permission or topic may only mean that it hasn't propagated to a broker yet."""
_FIRST_PAUSE: Final = 0.05
_LONGEST_PAUSE: Final = 5.0


class Retries:
    """Retries after a lost connection or a missing permission, with growing pauses while nothing is copied."""

    def __init__(self, stall_seconds: float) -> None:
        """``stall_seconds``: how long a worker may make no progress."""
        self._stall_seconds = stall_seconds
        self._progressed = self._progressed_before = time.monotonic()
        self._denied_since: float | None = None
        self._pause = _FIRST_PAUSE

    def progress(self) -> None:
        """Note that something was copied, which resets the backoff and the stall timer."""
        self._progressed = time.monotonic()
        self._denied_since = None

    def check(self, error: DoubtError | DeniedError) -> None:
        """Return if the worker is to try again after this error.

        Raises:
            DeniedError: the permission has been missing for too long.
            GaveUpError: there was no progress for too long.
        """
        now = time.monotonic()
        if not isinstance(error, DeniedError):
            self._denied_since = None
        elif self._denied_since is None:
            self._denied_since = now
        elif now - self._denied_since > _DENIED_SECONDS:
            raise error
        idle = now - self._progressed
        if idle > self._stall_seconds:
            kind = GaveUpError if isinstance(error, ArchiveOutageError) else UnreachableError
            raise kind(f"no progress for {idle:.0f} s: {error}") from error

    async def wait(self) -> None:
        """Wait before the next attempt."""
        if self._progressed > self._progressed_before:
            self._progressed_before = self._progressed
            self._pause = _FIRST_PAUSE
        await asyncio.sleep(self._pause * random.uniform(0.8, 1.2))  # noqa: S311 (only spreads retries)
        self._pause = min(self._pause * 2, _LONGEST_PAUSE)


class StoppableWorker[Result_co](Protocol):
    """The work of a worker's process."""

    def stop(self) -> None:
        """Commit and return soon."""

    async def run(self) -> Result_co | None:
        """Work to the end; returns None if stopped before."""


async def run_until_signal[Result_co](worker: StoppableWorker[Result_co], late: str) -> Result_co | None:
    """Run a worker, which SIGTERM stops. ``late`` is logged if its last commit takes too long."""
    loop = asyncio.get_running_loop()
    patience = asyncio.timeout(None)
    running = True

    def stop() -> None:
        worker.stop()
        if running and patience.when() is None:
            patience.reschedule(loop.time() + STOP_SECONDS)

    try:
        async with patience:
            for number in (signal.SIGTERM, signal.SIGINT):
                loop.add_signal_handler(number, stop)
            return await worker.run()
    except TimeoutError:
        if not patience.expired():
            raise
        log.warning("stopping without a final commit: %s", late)
        return None
    finally:
        running = False


def report_exit(code: ExitCode, summary: dict[str, object]) -> int:
    """Write the termination message, and return the exit code."""
    line = json.dumps(summary | {"code": code.name})
    print(line, flush=True)
    if TERMINATION_LOG.exists():
        with contextlib.suppress(OSError):
            TERMINATION_LOG.write_text(line)
    return int(code)
