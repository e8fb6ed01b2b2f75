"""The longest step of the operator's event loop with 10,000 objects, using test doubles of Kubernetes and Kafka.

Leader election, admission and other clusters have to wait for that step. The test cases are those of the unit tests.
"""

import asyncio
import gc
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager

from bench.step_timer import OperatorStepTimer
from harness.simulated_engine.large_workloads import WORKLOADS, Workload
from harness.simulated_engine.patches import UNTIL_TEST_ENDS
from sluice.engine.runtime.python_gc import freeze_heap


@asynccontextmanager
async def _time_steps(timer: OperatorStepTimer) -> AsyncIterator[None]:
    """Time the steps inside, with the garbage collections that they cause."""
    with ExitStack() as stack:
        freeze_heap()  # the doubles' memory isn't the operator's
        stack.callback(gc.unfreeze)
        stack.enter_context(timer.measuring())
        await asyncio.sleep(0)  # the block begins a step of its own
        yield
        await asyncio.sleep(0)


def stories() -> dict[str, Workload]:
    """The test cases by name."""
    return {workload.__name__: workload for workload in WORKLOADS}


async def longest_step_ms(story: Workload) -> float:
    """Run a test case once, and return its longest step."""
    timer = OperatorStepTimer()
    with UNTIL_TEST_ENDS:
        await story(_time_steps(timer))
    return round(timer.longest_seconds * 1000, 1)
