"""Detection of a second installation of the operator that manages the same MessagingClusters.

Each release marks them once with its own name. If another mark replaces it while the release leads, two releases watch
the same namespace, and undo each other's work.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import Any, Final

from sluice.api.base import API_VERSION, GROUP
from sluice.api.objects import Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import NotLeaderError
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import KubeError

_LOG: Final = logging.getLogger(__name__)

RELEASE_ANNOTATION: Final = f"{GROUP}/release"
"""Annotation with namespace and Lease of the release that last began to manage a MessagingCluster."""
_EVERY: Final = 2.0
"""Seconds between checks. They read the index, and send no request unless an annotation is missing."""
_KIND: Final = "MessagingCluster"


class OtherReleases:
    """Annotates MessagingClusters with this Helm release, and warns if another release overwrites the annotation."""

    def __init__(self, context: Context, leads: Callable[[], bool]) -> None:
        self._context = context
        self._leads = leads
        self._name = f"{context.settings.namespace}/{context.settings.lease}"
        self._marked: set[Key] = set()

    async def run(self) -> None:
        """Check the clusters' release annotations every two seconds, until cancelled."""
        while True:
            await asyncio.sleep(_EVERY)
            try:
                await self.check_annotations()
            except (KubeError, NotLeaderError) as error:
                _LOG.debug("could not mark MessagingClusters as managed by this installation: %s", error)

    async def check_annotations(self) -> None:
        """Annotate clusters that are new to this process, and warn if another release has annotated one since."""
        if not self._leads():
            self._marked.clear()
            return
        bodies = {key_of(body): body for body in self._context.index.list(_KIND)}
        self._marked &= set(bodies)
        for key, body in bodies.items():
            metadata = body["metadata"]
            release = (metadata.get("annotations") or {}).get(RELEASE_ANNOTATION)
            if release == self._name:
                self._marked.add(key)
            elif key in self._marked and release is not None:
                self._warn_of_release(body, release)
            else:
                patch = {"metadata": {"uid": metadata["uid"], "annotations": {RELEASE_ANNOTATION: self._name}}}
                await self._context.kube.patch(API_VERSION, _KIND, key.namespace, key.name, patch)
                self._marked.add(key)

    def _warn_of_release(self, body: Mapping[str, Any], other: str) -> None:
        message = (
            "two installations of Sluice manage this cluster, and they undo each other's changes. Their Leases are "
            f"{self._name} and {other}. Set the watchNamespaces value of both Helm releases so that they share no "
            "namespace, or uninstall one release"
        )
        if self._context.events.publish(conditions.parse_without_spec(body), "Warning", Reason.CONFLICT, message):
            _LOG.warning("%s: %s", key_of(body), message)
