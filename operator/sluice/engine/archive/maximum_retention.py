"""The step that keeps an archive within the ``atMost`` of its topics' retention classes."""

from sluice.api.duration import milliseconds
from sluice.api.objects import key_of
from sluice.api.reasons import Reason
from sluice.archive.store.interface import DAY_MS
from sluice.engine.archive.step_values import ArchiveScan
from sluice.plan.archive.expiry import find_keep_in_force
from sluice.plan.archive.maximum_retention import SLACK_MS, MaximumRetention, find_maximum_retentions
from sluice.plan.archive.vault_key_version_schedule import KeyLifetime
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.standby.kept_topics import describe_copies_beyond_at_most, list_kept_topics


def read_maximum_retentions(scan: ArchiveScan) -> dict[str, MaximumRetention]:
    """The maximum retentions of the cluster's topics, by name."""
    index = scan.context.index
    key = scan.cluster.key
    return find_maximum_retentions(
        scan.cluster, [*index.of_cluster(key, "Topic"), *index.of_cluster(key, "DeletedTopic")]
    )


async def keep_maximum_retentions(scan: ArchiveScan) -> None:
    """Step: remove from ``scan.selection`` the topics whose ``atMost`` doesn't allow the archive's ``keep``.

    The status lists these topics, and those whose archived records exceed their ``atMost``. When either list changes,
    the affected Topics are reconciled, so that they report it too.
    """
    index = scan.context.index
    cluster = scan.cluster
    status = scan.archive.status
    maximums = read_maximum_retentions(scan)
    keep = find_keep_in_force(scan.archive)
    selected = set(scan.selection.names.values())
    refusals = {}
    for name, maximum in maximums.items():
        if why := maximum.explain_refusal(keep):
            refusals[name] = why
    scan.selection = scan.selection.leave_out(refusals)

    left_out = sorted(refusals.keys() & selected)
    beyond = await _find_broken(scan, maximums, refusals)
    changed = set(left_out).symmetric_difference(status.left_out_for_at_most)
    changed |= set(beyond).symmetric_difference(status.beyond_at_most)
    if changed:
        await scan.store({"leftOutForAtMost": left_out or None, "beyondAtMost": beyond or None})
        for body in index.claiming(cluster.key, "Topic", sorted(changed)):
            scan.context.enqueue(key_of(body))
    await _report_kept_copies(scan, maximums)
    if maximums and scan.repository.keyrings.root_key.can_destroy:
        await _limit_key_lifetimes(scan, maximums, keep)


async def _report_kept_copies(scan: ArchiveScan, maximums: dict[str, MaximumRetention]) -> None:
    """Report the topics with an ``atMost`` of which a standby still keeps a copy, in the status and on their Topics.

    An ACL that hides a topic also stops its Topic's checks, so the Archive publishes an Event too.
    """
    kept: set[str] = set()
    if scan.handover:
        kept = maximums.keys() & list_kept_topics(scan.handover).values()
    reported = set(scan.archive.status.kept_by_standbys or ())
    if kept == reported:
        return
    await scan.store({"keptByStandbys": sorted(kept) or None})
    for body in scan.context.index.claiming(scan.cluster.key, "Topic", sorted(kept ^ reported)):
        scan.context.enqueue(key_of(body))
    if new := sorted(kept - reported):
        message = describe_copies_beyond_at_most(new)
        scan.context.events.publish(scan.archive, "Warning", Reason.EXPIRY_DELAYED, message, action="Archive")


async def _limit_key_lifetimes(scan: ArchiveScan, maximums: dict[str, MaximumRetention], keep: str) -> None:
    """Note the maximum retentions in the keyrings, since the records may expire long after their Topic is deleted."""
    last_day = format_key_day(scan.context.archives.read_clock_ms() + DAY_MS)
    lifetimes = {
        topic.topic_id: KeyLifetime(last_day, max(maximums[topic.name].room_ms, milliseconds(keep)) + SLACK_MS)
        for topic in await scan.repository.catalog.topics()
        if topic.name in maximums
    }
    await scan.repository.keyrings.limit_lifetimes(lifetimes)


async def _find_broken(scan: ArchiveScan, maximums: dict[str, MaximumRetention], refusals: dict[str, str]) -> list[str]:
    """The names of the topics with archived records that are older than their ``atMost``, or will be.

    They will be in the topics in ``refusals``, whose ``atMost`` doesn't allow the archive's ``keep``.
    """
    catalog = scan.repository.catalog
    now_ms = scan.context.archives.read_clock_ms()
    if not maximums:
        return []
    broken = set()
    for topic in await catalog.topics():
        maximum = maximums.get(topic.name)
        if maximum is None:
            continue
        extents = await catalog.extents(topic.topic_id)
        for extent in extents.values():
            is_old = 0 <= extent.min_ms < now_ms - milliseconds(maximum.at_most)
            if extent.records and (topic.name in refusals or is_old):
                broken.add(topic.name)
    return sorted(broken)
