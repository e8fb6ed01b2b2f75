"""The description of a restore, or of the start of a standby, for its approvers and for the audit log's views."""

from collections.abc import Iterator
from typing import Any

from sluice.api.restore import RestoreFrom, RestoreStatus
from sluice.plan.approval.plan_description import PlanDescription, PlanFact
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.text import describe_bytes, format_count, join_some


def list_approved_fields(plan: RestorePlan) -> dict[str, Any]:
    """The fields of a plan that its hash covers, by their names in ``status.restore`` and in the audit log."""
    return {
        "archiveId": plan.archive_id,
        "kafkaId": plan.kafka_id,
        "commit": plan.commit,
        "newestCommit": plan.newest_commit,
        "missingOffsets": plan.missing or None,
    }


def describe_restore(cluster: str, spec: RestoreFrom, status: RestoreStatus) -> PlanDescription:
    """Describe a plan that is waiting for approval. Whatever changes its hash also changes the description."""
    noun = "standby" if spec.follow else "restore"
    subject = f"{noun} of Archive {spec.archive.name} in {cluster}"
    facts = [*_describe_contents(status), *describe_restore_source(status)]
    if spec.allow_missing:
        facts.append(PlanFact("May be missing", ", ".join(spec.allow_missing)))
    return PlanDescription(subject, tuple(facts), plan_hash=status.plan_hash)


def _describe_contents(status: RestoreStatus) -> Iterator[PlanFact]:
    if status.point_time is not None:
        yield PlanFact("Restore point", status.point_time)
    contents = f"{format_count(status.topics or 0, 'topic')} and {format_count(status.groups or 0, 'group')}"
    if status.total_bytes is not None:
        contents += f", about {describe_bytes(status.total_bytes)}"
    yield PlanFact("Size", contents)
    if status.largest_topics:
        yield PlanFact("Largest topics", join_some([topic.name for topic in status.largest_topics]))


def describe_restore_source(status: RestoreStatus) -> Iterator[PlanFact]:
    """The facts about a restore that its audit entry contains too, as far as they are known."""
    if status.commit:
        yield PlanFact("Archive commit", _describe_commit(status.commit, status.newest_commit))
    if status.missing_offsets:
        yield PlanFact(
            "Missing", f"{format_count(status.missing_offsets, 'offset')}, which the archive doesn't contain"
        )
    if status.timeline is not None:
        yield PlanFact("Follows", f"the primary of archive generation {status.timeline}")
    if status.archive_id is not None:
        yield PlanFact("Archive id", status.archive_id, is_background=True)
    if status.kafka_id is not None:
        yield PlanFact("Kafka cluster id", status.kafka_id, is_background=True)


def _describe_commit(commit: int, newest: int | None) -> str:
    if newest is None:
        return str(commit)
    if commit == newest:
        return f"{commit}, the newest restore point"
    return f"{commit}, although the newest restore point is in archive commit {newest}"
