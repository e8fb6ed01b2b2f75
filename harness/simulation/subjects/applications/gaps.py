"""Sluice reports the records that it has missed, and only those. Records that an application has purged are no loss."""

import re

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.applications.sites import LOGS, PRICES, REPARTITION, TOPICS
from harness.simulation.subjects.archives.storage import ARCHIVE

_FALSE = "no gap is reported where nothing is missing"
_REAL = "a real gap is reported"
_LOSS = re.compile(r"never reached|didn't have all records|missing the offsets|\bgaps?\b")
ARCHIVED_SECONDS = 25
"""The archive writer has committed a record within this time, even while restore points are stalled."""


class Gaps(Subject):
    """``real`` has the names of the topics that have lost unread records, or any in an unclean election."""

    name = "gaps"

    def prepare(self):
        self._sites = self.simulation.sites
        self.real = set()
        self._missed_by = None
        self._possible = set()

    @action(0.7, when=lambda gaps, topic: not gaps.real, topic=(LOGS, REPARTITION))
    def lose_record(self, topic):
        """Someone deletes a record before the archive writer fetches it, while the applications are stopped."""
        simulation = self.simulation
        workload = simulation.workload
        simulation.outages.mend(then=0)
        workload.stop()
        workload.catch_up()
        simulation.wait(12)
        self.real.add(topic)
        standby = self._sites.standby
        if topic == LOGS and standby and standby.status.get("state") == "Following":
            self._missed_by = standby.kafka.topics.get(LOGS)
        workload.write(topic, 0)
        workload.kafka.delete_records(topic, 0, -1)
        self._sites.expect(_REAL, lambda: topic in self._read_report())
        workload.start()

    def note_killed_writer(self):
        """The prices are a month old, so Kafka may have deleted them while only the writer's memory had a copy."""
        for one in self._sites.history.find(self._sites.primary.kafka, PRICES).written[0]:
            may_be_uncommitted = self.simulation.now - one.record.appended < ARCHIVED_SECONDS
            if one.cause == "retention" and may_be_uncommitted:
                self._possible.add(PRICES)

    def check(self):
        if report := self._read_report():
            self._require_real(report)

    def check_result(self, site):
        """Check the warnings of a restore or a promotion."""
        reports = [warning for warning in site.restore.get("warnings", ()) if _LOSS.search(warning)]
        for report in reports:
            self._require_real(report)
        # A topic that is filled later, or again, starts behind the gap.
        if site.kafka.find_topic(LOGS) is self._missed_by and not any(LOGS in report for report in reports):
            self.simulation.violate(_REAL, site.restore)

    def check_request(self, site):
        """Check a restore or a promotion that asks for a confirmation."""
        if not self.real and not self._possible:
            self.simulation.violate(_FALSE, site.restore)

    def _read_report(self):
        condition = self._sites.primary.region.get_condition(ARCHIVE, "WithoutGaps")
        return condition["message"] if condition.get("status") == "False" else ""

    def _require_real(self, report):
        with_gaps = self.real | self._possible
        if not with_gaps or any(name in report for name in TOPICS.keys() - with_gaps):
            self.simulation.violate(_FALSE, report)
