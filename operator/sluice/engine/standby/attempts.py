"""Runs a step with a time limit and returns its failure as a value, so that it can't keep a standby from opening."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Final

from sluice.archive.errors import BucketUnreachableError, NameTakenError
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.errors import ChangedError, NotLeaderError, UserError, WaitingError
from sluice.engine.runtime.loop import explain_error, log_failure
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.times import describe_duration

logger = logging.getLogger(__name__)


SHORT_PATIENCE: Final = timedelta(seconds=15)
"""The limit for a few requests, such as those that open the archive. A lost region often doesn't respond at all."""
_PATIENCE: Final = timedelta(minutes=1)
_TRIES: Final = 3
_PAUSE_SECONDS: Final = 1.0


@dataclass(frozen=True)
class FailedAttempt:
    """The result of a step that has failed, with the cause as a message."""

    why: str


async def attempt[T](
    current: RestorePass, work: Callable[[], Awaitable[T]], patience: timedelta = _PATIENCE
) -> T | FailedAttempt:
    """Run a step within a time limit, and return its result or the cause of its failure, which the caller reports."""
    try:
        async with asyncio.timeout(patience.total_seconds()):
            return await work()
    except ChangedError, NotLeaderError:
        raise
    except TimeoutError:
        return FailedAttempt(f"a request got no response within {describe_duration(patience)}")
    except (UserError, WaitingError, KafkaRefusedError) as error:
        return FailedAttempt(error.message.rstrip("."))
    except Exception as error:  # noqa: BLE001 - even a defect in such a step must not keep the cluster closed
        log_failure(logger, f"{current.cluster.key}: standby", error)
        return FailedAttempt(explain_error(error)[1].rstrip("."))


async def attempt_repeatedly[T](current: RestorePass, work: Callable[[], Awaitable[T]]) -> T | FailedAttempt:
    """As `attempt`, for a step that gets no second chance, so that it is repeated after a passing error."""

    async def repeat() -> T:
        for _ in range(_TRIES - 1):
            try:
                return await work()
            except BucketUnreachableError, KafkaUnreachableError, NameTakenError:
                await asyncio.sleep(_PAUSE_SECONDS)
        return await work()

    return await attempt(current, repeat)


async def reach_bucket(current: RestorePass, known: KnownStandby) -> StandbyPass | FailedAttempt:
    """Read the agreement in any way that still works. The archive's commits may be unreadable in the result.

    If the usual way has failed, the cause is in the result's ``problems``.
    """
    opened = await attempt(current, partial(StandbyPass.open, current, known), SHORT_PATIENCE)
    if isinstance(opened, StandbyPass):
        return opened
    for way in (StandbyPass.open_as_before, StandbyPass.open_without_catalog):
        step = await attempt(current, partial(way, current, known), SHORT_PATIENCE)
        if isinstance(step, StandbyPass):
            step.problems.append(opened.why)
            return step
    return opened
