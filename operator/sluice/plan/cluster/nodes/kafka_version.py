"""The Kafka version that a cluster's nodes should run, and the refusals of a spec's version."""

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.reasons import Reason
from sluice.plan.cluster.nodes.identity import ClusterIdentity, version_key
from sluice.plan.problem import Problem
from sluice.versions import DEFAULT_KAFKA_VERSION, KAFKA_VERSIONS


def first_version(spec: MessagingClusterSpec) -> str:
    """Kafka version of a cluster that is made now; the newest known one where `target_version` refuses the spec's."""
    return spec.version if spec.version in KAFKA_VERSIONS else DEFAULT_KAFKA_VERSION


def target_version(spec: MessagingClusterSpec, identity: ClusterIdentity) -> tuple[str, Problem | None]:
    """The Kafka version that nodes should run: the spec's, or the present version and why the spec's is refused."""
    wanted = spec.version or identity.version
    if version_key(wanted) < version_key(identity.format_version):
        return identity.version, Problem(
            Reason.VERSION_NOT_REACHABLE,
            f"the nodes remain on Kafka {identity.version}, because Kafka {wanted} can't read metadata of version "
            f"{identity.format_version}, with which the cluster was formatted or finalized. Restore the previous "
            "spec.version, or copy the topics to another cluster",
        )
    if skipped := [v for v in KAFKA_VERSIONS if _minor(identity.version) < _minor(v) < _minor(wanted)]:
        return identity.version, Problem(
            Reason.VERSION_NOT_REACHABLE,
            f"the nodes remain on Kafka {identity.version}, because an upgrade to Kafka {wanted} would skip "
            f"{', '.join(skipped)}: set spec.version to {skipped[0]} first",
        )
    if wanted not in KAFKA_VERSIONS and wanted != identity.version:
        return identity.version, Problem(
            Reason.VERSION_NOT_REACHABLE,
            f"the nodes remain on Kafka {identity.version}, because this release of Sluice doesn't support Kafka "
            f"{wanted}: upgrade Sluice, or set spec.version to one of {', '.join(KAFKA_VERSIONS)}",
        )
    return wanted, None


def _minor(version: str) -> tuple[int, ...]:
    return version_key(version)[:2]
