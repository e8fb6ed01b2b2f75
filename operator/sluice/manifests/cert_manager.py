"""Certificates of cert-manager, and the Secrets that it fills."""

from collections.abc import Sequence
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.company_pki import IssuerReference
from sluice.api.duration import milliseconds
from sluice.api.objects import Cluster
from sluice.manifests import labels
from sluice.manifests.metadata import metadata, secret

API_VERSION: Final = "cert-manager.io/v1"
KIND: Final = "Certificate"
ISSUED_PART: Final = "issued"
_LONGEST_COMMON_NAME: Final = 64


def listener_certificate_fields(hosts: Sequence[str], addresses: Sequence[str], duration: str | None) -> MutableBody:
    """Fields of a listener's Certificate. The first host that fits is its common name, which some issuers require."""
    common_name = next((host for host in hosts if len(host) <= _LONGEST_COMMON_NAME), None)
    fields: dict[str, Any] = {"commonName": common_name, "dnsNames": sorted(hosts), "ipAddresses": sorted(addresses)}
    return {key: value for key, value in fields.items() if value} | {
        "duration": _go_duration(duration or "90d"),
        "usages": ["digital signature", "key encipherment", "server auth"],
        "privateKey": {"rotationPolicy": "Always"},
    }


def ca_certificate_fields(common_name: str, duration: str | None) -> MutableBody:
    """Fields of a CA's Certificate."""
    return {
        "isCA": True,
        "commonName": common_name[:_LONGEST_COMMON_NAME],
        "duration": _go_duration(duration or "365d"),
        "usages": ["digital signature", "cert sign", "crl sign"],
        "privateKey": {"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always"},
    }


def certificate(cluster: Cluster, name: str, issuer: IssuerReference, fields: MutableBody) -> MutableBody:
    """A cert-manager Certificate with a Secret of the same name, labelled so that the operator sees each renewal."""
    spec = {
        "secretName": name,
        "secretTemplate": {"labels": certificate_labels(cluster)},
        "issuerRef": issuer.manifest(),
        **fields,
    }
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": _metadata(cluster, name), "spec": spec}


def empty_secret(cluster: Cluster, name: str) -> MutableBody:
    """An empty TLS Secret for cert-manager to fill. Creating it first reveals a name clash: cert-manager overwrites."""
    return secret(_metadata(cluster, name), {"tls.crt": "", "tls.key": ""}) | {"type": "kubernetes.io/tls"}


def certificate_labels(cluster: Cluster) -> dict[str, str]:
    """Labels of Certificates and their Secrets. cert-manager copies them to its CertificateRequests."""
    return labels.retained_labels(labels.cluster_labels(cluster.name)) | {labels.PART: ISSUED_PART}


def _metadata(cluster: Cluster, name: str) -> MutableBody:
    return metadata(name, cluster.namespace, certificate_labels(cluster), owner=cluster.owner_reference())


def _go_duration(duration: str) -> str:
    """Format a duration in Go's notation, which has no days."""
    minutes, seconds = divmod(milliseconds(duration) // 1000, 60)
    return f"{minutes // 60}h{minutes % 60}m{seconds}s"
