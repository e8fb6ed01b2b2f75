"""The regions of the applications. Each Kafka cluster is external, and has defaults of its own."""

from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.standby.sites import Sites
from sluice.api.objects import Key

COUNTER = "shop-counter"
PARALLEL = "shop-parallel"
PRICER = "shop-pricer"
MAILER = "shop-mailer"
BILLING = "shop-billing"
BILLING_OBJECT = Key("ConsumerGroup", "shop", BILLING)

CLICKS = "shop-clicks"
REPARTITION = f"{COUNTER}-by-customer-repartition"
CHANGELOG = f"{COUNTER}-windows-changelog"
RESULTS = "shop-results"
ROWS = "shop-rows"
CONNECT_OFFSETS = "shop-connect-progress"
CUSTOMERS = "shop-customers"
PAYMENTS = "shop-payments"
PRICES = "shop-prices"
LOGS = "shop-logs"
STATE_TOPICS = (REPARTITION, CHANGELOG, CONNECT_OFFSETS)

_COMPACTED = {"cleanup.policy": "compact", "segment.ms": 40_000}
_OF_STREAMS = {"message.timestamp.type": "CreateTime"}
TOPICS = {
    CLICKS: (2, {}),
    REPARTITION: (2, _OF_STREAMS | {"cleanup.policy": "delete", "retention.ms": -1}),
    CHANGELOG: (2, _OF_STREAMS | _COMPACTED),
    RESULTS: (2, {}),
    ROWS: (2, {}),
    CONNECT_OFFSETS: (1, {"cleanup.policy": "compact"}),
    CUSTOMERS: (1, _COMPACTED),
    PAYMENTS: (1, {}),
    PRICES: (1, {}),
    LOGS: (1, {"cleanup.policy": "delete"}),
}
"""The partitions and the own settings of each topic."""
_DEFAULTS = ({}, {}, {"log.retention.ms": "-1"}, {"log.retention.hours": "24"}, {"log.cleanup.policy": "compact"})


class ApplicationSites(Sites):
    """The ``standby`` is also the cluster that a restore fills."""

    first_kinds = (("external", "external"),)
    broker_counts = (1, 3, 3)
    may_use_vault = False

    def prepare(self):
        super().prepare()
        for name, (partitions, config) in TOPICS.items():
            self.primary.kafka.create_topic(name, partitions, config)

    def begin(self):
        super().begin()
        self._add_manifests(self.primary)
        self.await_ready(self.primary, BILLING_OBJECT, ARCHIVE)

    def add_standby(self, **fields):
        super().add_standby(**fields)
        self._add_manifests(self.standby)

    def remove_standby(self):
        self.tear_down(self.standby)
        self.standby = None

    def _add_manifests(self, site):
        group = {"clusterRef": CLUSTER_REF, "topics": [PAYMENTS], "startPosition": {"from": "Latest"}}
        assert site.region.edit(ARCHIVE, {"topics": {"connectOffsets": [CONNECT_OFFSETS]}}), site.region.notices[-1]
        assert site.region.apply(*BILLING_OBJECT, group), site.region.notices[-1]

    def _add_site(self, region, brokers=None):
        site = super()._add_site(region, brokers)
        site.kafka.rolls_every_batch = False
        site.kafka.static_config.update(self._chance.choice(_DEFAULTS))
        return site
