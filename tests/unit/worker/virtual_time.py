"""Tests in which time passes only while all tasks wait, so that they can assert exact times."""

import asyncio
import functools
import time
from collections import Counter
from unittest.mock import patch

from harness.simulation.clock import SpinningError, VirtualLoop

_LONGEST_SECONDS = 1500
_MOST_READINGS = 5000
"""Code that reads the clock so often while no time passes is in a busy loop, which would use a whole CPU."""


def in_virtual_time(test):
    """Run an asynchronous test on a virtual clock. The tasks that it leaves are cancelled."""

    async def play(arguments):
        loop, readings = asyncio.get_running_loop(), Counter()

        def read_clock():
            readings[loop.time()] += 1
            if readings[loop.time()] == _MOST_READINGS:
                raise SpinningError("the code runs in a loop without waiting")
            return loop.time()

        clocks = {"monotonic": read_clock, "time": loop.wall_time, "time_ns": lambda: int(loop.wall_time() * 1e9)}
        with patch.multiple(time, **clocks):
            async with asyncio.timeout(_LONGEST_SECONDS):
                await test(**arguments)

    @functools.wraps(test)
    def run(**arguments):
        asyncio.run(play(arguments), loop_factory=VirtualLoop)

    return run


def start_stopwatch():
    """A function that returns the seconds since this call."""
    began = time.monotonic()
    return lambda: round(time.monotonic() - began, 4)


async def let_tasks_run():
    """Wait until all other tasks wait for a later time."""
    await asyncio.sleep(1e-5)
