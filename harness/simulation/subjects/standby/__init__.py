"""A primary and its standby, each with a Kubernetes cluster and an operator of its own. They share only a bucket.

=================  ============================================================================================
``sites.py``       the regions, their manifests, and their ways to the bucket
``clients.py``     producers and groups, which use whichever cluster lets them in
``comparison.py``  the differences between two Kafka clusters, from their journals alone
``following.py``   the promises of a standby that follows
``changes.py``     topics, settings, holds, Erasures, revocations, and days in which records expire
``damage.py``      lost records, deleted topics and other accidents in the standby's own Kafka cluster
``losses.py``      records and committed offsets that the primary loses, and what the user does then
``kept_copies.py`` the promise that such a loss removes nothing from the standby
``outages.py``     killed operators and workers, and outages of the bucket, of brokers and of a region
``promotions.py``  switchovers, cancellations, failovers, and the way back
``emergencies.py`` failovers with ``openNow`` against any mix of obstacles, and tails that make no progress
``stranded.py``    the previous primary after a failover
``guarantees.py``  the promises that apply to all clusters at all times
``visitors.py``    rehearsals on copies of the bucket, restores for staging, and further standbys
``obstacles.py``   lasting problems that a standby has to survive, and that may block a promotion
``requests.py``    Git reverts, deadlines, and the primary's list of standbys
``backups.py``     restores of Kubernetes, and clusters that are emptied and used again
``clones.py``      epilogues with a clone of the standby's volumes
``agreement.py``   epilogues in which an entry of the agreement is damaged, or arrives late
``last_copies.py`` epilogues in which topics only seem to be deleted, or a standby opens without its bucket
=================  ============================================================================================
"""

from harness.simulation.subjects.standby.agreement import AgreementFaults
from harness.simulation.subjects.standby.changes import PrimaryChanges
from harness.simulation.subjects.standby.clients import MovingClients
from harness.simulation.subjects.standby.clones import StandbyClones
from harness.simulation.subjects.standby.damage import StandbyDamage
from harness.simulation.subjects.standby.emergencies import StandbyEmergencies
from harness.simulation.subjects.standby.following import Following
from harness.simulation.subjects.standby.guarantees import StandbyGuarantees
from harness.simulation.subjects.standby.kept_copies import KeptCopies
from harness.simulation.subjects.standby.last_copies import StandbyCopies
from harness.simulation.subjects.standby.losses import PrimaryLosses
from harness.simulation.subjects.standby.obstacles import PromotionObstacles
from harness.simulation.subjects.standby.outages import SiteOutages
from harness.simulation.subjects.standby.promotions import Promotions
from harness.simulation.subjects.standby.requests import StandbyRequests
from harness.simulation.subjects.standby.sites import Sites
from harness.simulation.subjects.standby.visitors import VisitingClusters

STANDBY = (
    Sites,
    MovingClients,
    SiteOutages,
    PrimaryChanges,
    StandbyDamage,
    StandbyGuarantees,
    KeptCopies,
    Following,
    Promotions,
    PrimaryLosses,
    StandbyEmergencies,
    VisitingClusters,
    PromotionObstacles,
    StandbyRequests,
    StandbyClones,
    AgreementFaults,
    StandbyCopies,
)
