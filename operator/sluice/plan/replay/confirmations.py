"""Hashes the confirmations that approvers approve with a plan, such as leaving out records or showing their content.

Two specs may copy the same records, and so have the same ledger key, but differ in these confirmations. A ReplayJob
that continues a begun replay needs new approvals for confirmations that the first object didn't have.
"""

from typing import Final

from sluice.api.choices import OnExpired
from sluice.api.replay_redrive import OnUnroutable
from sluice.api.replay_spec import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_validation import Samples
from sluice.manifests.names import content_hash

_STEERING: Final = {
    "pace",
    "parallelism",
    "backoff_limit",
    "template",
    "active_deadline_seconds",
    "ttl_seconds_after_finished",
    "dry_run",
    "run_id",
}
"""Fields that change neither which records are copied nor what is shown of them. All others count, also future ones."""


def hash_confirmations(spec: ReplayJobSpec) -> str:
    """A hash of all spec fields that approvers may care about; fields at their defaults are left out."""
    return content_hash(spec.model_dump(mode="json", by_alias=True, exclude_defaults=True, exclude=_STEERING))


def has_same_confirmations(approved: str | None, spec: ReplayJobSpec) -> bool:
    """Whether ``approved``, the `hash_confirmations` with which a replay began, covers ``spec``.

    The first release stored no hash (None). Then only a spec that neither skips records nor shows their content
    continues without new approvals.
    """
    return approved == hash_confirmations(spec) if approved is not None else not _asks_for_more(spec)


def _asks_for_more(spec: ReplayJobSpec) -> bool:
    """Whether a spec has a confirmation that the first release didn't make a part of the ledger's key."""
    return (
        (spec.source_ is not None and spec.source.on_expired is OnExpired.SKIP)
        or (spec.validation is not None and spec.validation.samples is Samples.FULL)
        or (spec.mode is Mode.REDRIVE and spec.redrive.on_unroutable is OnUnroutable.SKIP)
        or spec.ordering is Ordering.ACCEPT_REORDERING
    )
