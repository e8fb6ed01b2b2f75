"""Dismissals of a group's dead letters: all of them, the first ones of a partition, or those at chosen positions."""

import json
import re

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.triage import troubles
from harness.simulation.subjects.triage.backlog import CAUSES, list_group_names

_CHOICES = ("all", "the first two", *CAUSES, "the newest", "a span")
_REPORTED = "a dismissal reports how many dead letters it has given up"


def _has_waiting(dismissals, group, which, **_):
    group = dismissals._sites.groups[group]
    _, chosen = dismissals._choose(group, which)
    return not set(chosen).isdisjoint(dismissals._book.list_waiting(group))


class Dismissals(Subject):
    name = "dismissals"

    def prepare(self):
        self._sites = self.simulation.sites
        self._backlog = self.simulation.backlog
        self._book = self._backlog.book
        self._names = troubles.name_jobs("dismissal")

    @action(
        4, always=True, when=_has_waiting, group=list_group_names, which=_CHOICES, trouble=troubles.DISMISSAL_TROUBLES
    )
    def give_up(self, group, which, trouble=None):
        """No new operator starts while a command runs, so a dismissal that meets trouble is applied as a manifest."""
        simulation = self.simulation
        group = self._sites.groups[group]
        flags, chosen = self._choose(group, which)
        if "--only" not in flags:
            flags += [f"--accept={risk}" for risk in self._sites.list_accepted()]
        name = next(self._names)
        if trouble is None:
            _, attempt = troubles.run_command(simulation, name, "group", "dismiss", group.name, *flags)
        else:
            spec = json.loads(self._sites.run_for_group("dismiss", group, *flags, "-o", "json").stdout)["spec"]
            due = simulation.now + 0.01 * (simulation.seed % 8)
            attempt = troubles.run_manifest(simulation, name, spec, trouble, lambda: simulation.now >= due)
        if attempt is None:
            simulation.violate("group dismiss gives up waiting dead letters", simulation.notices[-1].text)
        elif attempt.phase == "Completed":
            found = re.search(r"(\d+) dead letters?", attempt.message)
            self._backlog.check_number(_REPORTED, group, int(found[1]) if found else 0, chosen, attempt.message)
            self._book.note_dismissal(group, chosen, simulation.now, is_certain=True)
        elif attempt.phase != "Cancelled":  # it was deleted, perhaps between its effect and its report
            self._book.note_dismissal(group, chosen, simulation.now, is_certain=False)
        self._backlog.check_counts()

    def _choose(self, group, which):
        """The flags of ``group dismiss``, and the dead letters that they mean. Some of these may no longer wait."""
        letters = self._book.letters
        waiting = self._book.list_waiting(group)
        if which == "all" or not waiting:
            return [], letters
        neighbours = [letter for letter in letters if letter.partition == waiting[-1].partition]
        if which == "the first two":
            last = [letter for letter in neighbours if letter in waiting][:2][-1]
            return ["--through", f"{last.partition}:{last.offset}"], neighbours[: neighbours.index(last) + 1]
        if which == "a span":
            span = neighbours[-5:-1] or neighbours
            return ["--only", f"{span[0].partition}:{span[0].offset}-{span[-1].offset}"], span
        chosen = waiting[-1:] if which == "the newest" else [letter for letter in letters if letter.cause == which]
        return ["--only", ",".join(f"{letter.partition}:{letter.offset}" for letter in chosen)], chosen
