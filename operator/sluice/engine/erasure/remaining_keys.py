"""Stops reporting an erased key that remained in an opened standby, once an Erasure has erased it there too."""

from typing import Final

from sluice.api.erasure import ErasurePhase, ErasurePlan
from sluice.api.objects import Cluster
from sluice.engine.runtime.erasure_hmac import read_hmac_key
from sluice.engine.runtime.reconciler import Context
from sluice.engine.standby.remaining_keys import recall_remaining_keys
from sluice.journal.remaining_keys import RemainingKeyRecords
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.erasure.key_search import list_erased_keys
from sluice.plan.standby.remaining_keys import find_repeated_keys

SETTLING_PHASES: Final = (
    ErasurePhase.VALUES_ERASED,
    ErasurePhase.ERASED,
    ErasurePhase.KEY_NOT_FOUND,
    ErasurePhase.EXPIRING,
)
"""The results that count as a repetition. An expiring Erasure reports the remaining records itself."""


async def remove_repeated_keys(
    context: Context, cluster: Cluster, admin: KafkaAdmin, plan: ErasurePlan, key: bytes
) -> None:
    """Stop reporting ``key`` as remaining in the topic of an Erasure that has carried out its ``plan``."""
    if cluster.status.restore is None and not recall_remaining_keys(cluster):
        return  # other clusters don't have to grant access to the topic with the keys
    records = RemainingKeyRecords(admin, context.fence)
    of_topic = [remaining for remaining in await records.read() if remaining.topic_id == plan.topic_id]
    if not of_topic:
        return
    secret = await read_hmac_key(context, cluster.namespace)
    forms = {key, *list_erased_keys(key, plan)}
    if repeated := find_repeated_keys(of_topic, forms, secret, any_id=plan.schema_ids is not None):
        await records.remove(repeated)
        context.enqueue(cluster.key)
