"""Whether the API server reaches the operator's webhook, judged by the dry run of a guarded write."""

import re
from collections.abc import Iterator
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.deleted_topic import RESTORED_BY
from sluice.api.objects import Key
from sluice.plan.doctor.finding import DoctorFinding, Severity

GUARDED_ACTIONS: Final = (
    "approvals, new holds and their release, erasures, restores of topics, rotation and revocation of credentials"
    " and CAs, requests to restart or drain a Kafka node, and Users with restartOnRotation"
)
"""Actions that the API server refuses unless the webhook answers."""
WEBHOOK_NOT_REACHED: Final = re.compile(r'failed calling webhook "[\w-]+\.sluice\.dev": (.*)', re.DOTALL)
_ANSWERED: Final = re.compile(r'admission webhook "[\w-]+\.sluice\.dev" denied the request')
_NOT_PERMITTED: Final = re.compile(r'cannot create resource "topics"')


def lacks_permission(refusal: str | None) -> bool:
    """Whether the API server has rejected the dry run because the user may not create Topics."""
    return refusal is not None and _NOT_PERMITTED.search(refusal) is not None


def make_guarded_topic(cluster: Key) -> dict[str, Any]:
    """Build a Topic for a dry run, with a harmless annotation that makes the API server call the operator's webhook."""
    return {
        "apiVersion": API_VERSION,
        "kind": "Topic",
        "metadata": {"generateName": "doctor-", "namespace": cluster.namespace, "annotations": {RESTORED_BY: "nobody"}},
        "spec": {"clusterRef": {"name": cluster.name}},
    }


def diagnose_webhook(cluster: Key, refusal: str | None) -> Iterator[DoctorFinding]:
    """Findings from the API server's ``refusal`` of the dry run of `make_guarded_topic`; None means accepted.

    A missing permission is reported together with the others, by `diagnose_unread`.
    """
    if refusal is None or _ANSWERED.search(refusal) or lacks_permission(refusal):
        return
    about = Key("Namespace", "", cluster.namespace)
    if failed := WEBHOOK_NOT_REACHED.search(refusal):
        what = (
            f"the API server can't call the operator's webhook: {failed[1]}. If the operator is ready, open the"
            " webhook's port in your firewalls and service meshes, or set hostNetwork in the chart"
        )
        blocks = f"{GUARDED_ACTIONS}; other objects are accepted without validation"
        then = "kubectl get pods,endpointslices -A -l app.kubernetes.io/name=sluice -o wide"
        yield DoctorFinding(
            severity=Severity.ERROR, about=about, reason="WebhookUnreachable", what=what, blocks=blocks, next=then
        )
    else:
        what = (
            "the doctor couldn't test the operator's webhook, because the API server rejected its dry run of creating"
            f" a Topic: {refusal}"
        )
        blocks = "nothing, but the doctor can't check whether the webhook is reachable"
        then = "kubectl get validatingwebhookconfigurations,validatingadmissionpolicies"
        yield DoctorFinding(
            severity=Severity.NOTE, about=about, reason="WebhookNotTried", what=what, blocks=blocks, next=then
        )
