"""Detects CRDs from an earlier release, with which the API server would drop fields that this release writes."""

import asyncio
import logging
from collections.abc import Iterator, Mapping
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.crd import crds
from sluice.api.objects import KINDS
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError

_LOG: Final = logging.getLogger(__name__)
_PAUSE: Final = 2.0

Schema = Mapping[str, Any]


async def await_crds(kube: Kube) -> None:
    """Wait until the CRDs are those of this release or a later one: the operator that runs so far goes on meanwhile."""
    while why := await _explain_older_crds(kube):
        _LOG.warning(
            "the installed CRDs are older than this operator, so it waits until you apply the CRDs of this release. %s",
            why,
        )
        await asyncio.sleep(_PAUSE)


async def _explain_older_crds(kube: Kube) -> str:
    if kinds := sorted(set(KINDS) - await kube.served_kinds(API_VERSION)):
        return f"The API server doesn't know {', '.join(kinds)}"
    try:
        served = await kube.schemas(API_VERSION)
    except KubeError as error:
        _LOG.warning("could not check whether the installed CRDs belong to this release: %s", error)
        return ""
    fields = find_unserved_fields(served)
    return f"The API server would drop {', '.join(fields)}" if fields else ""


def find_unserved_fields(served: Mapping[str, Schema]) -> list[str]:
    """Fields of this release that the API server doesn't know; ``served`` are its schemas by kind."""
    missing_parts = []
    for crd in crds().values():
        kind = crd["spec"]["names"]["kind"]
        ours = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        if kind in served:
            missing_parts += list(_find_missing(ours, served[kind], kind))
    return missing_parts


def _find_missing(ours: Schema, theirs: Schema, path: str) -> Iterator[str]:
    known = theirs.get("properties") or {}
    for name, part in (ours.get("properties") or {}).items():
        if name in known:
            yield from _find_missing(part, known[name], f"{path}.{name}")
        elif known:
            yield f"{path}.{name}"
    for inner in ("items", "additionalProperties"):
        if isinstance(ours.get(inner), Mapping) and isinstance(theirs.get(inner), Mapping):
            yield from _find_missing(ours[inner], theirs[inner], path)
