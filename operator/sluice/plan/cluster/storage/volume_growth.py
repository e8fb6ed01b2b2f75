"""Automatic expansion of volumes up to ``storage.growTo``: when, by how much, and what to report.

An expansion can't be undone, and a cloud may allow only one in six hours. So steps are large, and each needs a
measurement of the file system that the previous step has produced. The operator remembers nothing else, and can be
killed at any time.
"""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from sluice.api.base import ANNOTATE_COMMAND
from sluice.api.body import status_of
from sluice.api.reasons import Reason
from sluice.manifests import labels
from sluice.plan.cluster.nodes.termination_message import measure_full_disk
from sluice.plan.cluster.storage.disk_forecast import WINDOW, DiskSample, measure_growth
from sluice.plan.cluster.storage.volumes import (
    describe_resize,
    find_claim_condition,
    is_own_step,
    quantity_bytes,
    round_up_size,
    size_of,
)
from sluice.plan.problem import Problem
from sluice.plan.text import format_bytes, name_items

_GROWS_AT: Final = 0.8
"""The used share at which a volume grows. It is below the shares at which moves wait and producers are slowed."""
_FORECAST_FROM: Final = 0.5
"""The used share below which no forecast counts: a new cluster grows quickly until its retention sets in."""
_NOTICE: Final = timedelta(hours=12)
"""A volume grows if it would be full within this time."""
_LASTS: Final = timedelta(hours=24)
_USED_THEN: Final = 0.75
"""After `_LASTS` at the present growth, no more than this share of the larger volume is used."""
_STEP: Final = 1.5
_BLIND_STEP: Final = 2
"""The least factor if the growth isn't known, or if the disk is full and its node has to catch up."""
_RECENT: Final = timedelta(minutes=45)
"""Growth is also measured over this time, since a longer period would hide a sudden rise."""
_FRESH: Final = timedelta(minutes=5)
_LEAST_FILE_SYSTEM: Final = 0.8
"""The share of a volume that its file system has at least. One that has missed a step has at most two thirds."""
_PATIENCE: Final = timedelta(minutes=30)
"""The time after which an unfinished expansion is reported, even if its driver reports no error."""
_MOUNT_PATIENCE: Final = timedelta(minutes=3)
"""The time that a kubelet gets to expand a mounted file system."""
_NEAR_SHARE: Final = (0.6, 0.55)
"""Used share from which the last possible step is announced, and used share below which that ends."""
_NEAR_TIME: Final = (timedelta(days=3), timedelta(days=4))
_WORST_FIRST: Final = (
    Reason.VOLUME_EXPANSION_FAILED,
    Reason.VOLUME_NOT_EXPANDABLE,
    Reason.VOLUME_LIMIT_REACHED,
    Reason.VOLUME_LIMIT_NEAR,
)
_NAMED: Final = 5
_MAKE_ROOM: Final = "Raise storage.growTo, add brokers, or shorten the retention of topics"


@dataclass(frozen=True, kw_only=True)
class GrowingVolume:
    """The observed volume of a node whose pool has ``growTo``.

    Attributes:
        samples: measurements of its disk, the oldest first. None: Kafka doesn't measure it, as for a controller.
        short: bytes that the disk lacks for replicas that wait to be moved to it.
        classes: all StorageClasses; None if Sluice may not list them.
        has_pool: the node's pool is in the spec. Otherwise ``grow_to`` is the limit that its claim has recorded.
        is_warned: the cluster's condition already warns that a limit is near.
    """

    claim: Mapping[str, Any]
    grow_to: str
    pod: Mapping[str, Any] | None = None
    samples: Sequence[DiskSample] | None = None
    short: int = 0
    classes: Sequence[Mapping[str, Any]] | None = None
    has_pool: bool = True
    is_warned: bool = False

    @property
    def limit(self) -> int:
        """The bytes of ``growTo``."""
        return quantity_bytes(self.grow_to)

    @property
    def requested(self) -> str:
        """The size that the claim asks for."""
        return str(self.claim["spec"]["resources"]["requests"]["storage"])

    @property
    def size(self) -> int:
        """The bytes that the volume has, or will have after a pending expansion."""
        capacity = (status_of(self.claim).get("capacity") or {}).get("storage", "0")
        return max(quantity_bytes(self.requested), quantity_bytes(capacity))


@dataclass(frozen=True, kw_only=True)
class GrowthPlan:
    """The decision on one volume.

    Attributes:
        sizes: sizes to request. The second is for the case that Kubernetes rejects the first.
        why: the reason for these requests.
        is_growing: an expansion is under way.
        trouble: a sentence that follows the volume's name in the cluster's condition.
        left: bytes by which the volume can still grow automatically.
        is_unmeasured: Sluice has no recent measurement of the disk, so it wouldn't notice that the disk fills up.
    """

    sizes: Sequence[str] = ()
    why: str = ""
    is_growing: bool = False
    trouble: Problem | None = None
    left: int = 0
    is_unmeasured: bool = False


class _GrowthNeed(NamedTuple):
    """The reason that a file system of ``measured`` bytes has to grow, and the bytes that the volume should get."""

    why: str
    measured: int
    wanted: float


def plan_growth(volume: GrowingVolume, now: datetime) -> GrowthPlan:
    """Decide whether a volume grows now, and what to report about it.

    The plan has up to two sizes to request. The second is the smallest step, in case Kubernetes rejects the first.
    """
    if status_of(volume.claim).get("phase") != "Bound":
        return GrowthPlan()
    need = _find_need(volume, now)
    plan = GrowthPlan(trouble=_warn_of_limit(volume, now), left=max(0, volume.limit - volume.size))
    # An expansion is pending.
    if size_of(volume.claim) != volume.requested:
        return _follow_expansion(volume, plan, now, is_needed=need is not None)
    # The file system hasn't followed the previous expansion yet, so another expansion wouldn't help.
    if need is not None and need.measured < _LEAST_FILE_SYSTEM * volume.size:
        if _is_step_recent(volume.claim, now):
            return replace(plan, is_growing=True)
        return _fail(
            f"the volume has {format_bytes(volume.size)}, but its file system has only {format_bytes(need.measured)}"
            " and needs more space. Check the log of the storage driver. Some drivers expand a file system only when"
            " its pod restarts"
        )
    # The volume has reached storage.growTo.
    if not plan.left:
        return plan
    if (why := _explain_fixed_class(volume)) is not None:
        return GrowthPlan(trouble=Problem(Reason.VOLUME_NOT_EXPANDABLE, why))
    if need is None:
        return plan
    least = _STEP * max(volume.size, need.measured)
    sizes = [round_up_size(math.ceil(size), volume.grow_to) for size in (max(need.wanted, least), least)]
    return replace(plan, sizes=list(dict.fromkeys(sizes)), why=need.why, is_growing=True)


def report_rejected_growth(size: str, error: str) -> GrowthPlan:
    """The outcome for a volume if Kubernetes rejects even its smallest step."""
    return _fail(
        f"Kubernetes rejected the expansion to {size}: {error}. Change the StorageClass, ResourceQuota, LimitRange or"
        " policy that causes this error, or lower storage.growTo to a size that is allowed"
    )


def report_deleted_claim() -> GrowthPlan:
    """The outcome for a volume whose claim is being deleted. Its node may use it for a long time yet."""
    message = (
        "the claim is being deleted, so Sluice doesn't expand it. Move the node's replicas to other brokers, and then"
        " delete its pod"
    )
    return GrowthPlan(trouble=Problem(Reason.VOLUME_NOT_EXPANDABLE, message))


def complete_growth_plan(plan: GrowthPlan, volume: GrowingVolume, now: datetime) -> GrowthPlan:
    """Note in a plan whether the disk is measured, and where the limit is set if the node's pool is gone."""
    is_bound = status_of(volume.claim).get("phase") == "Bound"
    is_known = _find_fresh_sample(volume, now) is not None or measure_full_disk(volume.pod) is not None
    plan = replace(plan, is_unmeasured=is_bound and volume.samples is not None and not is_known)
    if plan.trouble is None or volume.has_pool:
        return plan
    message = (
        f"{plan.trouble.message}. The node pool is no longer in the spec, so change the claim's annotation "
        f"{labels.GROW_TO_ANNOTATION} ({ANNOTATE_COMMAND}) instead of storage.growTo"
    )
    return replace(plan, trouble=replace(plan.trouble, message=message))


def needs_new_pod(volume: GrowingVolume, now: datetime) -> bool:
    """Whether a node waits on a full disk whose driver expands the file system only when it is mounted again.

    Kafka doesn't run in that pod. The next pod is younger than the claim's condition, so it isn't deleted again.
    """
    since = find_claim_condition(volume.claim, "FileSystemResizePending").get("lastTransitionTime")
    if volume.pod is None or not since or measure_full_disk(volume.pod) is None:
        return False
    meta, pending = volume.pod["metadata"], datetime.fromisoformat(since)
    is_older = datetime.fromisoformat(meta["creationTimestamp"]) <= pending
    return is_older and "deletionTimestamp" not in meta and now - pending >= _MOUNT_PATIENCE


def summarize_growth(plans: Mapping[str, GrowthPlan]) -> tuple[bool | None, Reason, str]:
    """Status, reason and message of the condition ``VolumesCanGrow``, from the plans by the names of their claims."""
    volumes: dict[Problem, list[str]] = defaultdict(list)
    for name, plan in plans.items():
        if plan.trouble is not None:
            volumes[plan.trouble].append(name)
    if troubles := sorted(volumes, key=lambda trouble: _WORST_FIRST.index(trouble.reason)):
        sentences = [f"{name_items('volume', volumes[trouble])}: {trouble.message}" for trouble in troubles[:_NAMED]]
        if others := [name for trouble in troubles[_NAMED:] for name in volumes[trouble]]:
            sentences.append(f"Also check {name_items('volume', others)}")
        return False, troubles[0].reason, ". ".join(sentences)
    if unmeasured := [name for name, plan in plans.items() if plan.is_unmeasured]:
        message = (
            f"Sluice can't tell whether it has to expand {name_items('volume', unmeasured)}, because Kafka doesn't "
            "report the disk usage. Check that the brokers are running, and see the Ready condition"
        )
        return None, Reason.KAFKA_UNREACHABLE, message
    if growing := [name for name, plan in plans.items() if plan.is_growing]:
        return True, Reason.GROWING_VOLUMES, f"{name_items('volume', growing, 'are')} being expanded"
    return True, Reason.READY, "Sluice expands volumes before they are full, up to storage.growTo"


def _find_need(volume: GrowingVolume, now: datetime) -> _GrowthNeed | None:
    """The reason to expand a volume now and the size that it should get, or None if it doesn't have to grow.

    The new size is at least a factor times the present size, and leaves room for `_LASTS` at the present growth.
    """
    samples = volume.samples or ()
    rates = [growth.rate for period in (WINDOW, _RECENT) if (growth := measure_growth(samples, period)) is not None]
    # Bytes per second, in the period with the faster growth.
    rate = max([0.0, *rates])

    def make_need(why: str, size: int, used: int, factor: float) -> _GrowthNeed:
        size_for_growth = (used + rate * _LASTS.total_seconds()) / _USED_THEN
        return _GrowthNeed(why, size, max(size_for_growth, factor * max(size, volume.size)))

    if (full_size := measure_full_disk(volume.pod)) is not None:
        return make_need("the disk is full", full_size, full_size, _BLIND_STEP)
    if (disk := _find_fresh_sample(volume, now)) is None:
        return None
    # Without a known growth rate, the step is larger.
    factor = _STEP if rates else _BLIND_STEP
    if disk.used >= _GROWS_AT * disk.size:
        return make_need(f"the disk is {100 * disk.used // disk.size} % full", disk.size, disk.used, factor)
    if disk.used >= _FORECAST_FROM * disk.size and disk.free < rate * _NOTICE.total_seconds():
        why = "the disk would be full within 12 hours at its recent growth rate"
        return make_need(why, disk.size, disk.used, factor)
    if volume.short > 0:
        # The planner of moves may count all that is lacking against one broker, so the step is limited.
        factor = min(_BLIND_STEP, (_GROWS_AT + volume.short / volume.size) / _USED_THEN)
        return make_need("replicas are waiting for space on the disk", disk.size, disk.used, factor)
    return None


def _find_fresh_sample(volume: GrowingVolume, now: datetime) -> DiskSample | None:
    """The latest measurement, unless it is old, or is of a previous volume of the node."""
    earliest = max(now - _FRESH, datetime.fromisoformat(volume.claim["metadata"]["creationTimestamp"]))
    latest = volume.samples[-1] if volume.samples else None
    return latest if latest is not None and latest.at >= earliest and latest.size else None


def _follow_expansion(volume: GrowingVolume, plan: GrowthPlan, now: datetime, *, is_needed: bool) -> GrowthPlan:
    """Complete the ``plan`` for a volume whose expansion is pending, or report that the expansion is stuck.

    Sluice's own expansion is late after `_PATIENCE`. An expansion that somebody else has requested is reported only if
    it fails, or if the disk needs space now (``is_needed``).
    """
    claim, present = volume.claim, size_of(volume.claim)
    why, has_failed = describe_resize(claim)
    is_own = is_own_step(claim)
    if has_failed and is_own and quantity_bytes(present) < volume.limit < volume.size:
        why = f"the expansion to {volume.requested} has failed, and storage.growTo was lowered"
        return replace(plan, sizes=[volume.grow_to], why=why, is_growing=True)
    is_late = not _is_step_recent(claim, now) if is_own else is_needed
    if not has_failed and not is_late:
        return replace(plan, is_growing=True)
    advice = ". If the size is too large for the storage system, lower storage.growTo" if has_failed and is_own else ""
    return _fail(
        f"the expansion from {present} to {volume.requested} hasn't finished ({why}). Check the Events of the"
        f" PersistentVolumeClaim and the log of the storage driver{advice}"
    )


def _is_step_recent(claim: Mapping[str, Any], now: datetime) -> bool:
    try:
        return now - datetime.fromisoformat(claim["metadata"]["annotations"][labels.GROWN_AT_ANNOTATION]) < _PATIENCE
    except KeyError, ValueError, TypeError:
        return False


def _explain_fixed_class(volume: GrowingVolume) -> str | None:
    """The reason that Kubernetes would reject any expansion of the claim; None if there is none, or it is unknown."""
    name = volume.claim["spec"].get("storageClassName")
    instead = "replace the node pool with one whose StorageClass allows expansion"
    if volume.classes is None:
        return None
    found = next((body for body in volume.classes if body["metadata"]["name"] == name), None)
    if found is None:
        why = f"StorageClass {name} doesn't exist" if name else "there is no StorageClass"
        return f"storage.growTo has no effect, because {why}. Remove storage.growTo, or {instead}"
    if found.get("allowVolumeExpansion"):
        return None
    return (
        f"storage.growTo has no effect, because StorageClass {name} doesn't allow expansion. Set allowVolumeExpansion"
        f" in the StorageClass if its driver supports that, or {instead}"
    )


def _warn_of_limit(volume: GrowingVolume, now: datetime) -> Problem | None:
    """A warning if a volume has reached ``storage.growTo``, or is going to reach it soon; otherwise None.

    The thresholds are pairs. ``is_warned`` selects the second value, which keeps an existing warning from flapping.
    """
    limit = f"storage.growTo ({volume.grow_to})"
    if volume.size >= volume.limit:
        return Problem(
            Reason.VOLUME_LIMIT_REACHED, f"the size has reached {limit}, so Sluice can't add more space. {_MAKE_ROOM}"
        )
    disk, is_last_step = _find_fresh_sample(volume, now), _STEP * volume.size >= volume.limit
    if disk is None:
        # A broker that doesn't answer for a moment withdraws no warning.
        is_near = is_last_step and volume.is_warned and volume.samples is not None
    else:
        is_near = is_last_step and disk.used >= _NEAR_SHARE[volume.is_warned] * disk.size
    if is_near:
        return Problem(Reason.VOLUME_LIMIT_NEAR, f"the next expansion will reach {limit}. {_MAKE_ROOM}")
    growth = measure_growth(volume.samples or (), WINDOW)
    if disk is not None and growth is not None:
        ahead = min(_NEAR_TIME[volume.is_warned], growth.horizon)
        if disk.used + growth.rate * ahead.total_seconds() >= _GROWS_AT * volume.limit:
            message = f"at the recent growth rate, the size will reach {limit} within days. {_MAKE_ROOM}"
            return Problem(Reason.VOLUME_LIMIT_NEAR, message)
    return None


def _fail(message: str) -> GrowthPlan:
    return GrowthPlan(trouble=Problem(Reason.VOLUME_EXPANSION_FAILED, message))
