"""Compares a standby's regions with the residency that the archive and the standby's own Topic objects specify."""

from collections.abc import Collection, Mapping, Sequence
from datetime import timedelta
from typing import Final

from sluice.api.body import status_of
from sluice.engine.replay.planning.residency import read_topic_regions
from sluice.engine.restore.step import RestorePass
from sluice.engine.standby.step import StandbyPass
from sluice.plan.archive.commits import ArchiveCommit, TopicAtPoint
from sluice.plan.standby.promotion import list_left_behind
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.residency import StandbyResidency, judge_residency, list_archived_rules

_EVERY: Final = timedelta(minutes=1)
"""A change of a rule applies immediately, because it changes the inputs."""


def check_residency(step: StandbyPass, at_point: ArchiveCommit, wanted: Mapping[str, TopicAtPoint]) -> None:
    """Find the topics whose residency rules forbid a copy in this cluster's regions, and store that in ``step.known``.

    The rules are from the archive and from this cluster's Topic objects. ``at_point`` is the archive commit with the
    restore point of the ``wanted`` topics. The check is repeated only periodically and when its inputs change.
    """
    current = step.current
    record = step.record
    head = step.repository.catalog.head
    ids = {name: topic.source_id for name, topic in record.topics.items()}
    ids |= {name: topic.topic_id for name, topic in wanted.items()}
    commits = [head or at_point, at_point]
    left_behind = tuple(ids) if step.opens_now else list_left_behind(current.restore_from)
    archived = [(commit.names, commit.residency) for commit in commits]
    inputs = ids, archived, record.topics, left_behind, current.cluster.spec, _list_versions(step)
    if step.is_due("residency", _EVERY, inputs):
        step.known.residency = judge_standby_residency(current, record, ids, commits, left_behind)
        step.known.warnings["residency"] = list(step.residency.warnings)
        step.note_done("residency", inputs)


def judge_standby_residency(
    current: RestorePass,
    record: StandbyRecord,
    ids: Mapping[str, str],
    commits: Sequence[ArchiveCommit],
    left_behind: Collection[str],
) -> StandbyResidency:
    """Judge the topics with these ``ids`` by name. Without ``commits``, the primary's last known rules apply."""
    own = read_topic_regions(current.context, current.cluster, ids, everywhere=True)
    rules = [
        *list_archived_rules(ids, commits, record),
        *(rule for topic_rules in own.values() for rule in topic_rules),
    ]
    return judge_residency(rules, current.cluster.spec.regions or (), record, left_behind)


def _list_versions(step: StandbyPass) -> list[object]:
    """The objects of other MessagingClusters for the same Kafka cluster can have a residency too."""
    index = step.current.context.index
    policies = [body["metadata"]["resourceVersion"] for kind in ("Topic", "DeletedTopic") for body in index.list(kind)]
    clusters = [
        (body["metadata"]["uid"], body["metadata"].get("generation"), status_of(body).get("clusterId"))
        for body in index.list("MessagingCluster")
    ]
    return [policies, clusters]
