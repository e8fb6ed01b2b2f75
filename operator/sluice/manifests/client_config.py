"""Client configuration: the Secret of a User, with settings for Java and for librdkafka."""

import base64
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.manifests import labels, tokens

USER_LABEL: Final = f"{GROUP}/user"
USER_ANNOTATION: Final = f"{GROUP}/user"
"""Namespace and name of the User that a Secret belongs to; also where the name is too long for a label."""
_WITH_LOGIN: Final = " (with a login)"
"""Follows the name in the Secrets that releases up to 0.6.0 have written for a login."""
LONGEST_LABEL: Final = 63
PASSWORD_RECORD: Final = "password.record"  # noqa: S105 - the name of a key
"""Key in a User's Secret for Sluice's record of passwords from ``passwordSecretRef``. Clients don't need it."""
KEYSTORE: Final = "user.p12"
KEYSTORE_PASSWORD: Final = "user.password"  # noqa: S105 - the name of a key
_NOT_ASCII: Final = re.compile(r"[^\x00-\x7f]+")

_JAVA: Final[dict[str, str]] = {
    # A broker that dies is left at once, and a new leader found within a fraction of a second.
    "reconnect.backoff.ms": "50",
    "reconnect.backoff.max.ms": "1000",
    "retry.backoff.ms": "50",
    "retry.backoff.max.ms": "200",
    "metadata.recovery.strategy": "rebootstrap",
    # Replays write in transactions: this is what makes them exactly once to a reader.
    "isolation.level": "read_committed",
}
_RESET: Final = "auto.offset.reset"
_JAVA_RESET: Final = (
    f"sluice.note=For a share consumer, remove both lines with \\\nisolation.level=read_committed\n{_RESET}=earliest\n"
)
"""Share consumers reject both settings. Without the second line, the third continues the note, and has no effect.

It precedes `_JAVA`, whose first setting is Java's default. Without both lines, the note then swallows only that.
"""
_JAVA_PRODUCER: Final[dict[str, str]] = {"acks": "all", "enable.idempotence": "true"}
_LIBRDKAFKA: Final[dict[str, str]] = {
    "reconnect.backoff.ms": "50",
    "reconnect.backoff.max.ms": "1000",
    "retry.backoff.ms": "50",
    # A write that is tried again at a dead leader makes the library ask for the new one; else it does once a second.
    "retry.backoff.max.ms": "100",
    "topic.metadata.refresh.fast.interval.ms": "100",
}
_LIBRDKAFKA_PRODUCER: Final[dict[str, str]] = {
    "acks": "all",
    "enable.idempotence": "true",
    # Java's: librdkafka's own default would place the same key on another partition.
    "partitioner": "murmur2_random",
}
_KEY_PAIR: Final = "user.pem"
"""Key and certificate in one file: a client that reads it during an update gets a pair that matches."""
_JAAS: Final = "sasl.jaas.config"
_PROVIDER: Final = {
    "config.providers": "secret",
    "config.providers.secret.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
}


@dataclass(frozen=True)
class ClientKeystore:
    """A PKCS #12 file with a client's certificate and key, and the password of both the file and the key."""

    content: bytes = field(repr=False)
    password: str = field(repr=False)


@dataclass(frozen=True, kw_only=True)
class ClientAccess:
    """A user's connection settings: addresses, trusted CA, and credentials (a certificate or a password).

    ``listener`` is the name of the listener that has these addresses, in a cluster that Sluice runs.
    With ``reads_from_start``, consumers start at the first record of a partition in which their group has no offset.
    """

    user_name: str
    bootstrap_servers: str
    tls: bool = True
    ca_pem: str | None = None
    cert_pem: str | None = field(default=None, repr=False)
    key_pem: str | None = field(default=None, repr=False)
    password: str | None = field(default=None, repr=False)
    listener: str | None = None
    token_file: str | None = None
    password_record: str | None = field(default=None, repr=False)
    keystore: ClientKeystore | None = None
    reads_from_start: bool = False

    @property
    def security_protocol(self) -> str:
        """The value of Kafka's ``security.protocol`` for these settings."""
        transport = "SSL" if self.tls else "PLAINTEXT"
        return f"SASL_{transport}" if self.password or self.token_file else transport


def java_properties(access: ClientAccess, *, producer: bool = False) -> str:
    """``client.properties`` of Java clients; certificates and key inline (PEM, KIP-651)."""
    return _format_java(access, _list_java_settings(access), producer=producer)


def _list_java_settings(access: ClientAccess) -> dict[str, str]:
    properties = {"bootstrap.servers": access.bootstrap_servers, "security.protocol": access.security_protocol}
    if access.tls and access.ca_pem:
        properties |= {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": access.ca_pem}
    if access.cert_pem and access.key_pem:
        properties |= {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.certificate.chain": access.cert_pem,
            "ssl.keystore.key": access.key_pem,
        }
    if access.password:
        properties |= {
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": scram_jaas(access.user_name, access.password),
        }
    if access.token_file:
        properties |= tokens.java_login(access.token_file)
    return properties


def _format_java(access: ClientAccess, connection: Mapping[str, str], *, producer: bool) -> str:
    start, end = (
        "".join(f"{key}={_escape(value)}\n" for key, value in part.items())
        for part in (connection, _JAVA | _JAVA_PRODUCER if producer else _JAVA)
    )
    return start + (_JAVA_RESET if access.reads_from_start and not producer else "") + end


def scram_jaas(user_name: str, password: str) -> str:
    """Value of Java's ``sasl.jaas.config``."""
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    return f"{module} required username={_jaas(user_name)} password={_jaas(password)};"


def librdkafka_json(access: ClientAccess, *, producer: bool = False) -> str:
    """Configuration of librdkafka's clients as a JSON object, for ``Consumer(json.load(file))`` and the like."""
    config = {"bootstrap.servers": access.bootstrap_servers, "security.protocol": access.security_protocol}
    optional = {
        "ssl.ca.pem": access.ca_pem if access.tls else None,
        "ssl.certificate.pem": access.cert_pem,
        "ssl.key.pem": access.key_pem,
    }
    config |= {key: value for key, value in optional.items() if value}
    if access.password:
        config |= {
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": access.user_name,
            "sasl.password": access.password,
        }
    if access.token_file:
        config["sasl.mechanism"] = tokens.MECHANISM
    config |= _LIBRDKAFKA
    if producer:
        config |= _LIBRDKAFKA_PRODUCER
    elif access.reads_from_start:
        config[_RESET] = "earliest"
    return json.dumps(config, indent=2) + "\n"


def secret_data(access: ClientAccess) -> dict[str, str]:
    """Everything that goes into a User's Secret, by key."""
    parts = {
        "ca.crt": access.ca_pem,
        "user.crt": access.cert_pem,
        "user.key": access.key_pem,
        "username": access.user_name,
        "password": access.password,
        PASSWORD_RECORD: access.password_record,
        "bootstrap.servers": access.bootstrap_servers,
        "client.properties": java_properties(access),
        "producer.properties": java_properties(access, producer=True),
        "librdkafka.json": librdkafka_json(access),
        "librdkafka-producer.json": librdkafka_json(access, producer=True),
    }
    return {key: value for key, value in parts.items() if value}


def strimzi_entries(access: ClientAccess) -> dict[str, str | bytes]:
    """The further entries of a User's Secret that a KafkaUser's Secret has."""
    entries: dict[str, str | bytes] = {}
    if access.password:
        entries[_JAAS] = scram_jaas(access.user_name, access.password)
    if access.keystore is not None:
        entries[KEYSTORE] = access.keystore.content
        entries[KEYSTORE_PASSWORD] = access.keystore.password
    return entries


def user_secret(
    *,
    name: str,
    namespace: str,
    user: str,
    cluster: str,
    data: Mapping[str, str | bytes],
    annotations: Mapping[str, str],
) -> dict[str, Any]:
    """Build a User's Secret, without owner reference: it may outlive the User, and a new one of that name adopts it."""
    metadata: dict[str, Any] = {
        "name": name,
        "namespace": namespace,
        "labels": {
            labels.MANAGED_BY: "sluice",
            **_label(labels.CLUSTER, cluster),
            **_label(USER_LABEL, user),
        },
        "annotations": {USER_ANNOTATION: f"{namespace}/{user}", **annotations},
    }
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": metadata,
        "type": "Opaque",
        "data": {key: _encode(value) for key, value in data.items()},
    }


def _encode(value: str | bytes) -> str:
    return base64.b64encode(value.encode() if isinstance(value, str) else value).decode()


def is_secret_of_user(secret: Mapping[str, Any], namespace: str, user: str) -> bool:
    """Whether a Secret's annotation names this User as its owner."""
    annotations = secret["metadata"].get("annotations") or {}
    return bool(annotations.get(USER_ANNOTATION, "").removesuffix(_WITH_LOGIN) == f"{namespace}/{user}")


def change_secret_owner(secret: Mapping[str, Any], user: str) -> dict[str, Any]:
    """The merge patch that gives a User's Secret to another User of its namespace, unless the Secret has changed."""
    metadata = secret["metadata"]
    return {
        "metadata": {
            "resourceVersion": metadata["resourceVersion"],
            "labels": {USER_LABEL: None, **_label(USER_LABEL, user)},
            "annotations": {USER_ANNOTATION: f"{metadata['namespace']}/{user}"},
        }
    }


def user_of(secret: Mapping[str, Any]) -> tuple[str, str] | None:
    """Namespace and name of the User whose Secret this is; None if it is no User's."""
    metadata = secret["metadata"]
    name = (metadata.get("annotations") or {}).get(USER_ANNOTATION, "").removesuffix(_WITH_LOGIN).partition("/")[2]
    return (metadata["namespace"], name) if name and is_secret_of_user(secret, metadata["namespace"], name) else None


def _label(key: str, value: str) -> dict[str, str]:
    return {key: value} if len(value) <= LONGEST_LABEL else {}


def _escape(value: str) -> str:
    """Escape a value for ``java.util.Properties``, which reads files as Latin-1."""
    return _NOT_ASCII.sub(_escape_unicode, value.replace("\\", "\\\\").replace("\n", "\\n"))


def _escape_unicode(found: re.Match[str]) -> str:
    return "".join(f"\\u{unit}" for unit in found[0].encode("utf-16-be").hex(" ", 2).split())


def _jaas(value: str) -> str:
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"') + '"'


def file_configurations(access: ClientAccess, folder: str | None) -> dict[str, str]:
    """Extra entries of a User's Secret: client configurations that refer to its files, mounted at ``folder``.

    They stay the same across a rotation. Empty without a folder.
    """
    if folder is None:
        return {}
    folder = folder.rstrip("/")
    data = {
        "client-files.properties": _java_with_files(access, folder, producer=False),
        "producer-files.properties": _java_with_files(access, folder, producer=True),
        "librdkafka-files.json": _librdkafka_with_files(access, folder, producer=False),
        "librdkafka-producer-files.json": _librdkafka_with_files(access, folder, producer=True),
    }
    if access.cert_pem and access.key_pem:
        data[_KEY_PAIR] = f"{access.key_pem.rstrip()}\n{access.cert_pem}"
    if access.password:
        data[_JAAS] = scram_jaas(access.user_name, access.password)
    return data


def _without_pem(access: ClientAccess) -> ClientAccess:
    return replace(access, ca_pem=None, cert_pem=None, key_pem=None)


def _java_with_files(access: ClientAccess, folder: str, *, producer: bool) -> str:
    properties = _list_java_settings(_without_pem(access))
    if access.tls and access.ca_pem:
        properties |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": f"{folder}/ca.crt"}
    if access.cert_pem:
        properties |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{folder}/{_KEY_PAIR}"}
    if access.password:
        properties |= {**_PROVIDER, _JAAS: f"${{secret:{folder}:{_JAAS}}}"}
    return _format_java(access, properties, producer=producer)


def _librdkafka_with_files(access: ClientAccess, folder: str, *, producer: bool) -> str:
    """A librdkafka configuration that refers to mounted files. The password stays inline: it can't be in a file."""
    config = json.loads(librdkafka_json(_without_pem(access), producer=producer))
    if access.tls and access.ca_pem:
        config["ssl.ca.location"] = f"{folder}/ca.crt"
    if access.cert_pem:
        config |= dict.fromkeys(("ssl.certificate.location", "ssl.key.location"), f"{folder}/{_KEY_PAIR}")
    return json.dumps(config, indent=2) + "\n"
