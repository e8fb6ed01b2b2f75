"""The direction in which a Rewind may move its group.

It follows from the spec alone, and never from where the group is, because the group keeps reading until its consumers
stop.
"""

from sluice.api.replay_rewind import Edge, Rewind
from sluice.api.replay_risks import Risk
from sluice.api.replay_spec import Mode, ReplayJobSpec


def apply_direction(spec: ReplayJobSpec) -> Rewind:
    """The spec's Rewind with the ``onlyBack`` or ``onlyForward`` that it implies. With neither, it moves both ways.

    The result is only for planning. It must never be hashed, because ``onlyBack`` is a part of the ledger key.
    """
    rewind = spec.rewind
    if rewind.only_back or rewind.only_forward:
        return rewind
    if rewind.to.at is Edge.LATEST or (rewind.to.shift or 0) > 0:
        return rewind.model_copy(update={"only_forward": True})
    # A snapshot moves the group forward if somebody has reset it by accident.
    if rewind.to.snapshot or rewind.to.snapshot_at or Risk.RECORDS_SKIPPED in (spec.accept or ()):
        return rewind
    return rewind.model_copy(update={"only_back": True})


def is_skip(spec: ReplayJobSpec) -> bool:
    """Whether this is a Rewind that asks to skip records. If it ran later, it might skip others than were meant."""
    if spec.mode is not Mode.REWIND or spec.dry_run or spec.rewind.only_back:
        return False
    return apply_direction(spec).only_forward or Risk.RECORDS_SKIPPED in (spec.accept or ())
