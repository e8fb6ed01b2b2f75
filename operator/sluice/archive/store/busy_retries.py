"""Repeats requests that a storage service rejects because it gets too many, as S3 does with ``SlowDown``.

The libraries repeat every failed request a few times within a second. More attempts there would also delay the report
of a wrong endpoint, so only a busy service gets the longer pauses.
"""

from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, Final

from sluice.archive.errors import BucketBusyError
from sluice.archive.store.retries import retry_request

BUSY_STATUSES: Final = (429, 503)
PAUSES: Final = (1.0, 2.0, 4.0, 8.0)


def retry_while_busy[**Arguments, Result](
    request: Callable[Arguments, Coroutine[Any, Any, Result]],
) -> Callable[Arguments, Coroutine[Any, Any, Result]]:
    """Decorate a request, so that it is repeated after each of the `PAUSES` while it raises `BucketBusyError`."""

    @wraps(request)
    async def repeat(*arguments: Arguments.args, **options: Arguments.kwargs) -> Result:
        return await retry_request(lambda: request(*arguments, **options), BucketBusyError, PAUSES, spread=0.5)

    return repeat
