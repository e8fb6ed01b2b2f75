"""A cache for pure functions whose arguments go out of use, such as previous versions of schemas and certificates.

``lru_cache`` keeps a result until its room is needed, so a long-running operator would grow for months.
"""

import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Hashable
from functools import wraps
from typing import Final

UNUSED_SECONDS: Final = 600.0
"""Objects are reconciled more often than this, so the results that they need stay."""


def cache_recent[**Arguments, Result](
    most: int,
) -> Callable[[Callable[Arguments, Result]], Callable[Arguments, Result]]:
    """Like ``lru_cache(most)``, but each call also drops the results that weren't used for `UNUSED_SECONDS`."""

    def decorate(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
        entries: OrderedDict[Hashable, tuple[float, Result]] = OrderedDict()
        lock = threading.Lock()

        @wraps(function)
        def call(*args: Arguments.args, **kwargs: Arguments.kwargs) -> Result:
            key = args, tuple(kwargs.items())
            known = entries.get(key)
            result = function(*args, **kwargs) if known is None else known[1]
            with lock:
                now = time.monotonic()
                entries[key] = now, result
                entries.move_to_end(key)
                while len(entries) > most or now - next(iter(entries.values()))[0] > UNUSED_SECONDS:
                    entries.popitem(last=False)
            return result

        return call

    return decorate
