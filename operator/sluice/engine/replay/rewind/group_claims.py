"""Looks up the ConsumerGroup and the other Rewinds that claim the group of a Rewind."""

from contextlib import suppress
from difflib import get_close_matches
from typing import Final

from sluice.api.body import Body
from sluice.api.objects import InvalidSpecError, ReplayJob, cluster_key, key_of, parse
from sluice.engine.runtime.reconciler import Context
from sluice.plan.ownership import find_owners

_CLAIMS: Final = "ConsumerGroup"


def explain_foreign_group(context: Context, job: ReplayJob) -> str | None:
    """The reason to refuse moving a group that a ConsumerGroup of another namespace claims, or None.

    Any namespace that the cluster allows may move an unclaimed group, just as it may claim it with a ConsumerGroup.
    """
    cluster = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    group = job.spec.rewind.group
    bodies = context.index.of_cluster(cluster.key, _CLAIMS)
    staying = [body for body in bodies if _may_stay(context, body)]
    owner = find_owners(staying, cluster).get(group)
    if owner is None or owner.namespace == job.namespace:
        return None
    return (
        f"group {group} belongs to {owner}, so only a ReplayJob in namespace {owner.namespace} may move its offsets: "
        "create the Rewind there"
    )


def _may_stay(context: Context, body: Body) -> bool:
    """Whether a ConsumerGroup isn't deleted, or may still get a successor."""
    return "deletionTimestamp" not in body["metadata"] or context.graces.seconds_left(key_of(body)) > 0


def list_declared_topics(context: Context, job: ReplayJob) -> set[str]:
    """The topics that the ConsumerGroup of a Rewind's group lists."""
    cluster = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    bodies = context.index.claiming(cluster.key, _CLAIMS, [job.spec.rewind.group])
    own = [body for body in bodies if body["metadata"]["namespace"] == job.namespace]
    return {name for body in own for name in body["spec"].get("topics") or ()}


def list_other_rewinds(context: Context, job: ReplayJob) -> list[ReplayJob]:
    """The other Rewinds of a Rewind's group."""
    others: list[ReplayJob] = []
    for body in context.index.of_cluster(cluster_key(job.spec.cluster_ref, job.namespace), "ReplayJob"):
        if (body["spec"].get("rewind") or {}).get("group") == job.spec.rewind.group and key_of(body) != job.key:
            with suppress(InvalidSpecError):  # such a Rewind doesn't run
                others.append(parse(body))
    return others


def describe_mistaken_name(context: Context, job: ReplayJob) -> str:
    """A sentence with the id of the namespace's ConsumerGroup that a Rewind may mean; otherwise empty."""
    name = job.spec.rewind.group
    cluster = cluster_key(job.spec.cluster_ref, job.namespace)
    ids_by_name = {}
    for body in context.index.of_cluster(cluster, _CLAIMS):
        if body["metadata"]["namespace"] == job.namespace:
            own_name = body["metadata"]["name"]
            ids_by_name[own_name] = body["spec"].get("groupId", own_name)
    if name in ids_by_name.values():
        return ""
    if name in ids_by_name:
        id_ = ids_by_name[name]
        return f". ConsumerGroup {name} has the groupId {id_}, and a Rewind needs that id instead of the object's name"
    ids_by_spelling = ids_by_name | {id_: id_ for id_ in ids_by_name.values()}
    similar = get_close_matches(name, sorted(ids_by_spelling), n=1, cutoff=0.7)
    return f". Did you mean group {ids_by_spelling[similar[0]]}?" if similar else ""
