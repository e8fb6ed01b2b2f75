"""The standbys for which a primary closes if its Archive sets ``spec.standbys``, and their proof of the root key.

The agreement is sealed with an index key, which the archive writer has too. So a standby adds an HMAC to its request,
under the archive's *promotion key*. That key is in the index's keyring, which only the root key opens. A rotation of
the root key leaves it unchanged, so a primary that returns long after a failover can still check the proof.
"""

import hmac
import json
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from sluice.plan.standby.handover import Handover, HandoverStage, PrimaryReport, PromotionRequest
from sluice.plan.standby.record import hash_standby_start
from sluice.plan.text import name_items

_RETURN_MS: Final = 600_000
"""The time in which a running standby adds itself to the agreement again, even if it has to retry after an error."""


@dataclass(frozen=True)
class AgreementName:
    """The archive generation that an agreement belongs to."""

    archive_id: str
    timeline: int

    def derive_standby_id(self, kafka_id: str) -> str:
        """The id of a standby of release 0.4.0, which doesn't write it to the agreement."""
        return hash_standby_start(self.archive_id, self.timeline, kafka_id)


class FollowingStandby(NamedTuple):
    """A standby in the agreement, which may no longer exist."""

    id: str
    cluster: str


def compute_proof(key: bytes, name: AgreementName, request: PromotionRequest, stage: HandoverStage) -> str:
    """The proof for a request in this stage. That of a switchover's request can't be passed off as a takeover."""
    statement = [
        "sluice takeover" if stage is HandoverStage.PROMOTED else "sluice switchover request",
        name.archive_id,
        name.timeline,
        request.standby_id,
        request.kafka_id,
        request.cluster,
        request.id,
        request.mode,
        request.time_ms,
        request.requested_by,
        request.reason,
        request.approvers,
        request.broken_glass,
        request.clients_stopped,
        request.left_behind,
    ]
    return hmac.digest(key, json.dumps(statement).encode(), "sha256").hex()


def explain_unallowed_request(
    allowed: Collection[str], key: bytes | None, name: AgreementName, request: PromotionRequest, stage: HandoverStage
) -> str:
    """Return why the primary doesn't close for this request, or an empty string if it does."""
    standby_id = request.standby_id or name.derive_standby_id(request.kafka_id)
    if standby_id not in allowed:
        return f"spec.standbys of the primary's Archive doesn't list the standby's id, {standby_id}"
    if not request.proof:
        return (
            f"standby {standby_id} has given no proof that it has the root key, which spec.standbys of the primary's"
            " Archive requires. If the standby's operator is older than 0.6.0, upgrade it"
        )
    if key is None or not hmac.compare_digest(
        request.proof.encode(), compute_proof(key, name, request, stage).encode()
    ):
        return (
            f"the proof that standby {standby_id} has the root key is invalid. Either the archive's index key has been"
            " replaced since, or someone without the root key has written the request"
        )
    return ""


def list_following_standbys(handover: Handover, name: AgreementName) -> list[FollowingStandby]:
    """The standbys that the agreement lists, ordered by id."""
    return sorted(_describe_standby(handover, name, kafka_id) for kafka_id in handover.standbys)


def _describe_standby(handover: Handover, name: AgreementName, kafka_id: str) -> FollowingStandby:
    standby_id = handover.standby_ids.get(kafka_id) or name.derive_standby_id(kafka_id)
    return FollowingStandby(standby_id, handover.standbys[kafka_id])


def drop_standbys(
    handover: Handover, name: AgreementName, allowed: Collection[str] | None, now_ms: int
) -> tuple[Handover, list[FollowingStandby]]:
    """Return the agreement without the standbys that ``spec.standbys`` has stopped allowing, and these standbys.

    A standby that still runs adds itself again, and must then remain, as a rehearsal's does. So only a change of the
    list drops a standby: the primary's report has the previous list, and gets the new one in the same write.
    """
    if handover.dropped_ms and abs(now_ms - handover.dropped_ms) >= _RETURN_MS:
        handover = replace(handover, dropped_standbys={}, dropped_ms=0)
    report = handover.primary
    # A standby that is too old still follows, and removes the list and `keeps_deadlines` with each write. Taking that
    # for a change of the spec would drop it again each time that it adds itself.
    if allowed is None or report is None or not report.keeps_deadlines:
        return handover, []
    before = report.allowed_standbys
    remaining = replace(handover, primary=replace(report, allowed_standbys=tuple(sorted(allowed))))
    dropped = []
    for kafka_id, cluster in handover.standbys.items():
        standby = _describe_standby(handover, name, kafka_id)
        if standby.id not in allowed and (before is None or standby.id in before):
            recent = {**remaining.dropped_standbys, kafka_id: cluster}
            remaining = replace(remaining.without_standby(kafka_id), dropped_standbys=recent, dropped_ms=now_ms)
            dropped.append(standby)
    return (remaining if dropped else handover), dropped


def describe_dropped_standby(standby: FollowingStandby) -> str:
    """The message of the Event about a standby that `drop_standbys` has dropped."""
    return (
        f"standby {standby.cluster} with id {standby.id} was removed from the archive's list of standbys, because"
        " spec.standbys no longer allows it. If it is still running, it adds itself again. Otherwise, Erasures stop"
        " reporting its copy in ten minutes, so delete its volumes if they still exist"
    )


def describe_unknown_state(allowed: Collection[str] | None, listed: Collection[FollowingStandby]) -> str:
    """The primary's note that it knows only the entries of its standbys, and how to remove that of a lost one."""
    if not listed:
        return ""
    names = name_items("standby", [f"{each.cluster} with id {each.id}" for each in listed])
    if allowed is None:
        remedy = "set spec.standbys to a list without its id"
    elif all(each.id in allowed for each in listed):
        remedy = "remove its id from spec.standbys"
    else:
        remedy = "remove its id from spec.standbys. If the id isn't there, add it, and remove it a minute later"
    return (
        f"the state of {names} is unknown here, so check it with kubectl sluice standby show in the standby's region."
        f" To drop a standby that is permanently lost, {remedy}"
    )


def format_standbys_line(ids: Iterable[str]) -> str:
    """The line for an Archive's spec. The quotes keep YAML from reading an id as a number."""
    return f"standbys: {json.dumps(list(dict.fromkeys(ids)))}"


def warn_of_standby_choice(allowed: Collection[str] | None, following: Collection[FollowingStandby]) -> list[str]:
    """The primary's warning if it has standbys, but no ``spec.standbys``."""
    if allowed is not None or not following:
        return []
    names = " and ".join(f"{each.cluster} with id {each.id}" for each in following)
    warning = (
        "spec.standbys isn't set, so any standby can close this cluster, and so can anyone who has the archive writer's"
        f" keys. To allow only {names}, add this line to the Archive's spec:"
        f" {format_standbys_line(each.id for each in following)}"
    )
    return [warning]


def describe_unlisted_standbys(allowed: Collection[str] | None, following: Iterable[FollowingStandby]) -> str:
    """The primary's note about standbys that it doesn't list. It is no warning, because a rehearsal uses such a one."""
    names = [
        f"{each.cluster} with id {each.id}" for each in following if allowed is not None and each.id not in allowed
    ]
    return f"it won't close for {name_items('standby', names)}, which spec.standbys doesn't list" if names else ""


def is_unlisted(primary: PrimaryReport | None, standby_id: str) -> bool:
    """Whether the primary has reported that it closes only for other standbys."""
    return primary is not None and primary.allowed_standbys is not None and standby_id not in primary.allowed_standbys


def list_unlisted_blockers(primary: PrimaryReport | None, standby_id: str) -> list[str]:
    """The standby's reason against a switchover if the primary doesn't list it."""
    if primary is None or not is_unlisted(primary, standby_id):
        return []
    line = format_standbys_line([*(primary.allowed_standbys or ()), standby_id])
    return [f"the primary closes only for the standbys that its Archive lists. Set this in that Archive's spec: {line}"]


def warn_of_unlisted_failover(primary: PrimaryReport | None, standby_id: str) -> list[str]:
    """The standby's warning if the primary doesn't list it, or may not."""
    if primary is None:
        return [f"the primary may not close after a failover, because {_describe_unknown_choice(standby_id)}"]
    warning = (
        "the primary won't close after a failover, because spec.standbys of its Archive doesn't list this standby."
        " Both clusters would then accept writes. A failover also takes the archive away from the primary and stops"
        " its other standbys, so to rehearse one, remove spec.restoreFrom instead"
    )
    return [warning] if is_unlisted(primary, standby_id) else []


def explain_unlisted_promotion(handover: Handover, standby_id: str) -> str:
    """Return why the previous primary remains open after this standby's failover, if it has chosen other standbys."""
    if handover.loss is not None or handover.denied:
        return ""  # a primary that had begun to close for another standby remains closed
    if handover.primary is None:
        return _describe_unknown_choice(standby_id)
    if not is_unlisted(handover.primary, standby_id):
        return ""
    return f"it won't close unless you add the id {standby_id} to spec.standbys of its Archive"


def _describe_unknown_choice(standby_id: str) -> str:
    """A standby that was created during a disaster can't be in the primary's list."""
    return (
        "its operator has never responded to this standby. If its Archive sets spec.standbys, it won't close unless"
        f" that list contains the id {standby_id}"
    )
