"""A team works through the dead letters of one topic: it sends some back, gives others up, and leaves the rest.

=================  ===================================================================================
``sites.py``       the regions, the topics, and the one or two groups that share the dead-letter topic
``book.py``        the simulation's own record of which dead letters wait for which group
``backlog.py``     records that fail, days that pass, and what ``group show`` reports
``troubles.py``    what can happen to a Redrive or a dismissal before it ends
``redrives.py``    Redrives of all waiting dead letters, or of some
``dismissals.py``  dismissals of all waiting dead letters, or of some
``recoveries.py``  switchovers, failovers and restores
=================  ===================================================================================
"""

from harness.simulation.subjects.triage.backlog import Backlog
from harness.simulation.subjects.triage.dismissals import Dismissals
from harness.simulation.subjects.triage.recoveries import BacklogRecoveries
from harness.simulation.subjects.triage.redrives import BacklogRedrives
from harness.simulation.subjects.triage.sites import TriageSites

TRIAGE = (TriageSites, Backlog, Dismissals, BacklogRecoveries, BacklogRedrives)
