"""A cluster as it runs in production: up to twelve brokers in three zones, slow restarts, drains, and changes in Git.

=================  ==========================================================================================
``cluster.py``     the cluster, the passing of time, and what the operator has had a chance to see
``layout.py``      the node pools in Git
``machines.py``    Kubernetes' machines and volumes
``nodes.py``       the StatefulSet controller, the kubelets, and the Kafka processes
``pod_status.py``  what a kubelet reports of a process
``image.py``       what the operator can ask a node besides Kafka's protocol
``controllers.py`` the controllers' listeners, through which a stopped broker's cordon is lifted
``shortcuts.py``   caches that make a reconciliation cheaper
``changes.py``     acts in Git; checks of restarts, rollbacks and settings
``outages.py``     drains and faults; checks that partitions and the quorum stay available
``evictions.py``   hung brokers, and nodes that wouldn't come back; checks of what the budget allows for them
``catching_up.py`` brokers that catch up for hours, during an upgrade
``episodes.py``    acts of both kinds that come together
``drains.py``      brokers that are drained and undrained; checks of their replicas and cordons
``balancing.py``   traffic, and rebalances by it; checks of previews, exclusions and the result
``requests.py``    the commands for single nodes; checks that a restart happens once, and of the audit log
``volumes.py``     volumes that grow by themselves, with the cloud's ``volume_driver.py``; checks of their steps
``replicas.py``    topics and moves; checks of racks, throttles and the metric of lag
``refusals.py``    one object that Kubernetes refuses or holds; checks that it is reported, and stops nothing else
``lasting.py``     faults that count only once the operator has had its chance; ``measurements.py`` finds stale ones
``copying.py``     the time that moves take under the throttle; the check that they don't starve each other
``busy_moves.py``  moves of partitions whose traffic competes with them for the throttle
``listeners.py``   listeners that are renamed or swapped; checks that advertised addresses lead to their brokers
``last_copies.py`` controllers that go back to a backup; checks of stray folders and of every record's last copy
``removed_ids.py`` removals from the middle of a pool, also during rolls, drains and the loss of a zone
``leftovers.py``   stray folders and retired volumes; checks of Erasures' copies and of requested deletions
``expired_folders.py`` stray folders that outlive their topic's retention; the check of which are deleted
``log_levels.py``  log levels; checks that nodes use them, and of their condition
=================  ==========================================================================================
"""

from harness.simulation.subjects.production.balancing import Balancing
from harness.simulation.subjects.production.busy_moves import BusyMoves
from harness.simulation.subjects.production.catching_up import CatchingUp
from harness.simulation.subjects.production.changes import Changes
from harness.simulation.subjects.production.cluster import ProductionCluster
from harness.simulation.subjects.production.copying import Copying
from harness.simulation.subjects.production.drains import BrokerDrains
from harness.simulation.subjects.production.episodes import Episodes
from harness.simulation.subjects.production.evictions import Evictions
from harness.simulation.subjects.production.expired_folders import ExpiredFolders
from harness.simulation.subjects.production.last_copies import LastCopies
from harness.simulation.subjects.production.leftovers import Leftovers
from harness.simulation.subjects.production.listeners import Listeners
from harness.simulation.subjects.production.log_levels import LogLevels
from harness.simulation.subjects.production.measurements import Measurements
from harness.simulation.subjects.production.outages import Outages
from harness.simulation.subjects.production.refusals import Refusals
from harness.simulation.subjects.production.removed_ids import RemovedIds
from harness.simulation.subjects.production.replicas import Replicas
from harness.simulation.subjects.production.requests import NodeRequests
from harness.simulation.subjects.production.volumes import Volumes

PRODUCTION = (
    ProductionCluster,
    Changes,
    Outages,
    Evictions,
    CatchingUp,
    Episodes,
    Volumes,
    Refusals,
    Measurements,
    BrokerDrains,
    NodeRequests,
    Leftovers,
    Balancing,
    Replicas,
    Copying,
    BusyMoves,
    Listeners,
    LastCopies,
    ExpiredFolders,
    RemovedIds,
    LogLevels,
)
