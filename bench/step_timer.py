"""A timer for the steps of the operator's event loop, while it works on the doubles of both servers."""

import asyncio
import time
import types
from collections.abc import Callable, Coroutine, Generator, Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from harness.simulation.kafka import Kafka, network
from harness.simulation.kubernetes import ApiServer


class OperatorStepTimer:
    """Measures the CPU time of each step of the event loop, without the time in which the doubles answer."""

    def __init__(self) -> None:
        self.longest_seconds = 0.0
        self._in_doubles = 0.0

    @contextmanager
    def measuring(self) -> Iterator[None]:
        """Time the steps that begin inside."""
        run = asyncio.Handle._run
        request: Any = ApiServer.request

        def run_timed(handle: asyncio.Handle) -> None:
            begun, self._in_doubles = time.thread_time(), 0.0
            run(handle)
            self.longest_seconds = max(self.longest_seconds, time.thread_time() - begun - self._in_doubles)

        with (
            patch.object(asyncio.Handle, "_run", run_timed),
            patch.object(ApiServer, "request", lambda *args, **named: self._exclude_steps(request(*args, **named))),
            patch.object(Kafka, "answer", self._exclude(Kafka.answer)),
            patch.object(network, "encode_response", self._exclude(vars(network)["encode_response"])),
        ):
            yield

    def _exclude(self, call: Callable[..., Any]) -> Callable[..., Any]:
        def call_untimed(*args: Any) -> Any:
            begun = time.thread_time()
            try:
                return call(*args)
            finally:
                self._in_doubles += time.thread_time() - begun

        return call_untimed

    @types.coroutine
    def _exclude_steps(self, coroutine: Coroutine[Any, Any, Any]) -> Generator[Any, None, Any]:
        send = self._exclude(coroutine.send)
        try:
            while True:
                yield send(None)
        except StopIteration as end:
            return end.value
