"""Decides whether the consumers of a User start at the first record of partitions without a committed offset."""

from collections.abc import Sequence
from typing import NamedTuple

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


class _Exemption(NamedTuple):
    """A share group with its topics, or a topic that forbids repeats."""

    cluster: Key
    group: str | None
    topics: tuple[str, ...]

    def applies_to(self, acls: Sequence[Body]) -> bool:
        """Whether a User with these ACLs can consume there. Many Users may read every group, but few topics."""
        may_join = self.group is None or grants_read(acls, "Group", self.group)
        return may_join and any(grants_read(acls, "Topic", name) for name in self.topics)


class OffsetReset:
    """Tracks share groups, whose consumers reject ``auto.offset.reset``, and topics that forbid repeats."""

    def __init__(self, context: Context) -> None:
        self._context = context
        bodies = (body for kind in ("ConsumerGroup", "Topic", "DeletedTopic") for body in context.index.list(kind))
        self._exemptions = {key_of(body): one for body in bodies if (one := _read_exemption(body))}
        context.index.subscribe(self._note_change)

    def _note_change(self, key: Key, _: IndexChange, _before: Body | None, after: Body | None) -> None:
        previous = self._exemptions.pop(key, None)
        if after is not None and (exemption := _read_exemption(after)):
            self._exemptions[key] = exemption
        for changed in filter(None, {previous} ^ {self._exemptions.get(key)}):
            for user in self._context.index.list("User"):
                if changed.applies_to(user["spec"].get("acls") or ()):
                    self._context.enqueue(key_of(user))

    def reads_from_start(self, cluster: Cluster, user: User) -> bool:
        """Whether the User's Secret sets ``auto.offset.reset=earliest``."""
        if not self._exemptions:
            return True
        acls = [acl.manifest() for acl in user.spec.acls]
        siblings = {key_of(body) for body in find_sibling_clusters(self._context, cluster)}
        return not any(
            one.applies_to(acls)
            for key, one in self._exemptions.items()
            if one.cluster in siblings or (one.cluster == cluster.key and allows_namespace(cluster, key.namespace))
        )


def _read_exemption(body: Body) -> _Exemption | None:
    if body["kind"] == "ConsumerGroup" and body["spec"].get("type") == GroupType.SHARE:
        return _Exemption(cluster_key_of(body), name_in_kafka(body), tuple(body["spec"].get("topics") or ()))
    if body["kind"] in ("Topic", "DeletedTopic") and read_policy(body).at_most_once:
        return _Exemption(cluster_key_of(body), None, (name_in_kafka(body),))
    return None
