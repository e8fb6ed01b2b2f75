"""A MessagingCluster that is deleted and applied again, as by an Argo CD prune, keeps its identity.

Its CAs change only when it is given other CAs.
"""

import json
from datetime import UTC, datetime

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl
from harness.waiting import PATIENCE
from sluice.kube import pki
from sluice.manifests.metadata import decode_secret


def test_a_recreated_cluster_keeps_its_id_and_credentials_and_can_then_change_its_cas(
    environment: Environment, space: Kubectl
) -> None:
    manifests = [
        objects.cluster("ledger", host=environment.node_address, keys={"caOverlap": "10s"}),
        objects.topic("entries", {"name": "ledger"}, partitions=2),
        objects.user("clerk", {"name": "ledger"}),
        objects.user("teller", {"name": "ledger"}, authentication="SCRAM-SHA-512"),
    ]
    space.apply(manifests)
    before = space.wait_ready("messagingcluster", "ledger")
    for kind, name in (("topic", "entries"), ("user.sluice.dev", "clerk"), ("user.sluice.dev", "teller")):
        space.wait_ready(kind, name)
    ledger = KafkaCluster(space, "ledger", "clerk")
    by_certificate, by_password = ledger.client(), ledger.client("teller", listener="password")
    ledger.produce("entries", numbered(500))

    # Everything goes, but in the order of a prune: the cluster with its users and topics.
    space.run("delete", "messagingclusters,topics,users.sluice.dev", "--all", timeout=PATIENCE)
    _wait_until_no_pod_is_left(ledger)
    space.apply(manifests)
    after = ledger.wait_ready()
    space.wait_ready("topic", "entries")

    assert after["metadata"]["uid"] != before["metadata"]["uid"]
    assert after["status"]["clusterId"] == before["status"]["clusterId"]
    # Clients that knew the old cluster go on with the certificate, password and CA that they have; the
    # node ports may be others.
    for config, listener in ((by_certificate, "outside"), (by_password, "password")):
        same_credentials = {**config, "bootstrap.servers": kafka.bootstrap_servers(after, listener)}
        assert _entries(same_credentials) == 500

    previous = ledger.client()
    _replace_authorities(ledger)
    assert _entries(ledger.client()) == 500
    # Who hasn't taken the new certificate yet isn't refused.
    kept = {key: previous[key] for key in ("ssl.certificate.pem", "ssl.key.pem")}
    assert _entries({**ledger.client(), **kept}) == 500


def _entries(client: kafka.Config) -> int:
    return len({read.value for read in kafka.read_topic(client, "entries")})


def _replace_authorities(cluster: KafkaCluster) -> None:
    """Give the cluster others, and wait until nodes have left the previous one, and its user has a new certificate."""
    of_nodes, of_clients = (pki.make_authority("another", datetime.now(UTC)) for _ in range(2))
    before = cluster.pod_uids()
    for name, made in (("cluster-ca", of_nodes), ("clients-ca", of_clients)):
        change = json.dumps({"stringData": {"ca.crt": made.cert_pem, "ca.key": made.key_pem}})
        cluster.space.run("patch", "secret", f"{cluster.name}-{name}", "--type=merge", "-p", change)

    def only_the_new_one(secret: Body | None) -> bool:
        return decode_secret(secret).get("ca.crt", "").strip() == of_nodes.cert_pem.strip()

    def renewed(secret: Body | None) -> bool:
        data = decode_secret(secret)
        facts = pki.inspect_certificate(
            pki.KeyPair(data.get("user.crt", ""), data.get("user.key", "")), of_clients.cert_pem
        )
        return only_the_new_one(secret) and facts is not None and facts.trusted

    cluster.space.wait("secret", f"{cluster.name}-ca-cert", only_the_new_one)
    assert cluster.pod_uids() == before
    cluster.wait_ready()
    cluster.space.wait("secret", f"{cluster.user}-kafka", renewed)


def _wait_until_no_pod_is_left(cluster: KafkaCluster) -> None:
    for pod in cluster.pods():
        cluster.space.wait_gone("pod", pod["metadata"]["name"])
