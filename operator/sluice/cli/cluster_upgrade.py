"""``sluice upgrade``: annotates a cluster with a request, which the operator carries out once."""

from enum import StrEnum
from typing import Final

import typer

from sluice.api.base import ANNOTATE_COMMAND
from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.objects import Cluster
from sluice.api.settings_trial import SettingsTrial
from sluice.api.upgrade import ACCEPT_ANNOTATION, FINALIZE_ANNOTATION, RETRY_ANNOTATION, UpgradePhase
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, with_kubernetes
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.plan.cluster.upgrade.node_revisions import is_upgrading

KIND = "MessagingCluster"


class UpgradeAct(StrEnum):
    """A subcommand of ``sluice upgrade``: accept failing clients, raise feature levels, retry, or restart now."""

    ACCEPT = "accept"
    FINALIZE = "finalize"
    RETRY = "retry"
    ROLL = "roll"

    @property
    def annotation(self) -> str:
        """The annotation of the MessagingCluster that requests this action."""
        return _ANNOTATIONS[self]


_ANNOTATIONS: Final = {
    UpgradeAct.ACCEPT: ACCEPT_ANNOTATION,
    UpgradeAct.FINALIZE: FINALIZE_ANNOTATION,
    UpgradeAct.RETRY: RETRY_ANNOTATION,
    UpgradeAct.ROLL: ROLL_ANNOTATION,
}


@with_kubernetes
async def run_upgrade_act(kube: Kube, act: UpgradeAct, name: str, namespace: str) -> int:
    """Annotate a cluster to request an upgrade action; return exit code 1 if the action would have no effect."""
    cluster: Cluster = await get_resource(kube, KIND, namespace, name)
    if (refusal := explain_needless_upgrade_act(act, cluster)) is not None:
        return print_failure(refusal)
    await annotate_resource(kube, cluster, build_request_annotations(act, cluster))
    typer.echo(f"{name}: {describe_upgrade_request(act, cluster)}")
    return 0


def _find_trial(act: UpgradeAct, cluster: Cluster) -> SettingsTrial | None:
    """The trial of tightened limits that an action refers to. A running upgrade goes first."""
    trial = cluster.status.settings_trial
    phases = {
        UpgradeAct.ACCEPT: (UpgradePhase.PROGRESSING, UpgradePhase.ROLLING_BACK, UpgradePhase.ROLLED_BACK),
        UpgradeAct.RETRY: (UpgradePhase.ROLLED_BACK,),
    }
    return trial if trial and trial.phase in phases.get(act, ()) and not is_upgrading(cluster.status.upgrade) else None


def build_request_annotations(act: UpgradeAct, cluster: Cluster) -> dict[str, str]:
    """The annotations that request an upgrade action. An acceptance repeats the start time of its upgrade."""
    if act is UpgradeAct.ACCEPT and (trial := _find_trial(act, cluster)):
        return {act.annotation: trial.started_at}
    latest = cluster.status.upgrade
    if act is not UpgradeAct.ACCEPT or latest is None:
        return {act.annotation: new_request_token()}
    annotations = {act.annotation: latest.started_at}
    if latest.phase is UpgradePhase.ROLLED_BACK:
        annotations[RETRY_ANNOTATION] = new_request_token()
    return annotations


def _explain_needless_acceptance(cluster: Cluster) -> str | None:
    phase = cluster.status.upgrade.phase if cluster.status.upgrade else None
    if phase in (UpgradePhase.PROGRESSING, UpgradePhase.ROLLED_BACK):
        return None
    if phase is UpgradePhase.ROLLING_BACK:
        return f"the upgrade of {cluster.name} is being rolled back. Run this command again when that has finished"
    return f"{cluster.name} has no upgrade that is in progress or was rolled back, so there is nothing to accept"


def explain_needless_upgrade_act(act: UpgradeAct, cluster: Cluster) -> str | None:
    """The reason that an upgrade action would have no effect on this cluster or is ambiguous, or None."""
    latest = cluster.status.upgrade
    if trial := _find_trial(act, cluster):
        if act is UpgradeAct.RETRY or latest is None or latest.phase is not UpgradePhase.ROLLED_BACK:
            return None
        return (
            f"this could accept the rolled-back upgrade or {trial.what}. For the upgrade, first undo these limits in "
            f"spec.config. For the limits, run {ANNOTATE_COMMAND} -n {cluster.namespace} messagingcluster "
            f"{cluster.name} {act.annotation}={trial.started_at} --overwrite"
        )
    if act is UpgradeAct.ACCEPT:
        return _explain_needless_acceptance(cluster)
    if act is UpgradeAct.ROLL:
        if all(node.current for node in cluster.status.nodes):
            return f"every node of {cluster.name} is up to date, so there is nothing to restart"
        return None
    if act is UpgradeAct.RETRY:
        if latest is None:
            return f"{cluster.name} has not been upgraded, so there is nothing to retry"
        if latest.phase is UpgradePhase.ROLLED_BACK:
            return None
        return (
            f"the upgrade of {cluster.name} isn't rolled back (its phase is {latest.phase.value}), so there is "
            "nothing to retry"
        )
    if latest is not None and is_upgrading(latest):
        return (
            f"an upgrade of {cluster.name} is in progress ({latest.phase.value}). Run this command again when the "
            "upgrade is complete"
        )
    if not cluster.status.features:
        return f"{cluster.name} has no feature levels left to raise"
    return None


def describe_upgrade_request(act: UpgradeAct, cluster: Cluster) -> str:
    """The message that confirms a requested upgrade action."""
    if trial := _find_trial(act, cluster):
        if act is UpgradeAct.RETRY:
            return f"requested another trial of {trial.what} on one broker"
        return f"accepted failures of clients for {trial.what}. All brokers get these limits now"
    if act is UpgradeAct.ACCEPT and (latest := cluster.status.upgrade) is not None:
        retried = ", and requested a retry" if latest.phase is UpgradePhase.ROLLED_BACK else ""
        return (
            f"accepted failures of clients for this upgrade ({latest.what}){retried}. Sluice no longer checks any "
            "client during this upgrade, but the other checks still apply"
        )
    if act is UpgradeAct.ROLL:
        return (
            "requested a rolling restart without waiting for a maintenance window. One node restarts first, as the "
            "canary"
        )
    if act is UpgradeAct.RETRY:
        return (
            "requested a retry of the upgrade. To follow its progress, run: kubectl get messagingcluster.sluice.dev "
            "-o yaml"
        )
    levels = ", ".join(f"{feature.name} {feature.level} → {feature.to}" for feature in cluster.status.features)
    final = [feature.name for feature in cluster.status.features if feature.irreversible]
    back = (
        (f". {', '.join(final)} can't be lowered again, so you can't return to an older Kafka version afterwards")
        if final
        else ""
    )
    return f"requested higher feature levels: {levels}{back}"
