"""A window's changes in Kafka, recorded so that they survive a restore of the DeletedTopic without its status."""

import dataclasses
import json
from collections.abc import Iterable, Mapping
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.deleted_topic import BEFORE_WINDOW, DeletedTopicStatus
from sluice.api.objects import DeletedTopic
from sluice.api.topic import RETENTION_MS
from sluice.plan.times import format_time
from sluice.plan.window.lookup import own_retention
from sluice.plan.window.write_block_and_settings import Config, WindowAcls, deny_write_acl, is_lifted

_FIELDS: Final = ("deniesWrites", "settings", "retentionPausedAt", "restored")


def backup_annotation(status: DeletedTopicStatus) -> str:
    """The annotation `BEFORE_WINDOW`: as JSON, the status fields that are needed to undo a window in Kafka."""
    fields = status.manifest()
    fields.get("restored", {}).pop("missed", None)
    return json.dumps({name: fields[name] for name in _FIELDS if fields.get(name)}, sort_keys=True)


def recover_window_status(window: DeletedTopic, config: Config, rules: WindowAcls) -> DeletedTopicStatus:
    """Rebuild the status of a DeletedTopic that was restored from a backup without it.

    The annotation records the changes that the deletion window made to the topic: a Deny ACL, and unlimited values for
    the settings that remove records. A change is taken over into the status only if it is still in effect in Kafka. A
    status that already records a change is returned as it is.

    Below, a *restore* is the undoing of the topic's deletion. It resets those settings, but may raise ``retention.ms``
    for a while. A restore that was begun stays in the status: the topic is in use again.
    """
    status = window.status
    if status.denies_writes or status.settings or status.restored is not None:
        return status
    try:
        annotated = DeletedTopicStatus.model_validate_json(window.annotations.get(BEFORE_WINDOW, "{}"))
    except ValidationError:  # somebody has edited it: the topic is taken as it is found
        return status
    # This is the `retention.ms` from before the window if Kafka still has the restore's raised value, and else None.
    retention_before_raise = own_retention(dataclasses.replace(window, status=annotated), config.get(RETENTION_MS))
    still_denies_writes = annotated.denies_writes and deny_write_acl(window.spec.topic_name) in rules.acls
    restored = annotated.restored
    # Removing the Deny ACL is the last step of a restore. So a missing ACL also shows that the restore is complete,
    # which earlier releases didn't record.
    is_restore_complete = restored is not None and (
        restored.complete or (annotated.denies_writes and not still_denies_writes)
    )
    # Keep a previous setting only if it still has to be put back: Kafka has the restore's raised value, or the window's
    # unlimited one (`is_lifted`). After a complete restore, an unlimited value is no longer the window's.
    settings = [
        old
        for old in annotated.settings
        if old == retention_before_raise or (is_lifted(old.name, config) and not is_restore_complete)
    ]
    if restored is not None:
        has_retention_to_reset = any(setting.name == RETENTION_MS for setting in settings)
        raised_ms = restored.retention_ms if has_retention_to_reset else None
        restored = restored.model_copy(update={"complete": is_restore_complete, "retention_ms": raised_ms})
    recovered = {
        "denies_writes": still_denies_writes,
        "settings": settings,
        "retention_paused_at": annotated.retention_paused_at if settings else None,
        "restored": restored,
    }
    return status.model_copy(update=recovered)


def was_undone(window: DeletedTopic, undoings: Iterable[Mapping[str, Any]]) -> bool:
    """Whether the audit log says that the window was restored or cancelled after its countdown began.

    Then the DeletedTopic is from a backup. Kafka doesn't show that if the window had changed nothing there.
    """
    start = window.status.stopped_at
    times = (entry["at"] for entry in undoings if entry["uid"] == window.uid)
    return start is not None and any(at >= format_time(start) for at in times)
