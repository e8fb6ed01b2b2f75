"""Watched namespaces that are missing or forbidden: the operator starts without them, and notices their return.

Watches are set up when the process starts. So a replica exits when a skipped namespace becomes accessible, and
Kubernetes restarts it.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from sluice.engine.runtime.settings import Settings
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.kube.namespaces import find_namespace_problem

_LOG: Final = logging.getLogger(__name__)

_PAUSE: Final = 30.0
"""Seconds between checks of the skipped namespaces."""


class NoNamespaceError(Exception):
    """None of the namespaces in ``SLUICE_WATCH_NAMESPACES`` is accessible."""


async def drop_absent_namespaces(settings: Settings, kube: Kube) -> Settings:
    """The settings with missing or forbidden namespaces moved from ``watch_namespaces`` to ``left_out``.

    Raises:
        NoNamespaceError: none would be left. (An empty list would mean all namespaces.)
    """
    absent: dict[str, str] = {}
    for namespace in settings.watch_namespaces:
        try:
            problem = await find_namespace_problem(kube, namespace)
        except KubeError as error:
            _LOG.warning("could not check yet whether namespace %s can be managed: %s", namespace, error)
            continue
        if problem is not None:
            absent[namespace] = problem.why
            _LOG.warning("namespace %s is skipped: %s", namespace, problem.why)
    present = tuple(namespace for namespace in settings.watch_namespaces if namespace not in absent)
    if absent and not present:
        reasons = "; ".join(f"{namespace}: {why}" for namespace, why in absent.items())
        raise NoNamespaceError(f"no namespace of SLUICE_WATCH_NAMESPACES can be managed: {reasons}")
    return replace(settings, watch_namespaces=present, left_out=tuple(absent))


async def watch_for_return(kube: Kube, left_out: Sequence[str], on_return: Callable[[], None]) -> None:
    """Poll the skipped namespaces until cancelled, and call ``on_return`` whenever one is accessible."""
    while True:
        await asyncio.sleep(_PAUSE)
        for namespace in left_out:
            try:
                if await find_namespace_problem(kube, namespace) is not None:
                    continue
            except KubeError as error:
                _LOG.debug("could not check whether namespace %s is available again: %s", namespace, error)
                continue
            _LOG.warning("namespace %s can be managed now: this operator replica restarts to watch it", namespace)
            on_return()
            break
