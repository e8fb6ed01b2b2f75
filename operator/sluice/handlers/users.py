"""The kopf handler that records who asks for a rotation or a revocation of a User's credentials."""

from __future__ import annotations

from collections.abc import Mapping, MutableMapping
from typing import Any

import kopf

from sluice.api.base import GROUP, VERSION
from sluice.api.keys import ASKED_BY
from sluice.handlers.admission import annotations_of, keep_annotation


@kopf.on.mutate(GROUP, VERSION, "users", id="guard-users", operations=["CREATE", "UPDATE"])
async def guard(body: kopf.Body, patch: kopf.Patch, **kwargs: Any) -> None:
    """Record who asks. The API server insists on an answer."""
    record_askers(body, kwargs["old"], kwargs["userinfo"].get("username", ""), patch)


def record_askers(
    body: Mapping[str, Any], old: Mapping[str, Any] | None, who: str, patch: MutableMapping[str, Any]
) -> None:
    """Make the annotations say who has set each request, whatever the object itself says."""
    now, before = annotations_of(body), annotations_of(old)
    for request, record in ASKED_BY.items():
        asks = now.get(request) and now.get(request) != before.get(request)
        keep_annotation(body, patch, record, who if asks else before.get(record))
