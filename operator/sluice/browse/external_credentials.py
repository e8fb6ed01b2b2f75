"""Credentials for an external cluster that no User provides: those in a Secret that the person has named, or none."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from sluice.api.base import API_VERSION
from sluice.api.body import Body, spec_of
from sluice.api.choices import ExternalAuthenticationType
from sluice.api.objects import Key
from sluice.browse.permitted_reads import get_if_permitted
from sluice.browse.session import NoUserError
from sluice.kafka.secret_login import list_login_keys, with_login, with_strimzi_login
from sluice.kafka.settings import ConnectionSettings, with_port
from sluice.kube.certificate_blocks import only_certificates
from sluice.kube.client import Kube
from sluice.manifests.metadata import decode_secret

External = Mapping[str, Any]
"""The field ``spec.external`` of a MessagingCluster."""


@dataclass(frozen=True)
class ExternalCredentials:
    """The cluster's address and CA, with the login in ``secret``. That is None if the listener needs no login."""

    secret: Key | None
    cluster: Key
    settings: ConnectionSettings

    @property
    def identity(self) -> str:
        """The Kafka user, for messages."""
        return "the anonymous user" if self.secret is None else f"the user in {self.secret}"


async def read_external(kube: Kube, cluster: Key) -> External | None:
    """Return ``spec.external``, or None if the cluster is missing or Sluice runs it.

    Raises:
        NoUserError: the person may not read the MessagingCluster.
    """
    body = await _get_for(kube, API_VERSION, cluster, "which specifies how to connect")
    external: External | None = spec_of(body or {}).get("external")
    return external


async def read_external_credentials(kube: Kube, cluster: Key, secret: Key | None) -> ExternalCredentials:
    """Read the settings for an external cluster, with the person's own permissions.

    The login comes only from ``secret``, and never from the Secret that the MessagingCluster refers to. Otherwise, a
    person would unknowingly act as Sluice, which may write the replay ledger and the audit log.

    Raises:
        NoUserError: an object is missing, the person may not read it, or it can't be used for this cluster.
    """
    external = await read_external(kube, cluster)
    if external is None:
        raise NoUserError(f"{cluster} is no longer an external cluster: specify one of its Users")
    if secret is None:
        if "authentication" in external:
            raise NoUserError(f"{cluster} now requires credentials: specify them with --user SECRET")
        return ExternalCredentials(None, cluster, await _read_address_and_ca(kube, cluster, external))
    mechanism = _find_mechanism(cluster, external, secret)
    values = await _read_login(kube, cluster, secret, mechanism)
    settings = await _read_address_and_ca(kube, cluster, external)
    return ExternalCredentials(secret, cluster, with_login(settings, mechanism, values))


def _find_mechanism(cluster: Key, external: External, secret: Key) -> ExternalAuthenticationType:
    """Return the cluster's mechanism, or raise `NoUserError` if the Secret must not be sent to this cluster."""
    # Whoever edits the MessagingCluster chooses the server that receives the password.
    if secret.namespace != cluster.namespace:
        raise NoUserError(
            f"User {secret.namespace}/{secret.name} wasn't found, and a Secret can be used only if it is in the "
            f"namespace of {cluster}. Specify such a Secret as {cluster.namespace}/NAME"
        )
    if "authentication" not in external:
        raise NoUserError(
            f"User {secret.namespace}/{secret.name} wasn't found, and a Secret can't be used because {cluster} has "
            "no spec.external.authentication. To read without credentials, don't specify a user"
        )
    mechanism = ExternalAuthenticationType(external["authentication"]["type"])
    if mechanism.by_token:
        raise NoUserError(
            f"User {secret.namespace}/{secret.name} wasn't found, and a Secret can't be used because {cluster} "
            "authenticates with tokens. With commands such as topic tail, set --config to a file with your own "
            "credentials (see docs/guides/laptop.md)"
        )
    if mechanism is ExternalAuthenticationType.PLAIN and "tls" not in external:  # (The schema refuses it too.)
        raise NoUserError(f"{cluster} would receive the password of {secret} unencrypted: set spec.external.tls")
    return mechanism


async def _read_login(kube: Kube, cluster: Key, secret: Key, mechanism: ExternalAuthenticationType) -> dict[str, str]:
    body = await _get_for(kube, "v1", secret, "which you specified for the credentials")
    if body is None:
        raise NoUserError(
            f"no User or Secret {secret.namespace}/{secret.name} was found. Specify a Secret that contains the "
            "credentials of a Kafka user. Strimzi creates such a Secret when a KafkaUser becomes ready"
        )
    values = decode_secret({"data": with_strimzi_login(body.get("data") or {})})
    keys = list_login_keys(mechanism)
    if not all(key in values for key in keys):
        raise NoUserError(
            f"{secret} doesn't contain credentials of type {mechanism.value}, which {cluster} uses. Specify a "
            f"Secret with {' and '.join(keys)}, or the Secret of a Strimzi KafkaUser of that type"
        )
    return {key: values[key].strip("\n") for key in keys}


async def _read_address_and_ca(kube: Kube, cluster: Key, external: External) -> ConnectionSettings:
    """The ``ca.crt`` beside a KafkaUser's certificate isn't used, because it may be the CA that signs clients."""
    servers = tuple(map(with_port, external["bootstrapServers"]))
    reference = (external.get("tls") or {}).get("caSecretRef")
    if reference is None:
        return ConnectionSettings(bootstrap_servers=servers, tls="tls" in external)
    secret = Key("Secret", cluster.namespace, reference["name"])
    body = await _get_for(kube, "v1", secret, "which contains the brokers' CA certificate")
    certificates = only_certificates(decode_secret(body).get(reference["key"], ""))
    if not certificates:
        raise NoUserError(
            f"{secret} is missing or contains no CA certificate in {reference['key']}: correct "
            f"spec.external.tls.caSecretRef in {cluster}"
        )
    return ConnectionSettings(bootstrap_servers=servers, tls=True, ca_pem=certificates)


async def _get_for(kube: Kube, version: str, key: Key, purpose: str) -> Body | None:
    message = f"you don't have permission to read {key}, {purpose}. Ask for the verb get on that {key.kind}"
    return await get_if_permitted(kube, version, key, NoUserError(message))
