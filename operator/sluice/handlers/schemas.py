"""Admission of a Topic's schema. The check runs in a thread, and asks no registry."""

import asyncio
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from sluice.plan.admission.rules import check_topic_schema, has_new_schema

_CHECK_SECONDS: Final = 5.0
"""Less than the webhook's own timeout (ten seconds in the chart)."""


async def admit_schema(body: Mapping[str, Any], old: Mapping[str, Any] | None) -> tuple[list[str], list[str]]:
    """The refusals and the warnings for a Topic's schema."""
    if not has_new_schema(body, old):
        return [], []
    try:
        async with asyncio.timeout(_CHECK_SECONDS):
            return await asyncio.to_thread(check_topic_schema, body, old, datetime.now(UTC))
    except TimeoutError:
        return [], [f"spec.schema wasn't checked within {_CHECK_SECONDS:g} s: see the Topic's condition SchemaReady"]
