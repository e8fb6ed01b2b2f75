"""Decides whether a cluster may get the Services that ``spec.bootstrapServices`` lists.

Such a name has usually led to another Kafka cluster, and a consumer that is still running remembers that cluster's
offsets. Sluice can't see those consumers, and a name may become free at any time. So each Service needs a confirmation
that the clients are stopped. It repeats the Kafka cluster's id, so that it doesn't apply to a successor that is created
from the same manifest.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final

from sluice.api.base import ANNOTATE_COMMAND
from sluice.api.body import status_of
from sluice.api.cluster import BootstrapService
from sluice.api.reasons import Reason
from sluice.api.restore import ENDED_PHASES
from sluice.plan.problem import Problem
from sluice.plan.text import join_some, name_items

_TAKEN_WHEN_FREE: Final = (
    "If you start the clients again before that, remove clientsStoppedFor, because Sluice takes the name as soon as it "
    "is free"
)


class NameHolder(Enum):
    """The Service that has a listed name now."""

    NOBODY = auto()
    THIS_ENTRY = auto()
    """The Service that Sluice has created for the entry, and for this Kafka cluster."""
    THIS_CLUSTER = auto()
    """Another Service of the same MessagingCluster."""
    STRIMZI = auto()
    STRIMZI_AGAIN = auto()
    """The Service that Sluice had created for the entry, which Strimzi has overwritten."""
    SOMEBODY_ELSE = auto()


@dataclass(frozen=True)
class BootstrapName:
    """An entry of ``spec.bootstrapServices``, and the state of its name.

    Attributes:
        forms: the ways in which clients may write the name.
        unprepared: serving brokers that don't present a certificate with the name yet.
        uncovered: the forms of the name that a certificate from the user's Secret isn't valid for, by listener.
    """

    entry: BootstrapService
    holder: NameHolder
    forms: Collection[str] = ()
    unprepared: Sequence[str] = ()
    uncovered: Mapping[str, Sequence[str]] = field(default_factory=dict)


def explain_withheld_name(found: BootstrapName, kafka_id: str, *, is_restoring: bool) -> Problem | None:
    """The reason that the cluster doesn't get the Service of an entry; None if it gets or keeps it."""
    name = found.entry.name
    is_confirmed = found.entry.clients_stopped_for == kafka_id
    if found.holder is NameHolder.THIS_ENTRY:
        return None
    if found.holder is NameHolder.THIS_CLUSTER:
        message = f"the cluster already has a Service {name} for another purpose. Remove it from spec.bootstrapServices"
        return Problem(Reason.CONFLICT, message)
    if found.holder is NameHolder.STRIMZI_AGAIN:
        # The revert in Git that has resumed Strimzi may have removed the confirmation too.
        return Problem(Reason.CONFLICT, _describe_lost_name(name))
    if is_restoring:
        return Problem(Reason.STANDBY, _describe_restore(name, is_confirmed=is_confirmed), waiting=True)
    if not is_confirmed:
        return Problem(Reason.CONFIRMATION_REQUIRED, _describe_confirmation(found.entry, kafka_id))
    if found.holder is not NameHolder.NOBODY:
        return Problem(Reason.CONFLICT, f"{_describe_other_holder(name, found.holder)}. {_TAKEN_WHEN_FREE}")
    if found.unprepared:
        message = (
            f"Sluice will create Service {name} when the brokers' certificates include that name, and is waiting for "
            f"{name_items('broker', found.unprepared)}. If this persists, see the Ready condition"
        )
        return Problem(Reason.WAITING_FOR_CERTIFICATE, message, waiting=True)
    return None


def _describe_restore(name: str, *, is_confirmed: bool) -> str:
    message = f"Sluice doesn't create Service {name} while the cluster is a standby or is being restored"
    if is_confirmed:
        message += (
            ". Remove clientsStoppedFor until the clients are stopped, because otherwise Sluice creates the Service "
            "as soon as the cluster opens"
        )
    return message


def _describe_confirmation(entry: BootstrapService, kafka_id: str) -> str:
    message = (
        f"Sluice hasn't created Service {entry.name}, because a running consumer that has used this name for another "
        "Kafka cluster would skip or repeat records. Stop all such clients, and then set clientsStoppedFor: "
        f"{kafka_id} in this entry of spec.bootstrapServices"
    )
    if entry.clients_stopped_for is not None:
        message += f". The current value {entry.clients_stopped_for} isn't the id of this cluster"
    return message


def _describe_lost_name(name: str) -> str:
    return (
        f"Strimzi has taken Service {name} back, so clients that connect to this name now reach the previous Kafka "
        "cluster. Stop these clients, annotate the Kafka object with strimzi.io/pause-reconciliation=true "
        f"({ANNOTATE_COMMAND}), wait for its ReconciliationPaused condition, and then delete the Service"
    )


def choose_reason(problems: Sequence[Problem]) -> Reason:
    """The condition's reason. A conflict comes first, because clients may be using the wrong Kafka cluster."""
    if any(problem.reason == Reason.CONFLICT for problem in problems):
        return Reason.CONFLICT
    return problems[0].reason


def _describe_other_holder(name: str, holder: NameHolder) -> str:
    if holder is NameHolder.STRIMZI:
        return (
            f"Service {name} belongs to Strimzi, so Sluice doesn't change it. Annotate the Kafka object with "
            f"strimzi.io/pause-reconciliation=true ({ANNOTATE_COMMAND}), so that Strimzi doesn't create it again, and "
            "then delete the Service"
        )
    return (
        f"Service {name} exists and doesn't belong to this cluster, so Sluice doesn't change it. Delete the Service "
        "or, if it belongs to another MessagingCluster, remove it from that cluster's spec.bootstrapServices"
    )


def check_provided_certificates(found: BootstrapName) -> tuple[list[Problem], list[str]]:
    """The problems of listeners whose certificate has no form of the name, and warnings for those that miss some."""
    problems = []
    warnings = []
    for listener, missing in found.uncovered.items():
        message = (
            f"the certificate of listener {listener} isn't valid for {join_some(missing)}, so clients that connect to "
            "such a name reject it. Provide a certificate that includes the names that your clients use"
        )
        if len(missing) == len(found.forms):
            problems.append(Problem(Reason.CERTIFICATE_REFUSED, message))
        else:
            warnings.append(message)
    return problems, warnings


def refuse_early_confirmations(body: Mapping[str, Any], old_body: Mapping[str, Any] | None) -> Iterator[str]:
    """Refusals of confirmations that are added during a restore. They would take effect at any later failover."""
    if old_body is None or not _may_be_restoring(old_body):
        return
    kafka_id = status_of(old_body).get("clusterId")
    for name, confirmed_id in sorted(_list_confirmations(body) - _list_confirmations(old_body)):
        if kafka_id not in (None, confirmed_id):
            continue
        yield (
            f"clientsStoppedFor can't be set for Service {name} while the cluster is a standby or is being restored, "
            "because running consumers could then reach the cluster as soon as it opens. Switch over or finish the "
            "restore first, then stop the clients, and then set the field"
        )


def _may_be_restoring(body: Mapping[str, Any]) -> bool:
    """Whether a cluster isn't known to have opened. A backup tool can bring a standby back without its status."""
    status = status_of(body)
    if (restore := status.get("restore")) is not None:
        return restore.get("phase") not in ENDED_PHASES
    return "restoreFrom" in body["spec"] and "clusterId" not in status


def _list_confirmations(body: Mapping[str, Any]) -> set[tuple[str, str]]:
    entries = body["spec"].get("bootstrapServices") or ()
    return {(entry["name"], entry["clientsStoppedFor"]) for entry in entries if entry.get("clientsStoppedFor")}
