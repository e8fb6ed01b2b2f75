"""Periodic resync: compares the cached objects with the API server's lists, in case a watch has missed events."""

import asyncio
import itertools
import logging
import random
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import MutableBody
from sluice.api.objects import KINDS, Key, key_of
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.queue import backoff
from sluice.kube.client import Kube, ObjectListing, version_of
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.kube.namespaces import NamespaceProblem, find_namespace_problem

_LOG = logging.getLogger(__name__)

_SETTLE: Final = 5.0
"""Seconds after a relist of the watch until the comparison, so that its events are through."""
_STARTUP: Final = 30.0
"""Seconds after the first comparison within which kopf's own first listing is no news. Then comes the second one."""
_LONGEST_PAUSE: Final = 60.0
"""Seconds until a comparison that has failed is tried again, at most."""


class Resync:
    """Lists every kind at intervals, updates the index from the lists, and has every object reconciled.

    kopf relists when a watch has expired (410), without reporting deletions: `request_soon` is called then.
    (If no object of a kind is left, kopf reports nothing, and the next interval finds that.)

    Args:
        namespaces: the watched namespaces; empty: all.
        interval: seconds between two comparisons (with jitter).
        on_absent: called after each comparison with the namespaces that are missing or forbidden.
        on_restored: called if resource versions have gone back, as after a restore of etcd from a backup. The index and
            the watches' positions are invalid then.
    """

    def __init__(
        self,
        kube: Kube,
        index: Index,
        workers: ReconcileLoop,
        *,
        namespaces: Sequence[str],
        interval: float,
        on_absent: Callable[[Collection[str]], None] = lambda _: None,
        on_restored: Callable[[], None] = lambda: None,
        chance: random.Random | None = None,
    ) -> None:
        self._kube = kube
        self._index = index
        self._workers = workers
        self._namespaces: tuple[str | None, ...] = tuple(namespaces) or (None,)
        self._interval = interval
        self._on_absent = on_absent
        self._on_restored = on_restored
        self._chance = chance or random.Random()  # noqa: S311 - jitter, not secrets
        self._asked = asyncio.Event()
        self._synced_at = 0.0
        self.synced = False
        """Whether the index has been filled once."""

    def request_soon(self) -> None:
        """Request an early resync, because kopf has restarted a watch and may have missed deletions."""
        if self.synced and asyncio.get_running_loop().time() - self._synced_at > _STARTUP:
            self._asked.set()

    async def fill_index(self) -> None:
        """Fill the index from the API server at startup, retrying until that succeeds."""
        await self._compare_with_retries()
        self.synced = True
        self._synced_at = asyncio.get_running_loop().time()

    async def run(self) -> None:
        """Resync soon after the start, then at intervals and on request, until cancelled."""
        await asyncio.sleep(_STARTUP)
        # No event reports objects that were deleted between the first comparison and kopf's first listing.
        await self._compare_with_retries()
        while True:
            try:
                async with asyncio.timeout(self._interval * self._chance.uniform(0.8, 1.2)):
                    await self._asked.wait()
                await asyncio.sleep(_SETTLE)
            except TimeoutError:
                _LOG.debug("resync")
            self._asked.clear()
            await self._compare_with_retries()
            await self._workers.wait_for_room()
            self._workers.enqueue_all(spread=self._interval / 10)

    async def compare_now(self) -> int:
        """Update the index from a LIST of every kind, and return the number of deletions that no watch had reported.

        A watched namespace that was deleted, or that the operator may not read, is skipped, and the others are still
        compared.

        Raises:
            KubeError: the API server doesn't respond, or rejects the requests for every namespace.
        """
        missed = 0
        absent: dict[str | None, NamespaceProblem] = {}
        for kind in KINDS:
            for namespace in self._namespaces:
                if namespace in absent:
                    continue
                try:
                    missed += await self._compare(kind, namespace)
                except ForbiddenError as error:
                    absent[namespace] = await self._explain_absence(namespace, error)
                    all_failed = len(absent) == len(self._namespaces)
                    if all_failed and not all(problem.gone for problem in absent.values()):
                        raise
        for namespace, problem in absent.items():
            _LOG.warning("namespace %s is skipped: %s", namespace, problem.why)
            if problem.gone:  # its objects were deleted with it
                missed += sum(len(self._index.replace(kind, [], [str(namespace)])) for kind in KINDS)
        self._on_absent([str(namespace) for namespace in absent])
        return missed

    async def refresh_object(self, key: Key) -> bool:
        """Read one object from the API server into the index; whether that changed the index. False after an error."""
        known = self._index.get(key)
        try:
            body = await self._kube.get(API_VERSION, key.kind, key.namespace, key.name)
        except KubeError as error:
            _LOG.warning("%s can't be read again: %s", key, error)
            return False
        if body is not None:
            self._index.put(body)
        return self._index.get(key) is not known

    async def _compare(self, kind: str, namespace: str | None) -> int:
        """Update the index from a LIST of one kind, and return the number of objects that turn out to be deleted.

        ``namespace`` is None for all namespaces. A list that is older than the cached objects calls ``on_restored``.
        """
        # The cached versions are noted before the request, because later updates may really be newer than the list.
        bodies = self._index.list(kind)
        known = {
            body["metadata"]["uid"]: version_of(body["metadata"])
            for body in bodies
            if namespace in (None, body["metadata"]["namespace"])
        }
        listing = await self._kube.listing(API_VERSION, kind, namespace, keep=self._index.deduplicate)
        await asyncio.sleep(0)  # each of these steps goes through all objects
        if is_stale_list(known, listing):
            _LOG.warning(
                "the API server returned older versions of %s than before, which happens when etcd is restored from "
                "a backup. This operator replica restarts to read all objects again",
                kind,
            )
            self._on_restored()
        # After a burst, the list may be thousands of changes ahead of the events.
        bodies = [self._put_listed(body) async for body in iterate_cooperatively(listing.bodies)]
        within = None if namespace is None else [namespace]
        return len(self._index.replace(kind, bodies, within, listing.version))

    def _put_listed(self, body: MutableBody) -> MutableBody:
        """Cache a listed object; returns the index's own copy of it, which `Index.replace` skips."""
        if self._index.get(key_of(body)) is not body:
            self._index.put(body)
        return self._index.deduplicate(body)

    async def _explain_absence(self, namespace: str | None, refused: ForbiddenError) -> NamespaceProblem:
        """The reason that this namespace was refused.

        Raises:
            ForbiddenError: ``refused``, if no single namespace was listed, or the namespace is accessible again.
        """
        why = None if namespace is None else await find_namespace_problem(self._kube, namespace)
        if why is None:
            raise refused
        return why

    async def _compare_with_retries(self) -> None:
        """Compare the index with the API server, retrying with backoff until that succeeds."""
        for failures in itertools.count(1):
            try:
                missed = await self.compare_now()
            except KubeError as error:
                _LOG.warning("resync postponed: %s", error)
                await asyncio.sleep(min(_LONGEST_PAUSE, backoff(failures, self._chance)))
                continue
            if missed:
                _LOG.info("resync: found deleted objects whose watch events were missed", extra={"count": missed})
            return


def is_stale_list(known: Mapping[str, int], found: ObjectListing) -> bool:
    """Whether a LIST is older than the ``known`` resource versions (by UID), which were cached before the request.

    A list is never older than any earlier answer. Each object is compared as well, since the version of the whole may
    have caught up by now.
    """
    if found.version < max(known.values(), default=0):
        return True
    return any(version_of(body["metadata"]) < known.get(body["metadata"]["uid"], 0) for body in found.bodies)
