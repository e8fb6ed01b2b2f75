"""Admission rules for deletion windows: reject a new Topic whose topic is in one, and warn of long windows."""

from collections.abc import Iterable, Iterator
from datetime import datetime

from sluice.api.body import Body, spec_of, status_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import milliseconds
from sluice.api.objects import Cluster, DeletedTopic
from sluice.plan.window.lookup import describe_taken_topic, find_open_window, is_open, is_original, may_restore
from sluice.plan.window.minimum_retention import add_duration


def check_topic_window(old: Body | None, body: Body, windows: Iterable[DeletedTopic]) -> Iterator[str]:
    """Refuse a new Topic whose topic is in a deletion window, unless it restores it; ``windows`` have its name."""
    namespace, annotations = body["metadata"]["namespace"], body["metadata"].get("annotations") or {}
    window = find_open_window(windows) if old is None else None
    if window is not None and not may_restore(window, namespace, annotations):
        yield describe_taken_topic(window, namespace)


def warn_of_long_windows(body: Body, old: Body | None, cluster: Cluster | None, now: datetime) -> Iterator[str]:
    """Warn of new or longer deletion windows within which a disk may fill up. A refusal would leave no window."""
    of_its_own = status_of(old or {}).get("storage") or []
    disks, before = [disk.manifest() for disk in cluster.status.storage] if cluster else of_its_own, _windows(old)
    for what, window in _windows(body).items():
        yield from _check_room(what, window, before.get(what), disks, now)


def _windows(body: Body | None) -> dict[str, str | None]:
    spec = spec_of(body or {})
    classes = (spec.get("retention") or {}).get("classes") or ()
    of_classes = {f"deletionWindow of retention class {item['name']}": item.get("deletionWindow") for item in classes}
    return {"spec.deletionWindow": spec.get("deletionWindow"), **of_classes}


def find_removed_classes(old: Body | None, spec: MessagingClusterSpec) -> set[str]:
    """The names of the retention classes that a change of a MessagingCluster removes."""
    before = (spec_of(old or {}).get("retention") or {}).get("classes") or ()
    kept = spec.retention.classes if spec.retention else ()
    return {entry.get("name") for entry in before} - {class_.name for class_ in kept}


def refuse_class_removal(
    old: Body | None, spec: MessagingClusterSpec, windows: Iterable[DeletedTopic]
) -> Iterator[str]:
    """Refuse to remove a retention class that a topic in its deletion window needs to be restored."""
    gone = find_removed_classes(old, spec)
    for window in windows:
        had = window.spec.former.retention
        if is_original(window) and is_open(window) and had is not None and had.class_ in gone:
            yield (
                f"retention class {had.class_} can't be removed, because restoring topic {window.spec.topic_name} "
                f"would require it. Wait for the end of the topic's deletion window ({window.key})"
            )


def _check_room(
    what: str, window: str | None, before: str | None, disks: Iterable[Body], now: datetime
) -> Iterator[str]:
    """Yield a warning if a deletion window is new or longer, and a broker's disk will be full before it ends.

    ``what`` is the field's name for the message. ``window`` and ``before`` are its new and its previous duration, or
    None if it isn't set. ``disks`` are the entries of the cluster's ``status.storage``.
    """
    if window is None or milliseconds(window) <= milliseconds(before or "0s"):
        return
    filling = [disk for disk in disks if disk.get("fullAt")]
    first = min(filling, key=lambda disk: (disk["fullAt"], disk["broker"]), default=None)
    if first is None or datetime.fromisoformat(first["fullAt"]) >= add_duration(now, window):
        return
    remedy = "Raise storage.size of the broker's pool"
    if first.get("shared"):
        remedy = "Free up space in the file system that the broker's volume is part of"
    yield (
        f"{what} is {window}, and a deleted topic uses disk space for that whole time. At its recent rate of "
        f"growth, the disk of broker {first['broker']} will be full at {first['fullAt']}. {remedy}, or set a shorter "
        "window"
    )
