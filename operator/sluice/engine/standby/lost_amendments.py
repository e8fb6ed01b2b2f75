"""Looks for signs that the archive's last amendments are missing, as a restore does.

A standby learns of an Erasure only from its amendment. Without that object, it would keep the key, or copy it again.
"""

from datetime import timedelta
from typing import Final

from sluice.archive.errors import DamagedArchiveError
from sluice.engine.standby.step import StandbyPass

_EVERY: Final = timedelta(minutes=15)
"""The search reads keyrings and summaries. A new request for a promotion repeats it immediately."""


async def find_lost_amendment(step: StandbyPass) -> DamagedArchiveError | None:
    """Return the error that reports a missing amendment, which is an archive's record of a change such as an Erasure.

    The result is None if nothing suggests a loss, or if the spec confirms the loss. The search runs only periodically
    and when its inputs change. In between, the previous result is returned.
    """
    repository = step.repository
    record = step.record
    known = step.known
    chain = repository.catalog.amendment_chain
    # The search notes a confirmed loss in the open archive, which is replaced every few minutes.
    inputs = record.requested, chain.amendments.count, repository if chain.may_skip else None
    if step.is_due("amendments", _EVERY, inputs):
        await repository.catalog.refresh_amendments()
        has_seen_more = any(topic.erasures > len(chain.amendments.erased) for topic in record.topics.values())
        sign = "this standby has carried out an Erasure that the archive no longer lists" if has_seen_more else None
        try:
            await repository.missing.require_last_amendment(sign, again=True)
        except DamagedArchiveError as error:
            # An error without entries for `allowMissing` is damage that the user can't confirm.
            if not error.entries:
                raise
            known.lost_amendment = error
        else:
            known.lost_amendment = None
        step.note_done("amendments", inputs)
    return known.lost_amendment
