"""The operation of a small cluster: upgrades, maintenance windows, moves, failover and deletion.

It plays nodes and time as the theme ``production`` does. But each act is a whole episode, which begins and ends with a
ready cluster. An episode sets only the fields that it is about, and checks what the manual promises for them.

===================  ==========================================================================================
``cluster.py``       the cluster and the frame of an episode; checks that the nodes are those of the spec
``nodes.py``         nodes whose load, latency and start depend on their revision
``metrics_page.py``  the counters of a node, as it serves them
``clients.py``       producers and groups, which a revision may refuse
``probe.py``         the operator's own probe, and its interval
``prometheus.py``    a Prometheus with a token and a CA of its own
``upgrades.py``      steps and soaks, versions and feature levels, releases in maintenance windows
``canaries.py``      canaries that pass or fail each check of the analysis
``verdicts.py``      canaries that the clients pass, pause or fail
``limits.py``        tightened limits, which one broker tries first
``sampling.py``      the time before the canary restarts, and the choice of the canary
``soaks.py``         soaks beside brokers that catch up or restart, and brokers with skewed load
``moves.py``         brokers that are added and removed; checks of throttles and disks
``drains.py``        an upgrade while a broker is drained, and the probe's topic meanwhile
``failover.py``      brokers that stay away, lost volumes, unclean elections, and pods that can't start
``removed_ids.py``   the removal of a chosen broker, and mistakes in ``removedIds``
``log_levels.py``    log levels that are set, outlast a crash, and are removed
``data_loss.py``     a shorter default retention, and the deletion of the cluster
===================  ==========================================================================================
"""

from harness.simulation.subjects.operations.canaries import Canaries
from harness.simulation.subjects.operations.clients import Clients
from harness.simulation.subjects.operations.cluster import OperatedCluster, OutagesOfEpisodes
from harness.simulation.subjects.operations.data_loss import DataLoss
from harness.simulation.subjects.operations.drains import DrainedUpgrades
from harness.simulation.subjects.operations.failover import Failovers
from harness.simulation.subjects.operations.limits import Limits
from harness.simulation.subjects.operations.log_levels import LogLevelEpisodes
from harness.simulation.subjects.operations.moves import Moves
from harness.simulation.subjects.operations.probe import Probe
from harness.simulation.subjects.operations.removed_ids import ChosenRemovals
from harness.simulation.subjects.operations.sampling import Sampling
from harness.simulation.subjects.operations.soaks import Soaks
from harness.simulation.subjects.operations.upgrades import Upgrades
from harness.simulation.subjects.operations.verdicts import Verdicts

OPERATIONS = (
    OperatedCluster,
    OutagesOfEpisodes,
    Probe,
    Moves,
    Upgrades,
    Canaries,
    Clients,
    Verdicts,
    Sampling,
    Soaks,
    Failovers,
    DrainedUpgrades,
    ChosenRemovals,
    LogLevelEpisodes,
    DataLoss,
    Limits,
)
