"""What ``sluice upgrade`` asks for follows from the cluster's status alone."""

from dataclasses import replace
from typing import Any

import pytest

from sluice.api.base import API_VERSION
from sluice.api.objects import parse
from sluice.api.settings_trial import SettingsTrial
from sluice.cli.cluster_upgrade import (
    UpgradeAct,
    build_request_annotations,
    describe_upgrade_request,
    explain_needless_upgrade_act,
)

FEATURES = [
    {"name": "metadata.version", "level": 29, "to": 33, "irreversible": True},
    {"name": "share.version", "level": 1, "to": 2, "irreversible": False},
]


def cluster(phase: str | None, features: list[dict[str, Any]] | None = None, *, current: bool = True) -> Any:
    latest = {"phase": phase, "target": "t", "what": "image", "startedAt": "2026-11-25T00:00:00Z"}
    meta = {"name": "demo", "namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    node = {"id": 0, "name": "demo-nodes-0", "pool": "nodes", "ready": True, "current": current}
    status: dict[str, Any] = {"nodes": [node], "features": features or []}
    if phase:
        status |= {"upgrade": latest}
    return parse({"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": meta, "status": status})


@pytest.mark.parametrize(
    ("act", "phase", "features", "why"),
    [
        (UpgradeAct.ACCEPT, None, None, "nothing to accept"),
        (UpgradeAct.ACCEPT, "Complete", None, "nothing to accept"),
        (UpgradeAct.ACCEPT, "RollingBack", None, "is being rolled back"),
        (UpgradeAct.FINALIZE, None, None, "no feature levels left"),
        (UpgradeAct.FINALIZE, "Progressing", FEATURES, "is in progress"),
        (UpgradeAct.FINALIZE, "Complete", None, "no feature levels left"),
        (UpgradeAct.RETRY, None, None, "has not been upgraded"),
        (UpgradeAct.RETRY, "Complete", FEATURES, "isn't rolled back"),
        (UpgradeAct.ROLL, "Complete", FEATURES, "every node of demo is up to date"),
    ],
)
def test_what_would_come_to_nothing_is_refused_with_the_reason(
    act: UpgradeAct, phase: str | None, features: list[dict[str, Any]] | None, why: str
) -> None:
    assert why in (explain_needless_upgrade_act(act, cluster(phase, features)) or "")


@pytest.mark.parametrize(("phase", "retries"), [("Progressing", False), ("RolledBack", True)])
def test_an_acceptance_names_its_upgrade_and_retries_one_that_was_rolled_back(phase: str, retries: bool) -> None:
    assert explain_needless_upgrade_act(UpgradeAct.ACCEPT, cluster(phase)) is None
    annotations = build_request_annotations(UpgradeAct.ACCEPT, cluster(phase))
    assert annotations["sluice.dev/upgrade-accept"] == "2026-11-25T00:00:00Z"
    assert ("sluice.dev/upgrade-retry" in annotations) == retries
    assert ("retry" in describe_upgrade_request(UpgradeAct.ACCEPT, cluster(phase))) == retries


def test_what_cannot_be_taken_back_is_named() -> None:
    complete = cluster("Complete", FEATURES)
    assert explain_needless_upgrade_act(UpgradeAct.FINALIZE, complete) is None
    assert explain_needless_upgrade_act(UpgradeAct.FINALIZE, cluster("RolledBack", FEATURES)) is None, (
        "whatever was upgraded last"
    )
    assert describe_upgrade_request(UpgradeAct.FINALIZE, complete) == (
        "requested higher feature levels: metadata.version 29 → 33, share.version 1 → 2. metadata.version can't be "
        "lowered again, so you can't return to an older Kafka version afterwards"
    )
    assert explain_needless_upgrade_act(UpgradeAct.RETRY, cluster("RolledBack")) is None
    assert explain_needless_upgrade_act(UpgradeAct.ROLL, cluster(None, current=False)) is None


@pytest.mark.parametrize(("phase", "is_ambiguous"), [("RolledBack", True), ("Complete", False), (None, False)])
def test_accepting_an_upgrade_does_not_give_untried_limits_to_all_brokers(
    phase: str | None, is_ambiguous: bool
) -> None:
    trial = SettingsTrial.model_validate(
        {"phase": "Progressing", "values": {"message.max.bytes": "10"}, "startedAt": "2026-11-25T00:10:00Z"}
    )
    trying = replace(cluster(phase), status=cluster(phase).status.model_copy(update={"settings_trial": trial}))

    refusal = explain_needless_upgrade_act(UpgradeAct.ACCEPT, trying)

    assert ("sluice.dev/upgrade-accept=2026-11-25T00:10:00Z" in (refusal or "")) == is_ambiguous
