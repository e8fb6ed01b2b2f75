"""Compares a standby's Topic objects with the copied topics."""

from datetime import timedelta
from typing import Final

from sluice.api.objects import key_of
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.topic_policies import find_topic_objects
from sluice.engine.standby.step import StandbyPass
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.restore.revocation_and_hold_acls import list_held_topics
from sluice.plan.standby.topic_objects import warn_of_differing_topics

_EVERY: Final = timedelta(minutes=1)
"""Changes of the objects and of the topics are compared immediately. This interval is for holds."""


def check_topic_objects(step: StandbyPass, at: NumberedPoint) -> list[str]:
    """Update the warning about differing Topic objects, and return it."""
    context = step.current.context
    cluster = step.current.cluster
    record = step.record
    versions = [
        (b["metadata"]["uid"], b["metadata"].get("generation")) for b in context.index.of_cluster(cluster.key, "Topic")
    ]
    if step.is_due("objects", _EVERY, inputs := (versions, record.topics)):
        owners = find_topic_objects(context, cluster, record.topics)
        specs = {name: topic.spec for name, body in owners if (topic := get_readable(context, key_of(body)))}
        step.known.warnings["objects"] = warn_of_differing_topics(record, specs, list_held_topics(step.plan_at(at)))
        step.note_done("objects", inputs)
    return step.known.warnings["objects"]
