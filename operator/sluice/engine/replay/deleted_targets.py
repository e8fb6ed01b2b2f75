"""A replay waits while a topic that it writes to is in its deletion window.

Kafka refuses the workers there. Where it doesn't, their copies would be deleted with the topic.
"""

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.planning.topics import dead_letter_topic
from sluice.plan.replay.recreated_topics import written_topic_ids
from sluice.plan.window.deleted_topic import KIND
from sluice.plan.window.lookup import DeletionWindows, is_open
from sluice.plan.window.messages import describe_waiting_replay


def find_deleted_target(context: Context, job: ReplayJob, plan: ReplayPlan) -> WaitingError | None:
    """The error for a replay that writes to a topic in its deletion window; None if it may go on."""
    topic_ids = written_topic_ids(job.spec, plan)
    letters = dead_letter_topic(job.spec)
    if letters is not None and plan.dead_letter_topic_id is not None:
        topic_ids[letters] = plan.dead_letter_topic_id
    cluster = cluster_key(destination_cluster(job.spec), job.namespace)
    windows = DeletionWindows(context.index.list(KIND))
    for name, topic_id in topic_ids.items():
        for window in windows.of(cluster, name, topic_id):
            if is_open(window) and window.spec.topic_id == topic_id:
                message = describe_waiting_replay(window, has_begun=job.status.start_time is not None)
                return WaitingError(Reason.IN_DELETION_WINDOW, message)
    return None
