"""Brokers that run with a CA which the cluster's Secrets lack, because the Secrets were restored from a backup."""

import asyncio

from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.keys.broker_certificate_secrets import BrokerSecret, ShakeHands, read_listener_files
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.index import Index
from sluice.kube.provided_pem import issuers_of
from sluice.manifests import names
from sluice.plan.cluster.nodes.kafka_container_status import is_serving
from sluice.plan.problem import Problem
from sluice.plan.text import name_items


class UntrustedBrokers:
    """Finds brokers with a certificate of an unknown CA by TLS handshakes, at start and while Kafka is unreachable.

    Sluice restarts none of them: the CA of the backup may have been replaced because it had leaked.
    """

    def __init__(self, index: Index, shake_hands: ShakeHands) -> None:
        self._shake_hands = shake_hands
        self._all_trusted: dict[Key, bool] = index.make_cluster_cache()

    async def find(self, objects: ClusterObjects, *, unreachable: bool) -> list[Problem]:
        """The problem of brokers that present a certificate of a CA that the Secrets lack; empty without any."""
        cluster = objects.cluster
        if self._all_trusted.get(cluster.key) and not unreachable:
            return []
        brokers = sorted(read_listener_files(objects), key=lambda stored: stored.id)
        found = await asyncio.gather(*(self._is_untrusted(objects, stored) for stored in brokers))
        nodes = [stored.node for stored, untrusted in zip(brokers, found, strict=True) if untrusted]
        self._all_trusted[cluster.key] = not nodes
        if not nodes:
            return []
        message = (
            f"{name_items('broker', nodes, 'present')} a certificate from a CA that isn't in the cluster's Secrets, "
            "so the operator and restarted clients can't connect. The Secrets were probably restored from a backup "
            "taken before a CA rotation. Restore newer Secrets, or delete "
            f"{name_items('pod', [names.pod(node) for node in nodes])} at the same time. Deleting the pods makes the "
            "brokers trust the CA from the backup again, so rotate that CA again if it has leaked"
        )
        return [Problem(Reason.IDENTITY_MISMATCH, message)]

    async def _is_untrusted(self, objects: ClusterObjects, stored: BrokerSecret) -> bool:
        pod = objects.get("Pod", names.pod(stored.node))
        pair = stored.pair
        if pod is None or not is_serving(pod) or not pair.cert_pem:
            return False
        host = names.node_host(objects.cluster.name, objects.cluster.namespace, stored.node)
        shown = await self._shake_hands(host, names.REPLICATION_PORT, pair.cert_pem, pair.key_pem)
        return shown.certificate is not None and not issuers_of(
            shown.certificate, stored.files.get("cluster-ca.pem", "")
        )
