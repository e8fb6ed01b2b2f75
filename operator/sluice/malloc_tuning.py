"""Keeps the memory of a long-running process close to what it uses.

glibc gives each busy thread a heap of its own, and returns freed memory to the system only from the end of a heap.
The operator's TLS connections and a restore's downloads come and go in bursts, on many threads, so each heap would stay
as large as it has ever been.
"""

import ctypes
import platform
import threading
import time
from typing import Final

# The numbers of the parameters of mallopt.
_M_TRIM_THRESHOLD: Final = -1
_M_MMAP_THRESHOLD: Final = -3
_M_ARENA_MAX: Final = -8
_LARGE_BYTES: Final = 512 * 1024
"""Larger than the buffer of 256 KiB that each read from a TLS connection allocates."""
_HEAPS: Final = 2
"""Threads seldom wait for one another's allocations, since only one runs Python at a time."""
_TRIM_SECONDS: Final = 30.0


def keep_heap_small() -> None:
    """Have threads share their heaps, and return free memory regularly. Call it before other threads start.

    It does nothing with other C libraries than glibc.
    """
    if platform.libc_ver()[0] == "glibc":
        ctypes.CDLL(None).mallopt(_M_ARENA_MAX, _HEAPS)
        threading.Thread(target=_trim_regularly, name="trim heap", daemon=True).start()


def return_large_buffers() -> None:
    """Have glibc return each large buffer to the system as soon as it is freed.

    By default, glibc stops doing that after the first such buffer. The space of a few large responses from Kafka then
    remains in the heap, where Python's small objects can't use it. Workers are better off with the default, because
    they need new buffers all the time.
    """
    if platform.libc_ver()[0] == "glibc":
        library = ctypes.CDLL(None)
        library.mallopt(_M_MMAP_THRESHOLD, _LARGE_BYTES)
        # glibc would no longer adjust this threshold, and would shrink the heap after each smaller buffer.
        library.mallopt(_M_TRIM_THRESHOLD, 2 * _LARGE_BYTES)


def _trim_regularly() -> None:
    library = ctypes.CDLL(None)
    while True:
        time.sleep(_TRIM_SECONDS)
        library.malloc_trim(ctypes.c_size_t(0))
