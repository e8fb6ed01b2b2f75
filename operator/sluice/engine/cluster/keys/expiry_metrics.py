"""Metrics of when a cluster's certificates expire, and when they are renewed."""

import re
from collections.abc import Mapping

from sluice.api.certificates import KeysStatus
from sluice.engine.cluster.keys.broker_certificate_secrets import ListenerFiles
from sluice.engine.cluster.keys.certificate_reload import read_unloaded_since
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.manifests import names
from sluice.plan.cluster.keys.rotations import CertificateLife


def export_key_expiry(
    context: Context,
    objects: ClusterObjects,
    status: KeysStatus,
    files: ListenerFiles,
    provided: Mapping[str, CertificateLife],
) -> None:
    """Export when certificates expire, and when they are renewed. ``provided``: listeners' own, by their Secret."""
    cluster = objects.cluster
    metrics = context.metrics
    own = names.operator_secret(cluster.name)
    ends = {own: pki.certificate_expiry(objects.read_secret(own).get("tls.crt", ""))}
    renewals = {own: status.ca.renew_at}
    for secret, subject in (
        (names.cluster_ca_secret(cluster.name), status.ca),
        (names.clients_ca_secret(cluster.name), status.clients_ca),
        (names.quorum_ca_secret(cluster.name), status.quorum_ca),
    ):
        ends[secret] = subject.expires
        renewals[secret] = subject.renew_at
    for stored in files.all():
        secret = names.listeners_secret(stored.node)
        ends[secret] = files.presented_expiry.get(stored.node) or pki.certificate_expiry(stored.pair.cert_pem)
        renewals[secret] = (
            status.certificates.renew_at if stored.loaded else read_unloaded_since(stored, context.clock())
        )
    for secret, life in provided.items():
        # (Later than Sluice and cert-manager renew theirs, so that the alert means that something is wrong.)
        ends[secret] = life.ends
        renewals[secret] = life.since + (life.ends - life.since) * 3 / 4
    whose = (cluster.key.kind, cluster.namespace, cluster.name)
    for gauge, times in ((metrics.certificate_end, ends), (metrics.certificate_renewal, renewals)):
        values: dict[tuple[str, ...], float] = {(*whose, name): at.timestamp() for name, at in times.items() if at}
        metrics.replace(cluster.key, gauge, values)


def export_stored_expiry(context: Context, objects: ClusterObjects) -> None:
    """Export the expiry of stored certificates unless it is exported already, as for a paused or failing cluster."""
    cluster = objects.cluster
    metrics = context.metrics
    if metrics.has(cluster.key, metrics.certificate_end):
        return
    of_cluster = (names.cluster_ca_secret, names.clients_ca_secret, names.quorum_ca_secret, names.operator_secret)
    secrets = [name_of(cluster.name) for name_of in (*of_cluster, names.node_tls_secret)]
    series: dict[tuple[str, ...], float] = {}
    for secret in (*secrets, *(names.listeners_secret(node.name) for node in cluster.status.nodes)):
        data = objects.read_secret(secret)
        ends = [
            pki.certificate_expiry(pem)
            for key, pem in data.items()
            if re.fullmatch(r"(ca|tls|\d+)\.crt|keystore.*", key)
        ]
        if first := min(filter(None, ends), default=None):
            series[*cluster.key, secret] = first.timestamp()
    metrics.replace(cluster.key, metrics.certificate_end, series)
