"""A GitOps tool renames objects: it applies the new one, and then prunes the old one. Clients must notice nothing.

Each act has names of its own, and runs to its end. The checks read Kafka and the Secrets, as clients do.

==============  ============================================================================================
``tool.py``     the rename itself, at several speeds and with an operator that dies
``users.py``    Users with each kind of credentials, rotations, revocations, strangers and open listeners
``groups.py``   ConsumerGroups with their offsets, and backpressure while the group or the User is renamed
``topics.py``   Topics with ``untilConsumedBy``, which are also pruned and reverted, and RetentionHolds
``pruning.py``  Argo CD, which prunes first: early and late successors, moves, and deleted Applications
==============  ============================================================================================
"""

from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.renames.groups import RenamedGroups
from harness.simulation.subjects.renames.pruning import PruningTool
from harness.simulation.subjects.renames.tool import RenamingTool
from harness.simulation.subjects.renames.topics import RenamedTopics
from harness.simulation.subjects.renames.users import ClusterWithOpenListener, RenamedUsers

RENAMES = (ExternalCluster, RenamingTool, RenamedUsers, RenamedGroups, RenamedTopics, PruningTool)
RENAMED_LOGINS = (ClusterWithOpenListener, RenamingTool, RenamedUsers)
