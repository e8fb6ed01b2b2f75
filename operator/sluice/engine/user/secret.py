"""Read and write a User's Secret: its owner, credentials, and connection settings."""

import asyncio
import base64
import hashlib
import logging
import secrets
import string
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property, lru_cache
from typing import Final

from sluice.api.base import FIELD_MANAGER, GROUP
from sluice.api.body import Body, annotations_of, metadata_of
from sluice.api.objects import Cluster, User
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType
from sluice.engine.runtime.errors import ClusterNotReadyError, UserError, WaitingError
from sluice.engine.runtime.kafka_clients import read_ca_certificates
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.settings import with_port
from sluice.kube.compare import needs_apply
from sluice.kube.errors import NotFoundError
from sluice.kube.pkcs12 import build_keystore, keystore_contains
from sluice.kube.pki import AuthorityError, KeyPair, certificate_start, inspect_certificate, issue_certificate
from sluice.manifests import labels, names
from sluice.manifests.client_config import (
    KEYSTORE,
    KEYSTORE_PASSWORD,
    PASSWORD_RECORD,
    ClientAccess,
    ClientKeystore,
    file_configurations,
    is_secret_of_user,
    secret_data,
    strimzi_entries,
    user_secret,
)
from sluice.manifests.metadata import decode_secret
from sluice.manifests.strimzi_objects import belongs_to_strimzi
from sluice.manifests.tokens import token_file
from sluice.plan.cluster.keys.certificates import CertificateFacts, renewal_time, why_renew
from sluice.plan.cluster.listeners.listener_choice import find_listener_status, listener_at, listener_for
from sluice.plan.user.acl_and_quota_changes import user_name
from sluice.plan.user.adoption import SecretOrigin
from sluice.plan.user.renames import original_name
from sluice.plan.user.user_provided_password import MOST_EARLIER, compute_fingerprint, list_salts

logger = logging.getLogger(__name__)

APPLIED_ANNOTATION: Final = f"{GROUP}/scram-applied"
"""On a User's Secret: digest of the password last set in Kafka. It reveals an edited or unapplied password."""
LOGIN_ANNOTATION: Final = f"{GROUP}/login"
"""On a User's Secret, where the cluster understands logins: `sluice.plan.user.rotation.IssuedLogin` as JSON."""
DELETED_USER: Final = f"{GROUP}/deleted-user"
"""Label of a Secret whose User was deleted while its cluster was gone, and annotation with the principal's name."""
NO_CLUSTER: Final = "none"
"""On a User's Secret, instead of Kafka's cluster id: Sluice has deleted the principal."""
CREDENTIAL_KEYS: Final = frozenset(
    {"password", "user.crt", "user.key", KEYSTORE, KEYSTORE_PASSWORD, "sasl.jaas.config"}
)
_STRIMZI_KEYS: Final = frozenset({KEYSTORE, KEYSTORE_PASSWORD, "sasl.jaas.config"})
_HAS_STRIMZI_KEYS: Final = f"{GROUP}/strimzi-keys"
"""Annotation of a Secret in which Sluice has written those keys. In other Secrets, they belong to somebody else."""
PASSWORD_LENGTH: Final = 32
_CLUSTER_SECRETS: Final = ContextVar[dict[tuple[str, str], dict[str, str]] | None]("cluster_secrets", default=None)
"""The cache of `cache_cluster_secrets`: decoded Secrets by namespace and name."""
NO_LISTENER_SECONDS: Final = 60.0
_NAME_TAKEN_SECONDS: Final = 5.0
"""Interval of the checks whether a Secret's name is free. The operator doesn't watch other people's Secrets."""


_KEY_BYTES: Final = 16
_SALT_BYTES: Final = 8
_remember_fingerprint = lru_cache(maxsize=4096)(compute_fingerprint)


@dataclass(frozen=True)
class OwnPassword:
    """The password from ``spec.passwordSecretRef``. ``revocations``: the successor login of each past revocation."""

    password: str = field(repr=False)
    revocations: Collection[str]


@dataclass(frozen=True)
class UserSecret:
    """A User's Secret: its wanted name, and its present body (None if missing), which may have a previous name."""

    name: str
    body: Body | None
    own_password: OwnPassword | None = None

    @cached_property
    def data(self) -> Mapping[str, str]:
        """The Secret's decoded values, without those that aren't text."""
        return decode_secret(self.body)

    @property
    def is_outdated(self) -> bool:
        """Whether the password from ``spec.passwordSecretRef`` differs from the one in this Secret."""
        return self.own_password is not None and self.own_password.password != self.data.get("password")

    def compute_digest(self, cluster_id: str = "") -> str:
        """The `password_digest` of the password in this Secret."""
        password = self.data.get("password")
        record = self.data.get(PASSWORD_RECORD)
        access = ClientAccess(
            user_name=self.data.get("username", ""), bootstrap_servers="", password=password, password_record=record
        )
        return password_digest(access, cluster_id)

    @property
    def origin(self) -> SecretOrigin:
        """The principal that the credentials are for."""
        marks = metadata_of(self.body or {}).get("labels") or {}
        cluster_id = annotations_of(self.body).get(labels.CLUSTER_ID_ANNOTATION)
        return SecretOrigin(self.data.get("username"), marks.get(labels.CLUSTER), cluster_id)

    @property
    def cluster_id(self) -> str | None:
        """Id of the Kafka cluster in which the principal exists; None if the Secret records none."""
        cluster_id = self.annotation(labels.CLUSTER_ID_ANNOTATION)
        return None if cluster_id == NO_CLUSTER else cluster_id

    @property
    def applied(self) -> str | None:
        """Digest of the password that Sluice last set in Kafka."""
        return self.annotation(APPLIED_ANNOTATION)

    @property
    def since(self) -> datetime | None:
        """Creation time of the certificate, or else of the Secret."""
        created = metadata_of(self.body or {}).get("creationTimestamp")
        return certificate_start(self.data.get("user.crt", "")) or (
            datetime.fromisoformat(created) if created else None
        )

    def annotation(self, name: str) -> str | None:
        """The value of one of the Secret's annotations, or None."""
        value: str | None = annotations_of(self.body).get(name)
        return value

    def listener_in(self, cluster: Cluster) -> str | None:
        """Name of the cluster's listener whose addresses the Secret has."""
        listener: str | None = annotations_of(self.body).get(labels.LISTENER)
        return listener or listener_at(cluster, self.data.get("bootstrap.servers"))

    @property
    def password_is_applied(self) -> bool:
        """Whether Sluice has set the Secret's present password in Kafka; False if somebody has edited it since."""
        return self.applied in (self.compute_digest(), self.compute_digest(self.origin.cluster_id or ""))

    def kafka_has_password(self, access: ClientAccess, cluster_id: str) -> bool:
        """Whether Sluice has set this password in the Kafka with this id."""
        first_release = self.origin.cluster_id is None  # its digests are of the password alone
        return self.applied == password_digest(access, "" if first_release else cluster_id)


def secret_name(user: User) -> str:
    """Name of a User's Secret."""
    return user.spec.secret_name or names.user_secret(original_name(user))


def list_secret_names(user: User) -> list[str]:
    """Names of the User's Secrets. There may be two after a change of ``spec.secretName``."""
    return sorted({secret_name(user), user.status.secret_name or secret_name(user)})


class _NameTakenError(UserError):
    """Another Secret has the name that a User wants. Many Users may wait for long, so they share their requests."""

    in_step = True

    def __init__(self, message: str) -> None:
        super().__init__(Reason.CONFLICT, message, _NAME_TAKEN_SECONDS)


async def read_user_secret(context: Context, user: User) -> UserSecret:
    """Read the User's Secret; under its previous name if ``spec.secretName`` has just changed.

    Raises:
        UserError: a Secret with the wanted name exists, and doesn't belong to this User.
    """
    name = secret_name(user)
    previous = user.status.secret_name
    secret = await _get_secret(context, user.namespace, name)
    if secret is not None and not is_secret_of_user(secret, user.namespace, user.name):
        if belongs_to_strimzi(secret):
            raise _NameTakenError(
                f"Secret {name} belongs to Strimzi, so Sluice doesn't change it. Set another name in spec.secretName. "
                "To keep a KafkaUser's password, refer to its Secret in spec.passwordSecretRef"
            )
        raise _NameTakenError(
            f"Secret {name} already exists and doesn't belong to this User, so Sluice doesn't change it. Set another "
            "name in spec.secretName. Delete the Secret only if no other User or application needs it"
        )
    if secret is None and previous and previous != name:  # renamed: the credentials stay the same
        secret = await find_own_secret(context, user, previous)
    return UserSecret(name, secret)


async def find_own_secret(context: Context, user: User, name: str) -> Body | None:
    """The Secret of that name, if it is the User's."""
    secret = await _get_secret(context, user.namespace, name)
    return secret if secret is not None and is_secret_of_user(secret, user.namespace, user.name) else None


async def delete_user_secret(context: Context, user: User, name: str) -> None:
    """Delete a Secret, if it is the User's."""
    secret = await find_own_secret(context, user, name)
    if secret is not None:
        await context.kube.delete("v1", "Secret", user.namespace, name, uid=secret["metadata"]["uid"])


async def store_user_secret(
    context: Context,
    user: User,
    cluster: Cluster,
    secret: UserSecret,
    access: ClientAccess,
    cluster_id: str,
    applied: str | None,
    login: str | None = None,
) -> None:
    """Create or update the User's Secret with its credentials and connection settings.

    ``applied`` is the digest of the password that Kafka has, and ``login`` the value of `LOGIN_ANNOTATION`.
    """
    notes = {
        LOGIN_ANNOTATION: login,
        labels.CLUSTER_ID_ANNOTATION: cluster_id,
        APPLIED_ANNOTATION: applied,
        labels.LISTENER: access.listener,
        _HAS_STRIMZI_KEYS: "true" if user.spec.strimzi_keys else None,
    }
    data: dict[str, str | bytes] = {**secret_data(access), **file_configurations(access, user.spec.secret_mount_path)}
    if user.spec.strimzi_keys:
        data |= strimzi_entries(access)
    await _remove_unwanted_strimzi_keys(context, user, secret, data.keys())
    desired = user_secret(
        name=secret.name,
        namespace=user.namespace,
        user=user.name,
        cluster=cluster.name,
        data=data,
        annotations={key: value for key, value in notes.items() if value},
    )
    if secret.body is None or needs_apply(desired, secret.body, FIELD_MANAGER):  # it has just been read
        await context.kube.ensure(desired)
    if secret.annotation(DELETED_USER):
        await mark_deleted(context, user, secret, deleted=False)
    # An apply leaves keys that somebody else owns too, as kubectl does after it has restored the Secret.
    if access.token_file and (stale := secret.data.keys() & CREDENTIAL_KEYS):
        await context.kube.patch("v1", "Secret", user.namespace, secret.name, {"data": dict.fromkeys(sorted(stale))})


async def _remove_unwanted_strimzi_keys(
    context: Context, user: User, secret: UserSecret, wanted: Collection[str]
) -> None:
    """Remove the keys that would no longer follow rotations. An apply leaves them in a Secret that was restored."""
    if not secret.annotation(_HAS_STRIMZI_KEYS):
        return
    present = ((secret.body or {}).get("data") or {}).keys()
    unwanted = sorted(_STRIMZI_KEYS.intersection(present).difference(wanted))
    if not unwanted:
        return
    patch: dict[str, object] = {"data": dict.fromkeys(unwanted)}
    if not user.spec.strimzi_keys:
        patch["metadata"] = {"annotations": {_HAS_STRIMZI_KEYS: None}}
    await context.kube.patch("v1", "Secret", user.namespace, secret.name, patch)


async def disown_secret(context: Context, user: User, secret: UserSecret) -> None:
    """Annotate the Secret to show that its principal no longer exists in any Kafka."""
    if secret.body is not None:
        applied = secret.compute_digest(NO_CLUSTER) if secret.password_is_applied else None
        patch = {"metadata": {"annotations": {labels.CLUSTER_ID_ANNOTATION: NO_CLUSTER, APPLIED_ANNOTATION: applied}}}
        await context.kube.patch("v1", "Secret", user.namespace, secret.name, patch)


async def mark_deleted(context: Context, user: User, secret: UserSecret, *, deleted: bool) -> None:
    """Set or remove the Secret's `DELETED_USER` mark: the User is deleted, but its principal is still in Kafka."""
    label, name = ("true", user_name(user)) if deleted else (None, None)
    patch = {"metadata": {"labels": {DELETED_USER: label}, "annotations": {DELETED_USER: name}}}
    with suppress(NotFoundError):  # it goes with its namespace or cluster
        await context.kube.patch("v1", "Secret", user.namespace, secret.name, patch)


async def record_applied(context: Context, user: User, secret: UserSecret, digest: str) -> None:
    """Annotate the Secret with the digest of the password that was just set in Kafka."""
    patch = {"metadata": {"annotations": {APPLIED_ANNOTATION: digest}}}
    await context.kube.patch("v1", "Secret", user.namespace, secret.name, patch)


def password_digest(access: ClientAccess, cluster_id: str = "") -> str:
    """Digest of a user's password in the Kafka with this id."""
    text = f"{access.user_name}:{access.password}{cluster_id}{access.password_record or ''}"
    return hashlib.sha256(text.encode()).hexdigest()[:16]


async def access_of(
    context: Context,
    cluster: Cluster,
    user: User,
    secret: UserSecret,
    login: str | None = None,
    *,
    renewed: bool = False,
) -> tuple[ClientAccess, tuple[datetime, datetime] | None]:
    """Build the credentials and connection settings for the User's Secret, without writing anything.

    The Secret's password or certificate is reused while it is usable, unless ``renewed`` is set. ``login`` is the
    login's name, if it differs from the principal's. The second result is the certificate's renewal and expiry time, or
    None without a certificate.
    """
    name = login or user_name(user)
    data = {} if renewed else secret.data
    settings = await _read_addresses(context, cluster, user, secret)
    password = None
    if user.spec.authentication is AuthenticationType.SCRAM_SHA_512:
        password = secret.own_password.password if secret.own_password else data.get("password") or new_password()
    password_record = await update_record(secret.data, password, is_own=secret.own_password is not None)
    settings = replace(settings, user_name=name, password=password, password_record=password_record)
    if user.spec.authentication.by_token:
        return replace(settings, token_file=token_file(original_name(user))), None
    if password is not None:
        return settings, None

    authority = await clients_authority(context, cluster)
    now = context.clock()
    pair = KeyPair(data.get("user.crt", ""), data.get("user.key", ""))
    certificate = inspect_certificate(pair, authority.cert_pem)
    if why := why_renew(certificate, name, (), now):
        logger.info("%s: issuing a new certificate: %s", user.key, "its login is replaced" if renewed else why)
        pair = issue_certificate(authority, name, (), now)
        certificate = inspect_certificate(pair, authority.cert_pem)
    if certificate is None:
        raise AuthorityError("a certificate that was just issued can't be read")
    access = replace(settings, cert_pem=pair.cert_pem, key_pem=pair.key_pem)
    if user.spec.strimzi_keys:
        access = replace(access, keystore=_keep_or_build_keystore(secret, pair, user_name(user)))
    return access, (renewal_time(certificate), certificate.not_after)


def _keep_or_build_keystore(secret: UserSecret, pair: KeyPair, alias: str) -> ClientKeystore:
    """The Secret's keystore if it contains this certificate, or else a new one.

    The password remains, because clients often read it from the environment and the keystore from a mounted file.
    """
    password = secret.data.get(KEYSTORE_PASSWORD) or new_password()
    content = base64.b64decode(((secret.body or {}).get("data") or {}).get(KEYSTORE) or "")
    if not keystore_contains(content, password, pair):
        content = build_keystore(pair, alias, password)
    return ClientKeystore(content, password)


async def certificate_of(context: Context, cluster: Cluster, secret: UserSecret) -> CertificateFacts | None:
    """Facts about the certificate in a Secret; None if the Secret has no readable certificate."""
    pair = KeyPair(secret.data.get("user.crt", ""), secret.data.get("user.key", ""))
    return inspect_certificate(pair, (await clients_authority(context, cluster)).cert_pem)


async def _read_addresses(context: Context, cluster: Cluster, user: User, secret: UserSecret) -> ClientAccess:
    """The User's bootstrap servers and trusted CAs, without credentials."""
    external = cluster.spec.external
    name = user_name(user)
    if external is not None:
        ca_pem = None
        if external.tls is not None and (trusted := external.tls.ca_secret_ref) is not None:
            files = await _cluster_secret(context, cluster, trusted.name, trusted.key)
            ca_pem = read_ca_certificates(cluster, trusted.name, files[trusted.key])
        addresses = ",".join(map(with_port, external.bootstrap_servers))
        return ClientAccess(user_name=name, bootstrap_servers=addresses, tls=external.tls is not None, ca_pem=ca_pem)
    listener = user.spec.listener or listener_for(cluster, user.spec.authentication, secret.listener_in(cluster))
    if listener is None:
        raise WaitingError(
            Reason.INVALID_SPEC,
            f"MessagingCluster {cluster.namespace}/{cluster.name} has no listener with authentication"
            f" {user.spec.authentication.value}: add one to its spec.listeners, or choose another authentication",
            retry_after=NO_LISTENER_SECONDS,
        )
    entry = find_listener_status(cluster, listener)
    if entry is None or not entry.bootstrap_servers:
        why = f"listener {listener} has no address yet, or isn't available on every broker yet"
        raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
    ca_pem = await trusted_ca(context, cluster) if entry.uses_tls else None
    return ClientAccess(
        user_name=name, bootstrap_servers=entry.bootstrap_servers, tls=entry.uses_tls, ca_pem=ca_pem, listener=listener
    )


async def trusted_ca(context: Context, cluster: Cluster) -> str:
    """Read the CA certificates (PEM) with which clients verify the brokers of a cluster that Sluice runs."""
    return (await _cluster_secret(context, cluster, names.ca_cert_secret(cluster.name), "ca.crt"))["ca.crt"]


async def clients_authority(context: Context, cluster: Cluster) -> KeyPair:
    """Read the CA, with its key, that signs client certificates in a cluster that Sluice runs."""
    secret = names.clients_issuer_secret(cluster.name)
    data = await _cluster_secret(context, cluster, secret, "ca.crt", "ca.key")
    return KeyPair(data["ca.crt"], data["ca.key"])


@contextmanager
def cache_cluster_secrets() -> Iterator[None]:
    """Read each Secret of a cluster only once inside this context: thousands of Users need the same two."""
    token = _CLUSTER_SECRETS.set({})
    try:
        yield
    finally:
        _CLUSTER_SECRETS.reset(token)


async def _cluster_secret(context: Context, cluster: Cluster, name: str, *keys: str) -> dict[str, str]:
    known = _CLUSTER_SECRETS.get()
    place = (cluster.namespace, name)
    data = known.get(place) if known is not None else None
    if data is None:
        data = decode_secret(await _get_secret(context, *place))
        if known is not None:
            known[place] = data
    missing = [key for key in keys if key not in data]
    if missing:
        raise ClusterNotReadyError(
            cluster.namespace, cluster.name, f"Secret {name} doesn't have {' and '.join(missing)} yet"
        )
    return {key: data[key] for key in keys}


async def _get_secret(context: Context, namespace: str, name: str) -> Body | None:
    return await context.kube.get("v1", "Secret", namespace, name)


def new_password() -> str:
    """A random password (190 bits) of letters and digits, which needs no escaping anywhere."""
    alphabet = string.ascii_letters + string.digits
    return "".join(secrets.choice(alphabet) for _ in range(PASSWORD_LENGTH))


async def take_fingerprint(password: str, like: Iterable[str]) -> str:
    """Hash a password with the salt of the first fingerprint in ``like``, or with a new salt if there is none."""
    salt = next(iter(list_salts(like)), None) or secrets.token_hex(_SALT_BYTES)
    return await asyncio.to_thread(_remember_fingerprint, password, salt)


def list_earlier_fingerprints(data: Mapping[str, str]) -> list[str]:
    """Fingerprints of the passwords that a User's Secret had before the present one."""
    return data.get(PASSWORD_RECORD, "").split()[1:][-MOST_EARLIER:]


async def update_record(data: Mapping[str, str], password: str | None, *, is_own: bool) -> str | None:
    """The Secret's `PASSWORD_RECORD` after it gets ``password``; None if the User never brought its own password.

    The record lists fingerprints of earlier passwords below a random first line, which is new for each password. It
    goes into the digest in the Secret's annotations, so that somebody who sees only those can't test guesses.
    """
    record = data.get(PASSWORD_RECORD)
    before = data.get("password")
    if not (record or is_own) or (record and before == password):
        return record
    earlier = list_earlier_fingerprints(data)
    if before and before != password:
        earlier.append(await take_fingerprint(before, earlier))
    return "\n".join([secrets.token_hex(_KEY_BYTES), *dict.fromkeys(earlier[-MOST_EARLIER:])])
