"""One connection attempt that all callers share, also when the cluster doesn't answer."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from sluice.kafka.errors import KafkaError, KafkaUnreachableError

SHARED_SECONDS: Final = 3.0
"""Period in which later callers get the same failure."""


class ConnectionAttempt[T]:
    """Runs ``make`` on demand. Concurrent callers share its result or its failure.

    The attempt goes on when a caller is cancelled, since other callers may be waiting.
    """

    def __init__(self, make: Callable[[], Awaitable[T]]) -> None:
        self._make = make
        self._task: asyncio.Task[T] | None = None
        self._failed = float("-inf")

    async def result(self) -> T:
        """Return the result of the running connection attempt, or start a new attempt if none is running.

        For `SHARED_SECONDS` after a failure, callers get the same `KafkaError` without a new attempt.
        """
        now = asyncio.get_running_loop().time()
        if self._task is None or (self._task.done() and now - self._failed >= SHARED_SECONDS):
            self._task = asyncio.create_task(self._run(), name="attempt")
            self._task.add_done_callback(_retrieve_exception)
        task = self._task
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            # If `stop` cancelled the attempt but nobody cancelled the caller, the caller gets an ordinary error.
            caller = asyncio.current_task()
            if task.cancelled() and caller is not None and not caller.cancelling():
                raise KafkaUnreachableError("the connection was closed before it was established") from None
            raise

    async def stop(self) -> None:
        """Cancel the running attempt, and forget the last failure."""
        task, self._task = self._task, None
        if task is not None and not task.done():
            task.cancel()
            await asyncio.wait({task})

    async def _run(self) -> T:
        self._failed = float("-inf")
        try:
            return await self._make()
        except KafkaError:
            self._failed = asyncio.get_running_loop().time()
            raise


def _retrieve_exception[T](task: asyncio.Task[T]) -> None:
    """Retrieve the task's exception, so that asyncio doesn't log it when no caller is left."""
    if not task.cancelled():
        task.exception()
