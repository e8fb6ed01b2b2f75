"""Tokens in manifests: the ConfigMap with issuers' public keys, and the settings of clients."""

from collections.abc import Mapping
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import MutableBody
from sluice.manifests import labels, names
from sluice.manifests.metadata import make_config_map, metadata

KEYS_FOLDER: Final = "/etc/kafka/tokens"
_KEYS_VOLUME: Final = "sluice-token-keys"
MECHANISM: Final = "OAUTHBEARER"
_PACKAGE: Final = "org.apache.kafka.common.security.oauthbearer"
LOGIN_MODULE: Final = f"{_PACKAGE}.OAuthBearerLoginModule required;"


def keys_config_map(cluster: str, namespace: str, data: Mapping[str, str], owner: Mapping[str, Any]) -> MutableBody:
    """The ConfigMap with token issuers' public keys. It is changed in place: brokers reread it at the next login."""
    marks = {**labels.cluster_labels(cluster), labels.PART: "token-keys"}
    return make_config_map(metadata(names.token_keys(cluster), namespace, marks, owner=owner), data)


def mount_keys(pod: MutableBody, container: MutableBody, config_map: str) -> None:
    """Mount the ConfigMap with token issuers' public keys in a broker's pod."""
    pod["volumes"].append({"name": _KEYS_VOLUME, "configMap": {"name": config_map}})
    container["volumeMounts"].append({"name": _KEYS_VOLUME, "mountPath": KEYS_FOLDER, "readOnly": True})


def token_file(user: str) -> str:
    """Path at which the configurations in a User's Secret expect the token."""
    return f"/var/run/secrets/{GROUP}/{user}/token"


def java_login(file: str) -> dict[str, str]:
    """Settings by which a Java client reads its token from a file."""
    return {
        "sasl.mechanism": MECHANISM,
        "sasl.jaas.config": LOGIN_MODULE,
        "sasl.login.callback.handler.class": f"{_PACKAGE}.OAuthBearerLoginCallbackHandler",
        "sasl.oauthbearer.token.endpoint.url": f"file://{file}",
    }
