"""The kopf handlers that all kinds share, which pass watch events to the index and queue, and validate objects."""

from datetime import UTC, datetime
from typing import Any, assert_never

import kopf

from sluice.api.base import GROUP, VERSION
from sluice.api.body import Body
from sluice.api.objects import KINDS
from sluice.engine.cluster.encryption import check_encryption
from sluice.engine.cluster.pod_templates import list_template_trials, run_template_trials
from sluice.engine.cluster.sharing import check_sharing
from sluice.engine.cluster.zones import check_zones
from sluice.handlers.admission import enforce_verdict
from sluice.handlers.expressions import admit_expressions
from sluice.handlers.schemas import admit_schema
from sluice.plan.admission.lookups import LOOKUPS, AdmissionLookup
from sluice.plan.admission_verdict import AdmissionVerdict


async def on_event(event: kopf.RawEvent, memo: Any, **_: Any) -> None:
    """Update the index with an object that was listed, created, changed or deleted."""
    await memo.edge.on_event(event)


async def validate(
    body: Body, memo: Any, *, old: Body | None = None, warnings: list[str], dryrun: bool = False, **_: Any
) -> None:
    """The validating webhook of all kinds: raise `kopf.AdmissionError` for an invalid object, and add warnings."""
    verdict = memo.edge.review(body, old, dry_run=dryrun)
    if verdict.refusals and await memo.edge.has_newer_cluster(body):
        verdict = memo.edge.review(body, old, dry_run=dryrun)
    enforce_verdict(verdict, warnings)

    # All lookups run before the object is refused, so that the user sees all of their refusals in one response.
    found = AdmissionVerdict([], [])
    for lookup in LOOKUPS.get(body["kind"], ()):
        more_refusals, more_warnings = await _look_up(lookup, memo, body, old, dryrun=dryrun)
        found.refusals.extend(more_refusals)
        found.warnings.extend(more_warnings)
    enforce_verdict(found, warnings)


async def _look_up(
    lookup: AdmissionLookup, memo: Any, body: Body, old: Body | None, *, dryrun: bool
) -> tuple[list[str], list[str]]:
    """The refusals and the warnings of one lookup. Each has a timeout, after which it admits the object."""
    match lookup:
        case AdmissionLookup.SCHEMA:
            return await admit_schema(body, old)
        case AdmissionLookup.EXPRESSIONS:
            return await admit_expressions(memo.operator.context, memo.operator.resync, body, old, dryrun=dryrun)
        case AdmissionLookup.POD_TEMPLATES:
            return await run_template_trials(memo.operator.own, list_template_trials(body, old)), []
        case AdmissionLookup.ENCRYPTION:
            refusals, warnings = await check_encryption(memo.operator.own, body, old)
            # As in `review_spec`: the sync that follows a dry run may create the StorageClass.
            return ([], [*warnings, *refusals]) if dryrun else (refusals, warnings)
        case AdmissionLookup.ZONES:
            return await check_zones(memo.operator.own, body, old, datetime.now(UTC))
        case AdmissionLookup.SHARING:
            return await check_sharing(memo.operator.own, body, old), []
        case _:
            assert_never(lookup)


for _name in (kind.plural for kind in KINDS.values()):
    kopf.on.event(GROUP, VERSION, _name)(on_event)
    kopf.on.validate(GROUP, VERSION, _name, id=f"validate-{_name}", operations=["CREATE", "UPDATE"])(validate)
