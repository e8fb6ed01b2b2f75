"""The operator's advice to rebalance a cluster, as ``status`` and ``doctor`` show it."""

from collections.abc import Iterator

from sluice.api.body import Body
from sluice.api.cluster_status import MessagingClusterStatus
from sluice.api.objects import key_of, parse_status
from sluice.api.rebalance_request import RebalanceRequest
from sluice.plan.doctor.finding import DoctorFinding, Severity
from sluice.plan.replicas.rebalance_messages import format_command


def diagnose_imbalance(cluster: Body) -> Iterator[DoctorFinding]:
    """A note if a rebalance would help. It is no warning, because scripts rely on the exit code of ``doctor``."""
    advice = parse_status(MessagingClusterStatus, cluster).rebalance_advice
    if advice is not None:
        key, request = key_of(cluster), RebalanceRequest(advice.by, tuple(advice.exclude))
        preview = format_command(key.name, request, ["-n", key.namespace, "--dry-run"])
        blocks = "nothing, but the most loaded broker reaches its limits before the others"
        yield DoctorFinding(
            severity=Severity.NOTE,
            about=key,
            reason="RebalanceWouldHelp",
            what=advice.message,
            blocks=blocks,
            next=preview,
        )
