"""The clock of a soak, which runs only while all upgraded nodes serve clients.

The clock starts when these nodes are ready, in sync, and lead their partitions again. If one of them restarts later,
the clock stops and then continues. It doesn't begin again, because a soak of a day would then never end on machines
that are replaced daily. Nodes that aren't upgraded don't affect it.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta

from sluice.api.upgrade import SoakProgress
from sluice.plan.cluster.upgrade.soak import UpgradeNode, watched_since
from sluice.plan.times import format_time


def start_soak_clock(soak: SoakProgress | None, upgraded: Sequence[UpgradeNode], now: datetime) -> SoakProgress:
    """Start the clock of a soak, or let it continue."""
    # A Kubernetes node's clock can be ahead. The status has whole seconds, and rounding down would shorten the soak.
    since = max(now, watched_since(upgraded) or now) + timedelta(microseconds=999_999)
    return SoakProgress(since=format_time(since), earlier_seconds=soak.earlier_seconds if soak else 0)


def stop_soak_clock(soak: SoakProgress | None, upgraded: Sequence[UpgradeNode], now: datetime) -> SoakProgress | None:
    """Stop a running clock if an upgraded node isn't ready, or has restarted; otherwise return ``soak`` unchanged."""
    if soak is None or soak.since is None:
        return soak
    since = datetime.fromisoformat(soak.since)
    # If the operator has missed a node's absence, the time before that absence is unknown, and doesn't count.
    stops = [since for member in upgraded if member.ready_since is not None and member.ready_since > since]
    stops += [member.unready_since or now for member in upgraded if not member.ready]
    if not stops:
        return soak
    seconds = max(0, int((min(*stops, now) - since).total_seconds()))
    return SoakProgress(earlier_seconds=soak.earlier_seconds + seconds)


def find_soak_end(soak: SoakProgress | None, seconds: int) -> datetime | None:
    """The time at which a soak of this many seconds ends; None while its clock doesn't run."""
    if soak is None or soak.since is None:
        return None
    return datetime.fromisoformat(soak.since) + timedelta(seconds=max(0, seconds - soak.earlier_seconds))
