"""The confirmations that a blocker of a failover offers: giving up its topics, or opening the standby now."""

import json
from collections.abc import Collection

from sluice.api.objects import Cluster
from sluice.api.restore import RestoreStatus
from sluice.api.standby import Promotion, PromotionMode
from sluice.plan.restore.missing_records_confirmation import LEFT_BEHIND
from sluice.plan.standby.open_now import opens_now, quote_open_now
from sluice.plan.standby.status import update_standby
from sluice.plan.text import join_sentences, join_some


def quote_topic_entries(names: Collection[str]) -> str:
    """The entries of ``allowMissing`` that give up these topics."""
    return join_some([json.dumps(f"{LEFT_BEHIND}{name}") for name in sorted(set(names))])


def offer_giving_up(names: Collection[str]) -> str:
    """The sentence that follows a blocker about these topics, and about no others."""
    which = "that topic" if len(set(names)) == 1 else "these topics"
    return (
        f"To fail over without waiting for {which}, add {quote_topic_entries(names)} to spec.restoreFrom.allowMissing"
    )


def offer_open_now(cluster: Cluster, standby_id: str) -> list[str]:
    """The sentence for a blocker that no entry of ``allowMissing`` lifts, unless the spec has the confirmation."""
    request = _find_failover(cluster, standby_id)
    if opens_now(request):
        return []
    command = f"kubectl sluice standby failover {cluster.name} -n {cluster.namespace} --open-now"
    if request is not None:
        field = f"spec.restoreFrom.promote.openNow: {quote_open_now(standby_id, request.reason or '')}"
        return [f"To open this cluster with the records that it has, run {command}, or set {field}"]
    field = f"spec.restoreFrom.promote.openNow: {quote_open_now(standby_id, '<reason>')}"
    how = f"run {command} --reason <reason>, or request a failover with {field}"
    if cluster.spec.restore_from is None:
        return [f"If the primary is lost and this cluster has to replace it now, put spec.restoreFrom back, and {how}"]
    return [f"To fail over anyway, with the records that this cluster has, {how}"]


def add_open_now_offer(status: RestoreStatus, cluster: Cluster) -> RestoreStatus:
    """The status of a standby that an error has interrupted, with the way out in its blocker.

    The message gets it too if somebody is waiting for the standby to open.
    """
    standby = status.standby
    if standby is None:
        return status
    offer = offer_open_now(cluster, standby.id)
    message = join_sentences([status.message.rstrip("."), *offer])
    status = update_standby(status, failover_blockers=[message])
    is_awaited = cluster.spec.restore_from is None or _find_failover(cluster, standby.id) is not None
    return status.model_copy(update={"message": message}) if is_awaited else status


def _find_failover(cluster: Cluster, standby_id: str) -> Promotion | None:
    spec = cluster.spec.restore_from
    request = spec.promote if spec else None
    if request is None or request.standby_id != standby_id or request.mode is not PromotionMode.FAILOVER:
        return None
    return request
