"""The topics that a standby must not copy, because their ``residency`` doesn't allow the standby's regions."""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.replay.planning.residency import ClusterRegions, TopicRegions, describe_regions, residency_boundary
from sluice.plan.restore.missing_records_confirmation import LEFT_BEHIND
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.text import join_some, name_items


@dataclass(frozen=True)
class StandbyResidency:
    """The result of comparing the topics' residency with a standby's regions.

    Attributes:
        forbidden: the topics that get no records.
        refusals: the reasons against any promotion, and ``entries`` of ``allowMissing`` that lift them.
        differences: further reasons against a switchover.
    """

    forbidden: frozenset[str] = frozenset()
    refusals: Sequence[str] = ()
    entries: Sequence[str] = ()
    differences: Sequence[str] = ()
    warnings: Sequence[str] = ()


def find_archived_regions(topic_id: str, commits: Sequence[ArchiveCommit], last: tuple[str, ...]) -> tuple[str, ...]:
    """The primary's residency of a topic in the first commit that has the topic, or else the ``last`` known one."""
    return next((tuple(commit.residency.get(topic_id, ())) for commit in commits if topic_id in commit.names), last)


def list_archived_rules(
    ids: Mapping[str, str], commits: Sequence[ArchiveCommit], record: StandbyRecord
) -> list[TopicRegions]:
    """The primary's residency of the topics with these ``ids`` by name."""
    known = {topic.source_id: topic.residency for topic in record.topics.values()}
    found = {name: find_archived_regions(topic_id, commits, known.get(topic_id, ())) for name, topic_id in ids.items()}
    return [TopicRegions(name, regions) for name, regions in found.items() if regions]


def judge_residency(
    rules: Iterable[TopicRegions], regions: Sequence[str], record: StandbyRecord, left_behind: Collection[str]
) -> StandbyResidency:
    """Decide which topics a standby in these ``regions`` must not copy, and what that means for a promotion.

    ``rules`` has the regions in which each topic must remain. A forbidden topic blocks every promotion, unless the user
    has listed it in ``left_behind``. Records of such a topic that were copied earlier block a switchover.
    """
    target = ClusterRegions("", tuple(regions), another=True)
    broken_rules = {rule.topic: rule for rule in rules if residency_boundary([rule], (), target).refusal}
    if not broken_rules:
        return StandbyResidency(frozenset(), [], [], [], [])
    names = sorted(broken_rules)

    # A standby of release 0.4.0, which has no random id, copied such topics. Without spec.regions it may well be in an
    # allowed region, so an upgrade must not stop them.
    if not regions and not record.random_id:
        conflict = _describe_conflict(names, broken_rules, regions)
        warning = f"{conflict}. Set spec.regions, so that Sluice can check where it copies records"
        return StandbyResidency(frozenset(), [], [], [], warnings=[warning])

    warnings = []
    if accepted := [name for name in names if name in left_behind]:
        warnings.append(f"{_describe_conflict(accepted, broken_rules, regions)}, so Sluice doesn't copy these records")
    differences = []
    if copied := [name for name in names if name in record.topics]:
        differences.append(
            f"this cluster still contains earlier records of {name_items('topic', copied)}, which a residency doesn't"
            " allow here. Delete each such topic in this Kafka cluster"
        )
    refused = [name for name in names if name not in left_behind]
    entries = [f"{LEFT_BEHIND}{name}" for name in refused]
    refusals = []
    if refused:
        refusals.append(
            f"{_describe_conflict(refused, broken_rules, regions)}, so Sluice doesn't copy these records. Correct"
            " spec.regions, or spec.residency of the Topic objects in both regions. To do without these records, add"
            f" {join_some(list(map(json.dumps, entries)))} to spec.restoreFrom.allowMissing"
        )
    return StandbyResidency(frozenset(names), refusals, entries, differences, [*warnings, *differences])


def _describe_conflict(names: Sequence[str], rules: Mapping[str, TopicRegions], regions: Sequence[str]) -> str:
    """The clause that these topics can't be in the standby's ``regions``, with the first one's rule as an example."""
    first = rules[names[0]]
    allowed = f"{'that topic' if len(names) == 1 else first.topic} must remain in {describe_regions(first.regions)}"
    where = f"this cluster is in {describe_regions(regions)}" if regions else "this cluster has no spec.regions"
    return f"{name_items('topic', names, 'have')} a residency ({allowed}), but {where}"
