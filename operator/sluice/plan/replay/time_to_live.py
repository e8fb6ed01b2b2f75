"""The decision whether ``ttlSecondsAfterFinished`` deletes a ReplayJob that has ended.

A GitOps tool applies a deleted object again. That is harmless if the ledger has the replay's end. Otherwise the replay
would be tried again and again, and would run as soon as its obstacle is gone.
"""

from typing import Final

from sluice.api.replay import ReplayPhase
from sluice.api.replay_spec import Mode, ReplayJobSpec

KEPT_DESPITE_TTL: Final = (
    "Sluice keeps this ReplayJob despite ttlSecondsAfterFinished, because a GitOps tool would apply it again, and the "
    "replay could then run at any later time"
)


def outlives_ttl(spec: ReplayJobSpec, phase: ReplayPhase | None) -> bool:
    """Whether a ReplayJob with a TTL remains in this phase until a person deletes it."""
    if spec.ttl_seconds_after_finished is None or spec.dry_run:
        return False
    if phase is ReplayPhase.CANCELLED:
        # A Redrive gets its key in the ledger only when its dead-letter topic is known.
        return spec.mode is not Mode.REWIND and not spec.sources
    if phase is ReplayPhase.FAILED:
        # A Copy or a Redrive only continues what it has begun, but a late Rewind overwrites the offsets of that day.
        return spec.mode is Mode.REWIND
    return phase is ReplayPhase.REFUSED
