"""Messages for DeletedTopics and Erasures whose cluster is deleted while their temporary settings are still in place.

Only these objects know the topic's previous settings, and they act only through the cluster that they name.
"""

from collections.abc import Iterable, Sequence

from sluice.api.body import Body, status_of
from sluice.api.deleted_topic import DeletedTopicSpec
from sluice.api.erasure import ErasureSpec
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import AnyResource, DeletedTopic, Erasure, cluster_key
from sluice.api.topic import RETENTION_MS
from sluice.plan.text import name_items
from sluice.plan.window.lookup import is_catching_up, is_open, is_original, parse_windows


def warn_of_unfinished_changes(bodies: Sequence[Body]) -> list[str]:
    """Warnings for the deletion of a MessagingCluster, from the bodies of its DeletedTopics and Erasures."""
    windows = filter(is_original, parse_windows(body for body in bodies if body["kind"] == "DeletedTopic"))
    names = {window.spec.topic_name for window in windows if is_open(window) or is_catching_up(window)}
    names |= {body["spec"]["topic"] for body in bodies if status_of(body).get("formerSettings")}
    if not names:
        return []
    return [
        f"{name_items('topic', sorted(names), 'have')} the temporary settings of a deletion window or an Erasure. The "
        "window or Erasure can continue only while a MessagingCluster with this name exists"
    ]


def describe_waiting_window(window: DeletedTopic) -> str:
    """The message of a DeletedTopic with a deletion window whose MessagingCluster doesn't exist."""
    state = "can't be deleted or restored" if is_open(window) else "can't return to its own retention"
    return _describe_wait(window, f"topic {window.spec.topic_name} {state}")


def describe_waiting_erasure(erasure: Erasure) -> str:
    """The message of an Erasure that has lowered its topic's settings, and whose MessagingCluster doesn't exist."""
    return _describe_wait(
        erasure, f"the erasure can't finish, and topic {erasure.spec.topic} keeps its lowered settings"
    )


def describe_manual_undo(resource: AnyResource) -> str | None:
    """The steps that undo what a DeletedTopic or an Erasure has changed in its topic; None if there is nothing."""
    spec, status = resource.spec, resource.status
    if isinstance(spec, ErasureSpec):
        name = spec.topic
        steps = _list_steps(status.former_settings)
    elif isinstance(spec, DeletedTopicSpec) and is_open(resource):
        name = spec.topic_name
        steps = _list_steps(status.settings)
        if status.denies_writes:
            steps.append("remove its ACL Deny Write for User:*")
    elif isinstance(spec, DeletedTopicSpec) and is_catching_up(resource):
        name = spec.topic_name
        steps = _list_steps(setting for setting in status.settings if setting.name == RETENTION_MS)
    else:
        return None
    return f"To undo the changes to topic {name}, use Kafka's own tools: {', '.join(steps)}" if steps else None


def _describe_wait(resource: AnyResource, consequence: str) -> str:
    undo = describe_manual_undo(resource)
    return (
        f"{cluster_key(resource.spec.cluster_ref, resource.namespace)} doesn't exist, so {consequence}. Apply that "
        "MessagingCluster again. If another MessagingCluster now refers to the same Kafka cluster, keep both until "
        f"this {resource.key.kind} has ended"
        + (f". Deleting this object leaves its changes in Kafka. {undo}" if undo else "")
    )


def _list_steps(settings: Iterable[FormerSetting]) -> list[str]:
    return [
        f"set {setting.name}={setting.value}" if setting.overridden else f"remove {setting.name}"
        for setting in settings
    ]
