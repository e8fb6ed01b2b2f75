"""Client configurations that name the files of the mounted Secret, so that they stay the same across a rotation."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Final

from sluice.manifests.client_config import ClientAccess, java_properties, librdkafka_json, scram_jaas

_KEY_PAIR: Final = "user.pem"
"""Key and certificate in one file: a client that reads it during an update gets a pair that matches."""
_JAAS: Final = "sasl.jaas.config"
_PROVIDER: Final = {
    "config.providers": "secret",
    "config.providers.secret.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
}


def file_configurations(access: ClientAccess, folder: str | None) -> dict[str, str]:
    """Further keys of a Secret that pods mount at ``folder``; none without a folder."""
    if folder is None:
        return {}
    folder = folder.rstrip("/")
    data = {
        "client-files.properties": _java(access, folder, producer=False),
        "producer-files.properties": _java(access, folder, producer=True),
        "librdkafka-files.json": _librdkafka(access, folder, producer=False),
        "librdkafka-producer-files.json": _librdkafka(access, folder, producer=True),
    }
    if access.cert_pem and access.key_pem:
        data[_KEY_PAIR] = f"{access.key_pem.rstrip()}\n{access.cert_pem}"
    if access.password:
        data[_JAAS] = scram_jaas(access.user_name, access.password)
    return data


def _without_pem(access: ClientAccess) -> ClientAccess:
    return replace(access, ca_pem=None, cert_pem=None, key_pem=None)


def _java(access: ClientAccess, folder: str, *, producer: bool) -> str:
    lines = java_properties(_without_pem(access), producer=producer).removesuffix("\n").split("\n")
    properties = dict(line.split("=", 1) for line in lines)
    if access.tls and access.ca_pem:
        properties |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": f"{folder}/ca.crt"}
    if access.cert_pem:
        properties |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{folder}/{_KEY_PAIR}"}
    if access.password:
        properties |= {**_PROVIDER, _JAAS: f"${{secret:{folder}:{_JAAS}}}"}
    return "".join(f"{key}={value}\n" for key, value in properties.items())


def _librdkafka(access: ClientAccess, folder: str, *, producer: bool) -> str:
    """A password stays inline: librdkafka can't read it from a file."""
    config = json.loads(librdkafka_json(_without_pem(access), producer=producer))
    if access.tls and access.ca_pem:
        config["ssl.ca.location"] = f"{folder}/ca.crt"
    if access.cert_pem:
        config |= dict.fromkeys(("ssl.certificate.location", "ssl.key.location"), f"{folder}/{_KEY_PAIR}")
    return json.dumps(config, indent=2) + "\n"
