"""The full pass over a topic's records: when one is due, and which versions of the schema it has shown to be gone."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from sluice.api.archive import VERIFY_ANNOTATION
from sluice.api.objects import Topic
from sluice.api.topic import TopicStatus

TRUSTED_FOR: Final = timedelta(hours=6)
"""Time for which a pass tells which versions are retained. Records expire, and old writers may come back."""
_RETRY_AFTER: Final = timedelta(minutes=30)


def find_retained_ids(status: TopicStatus, now: datetime) -> frozenset[int | str] | None:
    """The schema ids and GUIDs in the topic and its archives; None unless a recent pass has read all of both."""
    run = status.verification
    if run is None or run.result is None or run.completion_time is None or run.topic_id != (status.topic_id or ""):
        return None
    result = run.result
    if result.unread or result.archives is None or result.versions is None or now - run.completion_time > TRUSTED_FOR:
        return None
    return frozenset(name for seen in result.versions for name in (seen.id, seen.guid) if name is not None)


def is_pass_due(topic: Topic, now: datetime, *, for_schema: bool) -> bool:
    """Whether a pass has to run: it was begun or requested, or (``for_schema``) the retained versions are needed."""
    run, request = topic.status.verification, topic.annotations.get(VERIFY_ANNOTATION)
    if run is None:
        return bool(request) or for_schema
    if run.completion_time is None or (request and request != run.request):
        return True
    has_just_failed = run.result is not None and bool(run.result.unread) and now - run.completion_time < _RETRY_AFTER
    return for_schema and not has_just_failed and find_retained_ids(topic.status, now) is None
