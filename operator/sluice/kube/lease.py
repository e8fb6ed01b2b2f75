"""Leader election with a Lease, so that only one replica of the operator acts, and stops before its Lease ends.

The method is client-go's: a candidate takes over when it hasn't seen the Lease change for its whole duration, by its
own clock, so that clocks needn't agree; a leader stops acting when its last renewal is older than two thirds of the
duration, which leaves time between the old leader's last effect and the new one's first.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from sluice import __version__
from sluice.api.base import GROUP
from sluice.api.body import annotations_of, spec_of
from sluice.kube.client import Kube
from sluice.kube.errors import AlreadyExistsError, ConflictError, KubeError, NotFoundError
from sluice.plan.times import format_micro_time

_LOG = logging.getLogger(__name__)
_API_VERSION: Final = "coordination.k8s.io/v1"
_RELEASE: Final = f"{GROUP}/release"
"""Annotation of the Lease: the last release that has led, of those that record this."""


class LeaseAction(Enum):
    """An action on the Lease."""

    CREATE = "create"
    RENEW = "renew"
    TAKE = "take"
    WAIT = "wait"


@dataclass(frozen=True)
class ObservedLease:
    """The Lease as it was read, and for how many seconds it has been the same, by our own clock."""

    holder: str
    version: str
    transitions: int
    unchanged_for: float


def decide_lease_move(lease: ObservedLease | None, identity: str, duration: float) -> LeaseAction:
    """Decide whether the replica ``identity`` creates, renews or takes the Lease, or waits. ``duration``: seconds."""
    if lease is None:
        return LeaseAction.CREATE
    if lease.holder == identity:
        return LeaseAction.RENEW
    if not lease.holder or lease.unchanged_for >= duration:
        return LeaseAction.TAKE
    return LeaseAction.WAIT


class Elector:
    """Takes part in leader election by a Kubernetes Lease, and tells whether this replica may act.

    Args:
        kube: a client that isn't fenced: every replica reads and writes the Lease.
        duration: seconds without a renewal after which another replica takes over.
        on_change: called with whether this replica leads now.
        monotonic: clock; the event loop's unless given.
    """

    def __init__(
        self,
        kube: Kube,
        *,
        namespace: str,
        name: str,
        identity: str,
        duration: float,
        on_change: Callable[[bool], None],
        monotonic: Callable[[], float] | None = None,
    ) -> None:
        self._kube = kube
        self._namespace = namespace
        self._name = name
        self._identity = identity
        self._duration = duration
        self._on_change = on_change
        self._monotonic = monotonic or (lambda: asyncio.get_running_loop().time())
        self._renewed: float | None = None  # start of the last successful renewal
        # The Lease's last known resourceVersion, and the time at which this replica first saw it.
        self._version = ""
        self._version_since = 0.0
        self._last_round: float | None = None
        self._leads = False

    def may_act(self) -> bool:
        """Whether this replica is the leader, and renewed the Lease recently enough to write safely."""
        return self._renewed is not None and self._monotonic() - self._renewed < self._duration * 2 / 3

    def is_stuck(self) -> bool:
        """Whether the election itself has stopped: no round was finished for three durations."""
        return self._last_round is not None and self._monotonic() - self._last_round > 3 * self._duration

    async def has_release_led(self) -> bool:
        """Whether a replica of this release has held the Lease before. Raises `KubeError` without an answer."""
        lease = await self._kube.get(_API_VERSION, "Lease", self._namespace, self._name)
        return annotations_of(lease).get(_RELEASE) == __version__

    async def run(self) -> None:
        """Run rounds of the leader election until cancelled."""
        self._last_round = self._monotonic()
        while True:
            await self.run_round()
            self._last_round = self._monotonic()
            await asyncio.sleep(self._duration / 5)

    async def run_round(self) -> None:
        """Try once to acquire or renew the Lease, and report a change of leadership. API errors are only logged."""
        try:
            async with asyncio.timeout(self._duration / 3):
                await self._move()
        except (KubeError, TimeoutError) as error:
            _LOG.warning("Lease %s/%s: %s", self._namespace, self._name, error or "no answer in time")
        if self._leads != self.may_act():
            self._leads = self.may_act()
            _LOG.info("leadership: %s", "acquired" if self._leads else "lost", extra={"identity": self._identity})
            self._on_change(self._leads)

    async def release(self) -> None:
        """Release the Lease, so that another replica can lead at once."""
        was_leader = self._renewed is not None
        self._renewed = None
        if not was_leader:
            return
        try:
            async with asyncio.timeout(self._duration / 3):
                await self._write({"holderIdentity": "", "leaseDurationSeconds": 1, "renewTime": _now()})
        except (KubeError, TimeoutError) as error:
            _LOG.warning("Lease %s/%s not released: %s", self._namespace, self._name, error or "no answer in time")

    async def _move(self) -> None:
        """Run one round of the election: renew, create or take over the Lease, or leave it to its holder.

        After a successful write, ``_renewed`` is the time at which this round started.
        """
        started = self._monotonic()
        # The leader knows the Lease's version, so it renews with one conditional write and doesn't read first.
        if self._renewed is not None:
            try:
                await self._write({"renewTime": _now()})
            except ConflictError, NotFoundError:
                _LOG.info("Lease %s/%s was modified while this replica held it", self._namespace, self._name)
            else:
                self._renewed = started
                return

        lease = self._observe(await self._kube.get(_API_VERSION, "Lease", self._namespace, self._name))
        move = decide_lease_move(lease, self._identity, self._duration)
        if move is not LeaseAction.RENEW:  # this replica isn't the holder
            self._renewed = None
        if move is LeaseAction.WAIT:
            return

        spec: dict[str, Any] = {
            "holderIdentity": self._identity,
            "leaseDurationSeconds": max(1, round(self._duration)),
            "renewTime": _now(),
        }
        try:
            if move is LeaseAction.CREATE:
                spec |= {"acquireTime": _now(), "leaseTransitions": 0}
                meta = {"namespace": self._namespace, "name": self._name, "annotations": {_RELEASE: __version__}}
                body = {"apiVersion": _API_VERSION, "kind": "Lease", "metadata": meta, "spec": spec}
                self._note(await self._kube.create(body))
            else:
                if move is LeaseAction.TAKE and lease is not None:
                    spec |= {"acquireTime": _now(), "leaseTransitions": lease.transitions + 1}
                await self._write(spec)
        except AlreadyExistsError, ConflictError, NotFoundError:
            return  # another replica was faster; the next round reads the Lease again
        self._renewed = started

    def _observe(self, lease: Mapping[str, Any] | None) -> ObservedLease | None:
        if lease is None:
            return None
        self._note(lease)
        spec = spec_of(lease)
        return ObservedLease(
            holder=spec.get("holderIdentity") or "",
            version=self._version,
            transitions=spec.get("leaseTransitions") or 0,
            unchanged_for=self._monotonic() - self._version_since,
        )

    def _note(self, lease: Mapping[str, Any]) -> None:
        version = lease["metadata"]["resourceVersion"]
        if version != self._version:
            self._version = version
            self._version_since = self._monotonic()

    async def _write(self, spec: Mapping[str, Any]) -> None:
        patch = {"metadata": {"resourceVersion": self._version, "annotations": {_RELEASE: __version__}}, "spec": spec}
        self._note(await self._kube.patch(_API_VERSION, "Lease", self._namespace, self._name, patch))


def _now() -> str:
    """Now, as a ``MicroTime``."""
    return format_micro_time(datetime.now(UTC))
