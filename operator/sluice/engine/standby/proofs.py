"""Adds the proof of the root key to a standby's entries in the agreement."""

from dataclasses import replace

from sluice.engine.standby.step import StandbyPass
from sluice.plan.standby.allowed_standbys import AgreementName, compute_proof
from sluice.plan.standby.handover import HandoverStage, PromotionRequest


async def add_proof(step: StandbyPass, request: PromotionRequest, stage: HandoverStage) -> PromotionRequest:
    """The request for an entry with this stage. There is no proof if no primary has created the promotion key yet."""
    record = step.record
    key = await step.repository.keyrings.read_promotion_key()
    request = replace(request, standby_id=record.id)
    name = AgreementName(record.archive_id, record.timeline)
    return replace(request, proof=compute_proof(key, name, request, stage) if key else "")
