"""The doctor's findings about data that Kafka no longer uses. It is easy to miss, because the cluster remains ready."""

from collections.abc import Iterator
from typing import cast

from sluice.api.body import Body
from sluice.api.cluster import MESSAGING_CLUSTER
from sluice.api.cluster_status import MessagingClusterStatus
from sluice.api.objects import key_of, known_status
from sluice.api.reasons import Reason
from sluice.api.storage_status import BrokerVolumeState
from sluice.plan.doctor.finding import DoctorFinding, Severity
from sluice.plan.replicas.broker_volumes import name_unused_volume
from sluice.plan.text import join_some


def diagnose_leftover_data(cluster: Body) -> Iterator[DoctorFinding]:
    """Findings for brokers with stray folders, and for volumes that no broker uses."""
    key = key_of(cluster)
    status = cast("MessagingClusterStatus", known_status(MESSAGING_CLUSTER, cluster))
    show = f"kubectl -n {key.namespace} get messagingclusters.sluice.dev {key.name} -o jsonpath="
    blocks = "retention and Erasures, which don't remove these records"
    for entry in status.stray_folders:
        if entry.folders:
            then = show + "'{.status.strayFolders}'"
            yield DoctorFinding(
                severity=Severity.WARNING,
                about=key,
                reason=Reason.STRAY_FOLDERS.value,
                what=entry.message,
                blocks=blocks,
                next=then,
            )
    if unused := [name_unused_volume(one) for one in status.volumes if one.state is not BrokerVolumeState.IN_USE]:
        what = f"records may remain on volumes that no broker uses any longer: {join_some(unused)}"
        yield DoctorFinding(
            severity=Severity.NOTE,
            about=key,
            reason="UnusedVolumes",
            what=what,
            blocks=blocks,
            next=show + "'{.status.volumes}'",
        )
