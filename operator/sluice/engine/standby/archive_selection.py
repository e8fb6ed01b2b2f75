"""Checks that a standby's own Archive would continue to archive the copied topics after a promotion."""

from collections.abc import Mapping
from datetime import timedelta
from typing import Final

from sluice.engine.restore.step import JOURNAL
from sluice.engine.runtime.topic_policies import find_policies
from sluice.engine.standby.step import StandbyPass
from sluice.plan.archive.topic_selection import select_topics
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.standby.status import warn_of_unselected_topics

_EVERY: Final = timedelta(minutes=1)


def check_archive_selection(step: StandbyPass, found: Mapping[str, TopicDescription]) -> None:
    """Update the warning about those of the ``found`` topics that the Archive doesn't select."""
    if step.is_due("selection", _EVERY):
        context = step.current.context
        cluster = step.current.cluster
        bodies = context.index.of_cluster(cluster.key, "Topic")
        policies = find_policies(context, cluster, found, lambda policy: policy.residency)
        selected = select_topics(step.archive.spec, cluster, found, bodies, policies, JOURNAL).names
        step.known.warnings["selection"] = warn_of_unselected_topics(found.keys() - set(selected.values()))
        step.note_done("selection")
