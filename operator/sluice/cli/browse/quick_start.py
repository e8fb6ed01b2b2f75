"""Settings of Python for a command that loads much and is over in a second or two."""

from __future__ import annotations

import atexit
import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def start_quickly() -> Iterator[None]:
    """Collect garbage rarely in the block, and not at exit: imports leave none, and looking takes a quarter of them."""
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # numpy would start threads that nothing uses
    before = gc.get_threshold()
    gc.set_threshold(200_000)
    atexit.register(gc.freeze)
    try:
        yield
    finally:
        gc.set_threshold(*before)
