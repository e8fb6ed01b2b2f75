"""DeletedTopics whose topics were restored from an archive, and have other ids now."""

from collections.abc import Sequence
from contextlib import suppress

from sluice.api.objects import DeletedTopic, Key, cluster_key
from sluice.engine.runtime.bulk import call_each, get_readable
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.window.ledger_and_audit_entries import WindowJournal
from sluice.engine.window.steps import close_window
from sluice.kube.errors import AlreadyExistsError
from sluice.plan.window.deleted_topic import KIND, successor_of


def shows_restore(context: Context, key: Key) -> bool:
    """Whether a cluster's status has a finished restore. Other MessagingClusters for the restored Kafka show none."""
    cluster = get_readable(context, key)
    restore = cluster.status.restore if cluster else None
    return restore is not None and restore.completion_time is not None


async def replace_after_restore(context: Context, windows: Sequence[DeletedTopic]) -> Results:
    """Replace these DeletedTopics of one cluster if they have a previous topic id, since a spec's id can't be changed.

    Returns the results of those that must not be reconciled any further: their topics would count as lost.
    """
    key = cluster_key(windows[0].spec.cluster_ref, windows[0].namespace)
    [restored] = await call_each([key], context.restores.read)
    if isinstance(restored, Exception):
        return {window.key: restored for window in windows}
    previous = [window for window in windows if restored.is_previous(window.spec.topic_id)]
    answers = await call_each(
        previous, lambda window: _replace(context, window, restored.current_id(window.spec.topic_id))
    )
    return dict(zip((window.key for window in previous), answers, strict=True))


async def _replace(context: Context, window: DeletedTopic, topic_id: str) -> Outcome:
    """Replace a DeletedTopic by one for the restored topic's new id, and drop the offsets saved for the old id."""
    body = successor_of(window, topic_id)
    if window.spec.window is not None:
        body["metadata"]["finalizers"] = [finalizer_of(KIND)]
    with suppress(AlreadyExistsError):
        context.index.put(await context.kube.create(body))
    if window.spec.window is not None:
        cluster, admin = await context.clusters.connect_for_cleanup(
            cluster_key(window.spec.cluster_ref, window.namespace)
        )
        await WindowJournal(context, cluster, admin).forget_offsets(window)
    message = (
        f"topic {window.spec.topic_name} was restored from an archive, and now has the id {topic_id}. This object is "
        f"replaced by {KIND} {body['metadata']['name']}"
    )
    context.events.publish(window, "Normal", "Replaced", message)
    return await close_window(context, window)
