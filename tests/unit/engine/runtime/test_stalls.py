"""The operator finishes its work on 10,000 objects. ``bench/times`` times the same workloads."""

from contextlib import nullcontext

import pytest

from harness.simulated_engine.large_workloads import WORKLOADS, Workload


@pytest.mark.parametrize("workload", WORKLOADS)
async def test_a_large_workload_is_finished(workload: Workload) -> None:
    await workload(nullcontext())
