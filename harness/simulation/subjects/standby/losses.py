"""Accidents in which the primary loses records or committed offsets, but keeps its topics and their ids."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.standby.promotions import begin_episode, has_time
from harness.simulation.subjects.standby.sites import CUSTOMERS, DAY, LEDGER, ORDERS

_NAMES = (LEDGER, ORDERS, CUSTOMERS)
_SCOPES = ("partition", "partition", "topic", "cluster")
_LOSSES = ("end", "end", "whole", "whole", "groups", "whole and groups")
_REPORTING_SECONDS = 60
_LONG_DAYS = 8
"""Longer than the archive keeps records, and than Kafka keeps the offsets of a group without members."""


def _can_lose(losses, name=LEDGER, **_):
    kafka = losses.kafka
    return not kafka.unreachable and name in kafka.topics


class PrimaryLosses(Subject):
    name = "losses"

    def prepare(self):
        self._sites = self.simulation.sites

    @property
    def kafka(self):
        return self._sites.primary.kafka

    @action(3, when=_can_lose, what=_LOSSES, scope=_SCOPES, name=_NAMES, is_busy=(False, True))
    def lose(self, what, scope="partition", name=LEDGER, is_busy=False):
        """If the logs are ``is_busy``, new records soon take the offsets that they have lost."""
        clients = self.simulation.clients
        clients.end_transaction()
        logs = [] if what == "groups" else self._choose_logs(scope, name)
        for log in logs:
            self._sites.elect_unclean(log, self._find_last_write(log) if what == "end" else 0)
        if "groups" in what:
            for group in list(self.kafka.groups):
                self.kafka.leave(group)
                self.kafka.delete_group(group)
        for log in logs if is_busy else ():
            if log in self._sites.primary.list_partitions():
                clients.write(log, [(key, "a value") for key in clients.keys * 4])

    @action(
        2.5,
        when=lambda losses, name=LEDGER, **_: has_time(losses) and name in losses.kafka.topics,
        always=True,
        what=_LOSSES,
        scope=_SCOPES,
        name=_NAMES,
        is_busy=(False, True),
        seconds=(0, 8, 30, _REPORTING_SECONDS, _REPORTING_SECONDS),
        days=(0, 0, 0, 0, _LONG_DAYS),
        decision=("disaster", "disaster", "failover", "open now", "accept", "switchover"),
    )
    def lose_and_decide(self, what, decision, scope="partition", name=LEDGER, is_busy=False, seconds=60, days=0):
        """The standby has everything. After the loss, the clients pause for some ``seconds``, and work for ``days``."""
        simulation, promotions = self.simulation, self.simulation.promotions
        is_undisturbed = not simulation.outages.is_recent()
        simulation.following.catch_up(then=0)
        self.lose(what=what, scope=scope, name=name, is_busy=is_busy, then=seconds)
        if seconds >= _REPORTING_SECONDS and is_undisturbed:
            simulation.kept.check_report()
        for day in range(days):
            simulation.clients.work(variant=day, then=0)
            simulation.clients.end_transaction()
            simulation.skip(DAY + 60)
        if decision == "accept":
            begin_episode(simulation)
        elif decision == "switchover":
            promotions.switch_over(then=0)
        elif decision == "open now":
            simulation.emergencies.open_now(pods="new pods", then=0)
        else:
            promotions.fail_over(lost=None if decision == "failover" else "region", is_busy=False, then=0)

    def _choose_logs(self, scope, name):
        """Sluice's own topics are on the same disks. No transaction may span the offset at which a log is cut."""
        if scope == "cluster":
            topics = [topic for topic in self.kafka.topics.values() if not topic.name.startswith("__")]
            return [log for topic in topics for log in topic.partitions if log.stable_end == log.end]
        partitions = self.kafka.topics[name].partitions
        return partitions if scope == "topic" else partitions[:1]

    def _find_last_write(self, log):
        """The offset of the last committed batch, or of the transaction that it is part of or that spans it.

        A replica that is missing a batch can't have compacted others by it, so such a log can only be lost as a whole.
        """
        committed = [batch.base for batch in log.batches if not batch.control and not batch.aborted]
        end, has_open_transaction = log.start, False
        for batch in log.batches:
            if committed and batch.base <= committed[-1] and not has_open_transaction:
                end = max(end, batch.base)
            if batch.transactional:
                has_open_transaction = not batch.control
        return end if end >= log.compacted_to else 0
