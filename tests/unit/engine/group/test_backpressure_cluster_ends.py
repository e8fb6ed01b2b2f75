"""A cluster is deleted or becomes read-only while a User is slowed: the limit ends, or the User says how to end it."""

from __future__ import annotations

import pytest

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.objects import Key
from sluice.engine.cluster import reconciler as clusters
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.group.plant import FLOOR, RATE, Plant
from tests.unit.engine.world import CLUSTER

SHOP, BILLING = Key("User", "ns", "shop"), Key("ConsumerGroup", "ns", "billing")
COMMAND = "--alter --entity-type users --entity-name shop --delete-config producer_byte_rate"


class Site(Plant):
    """Also has a reconciler of clusters, which is called by hand."""

    def restart(self) -> None:
        super().restart()
        self.probing = Unprobed()
        self.clusters = clusters.ClusterReconciler(self.context, self.probing)  # type: ignore[arg-type]

    async def look_at_cluster(self) -> Outcome | Exception:
        self.reconciler = self.clusters
        return (await self.reconcile(CLUSTER))[CLUSTER]

    def told(self) -> list[str]:
        return [message for _, reason, message in self.events if reason == "LimitKept"]

    def lose_kafka(self) -> None:
        self.kafka.unreachable = True


class Unprobed:
    stopped = False

    def forget(self, _: object) -> None:
        self.stopped = True

    def update(self, _: object) -> None: ...


@pytest.fixture
async def site() -> Site:
    made = Site()
    made.user()
    made.group(capacity=0)
    await made.run(180)
    assert made.quota() == FLOOR
    return made


@pytest.mark.parametrize("with_it", [(), (BILLING,), (BILLING, SHOP)])
@pytest.mark.parametrize("away", [0, 3600])
async def test_a_deleted_cluster_stays_until_the_limit_has_ended(site: Site, with_it: list[Key], away: int) -> None:
    for key in (CLUSTER, *with_it):
        site.delete(key)
    site.pass_time(away)
    site.restart()
    await site.look_at_cluster()
    assert site.exists(CLUSTER)
    await site.run()
    await site.look_at_cluster()
    assert (site.quota(), site.exists(CLUSTER), site.told()) == (None, False, [])


async def test_a_kafka_that_is_gone_delays_the_deletion_for_half_a_minute(site: Site) -> None:
    site.lose_kafka()
    site.delete(CLUSTER)
    await site.look_at_cluster()
    await site.run(30)
    await site.look_at_cluster()
    assert not site.exists(CLUSTER)
    await site.run(120)
    assert site.condition(SHOP, "Slowed") == ("True", "ClusterNotFound")
    assert site.told() == [site.message(SHOP, "Slowed")]
    assert site.told()[0].endswith(COMMAND)


async def test_a_user_that_goes_with_its_cluster_leaves_the_command_in_an_event(site: Site) -> None:
    site.lose_kafka()
    site.delete(CLUSTER)
    site.delete(SHOP)
    await site.run()
    assert not site.exists(SHOP)
    assert site.told()[0].endswith(COMMAND)


@pytest.mark.parametrize("own", [None, 100_000])
async def test_a_read_only_cluster_keeps_the_limit_until_the_command_is_run(site: Site, own: int | None) -> None:
    site.user(**({"quotas": {"producerByteRate": own}} if own else {}))
    await site.run()
    spec = site.get(CLUSTER)["spec"]
    site.put("MessagingCluster", "demo", spec | {"external": spec["external"] | {"readOnly": True}}, namespace="kafka")
    await site.run(900)
    assert (site.quota(), site.condition(SHOP, "Slowed")) == (FLOOR, ("True", "ReadOnly"))
    assert site.told() == [site.message(SHOP, "Slowed")]
    assert site.told()[0].endswith(f"--add-config {RATE}={own}" if own else COMMAND)
    site.kafka.set_quotas("shop", {RATE: own})
    await site.run(60)
    assert not site.slowed(SHOP)


async def test_the_cluster_has_its_finalizer_only_while_a_user_is_slowed(site: Site) -> None:
    await site.look_at_cluster()
    assert site.get(CLUSTER)["metadata"]["finalizers"] == ["sluice.dev/messagingcluster"]
    site.delete(BILLING)
    await site.run()
    await site.look_at_cluster()
    assert not site.get(CLUSTER)["metadata"].get("finalizers")


async def test_the_probe_stops_when_a_paused_cluster_becomes_read_only() -> None:
    site = Site()
    spec = site.get(CLUSTER)["spec"]
    read_only = spec | {"external": spec["external"] | {"readOnly": True}}
    site.put("MessagingCluster", "demo", read_only, namespace="kafka", annotations={PAUSED_ANNOTATION: "true"})
    assert site.context.index.resource(CLUSTER).paused
    await site.look_at_cluster()
    assert site.probing.stopped
