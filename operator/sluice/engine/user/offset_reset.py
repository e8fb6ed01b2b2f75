"""Decides whether the consumers of a User start at the first record of partitions without a committed offset."""

from sluice.api.body import Body
from sluice.api.group_share import GroupType
from sluice.api.objects import Cluster, Key, User, key_of
from sluice.engine.runtime.bulk import cluster_key_of
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_sibling_clusters
from sluice.plan.approval.topic_policy import read_policy
from sluice.plan.ownership import allows_namespace, name_in_kafka
from sluice.plan.user.acl_coverage import grants_read


class OffsetReset:
    """Tracks share groups, whose consumers reject ``auto.offset.reset``, and topics that forbid repeats."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._exceptions: dict[Key, tuple[Key, str, str]] = {}
        """For each such object: its cluster, and the resource type and name by which ACLs refer to it."""
        for kind in ("ConsumerGroup", "Topic", "DeletedTopic"):
            for body in filter(_is_exception, context.index.list(kind)):
                self._exceptions[key_of(body)] = _locate(body)
        context.index.subscribe(self._note_change)

    def _note_change(self, key: Key, _: IndexChange, _before: Body | None, after: Body | None) -> None:
        previous = self._exceptions.pop(key, None)
        if after is not None and _is_exception(after):
            self._exceptions[key] = _locate(after)
        for _cluster, resource, name in filter(None, {previous} ^ {self._exceptions.get(key)}):
            for user in self._context.index.list("User"):
                if grants_read(user["spec"].get("acls") or (), resource, name):
                    self._context.enqueue(key_of(user))

    def reads_from_start(self, cluster: Cluster, user: User) -> bool:
        """Whether the User's Secret sets ``auto.offset.reset=earliest``."""
        acls = [acl.manifest() for acl in user.spec.acls] if self._exceptions else []
        siblings = {key_of(body) for body in find_sibling_clusters(self._context, cluster)}
        return not any(
            grants_read(acls, resource, name)
            for key, (of, resource, name) in self._exceptions.items()
            if of in siblings or (of == cluster.key and allows_namespace(cluster, key.namespace))
        )


def _is_exception(body: Body) -> bool:
    if body["kind"] == "ConsumerGroup":
        return bool(body["spec"].get("type") == GroupType.SHARE)
    return body["kind"] in ("Topic", "DeletedTopic") and read_policy(body).at_most_once


def _locate(body: Body) -> tuple[Key, str, str]:
    return cluster_key_of(body), "Group" if body["kind"] == "ConsumerGroup" else "Topic", name_in_kafka(body)
