"""Refusals about deletion windows: a name that is in one, and a window for which disks have no room."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import milliseconds
from sluice.api.objects import Cluster, DeletedTopic
from sluice.api.topic import TopicSpec
from sluice.plan.window.floors import after
from sluice.plan.window.windows import is_open, is_original, open_one, restores, taken

Body = Mapping[str, Any]


def refused_in_topic(
    old: Body | None,
    body: Body,
    spec: TopicSpec,
    cluster: Cluster | None,
    windows: Iterable[DeletedTopic],
    now: datetime,
) -> Iterator[str]:
    """Sentences against a Topic; ``windows`` are the DeletedTopics of its name in Kafka."""
    namespace, annotations = body["metadata"]["namespace"], body["metadata"].get("annotations") or {}
    if old is None and (window := open_one(windows)) is not None:
        if not restores(window, namespace, annotations):
            yield taken(window, namespace)
    elif cluster is not None:
        before = ((old or {}).get("spec") or {}).get("deletionWindow")
        disks = (disk.manifest() for disk in cluster.status.storage)
        yield from _too_long("spec.deletionWindow", spec.deletion_window, before, disks, now)


def refused_in_cluster(old: Body | None, spec: MessagingClusterSpec, now: datetime) -> Iterator[str]:
    """Sentences against windows of classes that are new or longer."""
    if old is None or spec.retention is None:
        return
    disks = (old.get("status") or {}).get("storage") or ()
    classes = (old["spec"].get("retention") or {}).get("classes") or ()
    before = {one.get("name"): one.get("deletionWindow") for one in classes}
    for of in spec.retention.classes:
        what = f"deletionWindow of retention class {of.name}"
        yield from _too_long(what, of.deletion_window, before.get(of.name), disks, now)


def needed_classes(old: Body | None, spec: MessagingClusterSpec, windows: Iterable[DeletedTopic]) -> Iterator[str]:
    """Sentences against removing a class without which a topic in its window couldn't be restored."""
    before = (((old or {}).get("spec") or {}).get("retention") or {}).get("classes") or ()
    gone = {one.get("name") for one in before} - {of.name for of in (spec.retention.classes if spec.retention else ())}
    for window in windows:
        had = window.spec.former.retention
        if is_original(window) and is_open(window) and had is not None and had.class_ in gone:
            yield (
                f"retention class {had.class_} can't be removed, because topic {window.spec.topic_name} needs it to be"
                f" restored. Wait for the end of its deletion window ({window.key})"
            )


def _too_long(what: str, window: str | None, before: str | None, disks: Iterable[Body], now: datetime) -> Iterator[str]:
    if window is None or milliseconds(window) <= milliseconds(before or "0s"):
        return
    first = min(((disk["fullAt"], disk["broker"]) for disk in disks if disk.get("fullAt")), default=None)
    if first is not None and datetime.fromisoformat(first[0]) < after(now, window):
        yield (
            f"{what} is {window}, but at its present growth the disk of broker {first[1]} is full at {first[0]}, and a"
            " deleted topic keeps its room for the whole window. Raise storage.size of the broker's pool first, or set"
            " a shorter window"
        )
