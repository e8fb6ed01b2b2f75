"""Tracks the policy that applies to each topic's replays and Erasures over time, and approves those that wait."""

import itertools
import math
import re
from collections import defaultdict

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.model import list_values_between
from harness.simulation.subjects.shared.topics import KEYS, NAMES
from harness.simulation.subjects.shown_plans import check_shown_filters
from sluice.api.objects import key_of, ready_condition

_APPROVERS = ("bob", "carol", "dave")
_WATCH_SECONDS = 1
"""A change that is this new may not have reached the operator."""


def _count_needed(specs):
    return max(spec.get("replayPolicy", {}).get("approvals", 0) for spec in specs)


def _leaves_regions(source, target):
    return "residency" in source and not set(target.get("residency", ["anywhere"])) <= set(source["residency"])


class Policies(Subject):
    """A topic's policy is that of its Topic, and in a deletion window that of its previous Topic.

    A job may have been allowed to start some time before its first effect shows, so the checks accept any moment since
    its last approval.
    """

    name = "policies"

    def prepare(self):
        self._specs = [(0.0, {name: [{}] for name in NAMES})]
        self._approvals = defaultdict(dict)
        self._broken_glass = set()
        self.simulation.kubernetes.watch(lambda *_: self._note_specs(), {"Topic", "DeletedTopic"})

    def notice_restore(self, backup_time, with_statuses):
        self._note_specs()

    def _note_specs(self):
        specs = {}
        for name in NAMES:
            topic, window = self.simulation.get(KEYS[name]), self.simulation.topics.find_open_window(name)
            found = [topic and topic["spec"], window and window["spec"]["former"]["spec"]]
            specs[name] = [spec for spec in found if spec] or [{}]
        if specs != self._specs[-1][1]:
            self._specs.append((self.simulation.now, specs))

    # Approvals

    def list_waiting(self):
        bodies = [body for kind in ("ReplayJob", "Erasure") for body in self.simulation.kubernetes.peek_all(kind)]
        return [body for body in bodies if ready_condition(body).get("reason") == "AwaitingApproval"]

    @action(7, always=True, when=lambda policies, people: policies.list_waiting(), people=(1, 2, 2, 3))
    def approve(self, people):
        """So many people approve all that waits."""
        simulation = self.simulation
        for body in self.list_waiting():
            check_shown_filters(simulation, body)
            plan = body["status"].get("plan") or body["status"]["rewind"]
            for user in _APPROVERS[:people]:
                value = f"{plan['hash']} {simulation.write_date(simulation.now)} {user}"
                if simulation.annotate(key_of(body), {"sluice.dev/approve": value}, user=user):
                    self._approvals[key_of(body)].setdefault(user, simulation.now)

    @action(0.7, when=list_waiting)
    def break_glass(self):
        key = key_of(self.list_waiting()[0])
        if self.simulation.annotate(key, {"sluice.dev/break-glass": f"an incident at {self.simulation.now}"}):
            self._broken_glass.add(key)

    # Checks

    def has_approvals(self, key, names, applied, begun):
        """Whether a job that was applied and has begun at these times had the approvals that these topics demand."""
        times = [applied, *(time for time in self._approvals[key].values() if time <= begun)]
        return key in self._broken_glass or any(
            _count_needed(specs) <= given
            for given, time in enumerate(times)
            for specs in self._list_states(names, time, begun)
        )

    def has_left_regions(self, key, source, target, applied, begun):
        return all(_leaves_regions(*specs) for specs in self._list_last_states(key, (source, target), applied, begun))

    def forbids_repeats(self, key, name, applied, begun):
        states = self._list_last_states(key, [name], applied, begun)
        return all(spec.get("delivery") == "AtMostOnce" for (spec,) in states)

    def list_specs(self, name, since):
        """The specs that have spoken for a topic since a time. An empty one stands for none."""
        return [spec for (spec,) in self._list_states([name], since, math.inf)]

    def check_calm(self):
        simulation = self.simulation
        specs = [body["spec"] for body in simulation.kubernetes.peek_all("Topic")]
        specs += [body["spec"]["former"]["spec"] for body in simulation.kubernetes.peek_all("DeletedTopic")]
        most = _count_needed([{}, *specs])
        for body in self.list_waiting():
            message = ready_condition(body)["message"]
            needed = int(re.search(r"needs (\d+) approval", message)[1])
            # The manual: a job whose creator is unknown needs one more approval.
            if not len(body["status"].get("approval", {}).get("approvers", ())) < needed <= most + bool(most):
                simulation.violate("a job waits only for approvals that a policy demands", f"{key_of(body)}: {message}")

    def _list_last_states(self, key, names, applied, begun):
        approved = max((time for time in self._approvals[key].values() if time <= begun), default=applied)
        return self._list_states(names, approved, begun)

    def _list_states(self, names, first, last):
        """Each combination of specs that these topics had between two times."""
        moments = list_values_between(self._specs, first - _WATCH_SECONDS, last)
        return [specs for moment in moments for specs in itertools.product(*(moment[name] for name in names))]
