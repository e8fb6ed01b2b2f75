"""Reports a wrong state as a failed check only after the operator has had enough time to notice it."""

_RECONCILIATIONS = 3


class LastingFaults:
    """Reports a fault that has lasted for ``seconds``, and for some reconciliations after that.

    The clock may jump past the end of that time, so only later reconciliations can act on it.
    """

    def __init__(self, cluster, seconds):
        self._cluster = cluster
        self._seconds = seconds
        self._since = {}
        self._overdue = {}

    def report(self, check, faults):
        """Call it after each reconciliation, with the details of each present fault by a key of that fault."""
        now = self._cluster.simulation.now
        self._since = {key: self._since.get(key, now) for key in faults}
        overdue = [key for key, since in self._since.items() if now - since > self._seconds]
        self._overdue = {key: self._overdue.get(key, 0) + 1 for key in overdue}
        for key, count in self._overdue.items():
            if count > _RECONCILIATIONS:
                self._cluster.report(check, faults[key])
