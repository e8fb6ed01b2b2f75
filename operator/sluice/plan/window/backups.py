"""A window's changes in Kafka, recorded so that they survive a restore of the DeletedTopic without its status."""

from __future__ import annotations

import dataclasses
import json
from typing import Final

from pydantic import ValidationError

from sluice.api.deleted_topic import BEFORE_WINDOW, DeletedTopicStatus
from sluice.api.objects import DeletedTopic
from sluice.api.topic import RETENTION_MS
from sluice.plan.window.keeping import Config, Rules, is_lifted, stop_rule
from sluice.plan.window.windows import own_retention

_FIELDS: Final = ("deniesWrites", "settings", "retentionPausedAt", "restored")


def note_of(status: DeletedTopicStatus) -> str:
    """Text of the annotation `BEFORE_WINDOW`."""
    fields = status.manifest()
    return json.dumps({name: fields[name] for name in _FIELDS if fields.get(name)}, sort_keys=True)


def recalled(window: DeletedTopic, config: Config, rules: Rules) -> DeletedTopicStatus:
    """The status; if it remembers nothing, with those changes of the annotation that Kafka still has."""
    status = window.status
    if status.denies_writes or status.settings or status.restored is not None:
        return status
    try:
        noted = DeletedTopicStatus.model_validate_json(window.annotations.get(BEFORE_WINDOW, "{}"))
    except ValidationError:  # somebody has edited it: the topic is taken as it is found
        return status
    raised = own_retention(dataclasses.replace(window, status=noted), config.get(RETENTION_MS))
    settings = [one for one in noted.settings if is_lifted(one.name, config) or one == raised]
    known = {
        "denies_writes": noted.denies_writes and stop_rule(window.spec.topic_name) in rules.acls,
        "settings": settings,
        "retention_paused_at": noted.retention_paused_at if settings else None,
    }
    return status.model_copy(update=known)
