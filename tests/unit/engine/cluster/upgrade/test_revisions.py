"""What counts as asked for by the user, and what comes of another release of Sluice."""

from typing import Any

import pytest
from pydantic import Field

from sluice.api.cluster import MessagingClusterSpec, NodePool, PodTemplate
from sluice.api.listener import Listener
from sluice.api.upgrade import UpgradeCause, UpgradePhase, UpgradeStatus
from sluice.engine.cluster.nodes import hash_pool_spec, hash_upgrade_target
from sluice.engine.runtime.settings import Settings
from sluice.plan.cluster.upgrade.node_revisions import needs_rollback

POOL: dict[str, Any] = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}
THIS, NEXT = (
    Settings(namespace="sluice", identity="test", broker_image=f"broker:{release}-kafka-{{version}}")
    for release in "12"
)


class LaterPool(NodePool):
    """A pool as the next release has it: with more fields, which the API server fills in."""

    turbo: bool = False
    classes: list[str] = Field(default_factory=lambda: ["usual"])


class LaterListener(Listener):
    """A listener of that release."""

    backlog: int = 50


class LaterTemplate(PodTemplate):
    """A pod template of that release."""

    grace_seconds: int = 60


def spec(**changes: Any) -> MessagingClusterSpec:
    return MessagingClusterSpec(node_pools=[NodePool.model_validate(POOL)], **changes)


def later(pool: LaterPool | None = None, **changes: Any) -> MessagingClusterSpec:
    """The same as the next release reads it."""
    listeners = [LaterListener(name="tls", port=9093)]
    pools = [pool or LaterPool.model_validate(POOL)]
    return MessagingClusterSpec(node_pools=pools, listeners=listeners, template=LaterTemplate(), **changes)


def asked(of: MessagingClusterSpec) -> str:
    assert of.node_pools
    return hash_pool_spec(of, of.node_pools[0])


def test_fields_that_a_release_adds_are_asked_for_only_if_they_are_not_as_by_default() -> None:
    assert asked(later()) == asked(spec())
    assert asked(later(LaterPool.model_validate({**POOL, "turbo": True}))) != asked(spec())


@pytest.mark.parametrize(
    ("changes", "version", "held"),
    [({}, "4.4.0", True), ({"config": {"queued.max.requests": "400"}}, "4.4.0", False), ({}, "4.3.1", False)],
)
def test_what_has_failed_is_the_same_for_every_release_until_it_is_changed(
    changes: dict[str, Any], version: str, held: bool
) -> None:
    failed = hash_upgrade_target(spec(), "4.4.0", THIS)
    record = UpgradeStatus(phase=UpgradePhase.ROLLED_BACK, target=failed, what="its configuration", started_at="")
    assert needs_rollback(record, hash_upgrade_target(later(**changes), version, NEXT)) is held
    by_release = record.model_copy(update={"cause": UpgradeCause.RELEASE})
    assert not needs_rollback(by_release, hash_upgrade_target(later(**changes), version, NEXT))
