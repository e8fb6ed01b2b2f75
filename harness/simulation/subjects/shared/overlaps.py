"""Episodes in which one feature acts on a topic while another is at work there.

Single acts, drawn one by one, too seldom come in such an order.
"""

import random

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.shared.clients import SOURCES
from harness.simulation.subjects.shared.groups import GROUP_KEYS
from harness.simulation.subjects.shared.replays import COPY_OPTIONS, GOALS, OTHER
from harness.simulation.subjects.shared.topics import KEYS, LETTERS, RETENTIONS

_LASTING = (
    *("copy from it", "copy into it", "redrive", "erasure"),
    *("unapproved copy from it", "unapproved copy into it", "unapproved rewind", "unapproved erasure"),
    *("hold", "hold", "window", "window", "window", "window of dead letters"),
    *("no Topic", "no ConsumerGroup", "members", "backup"),
)
_BRIEF = ("rewind", "other retention", "other retention", "stricter policy", "growth", "consumption")
_CRASHES = 0.15
"""The share of the beginnings and ends in which the operator is killed."""
_PAUSES = (None, None, None, "2h", "4d", "8d", "15d")


class Overlaps(Subject):
    """They are made of the acts of other subjects. ``variant`` chooses the arguments of these."""

    name = "overlaps"

    @action(
        22,
        always=True,
        name=SOURCES,
        first=_LASTING,
        second=(*_LASTING, *_BRIEF),
        pause=_PAUSES,
        nested=(False, True),
        variant=range(1000),
    )
    def overlap(self, name, first, second, pause, nested, variant):
        """Both begin, time passes, and both end. If they are ``nested``, the second ends first."""
        chance = random.Random(variant)  # noqa: S311 - it has to be repeatable
        ends = []
        for feature in (first, second):
            self._risk_crash(chance)
            ends.append(self._begin(feature, name, chance))
        if pause:
            self.simulation.faults.skip(time=pause)
        for end in filter(None, reversed(ends) if nested else ends):
            self._risk_crash(chance)
            end()

    def _risk_crash(self, chance):
        if chance.random() < _CRASHES:
            self.simulation.faults.kill_operator_after(writes=chance.randint(1, 11), then=0)

    def _begin(self, feature, name, chance):
        """Begin a feature on a topic; returns the function that ends it, or None."""
        simulation, topics, replays = self.simulation, self.simulation.topics, self.simulation.replays
        if feature.startswith("unapproved "):
            topics.change(name=name, to="one approval", then=0.1)
            end = self._begin(feature.removeprefix("unapproved "), name, chance)
            return lambda: (simulation.policies.approve(people=2), end and end())
        match feature:
            case "copy from it" | "copy into it":
                source = name if "from" in feature else OTHER[name]
                replays.copy(source=source, option=chance.choice(list(COPY_OPTIONS)), state="suspended")
                return replays.resume_all
            case "redrive":
                simulation.clients.fail(name=name, partition=1, then=0)
                replays.redrive(back=chance.random() < 0.7, state="suspended")
                return replays.resume_all
            case "rewind":
                replays.rewind(group="billing", to=chance.choice(list(GOALS)))
            case "erasure":
                simulation.erasures.erase(name=name, key=1, early=chance.random() < 0.7, then=chance.choice((0.1, 2)))
            case "hold":
                topics.hold(name=name)
                return topics.release
            case "window" | "window of dead letters":
                deleted = name if feature == "window" else LETTERS
                topics.delete(name=deleted, how=chance.choice(("a short window", "a long window", "a long window")))
                return lambda: self._bring_back(deleted)
            case "no Topic" | "no ConsumerGroup":
                return self._prune(KEYS[name] if feature == "no Topic" else GROUP_KEYS["billing"])
            case "other retention":
                topics.change_retention(name=name, to=chance.choice(list(RETENTIONS)), confirms=True)
            case "stricter policy":
                topics.change(name=name, to=chance.choice(("two approvals", "in eu", "at most once")))
            case "members":
                simulation.clients.join(group="billing")
                return simulation.clients.leave
            case "growth":
                topics.grow(name=name, confirms=True)
            case "backup":
                simulation.gitops.back_up(then=0)
                return lambda: simulation.gitops.restore(statuses=chance.random() < 0.5)
            case "consumption":
                simulation.clients.consume(group="billing")
        return None

    def _bring_back(self, name):
        """Restore a topic, or create it again if its window is over."""
        self.simulation.topics.restore(name=name)
        self.simulation.gitops.apply_again(target="/".join(KEYS[name]))

    def _prune(self, key):
        if self.simulation.get(key) is None:
            return None
        self.simulation.gitops.prune(target="/".join(key))
        return lambda: self.simulation.gitops.apply_again(target="/".join(key))
