"""The ordinary operator, extended to measure for how long its event loop is blocked.

Its certificate is also valid for ``localhost``, because the API server reaches it without a Service here.
"""

import asyncio
import signal
import sys
import time
from collections.abc import Coroutine
from typing import Any, Final

from prometheus_client import Gauge

from sluice.handlers import webhook_certificate
from sluice.handlers.process import run_until_signal
from sluice.handlers.startup import Operator

STALL: Final = "bench_longest_stall_seconds"
PAUSE: Final = signal.SIGUSR1
"""This signal stops the heartbeats, which need more CPU time than an idle operator."""
RESUME: Final = signal.SIGUSR2
_BEAT: Final = 0.01
_make = webhook_certificate.make_webhook_certificate


class MeasuredOperator(Operator):
    """The operator with an additional task that measures its event loop."""

    def _parts(self) -> dict[str, Coroutine[Any, Any, None]]:
        return {**super()._parts(), "stalls": self._stalls()}

    async def _stalls(self) -> None:
        """Report the most CPU time between two heartbeats. Unlike elapsed time, it doesn't include other programs.

        All threads count, because a thread that keeps Python's global lock blocks the event loop as well.
        """
        longest, told = (
            0.0,
            Gauge(STALL, "Longest time for which the event loop was blocked.", registry=self.metrics.registry),
        )
        beating = asyncio.Event()
        beating.set()
        loop = asyncio.get_running_loop()
        loop.add_signal_handler(PAUSE, beating.clear)
        loop.add_signal_handler(RESUME, beating.set)
        before = time.process_time()
        while True:
            if not beating.is_set():
                await beating.wait()
                before = time.process_time()
            await asyncio.sleep(_BEAT)
            now = time.process_time()
            if (took := now - before) > longest:
                longest = took
                told.set(longest)
            before = now


def _make_for_localhost(names: list[str], *args: Any, **kwargs: Any) -> dict[str, str]:
    return _make([*names, "localhost"], *args, **kwargs)


def serve_webhooks_at_localhost() -> None:
    """Make the webhooks' certificate valid for ``localhost`` as well."""
    webhook_certificate.make_webhook_certificate = _make_for_localhost


if __name__ == "__main__":
    serve_webhooks_at_localhost()
    sys.exit(run_until_signal(MeasuredOperator))
