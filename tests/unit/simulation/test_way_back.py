"""Stories with two real operators, in which a previous primary is used again."""

from contextlib import contextmanager

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.outages import SiteOutages
from harness.simulation.subjects.standby.sites import PREFIX, Sites
from sluice.manifests.names import RECORD_TOPIC

EXTERNAL = 1
"""A seed that chooses two external clusters."""


@contextmanager
def switched_over():
    with Simulation((Sites, SiteOutages), EXTERNAL) as simulation:
        sites = simulation.sites
        assert sites.wait_until(lambda: sites.primary.region.is_ready(ARCHIVE), 90)
        sites.add_standby()
        switch_over(sites, sites.standby)
        yield sites


def switch_over(sites, site):
    assert sites.wait_until(lambda: site.status.get("state") == "Following", 90), sites.describe()
    promote = {"mode": "Switchover", "standbyId": site.status["id"]}
    site.region.edit(CLUSTER, {"restoreFrom": {"promote": promote}})
    assert sites.wait_until(lambda: site.status.get("hasRestorePoint"), 200), sites.describe()


def apply_as_standby(sites, site, prefixes):
    """Delete a previous primary's objects, its Deny ACLs and some of its topics, and apply it again."""
    region, kafka = site.region, site.kafka
    cluster, archive = region.manifests[CLUSTER], region.manifests[ARCHIVE]
    for key in (ARCHIVE, CLUSTER):
        region.delete(key)
        assert sites.wait_until(lambda key=key: region.get(key) is None, 60)  # a cluster may wait 30 s for its Users
    for acl in [acl for acl in kafka.acls if acl.permission == "Deny"]:
        kafka.remove_acl(acl)
    delete_topics(site, prefixes)
    cluster["spec"]["restoreFrom"] = {"archive": {"name": ARCHIVE.name}, "follow": True}
    region.apply_manifest(archive)
    region.apply_manifest(cluster)


def delete_topics(site, prefixes):
    for name in [name for name in site.kafka.topics if name.startswith(prefixes)]:
        site.kafka.delete_topic(name)


def test_the_new_primary_reports_that_both_clusters_are_open_after_the_archive_was_taken_back():
    with switched_over() as sites:
        east, west = sites.list_both()
        assert (west.status["previousPrimary"]["state"], east.allows("Write")) == ("Closed", False)
        east.region.edit(ARCHIVE, {"allowTakeoverFrom": west.kafka.cluster_id})
        assert sites.wait_until(lambda: east.allows("Write"), 30)
        assert sites.wait_until(lambda: west.status["previousPrimary"]["state"] == "MayBeOpen", 75)
        shown = west.region.command("standby", "show", CLUSTER.name, "-n", CLUSTER.namespace)
        assert (shown.exit_code, "it has taken the archive back" in shown.output) == (1, True)


def test_an_external_cluster_that_was_once_promoted_becomes_a_standby_again():
    with switched_over() as sites:
        east, west = sites.list_both()
        apply_as_standby(sites, east, (PREFIX, "sluice-"))
        switch_over(sites, east)
        apply_as_standby(sites, west, (PREFIX,))
        assert sites.wait_until(lambda: RECORD_TOPIC in west.restore.get("message", ""), 30), sites.describe()
        assert west.region.get_condition(CLUSTER)["reason"] == "RestoreBlocked"
        delete_topics(west, ("sluice-",))
        assert sites.wait_until(lambda: west.status.get("state") == "Following", 90), sites.describe()
        assert east.allows("Write")
