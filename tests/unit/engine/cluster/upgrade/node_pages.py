"""Three nodes, and the counters that they serve."""

from collections.abc import Callable
from datetime import datetime

from sluice.api.cluster import NodePool, Role, Storage
from sluice.manifests.node import Node
from sluice.observability.http_pages import FetchError
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters

POOL = NodePool(name="nodes", roles=[Role.BROKER, Role.CONTROLLER], replicas=3, storage=Storage(size="1Gi"))
NODES = [Node(cluster="demo", namespace="ns", pool=POOL, id=number) for number in range(3)]


class NodePages:
    """The counters that three nodes serve."""

    def __init__(self) -> None:
        self.away: set[int] = set()
        self.started = dict.fromkeys(range(3), 0.0)
        self.reads = 0

    async def read(self, address: str, broker: bool, clock: Callable[[], datetime]) -> LoadCounters:
        """Node 1 is idle for half of the time, the others always."""
        assert address.endswith(".demo-nodes.ns.svc:9404")
        assert broker
        self.reads += 1
        number = int(address.removeprefix("demo-nodes-")[0])
        if number in self.away:
            raise FetchError("no answer within 3 s")
        at = clock().timestamp()
        return LoadCounters(
            at=at, started=self.started[number], idle=at / 2 if number == 1 else at, collecting=0, offline=0
        )
