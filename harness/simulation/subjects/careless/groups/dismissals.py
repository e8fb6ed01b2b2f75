"""Dismissals. The person who gives up a group's dead letters means only that group's."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.careless.groups.requests import ENDS, WAYS, Request
from harness.simulation.subjects.careless.groups.shop import CAUSES, list_teams

_CHOICES = ("all", "all", "the older half of a partition", "unroutable", *CAUSES)
_FROM_WAITING = {"from": {"at": "Waiting"}}
"""A dismissal has no default: it needs this start, or positions."""


def _has_waiting(dismissals, group, which, **_):
    return bool(dismissals._choose(dismissals.simulation.shop.teams[group], which)[0])


class CarelessDismissals(Subject):
    name = "dismissals"

    @action(2.5, always=True, when=_has_waiting, group=list_teams, which=_CHOICES, way=WAYS)
    def dismiss(self, group, which, way="manifest"):
        simulation, book = self.simulation, self.simulation.letters
        team = simulation.shop.teams[group]
        meant, source, flags = self._choose(team, which)
        spec = {"mode": "Dismiss", "source": {"deadLettersOf": group, **source}}
        request = Request(spec, ("group", "dismiss", group, *flags), way)
        # Running consumers would write further dead letters between the person's decision and the plan.
        with simulation.consumers.paused():
            ending, causes = simulation.requests.insist(request)
            if ending.phase != "Completed" or ending.exit_code:
                simulation.violate(ENDS, f"{request}: {ending}")
            simulation.requests.wait_until(lambda: not any(map(book.is_counted, meant)))
            simulation.skip(60, looks=1)
        others = [letter for letter in book.list_in_topic(team) if letter.team != team and letter.is_waiting]
        taken = [letter for letter in others if not book.is_counted(letter)]
        simulation.requests.judge(request, ending, causes, {"taken": taken})
        for letter in (*meant, *taken):
            letter.is_dismissed = True
        book.check_counts()

    def _choose(self, team, which):
        """The dead letters that the person means, and the fields of ``source`` and the flags that say so."""
        waiting = self.simulation.letters.list_waiting(team)
        if which == "all" or not waiting:
            return waiting, {"range": _FROM_WAITING}, ()
        if which == "the older half of a partition":
            neighbours = [letter for letter in waiting if letter.partition == waiting[0].partition]
            *_, last = meant = neighbours[: len(neighbours) // 2 + 1]
            bounds = _FROM_WAITING | {"to": {"offset": last.record.offset + 1}, "partitions": [last.partition]}
            return meant, {"range": bounds}, ("--through", last.position)
        meant = [letter for letter in waiting if (letter.cause or "unroutable") == which]
        positions = [{"partition": letter.partition, "offset": letter.record.offset} for letter in meant]
        return meant, {"positions": positions}, ("--only", ",".join(letter.position for letter in meant))
