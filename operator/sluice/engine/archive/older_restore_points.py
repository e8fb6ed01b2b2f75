"""Reports how far back the older restore points are complete and exact, and finds the commits that they need."""

from sluice.api.objects import Key
from sluice.archive.catalog.needed_commits import find_needed_commits
from sluice.archive.catalog.points import PointSpans, assess_points
from sluice.archive.errors import DamagedArchiveError
from sluice.engine.archive.maximum_retention import read_maximum_retentions
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.index import Index
from sluice.plan.archive.retention_beyond_keep import plan_stay_limits
from sluice.plan.times import format_ms
from sluice.plan.topic.record_lifetime import LIFETIME_KEYS, DeletionDelays, record_lifetime


async def find_commits_for_points(scan: ArchiveScan, keep: str, first_commit: int) -> dict[str, int]:
    """By topic id, the earliest commit that stays for the restore points from ``first_commit`` on."""
    repository = scan.repository
    limits = plan_stay_limits(
        scan.context.archives.read_clock_ms(),
        keep,
        await _read_longest_in_kafka(scan, first_commit),
        read_maximum_retentions(scan),
        shares_packs=scan.archive.spec.lock is not None and not repository.keyrings.root_key.can_destroy,
    )
    return await find_needed_commits(repository.catalog, first_commit, limits)


async def _read_longest_in_kafka(scan: ArchiveScan, first_commit: int) -> dict[str, float]:
    """By topic id, the longest time for which Kafka may keep a record, for the first restore point from this commit.

    That is the longer of the times under the topic's current settings and under its settings in the restore point. A
    deleted topic has only the latter, which include everything that a class with ``atMost`` sets.
    """
    commit = await scan.repository.catalog.find_next_point(first_commit)
    topics = commit.point.topics if commit and commit.point else ()
    live = {topic.topic_id: topic.name for topic in topics if topic.topic_id in scan.selection.all_ids}
    configs = (await scan.admin.each_topic_config(dict.fromkeys(live.values(), LIFETIME_KEYS))).found
    longest = {}
    for topic in topics:
        current_settings = {key: entry.value for key, entry in configs.get(live.get(topic.topic_id, ""), {}).items()}
        settings_at_point = {**current_settings, **topic.config}
        known = (current_settings, settings_at_point) if topic.topic_id in live else (settings_at_point,)
        longest[topic.topic_id] = max(record_lifetime(config, DeletionDelays()).longest for config in known)
    return longest


class OlderPointsStep:
    """Step: write ``status.olderPoints``. It looks again after an amendment or a repair."""

    def __init__(self, index: Index) -> None:
        self._known: dict[Key, tuple[object, PointSpans]] = index.make_cache("Archive")

    async def __call__(self, scan: ArchiveScan) -> None:
        """Report the oldest restore point, and since when the restore points are whole and exact.

        The assessment is cached until one of its ``inputs`` changes. It also runs for an archive that is only read.
        """
        if scan.found is None:
            return
        archive = scan.archive
        catalog = scan.found.catalog
        assessed_for, spans = self._known.get(archive.key, (None, PointSpans()))
        # Until one point is exact, each new one may be the first.
        waits_for = archive.status.last_commit if spans.exact is None else None
        inputs = (scan.found.identity, catalog.amendments.count, scan.damage, waits_for)
        if inputs != assessed_for:
            try:
                spans = await assess_points(catalog)
            except DamagedArchiveError:  # the status then promises nothing, and a verification names the object
                spans = PointSpans()
            self._known[archive.key] = inputs, spans
        points = dict(zip(("oldest", "wholeSince", "exactSince"), spans, strict=True))
        wanted = {name: None if point is None else format_ms(point.time_ms) for name, point in points.items()}
        stored = archive.status.older_points.manifest() if archive.status.older_points else {}
        if any(stored.get(name) != time for name, time in wanted.items()):
            await scan.store({"olderPoints": wanted if spans.oldest is not None else None})
