"""Writes a standby's entries in the handover agreement, when the standby joins, takes over or leaves."""

import asyncio
import logging
import secrets
from dataclasses import replace
from datetime import timedelta
from typing import Final

from sluice.api.objects import Key
from sluice.archive.errors import ArchiveError, NameTakenError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.standby.promotion import is_own_request
from sluice.plan.standby.takeover import note_takeover_attempt

logger = logging.getLogger(__name__)

_CORRECT_EVERY: Final = timedelta(days=1)
"""A clone has the same Kafka id, and may have another name. The two must not keep correcting each other."""
_LEAVING_SECONDS: Final = 10.0


def draw_random_id() -> str:
    """Ten hexadecimal digits that no copy of a bucket or of a manifest can reproduce."""
    return secrets.token_hex(5)


async def join_agreement(step: StandbyPass) -> None:
    """List the standby, so that the primary, a restore and an Erasure know about it."""
    handover = step.handover
    record = step.record
    cluster = step.current.cluster
    is_listed = record.kafka_id in handover.standbys and record.kafka_id in handover.standby_ids
    if not is_listed or step.is_due("listing", _CORRECT_EVERY, record.id):
        await step.agree(handover.with_standby(record.kafka_id, f"{cluster.namespace}/{cluster.name}", record.id))
        step.note_done("listing", record.id)


async def sign_takeover(step: StandbyPass, request: PromotionRequest) -> PromotionRequest:
    """Note in the record that the standby is about to take over, and return the request for that entry."""
    now_ms = step.current.context.archives.read_clock_ms()
    attempt = note_takeover_attempt(step.record, step.handover, now_ms, step.current.cluster.uid)
    await step.save(replace(step.record, takeover=attempt))
    return replace(request, time_ms=attempt.time_ms, token=attempt.token)


async def leave_agreement(step: StandbyPass) -> None:
    """Remove the standby from the list, so that a restore and an Erasure no longer reckon with it."""
    await step.agree(step.handover.without_standby(step.record.kafka_id))


async def leave_after_deletion(context: Context, key: Key, known: KnownStandby) -> None:
    """Remove a deleted standby from the agreement in the bucket, and cancel a switchover that it has requested.

    The standby's Archive and Secrets may have been deleted too, so this uses the access to the bucket that ``known``
    remembers. Without that access it does nothing, and if the bucket fails it only logs a warning.
    """
    if known.last_opened is None:
        return
    _, repository = known.last_opened
    chains = repository.handovers
    record = known.record
    try:
        async with asyncio.timeout(_LEAVING_SECONDS):
            while True:
                before = await chains.read(record.timeline)
                after = before.without_standby(record.kafka_id)
                if record.promotion is not None and not before.promoted and is_own_request(before, record):
                    after = after.cancel(f"the standby's {key} was deleted")
                # After a successful write, the next round finds nothing to change and ends the loop.
                if after == before:
                    return
                context.fence()
                try:
                    await chains.write(record.timeline, after)
                except NameTakenError:  # another operator wrote first, so read the agreement again
                    continue
    except (ArchiveError, TimeoutError) as error:  # nothing may keep a user from deleting a standby
        logger.warning("%s was deleted, but remains in its archive's list of standbys: %r", key, error)
