"""The CAs that clients trust: the ConfigMap with their ``ca.crt``, and the Users whose Secrets still lack a CA.

An annotation on the ConfigMap records the roots of listeners' own certificates.
"""

import json
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import MutableBody, status_of
from sluice.api.objects import Cluster, is_paused, key_of, ready_condition
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.manifests import labels, names
from sluice.manifests.metadata import decode_secret, metadata
from sluice.plan.cluster.keys.company_pki import TrustedRoot
from sluice.plan.text import name_items

_ROOTS: Final = f"{GROUP}/roots"
_PART: Final = "trust"


def recorded_roots(objects: ClusterObjects) -> dict[str, TrustedRoot]:
    """Root CAs of listeners' own certificates, by PEM, from the trust ConfigMap; none if that can't be read."""
    notes = (_config_map(objects) or {}).get("metadata", {}).get("annotations") or {}
    try:
        return {
            pem: TrustedRoot(**{key: datetime.fromisoformat(time) for key, time in times.items()})
            for pem, times in json.loads(notes.get(_ROOTS, "{}")).items()
        }
    except ValueError, TypeError, AttributeError:
        return {}


def listeners_roots(objects: ClusterObjects) -> list[str]:
    """Roots that clients need: the recorded ones, and those in use, which count even if the record is lost."""
    stored = objects.read_secret(names.listener_certificates_secret(objects.cluster.name))
    in_use = [root for name, text in stored.items() if name.endswith(".crt") for root in pki.certificates_in(text)[-1:]]
    return [*recorded_roots(objects), *in_use]


def published_certificates(objects: ClusterObjects) -> list[str]:
    """Certificates in the cluster's ``ca.crt``."""
    return pki.certificates_in(_bundle(objects))


async def publish_trust_bundle(objects: ClusterObjects, roots: Mapping[str, TrustedRoot]) -> None:
    """Write clients' ``ca.crt`` and the ``roots`` to a ConfigMap.

    Raises:
        UserError, WaitingError: the ConfigMap is somebody else's, or an earlier cluster's.
    """
    cluster = objects.cluster
    record = {pem: {key: time.isoformat() for key, time in vars(root).items() if time} for pem, root in roots.items()}
    meta = metadata(
        names.ca_cert_secret(cluster.name),
        cluster.namespace,
        labels.cluster_labels(cluster.name) | {labels.PART: _PART},
        owner=cluster.owner_reference(),
        annotations={_ROOTS: json.dumps(record, sort_keys=True)} if record else None,
    )
    await objects.ensure(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": {"ca.crt": _bundle(objects)}}
    )


def _config_map(objects: ClusterObjects) -> MutableBody | None:
    return objects.get("ConfigMap", names.ca_cert_secret(objects.cluster.name))


def _bundle(objects: ClusterObjects) -> str:
    return objects.read_secret(names.ca_cert_secret(objects.cluster.name)).get("ca.crt", "")


@dataclass(frozen=True)
class SecretsWithoutCa:
    """Names of clients' Secrets whose ``ca.crt`` lacks a new CA.

    Attributes:
        awaited: Secrets that are about to get the CA.
        left_out: Secrets of Users that are paused or not ready. Nobody updates them, so they aren't waited for.
    """

    awaited: Sequence[str] = ()
    left_out: Sequence[str] = ()

    def notes(self, what: str) -> list[str]:
        """A warning on Secrets that won't get the new CA, which ``what`` names; empty if there are none."""
        if not self.left_out:
            return []
        return [
            f"{name_items('Secret', self.left_out, 'are')} missing {what}, so clients that use these credentials will "
            "reject the brokers' certificates. Sluice updates a User's Secret only while the User is ready and not "
            "paused"
        ]


async def find_users_lacking_ca(
    context: Context, cluster: Cluster, wanted: str, in_force: Set[str | None], *, waiting: bool
) -> SecretsWithoutCa:
    """Find the Users' Secrets that trust one of the CAs ``in_force``, but not the new CA ``wanted``.

    Users whose Secret Sluice keeps up to date are queued for reconciliation and returned as ``awaited``. They are
    checked only if the caller is still ``waiting`` for them. Paused and unready Users are returned as ``left_out``.
    """
    users = _find_users_by_secret(context, cluster, with_active=waiting)
    awaited: list[str] = []
    left_out: list[str] = []
    for namespace in sorted({namespace for namespace, _ in users}):
        for secret in await context.kube.list("v1", "Secret", namespace, {labels.CLUSTER: cluster.name}):
            name = secret["metadata"]["name"]
            user = users.get((namespace, name))
            if user is None or not _needs_ca(secret, wanted, in_force):
                continue
            if _follows(user):
                awaited.append(f"{namespace}/{name}")
                context.enqueue(key_of(user))
            else:
                left_out.append(f"{namespace}/{name}")
    return SecretsWithoutCa(awaited, left_out)


def _find_users_by_secret(
    context: Context, cluster: Cluster, *, with_active: bool
) -> dict[tuple[str, str], Mapping[str, Any]]:
    """The cluster's Users, by the namespace and name of their Secret."""
    users: dict[tuple[str, str], Mapping[str, Any]] = {}
    for user in context.index.of_cluster(cluster.key, "User"):
        if "deletionTimestamp" in user["metadata"]:  # a renamed User's Secret belongs to its successor
            continue
        secret_name = status_of(user).get("secretName")
        if secret_name and (with_active or not _follows(user)):
            users[user["metadata"]["namespace"], secret_name] = user
    return users


def _needs_ca(secret: Mapping[str, Any], wanted: str, in_force: Set[str | None]) -> bool:
    trusted = pki.certificates_in(decode_secret(secret).get("ca.crt", ""))
    return wanted not in trusted and not in_force.isdisjoint(trusted)


def _follows(user: Mapping[str, Any]) -> bool:
    """Whether Sluice keeps this User's Secret up to date."""
    return not is_paused(user) and ready_condition(user).get("status") == "True"
