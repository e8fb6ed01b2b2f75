"""The admission rules that need more than Sluice's own objects, and what ``kubectl sluice check`` reports instead.

A *lookup* is a rule that queries Kubernetes or a schema registry, or that takes too long for the event loop. `LOOKUPS`
lists the lookups of each kind. The webhook (``handlers/kinds.py``) and ``check`` (``plan/admission/manifest_check.py``)
both go through that list, and the type checker fails until both handle a new entry.

``check`` has no cluster, so it reports a rule as unchecked if the rule could refuse the change at hand. The functions
below decide that, also for the rules that depend on a status, on Kafka or on the user's permissions.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from sluice.api.body import Body
from sluice.api.objects import KINDS, Cluster, Topic
from sluice.api.retention_hold import RELEASE_ANNOTATION
from sluice.plan.admission.request_annotations import (
    APPROVABLE_KINDS,
    find_effective_claims,
    find_release_request,
    find_secret_to_authorize,
)
from sluice.plan.approval.approvers import ApprovalVerb
from sluice.plan.cluster.nodes.removed_ids_admission import list_changed_lists
from sluice.plan.cluster.pods.template_changes import list_changed_templates
from sluice.plan.cluster.storage.encryption import find_encrypted_pools
from sluice.plan.text import join_some
from sluice.plan.user.client_restarts import workloads_to_authorize
from sluice.plan.window.admission import find_removed_classes
from sluice.plan.window.deleted_topic import window_of

if TYPE_CHECKING:  # only ``check`` needs the validator of JSON Schemas that this module loads
    from sluice.plan.admission.crd_validation import FieldPath


class AdmissionLookup(Enum):
    """A rule of the validating webhook that runs after `review_spec` has admitted the object."""

    SCHEMA = auto()
    """A Topic's schema compiles, and is compatible with its previous versions."""
    EXPRESSIONS = auto()
    """A ReplayJob's expressions fit the schemas of its source topics."""
    POD_TEMPLATES = auto()
    """The API server accepts a StatefulSet with each changed pod template."""
    ENCRYPTION = auto()
    """The StorageClasses and volumes of pools with ``storage.encryption`` are known to encrypt."""
    ZONES = auto()
    """The ``zones`` of each pool include the zones of its volumes."""
    SHARING = auto()
    """Newly allowed namespaces have entries in ``tenants``, unless the cluster is recreated on its volumes."""


LOOKUPS: Final[Mapping[str, tuple[AdmissionLookup, ...]]] = {
    "Topic": (AdmissionLookup.SCHEMA,),
    "ReplayJob": (AdmissionLookup.EXPRESSIONS,),
    "MessagingCluster": (
        AdmissionLookup.POD_TEMPLATES,
        AdmissionLookup.ENCRYPTION,
        AdmissionLookup.ZONES,
        AdmissionLookup.SHARING,
    ),
}


class UncheckedRule(NamedTuple):
    """A rule that could refuse a change, but can't be applied without a cluster; and the field that it is about."""

    message: str
    path: FieldPath


def find_unchecked_templates(body: Body, old: Body | None) -> Iterator[UncheckedRule]:
    """The pod templates that the webhook would send to the API server in a dry run."""
    for change in list_changed_templates(body, old):
        why = f"{change.field} wasn't fully checked, because only the Kubernetes API server can validate a pod template"
        yield UncheckedRule(why, change.path)


def find_unchecked_encryption(body: Body, old: Body | None) -> Iterator[UncheckedRule]:
    """The pools that newly require encryption, or need more encrypted volumes. Other pools only get warnings."""
    pools, before = find_encrypted_pools(body), find_encrypted_pools(old or {})
    for number, entry in enumerate(body["spec"].get("nodePools") or ()):
        name = entry["name"]
        if name in pools and (name not in before or pools[name].replicas > before[name].replicas):
            why = (
                f"node pool {name} requires encrypted volumes, but its StorageClass wasn't checked. The webhook refuses"
                " the pool if that StorageClass isn't known to encrypt"
            )
            yield UncheckedRule(why, ("spec", "nodePools", number, "storage", "encryption"))


def find_unchecked_zones(body: Body, old: Body | None) -> Iterator[UncheckedRule]:
    """Yield a note for each existing node pool whose new ``zones`` may exclude the zone of one of its volumes.

    Only the webhook can look up the volumes, so an offline check reports the rule as unchecked.
    """
    if not old:
        return
    before = {pool["name"]: pool for pool in old["spec"].get("nodePools") or ()}
    for number, pool in enumerate(body["spec"].get("nodePools") or ()):
        if "zones" not in pool or (previous := before.get(pool["name"])) is None:
            continue
        keeps_zones = set(previous.get("zones") or [previous.get("rack")]) <= set(pool["zones"])
        if not keeps_zones or previous.get("rackTopologyKey") != pool.get("rackTopologyKey"):
            why = (
                f"the zones of node pool {pool['name']} change, but its volumes weren't checked. The webhook refuses "
                "this change if one of its volumes is in another zone"
            )
            yield UncheckedRule(why, ("spec", "nodePools", number, "zones"))


def find_unchecked_cluster_state(body: Body, old: Body, cluster: Cluster) -> Iterator[UncheckedRule]:
    """The changes of a MessagingCluster that `review_spec` compares with its status, or with DeletedTopics."""
    if body["spec"].get("version") != old["spec"].get("version"):
        why = (
            "spec.version changes, but it wasn't checked against the oldest version that the cluster can be "
            "downgraded to. That version is recorded only in the cluster's status"
        )
        yield UncheckedRule(why, ("spec", "version"))
    for number, name in list_changed_lists(body, old):
        why = (
            f"removedIds of node pool {name} wasn't compared with the ids of the cluster's brokers, which are recorded "
            "only in the cluster's status"
        )
        yield UncheckedRule(why, ("spec", "nodePools", number, "removedIds"))
    for name in sorted(find_removed_classes(old, cluster.spec)):
        why = (
            f"retention class {name} is removed, but deleted topics weren't checked. The webhook refuses this change if"
            " a topic of that class is still in its deletion window"
        )
        yield UncheckedRule(why, ("spec", "retention"))


def find_unchecked_window(topic: Topic, cluster: Cluster) -> Iterator[UncheckedRule]:
    """A new Topic with a deletion window. If it was deleted recently and is added again, its name is still taken."""
    if window_of(topic, cluster.spec) is not None:
        why = (
            "deleted topics weren't checked. If a topic of this name is still in its deletion window, the webhook"
            " refuses a new Topic object unless it restores that topic"
        )
        yield UncheckedRule(why, ("metadata", "name"))


def find_unchecked_requests(body: Body, old: Body | None) -> Iterator[UncheckedRule]:
    """Yield a note for each part of a change that only the webhook can check, so that an offline check reports it.

    These parts depend on the user's permissions, on a plan in the status, or on Kafka. ``old`` is None for a new
    object.
    """
    kind = body["kind"]
    if kind in APPROVABLE_KINDS:
        for verb in find_effective_claims(body, old, APPROVABLE_KINDS[kind]):
            path = ("metadata", "annotations", verb.annotation)
            yield _require_permission(f"use the verb {verb} on {KINDS[kind].plural}", path)
            if verb is ApprovalVerb.APPROVE:
                yield UncheckedRule(f"{verb.annotation} wasn't compared with the plan in the object's status", path)
    elif kind == "RetentionHold" and old is None:
        yield _require_permission("use the verb hold on retentionholds", ())
        why = (
            "spec.topics wasn't compared with the topics in Kafka. The webhook refuses a hold on a topic that exists"
            " neither in Kafka, nor as a Topic object, nor in an Archive"
        )
        yield UncheckedRule(why, ("spec", "topics"))
    elif kind == "RetentionHold" and find_release_request(body, old) is not None:
        path = ("metadata", "annotations", RELEASE_ANNOTATION)
        yield _require_permission("use the verb release on retentionholds", path)
    elif kind == "User":
        if secret := find_secret_to_authorize(body, old):
            yield _require_permission(f"read Secret {secret}", ("spec", "passwordSecretRef"))
        if workloads := workloads_to_authorize(body, old):
            yield _require_permission(f"patch {join_some(workloads)}", ("spec", "restartOnRotation"))


def _require_permission(action: str, path: FieldPath) -> UncheckedRule:
    return UncheckedRule(f"permissions weren't checked. The user who applies this must be allowed to {action}", path)
