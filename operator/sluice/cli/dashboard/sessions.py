"""Sessions and schemas that the page's requests share, so that a refresh needs no new connections."""

import asyncio
from collections.abc import AsyncIterator, Callable, Hashable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Final

_SHARED_SECONDS: Final = 30.0
"""Seconds after which new requests read the User's Secret again: it may be renewed, or closed to the person."""


@dataclass
class _Loan:
    """One open resource. ``borrowers`` has a future for each request that uses it."""

    value: asyncio.Future[Any] = field(default_factory=asyncio.Future)
    borrowers: set[asyncio.Future[None]] = field(default_factory=set)


class SharedSessions:
    """Opens a resource once for all requests with its key, and closes it when it is old and the last has ended."""

    def __init__(self, seconds: float = _SHARED_SECONDS) -> None:
        self._seconds = seconds
        self._loans: dict[Hashable, _Loan] = {}
        self._keepers: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def borrow[T](self, key: Hashable, opener: Callable[[], AbstractAsyncContextManager[T]]) -> AsyncIterator[T]:
        """The resource of this key. If it can't be opened, the next request tries again."""
        if (loan := self._loans.get(key)) is None:
            loan = self._loans[key] = _Loan()
            self._keepers.add(keeper := asyncio.create_task(self._keep(key, loan, opener)))
            keeper.add_done_callback(self._keepers.discard)
        returned = asyncio.Future[None]()
        loan.borrowers.add(returned)
        try:
            yield await asyncio.shield(loan.value)
        finally:
            loan.borrowers.discard(returned)
            returned.set_result(None)

    async def _keep(self, key: Hashable, loan: _Loan, opener: Callable[[], AbstractAsyncContextManager[Any]]) -> None:
        """Open the resource for ``loan``, share it under ``key`` for a while, and close it after its last borrower.

        If it can't be opened, the waiting borrowers get the error, and the next request starts a new loan.
        """
        try:
            async with opener() as value:
                loan.value.set_result(value)
                await asyncio.sleep(self._seconds)
                del self._loans[key]
                if loan.borrowers:
                    await asyncio.wait(loan.borrowers)
        except Exception as error:
            if loan.value.done():
                raise
            del self._loans[key]
            if loan.borrowers:
                loan.value.set_exception(error)

    async def close(self) -> None:
        """Close all resources."""
        for keeper in self._keepers:
            keeper.cancel()
        await asyncio.gather(*self._keepers, return_exceptions=True)
