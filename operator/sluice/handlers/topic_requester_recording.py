"""The kopf handlers that record who restores a topic, and who confirms a shorter retention."""

from collections.abc import Mapping, MutableMapping
from typing import Any

import kopf

from sluice.api.base import GROUP, VERSION
from sluice.api.body import annotations_of
from sluice.api.deleted_topic import RESTORE_ANNOTATION, RESTORED_BY
from sluice.handlers.admission import keep_annotation
from sluice.plan.topic.requesters import CONFIRMED_BY, record_confirmations


@kopf.on.mutate(GROUP, VERSION, "topics", id="guard-topics", operations=["CREATE", "UPDATE"])
async def guard(body: kopf.Body, patch: kopf.Patch, **kwargs: Any) -> None:
    """Admission of a Topic: record who restores a deleted topic. Called only when these annotations change."""
    record_restorer(body, kwargs["old"], kwargs["userinfo"], patch)


@kopf.on.mutate(GROUP, VERSION, "topics", id="note-consents", operations=["CREATE", "UPDATE"])
@kopf.on.mutate(GROUP, VERSION, "messagingclusters", id="note-consents", operations=["CREATE", "UPDATE"])
async def note_confirmations(body: kopf.Body, patch: kopf.Patch, **kwargs: Any) -> None:
    """Record who confirms a shorter retention. While no operator answers, the confirmation is accepted unrecorded."""
    users = record_confirmations(body, kwargs["old"], kwargs["userinfo"].get("username", ""))
    keep_annotation(body, patch, CONFIRMED_BY, users)


def record_restorer(
    body: Mapping[str, Any], old: Mapping[str, Any] | None, userinfo: Mapping[str, Any], patch: MutableMapping[str, Any]
) -> None:
    """Record in an annotation who requested the topic's restore, and undo edits of that record."""
    before = annotations_of(old)
    request = annotations_of(body).get(RESTORE_ANNOTATION)
    by = before.get(RESTORED_BY) if request == before.get(RESTORE_ANNOTATION) else userinfo.get("username", "")
    keep_annotation(body, patch, RESTORED_BY, None if request is None else by)
