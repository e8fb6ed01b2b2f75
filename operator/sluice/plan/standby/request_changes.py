"""Tracks changes to the request for a promotion, and decides which of them an earlier break-glass still covers.

A request that is withdrawn or changed gets another plan hash, so its approvals no longer count. An *extension* is a
change with which a failover only gives up more. It loses the approvals too, but not a break-glass, because the person
who has skipped the approvals in a disaster would only have to skip them again.
"""

from collections.abc import Mapping
from dataclasses import replace

from sluice.api.base import REQUESTED_BY
from sluice.api.restore import RestoreFrom
from sluice.api.standby import PromotionMode
from sluice.manifests.names import content_hash
from sluice.plan.approval.approvers import RecordedGlassBreak, read_recorded_glass
from sluice.plan.standby.open_now import opens_now
from sluice.plan.standby.promotion import dump_request, find_wanted_promotion, hash_promotion, list_left_behind
from sluice.plan.standby.record import RequestExtension, StandbyRecord
from sluice.plan.text import join_some


def track_promotion_request(spec: RestoreFrom, record: StandbyRecord, annotations: Mapping[str, str]) -> StandbyRecord:
    """The record with the spec's request. If an earlier request is made again, it has another `hash_promotion`.

    ``annotations`` are the cluster's, in which admission records who has changed the spec and who has broken the glass.
    """
    requested = _hash_request(spec) if find_wanted_promotion(spec, record) else ""
    is_changed = record.requested not in ("", requested)
    extension = _find_extension(spec, record, annotations.get(REQUESTED_BY, ""))
    if is_changed:
        extensions = (*record.extensions, extension) if extension else ()
    elif extension and extension not in record.extensions and _is_glass_broken(spec, record, annotations):
        extensions = (*record.extensions, extension)  # the plan keeps its hash, so this is only for the audit log
    else:
        extensions = record.extensions
    return replace(
        record,
        requested=requested,
        allow_missing=tuple(spec.allow_missing or ()),
        cancellations=record.cancellations + is_changed,
        extensions=extensions,
    )


def list_extended_plans(record: StandbyRecord) -> list[str]:
    """The plan hashes that the request had before its extensions. A break-glass for any of them covers the request."""
    return [extension.plan_hash for extension in record.extensions]


def list_covered_extensions(record: StandbyRecord, glass: RecordedGlassBreak) -> tuple[RequestExtension, ...]:
    """The extensions of the plan for which the glass was broken, oldest first."""
    plans = list_extended_plans(record)
    return record.extensions[plans.index(glass.plan_hash) :] if glass.plan_hash in plans else ()


def describe_extension(extension: RequestExtension, glass: RecordedGlassBreak) -> str:
    """The sentence for the audit log."""
    additions = ["openNow"] if extension.opens_now else []
    additions += extension.allow_missing
    return (
        f"{extension.user or 'an unknown user'} added {join_some(additions)} to the failover, under the break-glass"
        f" override of {glass.user}: {glass.reason}"
    )


def _hash_request(spec: RestoreFrom) -> str:
    return content_hash([dump_request(spec), list_left_behind(spec)])


def _is_glass_broken(spec: RestoreFrom, record: StandbyRecord, annotations: Mapping[str, str]) -> bool:
    glass = read_recorded_glass(annotations)
    return glass is not None and glass.plan_hash in (hash_promotion(spec, record), *list_extended_plans(record))


def _find_extension(spec: RestoreFrom, record: StandbyRecord, user: str) -> RequestExtension | None:
    """The additions to the failover that the record last saw; None if there are none, or if anything else differs."""
    wanted = find_wanted_promotion(spec, record)
    if wanted is None or wanted.mode is not PromotionMode.FAILOVER:
        return None
    # The record has only a hash of the last request, so each request that the spec could extend is compared with it.
    with_earlier_entries = spec.model_copy(update={"allow_missing": list(record.allow_missing)})
    without_open_now = with_earlier_entries.model_copy(update={"promote": wanted.model_copy(update={"open_now": None})})
    before = next(
        (it for it in (with_earlier_entries, without_open_now) if _hash_request(it) == record.requested), None
    )
    if before is None or not set(list_left_behind(before)) <= set(list_left_behind(spec)):
        return None
    added = tuple(sorted(set(spec.allow_missing or ()) - set(record.allow_missing)))
    adds_open_now = opens_now(wanted) and not opens_now(before.promote)
    if not added and not adds_open_now:
        return None
    return RequestExtension(hash_promotion(before, record), user, added, adds_open_now)
