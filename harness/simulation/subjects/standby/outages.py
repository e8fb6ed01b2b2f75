"""Faults in one of the two regions. Each lasts until it is mended."""

import math

from harness.simulation.obstacles import NO_IMAGE
from harness.simulation.subject import Subject, action

SIDES = ("primary", "standby")
PARTS = ("operator", "pods", "new pods", "bucket", "responses", "broker", "kafka", "region")
_BACKOFF_SECONDS = 1800


class SiteOutages(Subject):
    name = "outages"
    _healed_at = -math.inf

    def prepare(self):
        self._faulty = []

    def affects(self, site):
        return site in self._faulty

    def is_recent(self):
        """Whether a process may still be waiting to try again."""
        return bool(self._faulty) or self.simulation.now < self._healed_at + _BACKOFF_SECONDS

    def note_repair(self):
        """Another subject has ended a fault of its own."""
        self._healed_at = self.simulation.now

    @action(4, side=(*SIDES, "standby"), part=PARTS)
    def lose(self, side, part):
        site = self._mark(side)
        match part:
            case "operator":
                site.stop_operator()
            case "pods":
                site.stop_pods()
            case "new pods":  # the registry is gone, and running pods continue
                site.jobs.obstacle = NO_IMAGE
            case "bucket":
                site.bucket.unreachable = True
            case "responses":
                site.bucket.lost_answers = 2
            case "broker" if site.kind != "managed" and len(site.kafka.brokers) > 1:
                site.kafka.stop_broker(1)
            case "broker" | "kafka":
                site.kafka.unreachable = True
            case "region":
                site.stop_everything()

    @action(4, side=(*SIDES, "standby"), victim=("operator", "pods"), writes=range(1, 13))
    def kill_after(self, side, victim, writes):
        site = self._mark(side)
        for process in site.pods if victim == "pods" else [site.region.operator]:
            process.writes_left = writes

    @action(3, always=True, seconds=(5, 12, 25))
    def wait(self, seconds):
        self.simulation.wait(seconds)

    @action(2, when=lambda outages: outages._faulty)
    def mend(self):
        self.heal()

    def heal(self):
        for site in self.simulation.sites.list_both():
            self.heal_site(site)

    def heal_site(self, site):
        if site in self._faulty:
            self._faulty.remove(site)
            self._healed_at = self.simulation.now
            site.heal()
        if site.region.needs_operator():
            site.region.start_operator()

    def _mark(self, side):
        site = getattr(self.simulation.sites, side)
        if site not in self._faulty:
            self._faulty.append(site)
        return site
