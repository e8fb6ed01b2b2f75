"""``audit`` chooses a User as the other commands do."""

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster


def test_audit_reads_as_the_user_that_may_read_the_log_and_otherwise_says_which_acl_is_missing():
    with Simulation([ExternalCluster], 1) as world:
        namespace = CLUSTER.namespace
        world.apply("Topic", namespace, "sales", {"clusterRef": CLUSTER_REF, "partitions": 1, "replicas": 1})
        world.wait(10)
        hold = {"clusterRef": CLUSTER_REF, "topics": ["sales"], "reason": "a case"}
        world.apply("RetentionHold", namespace, "evidence", hold)
        world.wait(20)
        assert "with --user SECRET" in " ".join(world.command("audit", "-n", namespace).stderr.split())
        assert f"{namespace}/evidence" in world.command("audit", "--user", "sluice-login", "-n", namespace).stdout

        acls = [{"resource": "Topic", "name": "sales", "operations": ["Read"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        world.apply("User", namespace, "shop", user)
        world.wait(10)
        refused = world.command("audit", "-n", namespace)
        assert (refused.exit_code, 'name: "sluice-replay-audit"' in " ".join(refused.stderr.split())) == (1, True)
        elsewhere = world.command("audit", "-n", "shop")
        assert (elsewhere.exit_code, "Set --user" in " ".join(elsewhere.stderr.split())) == (1, True)

        acls = [{"resource": "Topic", "name": "sluice-replay-audit", "operations": ["Read"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        world.apply("User", namespace, "auditor", user)
        world.wait(10)
        shown = world.command("audit", "-n", namespace)
        assert (shown.exit_code, f"{namespace}/evidence" in shown.stdout) == (0, True), shown.output
        assert f"as User {namespace}/auditor" in shown.stderr
