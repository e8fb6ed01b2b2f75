"""Accidents in the standby's own Kafka cluster. The standby has to repair each one, or report it at a failover."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.standby.clients import SLOW
from harness.simulation.subjects.standby.sites import CUSTOMERS, LEDGER, ORDERS, PREFIX

ACCIDENTS = (
    "lost records",
    "lost records and workers",
    "lost map records",
    "deleted records",
    "deleted topic",
    "deleted map",
    "deleted positions",
    "added partition",
    "moved group",
)
_MAP = "sluice-standby-offsets"


def _is_copied(damage, name=LEDGER, **_):
    kafka = damage.kafka
    return not kafka.unreachable and _MAP in kafka.topics and name in kafka.topics


class StandbyDamage(Subject):
    name = "damage"

    @property
    def kafka(self):
        return self.simulation.sites.standby.kafka

    @action(5, when=_is_copied, accident=ACCIDENTS, name=(LEDGER, ORDERS, CUSTOMERS), is_busy=(False, True))
    def cause(self, accident, name=LEDGER, is_busy=False):
        """If the partition ``is_busy``, new records soon take any offsets that it has lost."""
        sites, kafka = self.simulation.sites, self.kafka
        log = kafka.find_partition(name, 0)
        match accident:
            case "lost records":
                self._lose_last_transaction(log)
            case "lost records and workers":
                self._lose_last_transaction(log)
                self.simulation.outages.kill_after(side="standby", victim="pods", writes=2, then=0)
            case "lost map records":
                for part in kafka.topics[_MAP].partitions:
                    self._lose_last_transaction(part)
            case "deleted records" if log.topic.setting("cleanup.policy") == "delete":
                kafka.delete_records(*log.place, log.stable_end)
            case "deleted topic" | "deleted map":
                kafka.delete_topic(_MAP if accident == "deleted map" else name)
            case "deleted positions":
                for group in [one for one in kafka.groups if not one.startswith(PREFIX)]:
                    kafka.delete_group(group)
            case "added partition":
                kafka.add_partitions(name, len(log.topic.partitions) + 1)
            case "moved group":
                kafka.commit(SLOW, {log.place: log.end})
        if is_busy and name in sites.primary.kafka.topics and not sites.primary.kafka.unreachable:
            clients = self.simulation.clients
            clients.write(sites.primary.kafka.find_partition(name, 0), [(key, "a value") for key in clients.keys * 4])

    def _lose_last_transaction(self, log):
        end = max([log.start, *(batch.last + 1 for batch in log.batches[:-1] if batch.control)])
        if end < log.stable_end == log.end:
            self.simulation.sites.elect_unclean(log, end)
