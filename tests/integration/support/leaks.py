"""A search for private keys and passwords everywhere but in Secrets."""

import base64
import json
import re
from typing import Final

from prometheus_client import generate_latest

from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS
from sluice.kube.client import Kube
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.observability.metrics import Metrics

_PUBLIC: Final = (
    *((API_VERSION, kind) for kind in KINDS),
    *(("v1", kind) for kind in ("Event", "ConfigMap", "Service", "Pod", "PersistentVolumeClaim")),
    *(("apps/v1", kind) for kind in ("StatefulSet", "Deployment", "DaemonSet")),
    ("batch/v1", "Job"),
)
_PRIVATE_KEY: Final = re.compile(r"PRIVATE KEY-----\s+([A-Za-z0-9+/=\s]+?)\s*-----END")
_PASSWORD: Final = re.compile(r'password"?\s*[=:]\s*"([^"]+)"')


def metrics_of(metrics: Metrics) -> str:
    """The page of metrics."""
    return generate_latest(metrics.registry).decode()


class Leaks:
    """Remembers every key and password that the Secrets of a namespace have had when it was asked to collect them."""

    def __init__(self, kube: Kube, namespace: str) -> None:
        self._kube, self._namespace = kube, namespace
        self._secrets: dict[str, str] = {}
        """Where each is from."""
        self._seen: dict[str, str] = {}
        """Everything else in the namespace, as it was at those times."""

    async def collect(self) -> None:
        """Read the namespace as it is now."""
        for secret in await self._kube.list("v1", "Secret", self._namespace):
            name = secret["metadata"]["name"]
            self._see(f"metadata of Secret {name}", secret["metadata"])
            for key, value in decode_secret(secret).items():
                # An elliptic curve key begins with 48 characters that all have, and ends with its public part.
                keys = [body.split()[0][48:] for body in _PRIVATE_KEY.findall(value.replace("\\n", "\n"))]
                found = {*keys, *_PASSWORD.findall(value), *([value] if key == "password" else [])}
                for one in found:
                    self._secrets.setdefault(one, f"{key} of Secret {name}")
                    assert any(form in secret["data"][key] for form in _forms(one)), "the search finds what is there"
        for version, kind in _PUBLIC:
            self._see(f"{kind}s", await self._kube.list(version, kind, self._namespace))

    def _see(self, where: str, what: object) -> None:
        self._seen[where] = self._seen.get(where, "") + json.dumps(what)

    async def damage_key(self, secret: str, key: str) -> None:
        """Cut a private key short, as a bad copy does: a parser that fails may quote it."""
        await self.collect()
        pem = decode_secret(await self._kube.get("v1", "Secret", self._namespace, secret))[key]
        lines = pem.splitlines()
        damaged = "\n".join([*lines[:2], *lines[3:]]) + "\n"
        await self._kube.patch("v1", "Secret", self._namespace, secret, {"data": encode_secret_data({key: damaged})})

    async def assert_none(self, *, at_least: int, **texts: str) -> None:
        """Search the namespace and ``texts`` for so many different keys and passwords."""
        await self.collect()
        assert len(self._secrets) >= at_least, sorted(self._secrets.values())
        assert all(texts.values()), "there is something to search"
        assert [
            f"{origin} is in {where}"
            for secret, origin in self._secrets.items()
            for where, text in (self._seen | texts).items()
            if any(form in text for form in _forms(secret))
        ] == []


def _forms(secret: str) -> list[str]:
    """A secret as it is, and as a part of something in Base64, wherever it begins there."""
    parts = (secret[start:][: (len(secret) - start) // 3 * 3] for start in range(3))
    return [secret, *(base64.b64encode(part.encode()).decode() for part in parts)]
