"""An archive with ``keep: 3d`` that is compared with Kafka on each day of three times ``keep``.

=================  ============================================================================================
``days.py``        the only act: a day, with its traffic, a fault, a chore and a rehearsal
``traffic.py``     the topics and their producers, and the model of what Kafka had
``archive.py``     the Archive and its bucket, and the commands with which a user reads it
``points.py``      each day: every restore point that ``archive read --points`` lists
``replays.py``     each day: every topic by ``archive read``. On drawn days: a ReplayJob
``restores.py``    on drawn days: a restore by the operator and its workers, onto disks that fill up
``copying.py``     copies of the live bucket: by the guide's script, in the order of names, and by replication
``copies.py``      each day: the copy of the guide's script. On drawn days: a restore from another copy
``independent.py`` the reader that knows only the format's description
``locks.py``       a shorter ``keep`` and other changes of an Archive with a Compliance lock
``full_copies.py`` each day: what a restore of the compacted topic reads
``links.py``       a slow link, and a bucket that answers with SlowDown
``lifecycle.py``   a lifecycle rule that deletes or freezes old packs
``erasures.py``    Erasures and holds, and what they cost in the bucket
``rewrites.py``    Jobs that are stuck for days, and the deletion of expired objects
``backups.py``     nightly backups of Vault, and a Vault that is restored
``leaks.py``       a leaked key and an Erasure on the same day, and the backup of Vault after that day
``root_keys.py``   rotations of a root key in a Secret, also by an operator that dies
``replicas.py``    a replica of the bucket that is behind, and a bucket with only its locked objects
``losses.py``      lost objects, and verifications
``visitors.py``    a topic that is selected during long transactions, deleted, and then held
``clocks.py``      wrong clocks of the writer and the operator
=================  ============================================================================================
"""

from harness.simulation.subjects.ages.archive import AgedArchive
from harness.simulation.subjects.ages.backups import VaultBackups
from harness.simulation.subjects.ages.clocks import KnownPods, WrongClocks
from harness.simulation.subjects.ages.copies import RestoredCopies
from harness.simulation.subjects.ages.copying import BucketJournal
from harness.simulation.subjects.ages.days import DAYS, Days
from harness.simulation.subjects.ages.erasures import NightlyErasures
from harness.simulation.subjects.ages.full_copies import CompactedHistory
from harness.simulation.subjects.ages.leaks import LeakedKeys
from harness.simulation.subjects.ages.lifecycle import LifecycleRules
from harness.simulation.subjects.ages.links import SlowUploads
from harness.simulation.subjects.ages.locks import LockedEdits
from harness.simulation.subjects.ages.losses import LostObjects
from harness.simulation.subjects.ages.points import OfferedPoints
from harness.simulation.subjects.ages.replays import AgedReplays
from harness.simulation.subjects.ages.replicas import IncompleteCopies
from harness.simulation.subjects.ages.restores import AgedRestores
from harness.simulation.subjects.ages.rewrites import StuckRewrites
from harness.simulation.subjects.ages.root_keys import SecretRotations
from harness.simulation.subjects.ages.traffic import AgedTraffic, OneBroker
from harness.simulation.subjects.ages.visitors import ShortLivedTopics

AGES = (
    OneBroker,
    KnownPods,
    AgedTraffic,
    WrongClocks,
    AgedArchive,
    BucketJournal,
    LockedEdits,
    CompactedHistory,
    SlowUploads,
    LifecycleRules,
    VaultBackups,
    SecretRotations,
    StuckRewrites,
    NightlyErasures,
    IncompleteCopies,
    LostObjects,
    LeakedKeys,
    ShortLivedTopics,
    OfferedPoints,
    AgedReplays,
    AgedRestores,
    RestoredCopies,
    Days,
)

__all__ = ["AGES", "DAYS"]
