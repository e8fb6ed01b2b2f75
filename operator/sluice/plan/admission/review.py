"""The review of an object's spec, as both the validating webhook and ``kubectl sluice check`` run it.

The two differ only in the other objects that they know: the webhook has the operator's index, and ``check`` has the
manifests. Where a new rule goes depends on what it needs:

- A rule about the spec and other Sluice objects goes into `sluice.plan.admission.rules`, and both get it from here.
- A rule about an annotation goes into `sluice.plan.admission.request_annotations`, which both call too.
- A rule that queries Kubernetes or Kafka, or that takes long, is a lookup: see `sluice.plan.admission.lookups`.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Any, Protocol

from sluice.api.body import Body, spec_of
from sluice.api.objects import KINDS, AnyResource, Cluster, InvalidSpecError, Key, key_of, parse
from sluice.plan.admission.rules import ClusterView, find_warnings, list_refusals
from sluice.plan.admission_verdict import AdmissionVerdict
from sluice.plan.cluster.spec_conflicts import known_conflicts
from sluice.plan.ownership import find_meant_cluster, name_in_kafka
from sluice.plan.read_only import says_read_only
from sluice.plan.renames import GRACE_TEXT
from sluice.plan.settings.deleted_cluster_messages import warn_of_unfinished_changes
from sluice.plan.standby.admission import warn_of_standby_changes
from sluice.plan.text import format_count
from sluice.plan.window.admission import warn_of_long_windows
from sluice.plan.window.lookup import DeletionWindows, parse_windows


class KnownObjects(Protocol):
    """The Sluice objects that exist, as far as the caller knows: the operator's index, or a set of manifests."""

    def get(self, key: Key) -> Body | None:
        """The body of an object, or None."""

    def resource(self, key: Key) -> AnyResource | None:
        """The parsed object, or None. May raise `InvalidSpecError`."""

    def list(self, kind: str) -> Sequence[Body]:
        """All objects of a kind."""

    def of_cluster(self, cluster: Key, kind: str) -> Sequence[Body]:
        """The objects of a kind that refer to a MessagingCluster."""

    def named_like(self, cluster: Key, kind: str, name: str) -> Sequence[Body]:
        """The objects of `of_cluster` whose name in Kafka is ``name``, if ``.`` and ``_`` count as equal."""


def review_spec(
    body: Body, old: Body | None, view: ClusterView, now: datetime, *, dry_run: bool = False
) -> AdmissionVerdict:
    """Apply all rules about a spec that need no lookup. ``old`` is the object before an update.

    In a ``dry_run``, a conflict with another object is only a warning. GitOps tools try each object alone before they
    apply any, and the same sync may change the other object.
    """
    refusals = list_refusals(body, old, view)
    warnings = []
    if dry_run and refusals:
        lone_view = ClusterView(previous_cluster=view.previous_cluster, allow_open_listeners=view.allow_open_listeners)
        alone = list_refusals(body, old, lone_view)
        warnings += [
            f"{refusal}. Without --dry-run, this object would be refused"
            for refusal in refusals
            if refusal not in alone
        ]
        refusals = alone
    if not refusals:
        warnings += warn_of_admitted_spec(body, old, view, now)
    return AdmissionVerdict(refusals, warnings)


def warn_of_admitted_spec(body: Body, old: Body | None, view: ClusterView, now: datetime) -> list[str]:
    """The warnings of `review_spec` for a spec that no rule refuses."""
    warnings = sorted(known_conflicts(body) & known_conflicts(old))
    warnings += warn_of_long_windows(body, old, view.cluster, now)
    warnings += warn_of_standby_changes(body, old)
    warnings += find_warnings(body, old, view)
    warnings += [f"{key} doesn't exist, but {advice}" for key, advice in view.missing_clusters.items() if advice]
    return warnings


def build_view(body: Body, old: Body | None, objects: KnownObjects) -> ClusterView:
    """Collect the other objects that the rules need in order to review ``body``."""
    if body["kind"] == "MessagingCluster":
        dependents = {kind: objects.of_cluster(key_of(body), kind) for kind in KINDS}
        return ClusterView(
            topics=dependents["Topic"],
            windows=parse_windows(dependents["DeletedTopic"]),
            dependents=[other for others in dependents.values() for other in others],
        )
    namespace, spec = body["metadata"]["namespace"], spec_of(body)
    cluster = find_cluster_key(spec, namespace)
    target = find_cluster_key(spec.get("target"), namespace)
    previous = find_cluster_key((old or {}).get("spec"), namespace)
    # The CRD allows another clusterRef while the status reports ClusterNotFound, but that status may be outdated.
    leaves_a_cluster = previous is not None and previous != cluster and objects.get(previous) is not None
    view = ClusterView(
        cluster=_read_cluster(objects, cluster),
        target=_read_cluster(objects, target),
        previous_cluster=previous if leaves_a_cluster else None,
        missing_clusters={
            key: find_meant_cluster(key, namespace, objects.list("MessagingCluster"))
            for key in (cluster, target)
            if key is not None and objects.get(key) is None
        },
    )
    if body["kind"] != "Topic" or cluster is None:
        return view
    name = name_in_kafka(body)
    return replace(
        view,
        neighbours=_parse_readable(objects.named_like(cluster, "Topic", name)),
        windows=DeletionWindows(objects.named_like(cluster, "DeletedTopic", name)).of(cluster, name, None),
    )


def find_cluster_key(section: Any, namespace: str) -> Key | None:
    """The MessagingCluster in the ``clusterRef`` of a spec or of its ``target``; None if there is no such reference."""
    reference = section.get("clusterRef") if isinstance(section, Mapping) else None
    if not isinstance(reference, Mapping) or not isinstance(reference.get("name"), str):
        return None
    return Key("MessagingCluster", reference.get("namespace") or namespace, reference["name"])


def warn_of_cluster_deletion(cluster: Key, objects: KnownObjects) -> list[str]:
    """The warnings for deleting a MessagingCluster that other objects still refer to."""
    dependents = {kind: objects.of_cluster(cluster, kind) for kind in KINDS}
    users = ", ".join(format_count(len(bodies), kind) for kind, bodies in dependents.items() if bodies)
    if not users:
        return []
    consequence = (
        "Without the cluster, deleting them changes nothing in Kafka: users keep their access, and topics keep their "
        "records. Apply the cluster again before you delete them"
    )
    body = objects.get(cluster)
    if dependents["User"] and body is not None and "external" in body["spec"] and not says_read_only(body):
        consequence += f". However, Users that are deleted within the next {GRACE_TEXT} still lose their access"
    unfinished = warn_of_unfinished_changes([*dependents["DeletedTopic"], *dependents["Erasure"]])
    return [f"{cluster} is still used by {users}. {consequence}", *unfinished]


def _read_cluster(objects: KnownObjects, key: Key | None) -> Cluster | None:
    try:
        return None if key is None else objects.resource(key)
    except InvalidSpecError:  # the cluster's own condition reports it
        return None


def _parse_readable(bodies: Iterable[Body]) -> list[AnyResource]:
    resources = []
    for body in bodies:
        with suppress(InvalidSpecError):  # the object's own condition reports it
            resources.append(parse(body))
    return resources
