"""Applications that keep state in Kafka, and continue after a restore, a failover or a switchover.

=================  ===================================================================================
``sites.py``       the regions, their brokers' defaults, and the applications' topics and objects
``streams.py``     an exactly-once application that behaves like Kafka Streams
``clients.py``     producers, a source connector and plain consumer groups
``workload.py``    when these clients act, and what each of them has committed
``troubles.py``    other producers' long transactions, stalled restore points and other faults
``gaps.py``        real and false gaps
``recoveries.py``  restores, failovers and switchovers
``failovers.py``   what can happen just before, during and after a failover
``comparison.py``  the records, groups and settings of the new cluster, compared with the old one
``results.py``     the applications' results once they have continued
=================  ===================================================================================
"""

from harness.simulation.subjects.applications.gaps import Gaps
from harness.simulation.subjects.applications.recoveries import ApplicationRecoveries
from harness.simulation.subjects.applications.sites import ApplicationSites
from harness.simulation.subjects.applications.troubles import Troubles
from harness.simulation.subjects.applications.workload import Workload

APPLICATIONS = (ApplicationSites, Workload, Troubles, Gaps, ApplicationRecoveries)
