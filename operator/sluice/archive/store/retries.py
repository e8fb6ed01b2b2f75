"""Repeats a request to a bucket after one kind of error."""

from collections.abc import Awaitable, Callable, Sequence


async def retry_request[Result](
    request: Callable[[], Awaitable[Result]], error: type[Exception], pauses: Sequence[float], *, spread: float = 0
) -> Result:
    """Repeat a request after each of the ``pauses`` while it raises ``error``. The last attempt's error is raised.

    With ``spread``, each pause is longer or shorter at random, by up to this share.
    """
    # Workers make a request for every few chunks. tenacity would add 0.1 ms to each, and would keep the buffers of a
    # cancelled request until the next garbage collection. So it takes over only after a failure.
    try:
        return await request()
    except error as failure:
        unreported = [failure]

    import tenacity  # late: most processes never repeat a request

    async def attempt() -> Result:
        if unreported:
            raise unreported.pop()
        return await request()

    waits = [
        tenacity.wait_random(pause * (1 - spread), pause * (1 + spread)) if spread else tenacity.wait_fixed(pause)
        for pause in pauses
    ]
    retrying = tenacity.AsyncRetrying(
        retry=tenacity.retry_if_exception_type(error),
        stop=tenacity.stop_after_attempt(len(pauses) + 1),
        wait=tenacity.wait_chain(*waits, tenacity.wait_none()),  # it also computes a pause after the last attempt
        reraise=True,
    )
    result: Result = await retrying(attempt)
    return result
