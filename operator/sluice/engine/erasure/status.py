"""Writes an Erasure's status, which names the record key by its HMAC only."""

import dataclasses
from typing import Any

from sluice.api.erasure import ErasurePhase, ErasureResult
from sluice.api.objects import Erasure
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.erasure.archives import describe_result
from sluice.plan.erasure.results import WITHOUT_VALUES
from sluice.plan.text import format_count


async def save_erasure_status(context: Context, erasure: Erasure, **fields: Any) -> Erasure:
    """Write these fields to the Erasure's status, and return the updated object.

    Raises:
        ChangedError: the object is gone.
    """
    status = erasure.status.model_copy(update=fields)
    await conditions.write_status(context, erasure, status)
    if context.index.get(erasure.key) is None:
        raise ChangedError(str(erasure.key))
    return dataclasses.replace(erasure, status=status)


async def report_erasure_phase(context: Context, erasure: Erasure, phase: ErasurePhase, message: str) -> Erasure:
    """Write the phase and conditions of an Erasure that has no result yet."""
    new_conditions = conditions.reconciling_conditions(erasure, context.clock(), Reason(phase.value), message)
    return await save_erasure_status(context, erasure, phase=phase, conditions=new_conditions)


async def report_erasure_result(
    context: Context, erasure: Erasure, result: ErasureResult, delay: str | None = None
) -> Erasure:
    """Write an audited result as phase and conditions; ``delay`` says why records stay longer than it states."""
    now = context.clock()
    reason = Reason(result.phase.value)
    message = describe_result(result, erasure.status)
    message = message if delay is None else f"{delay}. The certificate states: {message}"
    if places := {copy.where for copy in erasure.status.copies}:  # a place has an entry for each way that leads there
        message += f". The key may also be in {format_count(len(places), 'other place')}: see status.copies"
    if result.phase in WITHOUT_VALUES:
        new_conditions = conditions.ready_conditions(erasure, now, message, reason=reason)
    elif result.gone_by is not None and delay is None:
        new_conditions = conditions.reconciling_conditions(erasure, now, reason, message)
    else:
        new_conditions = conditions.stalled_conditions(erasure, now, reason, message)
    news = erasure.status.phase is not result.phase
    erasure = await save_erasure_status(context, erasure, phase=result.phase, result=result, conditions=new_conditions)
    if news:
        context.events.publish(erasure, "Normal" if result.phase in WITHOUT_VALUES else "Warning", reason, message)
    return erasure
