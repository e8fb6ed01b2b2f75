"""Ways in which a region goes back in time: restores of Kubernetes, Git reverts, and a cluster that is emptied."""

from harness.simulation.kubernetes.values import omit
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.sites import PREFIX
from sluice.api.objects import KINDS

_BACKED_UP = {*KINDS, "Secret", "ConfigMap"} - {"Erasure", "ReplayJob"}
"""Without its status, a request would be carried out again."""
_SET_BY_SERVER = ("uid", "resourceVersion", "generation", "creationTimestamp", "ownerReferences")


def restore_kubernetes(site, snapshot, *, with_statuses):
    """With statuses, etcd is restored. Without, a tool creates the objects again in a new Kubernetes cluster.

    A cluster that Sluice runs always gets its etcd back, because it would otherwise lose its volumes.
    """
    kubernetes = site.region.kubernetes
    site.region.operator.kill()
    if with_statuses or site.kind == "managed":
        kubernetes.restore(snapshot)
    else:
        site.lost_statuses = site.kafka.now()
        kubernetes.restore(site.blank)
        for body in (one.body for one in snapshot.objects):
            if body["kind"] in _BACKED_UP and "deletionTimestamp" not in body["metadata"]:
                kubernetes.put(omit(body, "status") | {"metadata": omit(body["metadata"], *_SET_BY_SERVER)})
    site.jobs.notice_restore()
    site.region.cluster.notice_restore(None, with_statuses)


def remove_and_revert(site, simulation):
    """Git removes ``restoreFrom``, and that commit is soon reverted."""
    manifest = site.region.manifests[CLUSTER]
    site.region.edit(CLUSTER, {"restoreFrom": None})
    simulation.wait(15)
    site.region.apply_manifest(manifest)
    simulation.wait(5)


def empty_site(site, *, keeps_own_topics):
    """Remove all objects, and the clients' data in an external Kafka cluster. The user may overlook Sluice's topics."""
    site.stop_operator()
    site.stop_pods()
    restore_kubernetes(site, site.blank, with_statuses=True)
    site.region.manifests.clear()
    site.heal()
    empty_kafka(site.kafka, keeps_own_topics=keeps_own_topics)


def empty_kafka(kafka, *, keeps_own_topics):
    """Leave the cluster's id, and the operator's own login."""

    def choose(names):
        return [name for name in names if not name.startswith(("__", "sluice") if keeps_own_topics else "__")]

    for transaction in [one for one in kafka.transactions.values() if one.open]:
        kafka.abort(transaction)
    for acl in sorted(kafka.acls, key=lambda acl: acl.permission):
        kafka.remove_acl(acl)
    for login in [name for name in kafka.credentials if name != "sluice"]:
        kafka.set_password(login, None)
    for group in [name for name in kafka.groups if name.startswith(PREFIX) or not keeps_own_topics]:
        kafka.leave(group)
        kafka.delete_group(group)
    for name in choose(kafka.topics):
        kafka.delete_topic(name)
