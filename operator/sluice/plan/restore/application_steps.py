"""The steps that applications need before they start against a restored or promoted cluster."""

from collections.abc import Sequence
from typing import Final

from sluice.api.restore import MOST_LISTED_APPLICATIONS, ApplicationStep, ApplicationType
from sluice.plan.archive.application_topics import list_applications
from sluice.plan.archive.commits import RestorePoint
from sluice.plan.text import join_some

_MOST_IN_MESSAGE: Final = 10
_CHECKPOINTS: Final = (
    "Sluice can't recognize jobs that store offsets in checkpoints, as Flink's do. Such a job has to discard the"
    " offsets and transactions in its checkpoint, and start from its group's committed offsets with the state that"
    " matches them. For a switchover, stop the job's input, and take a savepoint only when its group has no lag. After"
    " a failover or a restore, use the checkpoint from the time of the groups' offsets, which may not be the newest"
)


def list_application_steps(point: RestorePoint, *, is_switchover: bool = False) -> list[ApplicationStep]:
    """One step for each type of application in a restore point. Set ``is_switchover`` once nothing can be lost."""
    steps = []
    # An application without internal topics may still have a state directory, for example for a global table.
    with_metadata = [group for group, metadata in (point.streams_metadata or {}).items() if metadata]
    if ids := sorted({*with_metadata, *(application.id for application in list_applications(point))}):
        message = (
            f"Kafka Streams ({join_some(ids, _MOST_IN_MESSAGE)}): delete the state directory of every instance before"
            " it starts against this cluster. A directory that is kept refers to the old cluster's offsets, which"
            " causes wrong results without an error"
        )
        steps.append(_make_step(ApplicationType.KAFKA_STREAMS, ids, message))
    if topics := sorted(topic.name for topic in point.topics if topic.topic_id in point.connect_offsets):
        message = (
            f"Kafka Connect (offsets in {join_some(topics, _MOST_IN_MESSAGE)}): restart the workers with this cluster's"
            " settings, and with an empty topic as status.storage.topic, because old statuses can hide a failed task"
        )
        if not is_switchover:
            message += (
                ". After a failover or a restore, a source connector such as Debezium skips changes without an error,"
                " unless its database can send them again, as PostgreSQL can with lsn.flush.mode=manual. Otherwise,"
                " stop the connector, wait until the sinks have no lag, empty their tables, delete the connector's"
                " offsets, and resume it to take a new snapshot"
            )
        steps.append(_make_step(ApplicationType.KAFKA_CONNECT, topics, message))
    return [*steps, ApplicationStep(type=ApplicationType.CHECKPOINTS, message=_CHECKPOINTS)]


def refer_to_application_steps(steps: Sequence[ApplicationStep] | None) -> str:
    """The sentence that a result's message gets, with its leading period, if Sluice has recognized an application."""
    if not any(step.names for step in steps or ()):
        return ""
    return ". Before you start your applications, follow the steps in status.restore.applications"


def _make_step(type_: ApplicationType, names: Sequence[str], message: str) -> ApplicationStep:
    return ApplicationStep(type=type_, names=list(names[:MOST_LISTED_APPLICATIONS]), count=len(names), message=message)
