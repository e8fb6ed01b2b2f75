"""Feature levels after upgrades: reported while they can be raised, and raised on request or after the soak."""

from collections.abc import Sequence
from dataclasses import replace

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.api.upgrade import FINALIZE_ANNOTATION, FeatureChange, Finalize, Upgrade
from sluice.engine.cluster.objects import ClusterObjects, record_identity
from sluice.engine.cluster.step_values import KafkaView
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.cluster.nodes.identity import ClusterIdentity, version_key
from sluice.plan.cluster.nodes.kafka_version import target_version
from sluice.plan.cluster.upgrade import feature_levels
from sluice.plan.cluster.upgrade.feature_levels import Feature
from sluice.plan.problem import Problem
from sluice.plan.text import join_some


async def finalise_features(
    context: Context,
    cluster: Cluster,
    objects: ClusterObjects,
    admin: KafkaAdmin,
    view: KafkaView,
    previous: Sequence[str],
    *,
    at_rest: bool,
    unready: Sequence[str] = (),
) -> KafkaView:
    """Report Kafka's pending feature levels, and raise them if wanted and no upgrade is under way (``at_rest``).

    Pending levels are read from Kafka, not from the last upgrade's record. A level is raised only after an earlier
    reconciliation has announced it in the status, since raising may be irreversible.

    ``previous`` names nodes that the spec no longer has. They get no upgrades, so Kafka may refuse higher levels.
    The same holds for ``unready`` nodes: an upgrade can complete while one is registered with its previous version.

    Raises:
        ChangedError: another tool has raised the levels, which rules out the version that this reconciliation chose.
    """
    wanted_version, _ = target_version(cluster.spec, view.identity)
    features = await admin.describe_features()
    identity = await _record_oldest_version(objects, view.identity, features)
    if target_version(cluster.spec, identity)[0] != wanted_version:
        raise ChangedError(f"feature {feature_levels.METADATA_VERSION}")
    if not at_rest or version_key(wanted_version) < version_key(identity.version):
        return replace(view, identity=identity)

    pending = [_describe_change(feature) for feature in feature_levels.pending_features(features)]
    view = replace(view, identity=identity, features=pending, problems=list(view.problems))
    # The status keeps the annotation's value once that request has been carried out.
    token = cluster.annotations.get(FINALIZE_ANNOTATION) or None
    is_requested = token is not None and token != cluster.status.finalize
    is_automatic = (cluster.spec.upgrade or Upgrade()).finalize is Finalize.AFTER_SOAK
    if pending and (is_requested or is_automatic):
        if why_wait := _explain_wait(previous, unready):
            view = replace(view, problems=[*view.problems, Problem(Reason.WAITING_FOR_NODES, why_wait, waiting=True)])
        else:
            view = await _raise_announced_levels(context, cluster, objects, admin, view)
    return replace(view, finalized=token if is_requested and not view.features else None)


async def _raise_announced_levels(
    context: Context, cluster: Cluster, objects: ClusterObjects, admin: KafkaAdmin, view: KafkaView
) -> KafkaView:
    """Raise those pending levels in ``view.features`` that the status already shows, until Kafka refuses one.

    Returns the view with the levels that are still pending, the recorded identity, and the refusal as a problem.
    """
    identity = view.identity
    pending = list(view.features or ())
    problems = list(view.problems)
    announced = [change for change in pending if change in cluster.status.features]
    try:
        for change in announced:
            # Written down first: from the next request on older versions can't read the metadata.
            identity = await _record_oldest_version(objects, identity, [Feature(change.name, change.to, change.to)])
            await admin.raise_feature(change.name, change.to)
            pending.remove(change)
            message = f"feature {change.name} was raised from level {change.level} to {change.to}"
            context.events.publish(cluster, "Normal", Reason.FINALIZED, message)
    except KafkaRefusedError as error:
        problems.append(Problem(error.reason, f"Kafka rejected the request to raise a feature level: {error.message}"))
    return replace(view, identity=identity, features=pending, problems=problems)


def _describe_change(feature: Feature) -> FeatureChange:
    irreversible = feature_levels.is_irreversible(feature)
    return FeatureChange(name=feature.name, level=feature.level, to=feature.highest, irreversible=irreversible)


def _explain_wait(removed: Sequence[str], unready: Sequence[str]) -> str | None:
    if removed:
        return f"Sluice will raise the feature levels after it has removed {join_some(removed)} (no longer in the spec)"
    if unready:
        return f"Sluice will raise the feature levels when all nodes are ready. Waiting for {join_some(unready)}"
    return None


async def _record_oldest_version(
    objects: ClusterObjects, known: ClusterIdentity, levels: Sequence[Feature]
) -> ClusterIdentity:
    """Record in the identity the oldest Kafka version that can read metadata of these levels, if it has risen."""
    oldest = feature_levels.oldest_reader(levels)
    if version_key(known.format_version) >= version_key(oldest):
        return known
    return await record_identity(objects, replace(known, format_version=oldest))
