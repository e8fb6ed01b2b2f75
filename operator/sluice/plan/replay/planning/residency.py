"""Data residency: whether the records of a replay stay within the regions that their topics are restricted to."""

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class TopicRegions:
    """The regions in which a topic's data must stay (empty: anywhere), and the Topic object (``by``) that says so."""

    topic: str
    regions: tuple[str, ...] = ()
    by: str = ""
    field: str = "spec.residency"


@dataclass(frozen=True)
class ClusterRegions:
    """A target cluster's name and its ``spec.regions``; ``another``: it isn't the source cluster."""

    cluster: str
    regions: tuple[str, ...]
    another: bool


@dataclass(frozen=True)
class RegionBoundary:
    """The regions within which a replay's records must stay (empty: anywhere), and the refusal if they wouldn't."""

    regions: tuple[str, ...] = ()
    refusal: str | None = None


ANYWHERE = RegionBoundary()


def common_regions(topic: str, restricted: Sequence[TopicRegions]) -> TopicRegions:
    """The regions that all Topic objects of one topic allow; the first object's if they have none in common."""
    first, *others = restricted or [TopicRegions(topic)]
    common = tuple(region for region in first.regions if all(region in rule.regions for rule in others))
    return TopicRegions(topic, common, ", ".join(rule.by for rule in restricted)) if common else first


def residency_boundary(
    sources: Sequence[TopicRegions], targets: Sequence[TopicRegions], to: ClusterRegions
) -> RegionBoundary:
    """The residency boundary of a replay from ``sources`` to ``targets``, which are in the cluster ``to``."""
    restricted = [source for source in sources if source.regions]
    if not restricted:
        return ANYWHERE
    within = tuple(sorted(set.intersection(*(set(source.regions) for source in restricted))))
    for source in restricted:
        if (why := _explain_breach(source, targets, to)) is not None:
            return RegionBoundary(within, why)
    return RegionBoundary(within)


def _explain_breach(source: TopicRegions, targets: Sequence[TopicRegions], to: ClusterRegions) -> str | None:
    """The reason that a copy would break the residency rule of ``source``, or None.

    The cluster ``to`` must be within the allowed regions, unless it is the source's own cluster. Each target topic must
    be restricted to those regions too.
    """
    allowed = describe_regions(source.regions)
    must = f"records of topic {source.topic} must stay within {allowed} ({source.field} of {source.by}), but"
    if to.another and not to.regions:
        return (
            f"{must} {to.cluster} has no spec.regions: set that field, or copy to a cluster that specifies its regions"
        )
    if to.another and (outside := _outside(to.regions, source)):
        return f"{must} {to.cluster} is in {outside}: copy to a cluster whose spec.regions are within {allowed}"
    for target in targets:
        if not target.regions:
            return (
                f"{must} topic {target.topic} has no spec.residency, so the records could be copied from there to any "
                f"region: create a Topic object for it with a spec.residency within {allowed}, or choose another target"
            )
        if outside := _outside(target.regions, source):
            return (
                f"{must} spec.residency of {target.by} also allows {outside} for topic {target.topic}, so the records "
                f"could be copied there later: limit that spec.residency to {allowed}, or choose another target"
            )
    return None


def _outside(regions: Sequence[str], source: TopicRegions) -> str:
    return describe_regions([region for region in regions if region not in source.regions])


def describe_regions(regions: Sequence[str]) -> str:
    """A sorted, comma-separated list of regions."""
    return ", ".join(sorted(regions))
