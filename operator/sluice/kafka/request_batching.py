"""Batching of changes: those of many callers go to Kafka in common requests.

A broker handles one request of a connection at a time, and answers a change once the controllers have written it down.
So changes that are sent one by one take a moment each, however many callers wait.
"""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Sequence

from sluice.kafka.admin.requests import NAMES_PER_REQUEST
from sluice.kafka.errors import KafkaRefusedError


class RequestBatcher[T]:
    """Sends one request at a time, and collects the changes that arrive meanwhile into the next request.

    Args:
        send: sends changes in one request; returns each change's error, or raises if none was made.
        about: the key of a change, such as its user. A second change with that key waits for the next request.
    """

    def __init__(
        self, send: Callable[[Sequence[T]], Awaitable[Sequence[Exception | None]]], about: Callable[[T], Hashable]
    ) -> None:
        self._send = send
        self._about = about
        self._waiting: list[tuple[T, asyncio.Future[None]]] = []
        self._sending: asyncio.Task[None] | None = None

    async def __call__(self, changes: Sequence[T]) -> None:
        """Return when all changes are made.

        Raises:
            KafkaError: the error of the first change that failed.
        """
        if not changes:
            return
        loop = asyncio.get_running_loop()
        futures = [loop.create_future() for _ in changes]
        self._waiting += zip(changes, futures, strict=True)
        if self._sending is None or self._sending.done():
            self._sending = asyncio.create_task(self._run())
        for answer in await asyncio.gather(*futures, return_exceptions=True):
            if isinstance(answer, BaseException):
                raise answer

    async def _run(self) -> None:
        """Send requests until no change is waiting, and complete each change's future with its error or with None."""
        while self._waiting:
            batch = self._next()
            answers = await self._answers([change for change, _ in batch])
            for (_, future), answer in zip(batch, answers, strict=True):
                if future.done():  # its caller has gone
                    continue
                if answer is None:
                    future.set_result(None)
                else:
                    future.set_exception(answer)

    async def _answers(self, changes: Sequence[T]) -> Sequence[Exception | None]:
        """Send the changes in one request, and return each change's error, or None if it succeeded."""
        try:
            return await self._send(changes)
        except KafkaRefusedError as error:
            if len(changes) == 1:
                return [error]
            # A single change may have caused the refusal, so send each change alone.
            return [answer for change in changes for answer in await self._answers([change])]
        except Exception as error:  # noqa: BLE001 - it is the answer to all callers
            return [error] * len(changes)

    def _next(self) -> list[tuple[T, asyncio.Future[None]]]:
        """Take the next request's changes from the queue: the first change of each key."""
        batch: list[tuple[T, asyncio.Future[None]]] = []
        later: list[tuple[T, asyncio.Future[None]]] = []
        seen: set[Hashable] = set()
        for entry in self._waiting:
            about = self._about(entry[0])
            if about in seen or len(batch) == NAMES_PER_REQUEST:
                later.append(entry)
            else:
                batch.append(entry)
            seen.add(about)
        self._waiting = later
        return batch
