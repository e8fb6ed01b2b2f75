"""A cache for pure functions whose arguments go out of use, such as previous versions of schemas and certificates.

``lru_cache`` keeps a result until its room is needed, so a long-running operator would grow for months.
"""

import threading
import time
from collections.abc import Callable, Hashable
from typing import Final

from cachetools import TTLCache, cached

LIFETIME_SECONDS: Final = 600.0


def cache_recent[**Arguments, Result](
    most: int,
) -> Callable[[Callable[Arguments, Result]], Callable[Arguments, Result]]:
    """Like ``lru_cache(most)``, but a result is dropped `LIFETIME_SECONDS` after it was computed."""

    def decorate(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
        results: TTLCache[Hashable, Result] = TTLCache(most, LIFETIME_SECONDS, _read_clock)
        return cached(results, lock=threading.Lock())(function)

    return decorate


def _read_clock() -> float:
    """Look the clock up at each call, because a simulation replaces it after the caches were created."""
    return time.monotonic()
