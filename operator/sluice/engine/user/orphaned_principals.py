"""Removes or reports principals whose User no longer exists, in the clusters that Sluice runs.

A principal is left behind if Kafka or the MessagingCluster was unavailable when its User was deleted.

A User that is merely missing may be applied again in a moment, or be newer than a backup of Kubernetes. So passwords
and certificates end only if the Secret records a deletion. Other principals are only reported.
"""

import logging
from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import ClusterReference, ConditionType
from sluice.api.body import status_of
from sluice.api.objects import Cluster, Key, Resource, User, clusters_of
from sluice.api.reasons import Reason
from sluice.api.user import UserSpec, UserStatus
from sluice.engine.runtime.finalizers import namespace_stays
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acls_and_quotas import observe_users, release_subjects
from sluice.engine.user.deletion import delete_principal
from sluice.engine.user.listener_marks import remove_forbidden_marks
from sluice.engine.user.secret import DELETED_USER, UserSecret, delete_user_secret
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.manifests import labels
from sluice.manifests.client_config import user_of
from sluice.plan.kafka_types import AclBinding
from sluice.plan.ownership import allows_namespace, name_in_kafka
from sluice.plan.user import orphaned_principals
from sluice.plan.user.acl_and_quota_changes import principal, user_name
from sluice.plan.user.listener_marks import marks_in

logger = logging.getLogger(__name__)

_EVERY: Final = timedelta(minutes=5)
"""Interval of the checks. The first one waits as long, so that Users which are being restored are known by then."""


class OrphanedAccess:
    """Periodically removes or reports principals in Kafka whose User no longer exists."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._next_check: dict[Key, datetime] = context.index.make_cluster_cache()
        self._orphans: dict[Key, Collection[str]] = context.index.make_cluster_cache()

    async def remove_due(self, cluster: Cluster, admin: KafkaAdmin) -> list[str]:
        """Remove orphaned access if a check is due. Returns notes on remaining orphans, for the cluster's condition.

        Raises:
            KafkaUnreachableError: no broker answers.
        """
        now = self._context.clock()
        if now >= self._next_check.setdefault(cluster.key, now + _EVERY):
            try:
                await self._take_from_deleted(cluster, admin)
                if cluster.status.logins:
                    acls = await admin.describe_acls()
                    await self._take_subjects(cluster, admin, acls)
                    # This also finds the marks of listeners that neither the spec nor the status mentions.
                    await remove_forbidden_marks(self._context, cluster, admin, marks_in(acls))
            except (KafkaRefusedError, KubeError) as error:
                self._warn(cluster, f"Sluice can't clean up after deleted Users, and will retry: {error}")
            self._next_check[cluster.key] = now + _EVERY
        return self.recall_notes(cluster)

    def recall_notes(self, cluster: Cluster) -> list[str]:
        """Notes on the orphans of the last check; before the first check, those in the cluster's status."""
        names = self._orphans.get(cluster.key)
        if names is None and cluster.status.logins:
            return [row.message for row in cluster.status.conditions if row.type == ConditionType.PRINCIPALS_MANAGED]
        return [orphaned_principals.describe_orphans(names, cluster)] if names else []

    def _list_claimed(self, cluster: Cluster) -> set[str]:
        """Names of Users of this Kafka, also of those that reach it through another MessagingCluster."""
        return {name_in_kafka(body) for body in self._context.index.list("User") if _claims_principal(cluster, body)}

    async def _take_from_deleted(self, cluster: Cluster, admin: KafkaAdmin) -> None:
        """Delete the principals and Secrets of the Users that were deleted while their MessagingCluster didn't exist.

        Such a User has left a label on its Secret. A principal is kept if a User exists for it again.
        """
        context = self._context
        cluster_id = await kafka_id(cluster, admin)
        watched: Sequence[str | None] = [
            space for space in context.settings.watch_namespaces if space not in context.settings.left_out
        ]
        # None lists the Secrets of all namespaces.
        for namespace in watched if context.settings.watch_namespaces else [None]:
            for body in await context.kube.list("v1", "Secret", namespace, {DELETED_USER: "*"}):
                secret = UserSecret(body["metadata"]["name"], body)
                user = _deleted_user(cluster, secret)
                if user is None or secret.annotation(labels.CLUSTER_ID_ANNOTATION) != cluster_id:
                    continue
                if context.index.get(user.key) is not None or user_name(user) in self._list_claimed(cluster):
                    continue
                observed = (await observe_users(admin, [user], cluster))[user.key]
                taken = await delete_principal(context, cluster, admin, user, observed, [secret])
                await delete_user_secret(context, user, secret.name)
                if taken:
                    self._warn(
                        cluster,
                        f"Sluice removed the ACLs, passwords and quotas of {principal(user_name(user))} and deleted "
                        f"its Secret {secret.name}, because {user.key} was deleted while this MessagingCluster didn't "
                        "exist",
                    )

    async def _take_subjects(self, cluster: Cluster, admin: KafkaAdmin, acls: Collection[AclBinding]) -> None:
        """Unmap token subjects without a User. Otherwise a new ServiceAccount of that name would get their ACLs."""
        orphans = orphaned_principals.find_orphaned_principals(acls, self._list_claimed(cluster))
        earlier_orphans = self._orphans.get(cluster.key, ())
        for name, subjects in orphans.items():
            ending = [
                subject
                for subject in subjects
                if await self._has_to_end(cluster, subject, named=name in earlier_orphans)
            ]
            if ending and name not in self._list_claimed(cluster):
                await release_subjects(admin, name, ending)
                self._warn(
                    cluster,
                    f"clients can no longer log in as {principal(name)} with tokens, because no User object "
                    "manages this principal",
                )
        if orphans.keys() - set(earlier_orphans):
            self._warn(cluster, orphaned_principals.describe_orphans(orphans, cluster))
        self._orphans[cluster.key] = orphans.keys()

    async def _has_to_end(self, cluster: Cluster, subject: str, *, named: bool) -> bool:
        """Whether to unmap a token subject without a User. ``named``: the previous check also found this orphan."""
        namespace = orphaned_principals.subject_namespace(subject)
        watched = self._context.settings.watch_namespaces
        if namespace is not None and not allows_namespace(cluster, namespace):
            return True
        if watched and not {*([namespace] if namespace else cluster.spec.allowed_namespaces)} <= {*watched}:
            return False  # it may have a User that this operator doesn't see
        return named or (namespace is not None and not await namespace_stays(self._context, namespace))

    def _warn(self, cluster: Cluster, message: str) -> None:
        logger.warning("%s: %s", cluster.key, message)
        self._context.events.publish(cluster, "Warning", Reason.PRINCIPAL_WITHOUT_USER, message)


def _claims_principal(cluster: Cluster, user: Mapping[str, Any]) -> bool:
    """Whether a User was applied to this Kafka cluster, or refers to it and may have been applied before."""
    applied_to = status_of(user).get("clusterId")
    if applied_to == cluster.status.cluster_id:
        return True
    return cluster.key in clusters_of(user) and bool(applied_to or _may_be_restored(cluster, user))


def _may_be_restored(cluster: Cluster, user: Mapping[str, Any]) -> bool:
    """Whether a User that was never applied may still turn out to own its principal; not if it reports Conflict."""
    refused = any(entry.get("reason") == "Conflict" for entry in status_of(user).get("conditions") or ())
    return not refused and allows_namespace(cluster, user["metadata"]["namespace"])


def _deleted_user(cluster: Cluster, secret: UserSecret) -> User | None:
    """A stand-in for the User that a Secret marks as deleted. Only its credentials can prove ownership."""
    whose = user_of(secret.body or {})
    name = secret.annotation(DELETED_USER)
    if whose is None or not name:
        return None
    reference = ClusterReference(name=cluster.name, namespace=cluster.namespace)
    spec = UserSpec.model_construct(cluster_ref=reference, user_name=name, secret_name=secret.name)
    return Resource(Key("User", *whose), "", 1, "", cluster.created, spec, UserStatus())
