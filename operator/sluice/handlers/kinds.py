"""The kopf handlers of all kinds: events go to the index and the queue, objects are judged before they are stored."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import kopf

from sluice.api.base import GROUP, VERSION
from sluice.api.objects import KINDS
from sluice.engine.cluster.encryption import check_encryption
from sluice.engine.cluster.pod_templates import list_template_trials, run_template_trials
from sluice.engine.cluster.zones import check_zones
from sluice.handlers.admission import INVALID, admit_or_refuse
from sluice.handlers.expressions import admit_expressions
from sluice.handlers.schemas import admit_schema


async def on_event(event: kopf.RawEvent, memo: Any, **_: Any) -> None:
    """Update the index with an object that was listed, created, changed or deleted."""
    await memo.edge.on_event(event)


async def validate(body: kopf.Body, memo: Any, **kwargs: Any) -> None:
    """The validating webhook of all kinds: raise `kopf.AdmissionError` for an invalid object, and add warnings."""
    try:
        admit_or_refuse(memo.edge, body, **kwargs)
    except kopf.AdmissionError:
        if not await memo.edge.has_newer_cluster(body):
            raise
        admit_or_refuse(memo.edge, body, **kwargs)
    kwargs["warnings"] += memo.edge.window_warnings(body, kwargs.get("old"))
    kwargs["warnings"] += memo.edge.typo_warnings(body, kwargs.get("old"))
    refused: list[str] = []
    if body["kind"] == "Topic":
        refused, warnings = await admit_schema(body, kwargs.get("old"))
        kwargs["warnings"] += warnings
    elif body["kind"] == "ReplayJob":
        refused, warnings = await admit_expressions(
            memo.operator.context, memo.operator.resync, body, kwargs.get("old"), dryrun=bool(kwargs.get("dryrun"))
        )
        kwargs["warnings"] += warnings
    elif body["kind"] == "MessagingCluster":
        if tried := list_template_trials(body, kwargs.get("old")):
            refused = await run_template_trials(memo.operator.own, tried)
        unencrypted, warnings = await check_encryption(memo.operator.own, body, kwargs.get("old"))
        # As in `admit_or_refuse`: the StorageClass may be among what is about to be applied.
        kwargs["warnings"] += [*warnings, *unencrypted] if kwargs.get("dryrun") else warnings
        refused += [] if kwargs.get("dryrun") else unencrypted
        misplaced, warnings = await check_zones(memo.operator.own, body, kwargs.get("old"), datetime.now(UTC))
        kwargs["warnings"] += warnings
        refused += misplaced
    if refused:
        raise kopf.AdmissionError("; ".join(refused), code=INVALID)


for _name in (kind.plural for kind in KINDS.values()):
    kopf.on.event(GROUP, VERSION, _name)(on_event)
    kopf.on.validate(GROUP, VERSION, _name, id=f"validate-{_name}", operations=["CREATE", "UPDATE"])(validate)
