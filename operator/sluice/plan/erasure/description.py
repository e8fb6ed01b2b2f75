"""The description of an Erasure for its approvers and for the audit log's views. It identifies the key by its HMAC."""

from collections.abc import Iterator
from typing import Final

from sluice.api.erasure import ErasureMethod, ErasurePlan
from sluice.api.objects import Erasure
from sluice.plan.approval.plan_description import PlanDescription, PlanFact
from sluice.plan.erasure.archives import describe_hiding
from sluice.plan.erasure.results import describe_found_records
from sluice.plan.replay.description.request import name_cluster

_METHODS: Final = {
    ErasureMethod.COMPACTION: "Sluice writes a tombstone, and Kafka compacts the topic",
    ErasureMethod.RETENTION: "the records have to expire",
}


def describe_erasure(erasure: Erasure, plan: ErasurePlan) -> PlanDescription:
    """Describe an Erasure's plan. Whatever changes the plan's hash also changes the description."""
    spec = erasure.spec
    facts = [
        PlanFact("Cluster", name_cluster(spec.cluster_ref), is_background=True),
        *describe_erasure_plan(spec.topic, plan, allows_early_compaction=spec.allow_early_compaction),
    ]
    if spec.key_framing is not None:
        facts.append(PlanFact("Key framing", spec.key_framing.value, is_background=True))
    if erasure.status.archives:
        facts.append(PlanFact("Archives", describe_hiding(spec.topic, erasure.status.archives)))
    facts.append(PlanFact("Key's Secret", spec.secret_name, is_background=True))
    facts.append(PlanFact("Erasure's uid", erasure.uid, is_background=True))
    return PlanDescription(f"erasure of a key from {spec.topic}", tuple(facts), plan_hash=plan.hash)


def describe_erasure_plan(topic: str, plan: ErasurePlan, *, allows_early_compaction: bool) -> Iterator[PlanFact]:
    """The facts about an Erasure that its audit entries contain too."""
    forms = "" if plan.schema_ids is None else ", with any schema id"
    yield PlanFact("Key", f"HMAC {plan.key_hmac}{forms}")
    yield PlanFact("Found", describe_found_records(plan), is_background=True)
    yield PlanFact("Method", _METHODS[plan.method])
    if allows_early_compaction:
        yield PlanFact("Other keys", "their superseded records may be removed before min.compaction.lag.ms has passed")
    if plan.topic_id:
        yield PlanFact("Topic id", f"{topic} {plan.topic_id}", is_background=True)
