"""The limits of the processes that compile schemas."""

import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from sluice.schema.child_process import run_child

only_linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the limits")


def test_children_of_several_threads_run_one_at_a_time(tmp_path):
    program = "import os, time; os.mkdir('running'); time.sleep(0.05); os.rmdir('running')"

    with ThreadPoolExecutor(3) as threads:
        results = list(threads.map(lambda _: run_child(program, folder=str(tmp_path)), range(3)))

    assert results == [(0, "")] * 3


@only_linux
def test_a_child_gets_no_memory_beyond_its_limit():
    with pytest.raises(OSError, match="MemoryError"):
        run_child("set_limits(); bytes(300 << 20)")


@only_linux
def test_a_child_keeps_a_lower_limit_that_it_has_inherited():
    with pytest.raises(OSError, match="MemoryError"):
        run_child("limit_own_process(DATA=64 << 20); set_limits(); bytes(100 << 20)")
