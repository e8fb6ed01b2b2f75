"""The workers' way into Kafka, while listeners, addresses and authentication change under a running replay."""

from datetime import timedelta

import pytest

from sluice.api.objects import parse
from sluice.api.user import AuthenticationType
from sluice.plan.cluster.listeners.listener_choice import choose_worker_listener
from tests.unit.engine.replay.replays import LOGIN, put_cluster

SCRAM = {"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512"}
TLS = {"name": "tls", "port": 9093}
OUTSIDE = {"name": "outside", "port": 9095, "type": "LoadBalancer"}
ON_SCRAM = ("scram:1", AuthenticationType.SCRAM_SHA_512)


@pytest.mark.parametrize(
    ("listeners", "unserved", "present", "chosen"),
    [
        ([OUTSIDE, SCRAM], None, None, "scram"),
        ([SCRAM, TLS], None, None, "tls"),
        ([TLS, SCRAM], "tls", None, "scram"),
        ([TLS, SCRAM], None, ON_SCRAM, "scram"),
        ([OUTSIDE, TLS], None, ON_SCRAM, "tls"),
        ([OUTSIDE, SCRAM], None, ("outside:1", AuthenticationType.TLS), "scram"),
    ],
)
def test_workers_take_a_served_inside_listener_and_keep_it(listeners, unserved, present, chosen):
    pool = {"name": "a", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    served = [
        {"name": one["name"], "bootstrapServers": f"{one['name']}:1"} for one in listeners if one["name"] != unserved
    ]
    meta = {"namespace": "ns", "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    spec = {"nodePools": [pool], "listeners": listeners}
    cluster = parse({"kind": "MessagingCluster", "metadata": meta, "spec": spec, "status": {"listeners": served}})
    assert choose_worker_listener(cluster, present).name == chosen


@pytest.mark.parametrize("meanwhile", ["running", "suspended", "no operator"])
async def test_with_another_authentication_plan_workers_and_credentials_are_replaced_together(world, meanwhile):
    put_cluster(world, LOGIN)
    world.job.apply()
    await world.job.reconcile(3)
    before = world.get(world.job.workers()[0])["metadata"]["uid"]
    assert world.job.plan_of_workers().target.sasl_mechanism == "SCRAM-SHA-512"
    if meanwhile == "suspended":
        world.job.annotate(suspend="1")
        await world.job.reconcile(2)
    put_cluster(world, {})
    await world.context.clusters.close()
    world.now += timedelta(seconds=11)
    if meanwhile == "suspended":
        await world.job.reconcile()
        world.job.annotate(resume="2")
    elif meanwhile == "no operator":
        world.restart()
    await world.job.reconcile(3)
    assert world.job.plan_of_workers().target.sasl_mechanism is None
    assert not world.job.secret()
    after = world.get(world.job.workers()[0])["metadata"]["uid"]
    assert after != before
    assert "rights taken" in world.traces.did, "the former password would never expire"
    world.restart()
    await world.job.reconcile(2)
    assert world.get(world.job.workers()[0])["metadata"]["uid"] == after
