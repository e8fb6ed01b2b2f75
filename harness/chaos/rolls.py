"""Changes that restart every node during the faults: a static setting and, if possible, Kafka's version."""

from collections.abc import Sequence
from typing import Any

from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kubectl import Body

_UNWATCHED = {"canary": {"soakSeconds": 0}, "soakSeconds": 0}
_WATCHED = {"canary": {"soakSeconds": 5}, "soakSeconds": 0}
"""Among faults, what is measured of a canary says little of the change: it may well go back, which is to be seen."""


class Rolls:
    """Of one cluster; with ``versions``, every second change goes to the next of them."""

    def __init__(self, cluster: KafkaCluster, versions: Sequence[str] = ()) -> None:
        self._cluster = cluster
        self._versions = versions
        self._count = 0
        self._before: dict[str, Any] = {}

    def begin(self) -> str:
        """Change the spec, and say what is changed. Raises KubectlError if that can't be done."""
        spec = self._cluster.body()["spec"]
        if self._versions and self._count % 2:
            version = next(one for one in self._versions if one != spec["version"])
            change: dict[str, Any] = {"version": version, "upgrade": _WATCHED}
            self._before = {"version": spec["version"]}
        else:
            name, now = "queued.max.requests", spec.get("config", {}).get("queued.max.requests")
            change = {"config": {name: "400" if now == "500" else "500"}, "upgrade": _UNWATCHED}
            self._before = {"config": {name: now}}
        self._cluster.patch(change)
        self._count += 1
        return str(change)

    def settle(self, body: Body) -> None:
        """If the change was rolled back, which faults may be the reason of, take it out of the spec.

        What is left may be an earlier change that this one came upon: nobody watches that.
        """
        upgrade = body["status"].get("upgrade") or {}
        if upgrade.get("phase") == "RolledBack" and self._before:
            self._cluster.patch(self._before | {"upgrade": _UNWATCHED})
            self._before = {}
