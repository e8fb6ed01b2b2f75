"""Redrives of a group's dead letters, with any range and filter, and on a schedule during an outage."""

from collections import defaultdict
from functools import partial

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.careless.groups.applications import OUTAGE
from harness.simulation.subjects.careless.groups.requests import ENDS, UNEVIDENT_REORDERING, WAYS, Request
from harness.simulation.subjects.careless.groups.shop import CAUSES, CUSTOMERS, list_teams
from harness.simulation.subjects.careless.refusals import RETENTION_CHECK_SECONDS
from harness.simulation.subjects.copying.specs import write_time
from harness.simulation.subjects.replays.workers import ENDED

_SPANS = (*[None] * 4, "since a time", "before a time", "from an offset", "between offsets")
_EVEN_CUSTOMERS = [f"customer-{number}" for number in range(0, CUSTOMERS, 2)]
_SELECTIONS = {
    None: (None, lambda record: True),
    **{
        cause: (
            {"headers": [{"name": "flaw", "exact": [cause]}]},
            lambda record, flaw=cause: dict(record.headers).get("flaw") == flaw.encode(),
        )
        for cause in CAUSES
    },
    "some keys": ({"key": {"exact": _EVEN_CUSTOMERS}}, lambda record: record.key.decode() in _EVEN_CUSTOMERS),
}
"""The ``select`` field of each filter, and the records that it means."""
_INTERRUPTIONS = ("worker killed", "worker killed", "cancelled")
"""These meet a slow Redrive that has written its first records."""
_DEFAULT_MAX_REPLAYS = 3
_MOST_RUNS = 20
_INCOMPLETE = 3
"""The exit code of a command that has left some dead letters waiting."""


def _is_possible(redrives, group, span=None, select=None, way="manifest", **_):
    """The ``group redrive`` command has neither ranges nor filters."""
    simulation = redrives.simulation
    has_letters = simulation.letters.list_in_topic(simulation.shop.teams[group])
    return bool(has_letters) and (way != "command" or (span, select) == (None, None))


class CarelessRedrives(Subject):
    name = "redrives"

    @action(
        8,
        always=True,
        when=_is_possible,
        group=list_teams,
        span=_SPANS,
        select=(None, None, *_SELECTIONS),
        way=(*WAYS, "command", "command", "by topic", "twice at once", *_INTERRUPTIONS),
    )
    def redrive(self, group, span=None, select=None, way="manifest"):
        self._send(self.simulation.shop.teams[group], span, select, way)

    @action(1.5, group=list_teams, hours=(2, 4, 5), way=("command", "manifest"))
    def redrive_hourly(self, group, hours, way="command"):
        """All orders fail for some hours, while a job redrives. It keeps the exceptions that it once needed."""
        simulation, causes = self.simulation, frozenset()
        simulation.consumers.stop(group=group, then=0)
        simulation.consumers.start(group=group, then=0)
        simulation.consumers.failures.add(OUTAGE)
        for hour in range(hours + 1):
            simulation.shop.write_orders(2)
            simulation.skip(3600 - RETENTION_CHECK_SECONDS, looks=1)
            if hour == hours:
                simulation.consumers.failures.remove(OUTAGE)
            causes = self._send(simulation.shop.teams[group], way=way, causes=causes)

    def heal(self):
        """Whatever is still waiting can be sent, or dismissed if it is unroutable."""
        simulation = self.simulation
        for group in simulation.shop.teams:
            simulation.dismissals.dismiss(group=group, which="unroutable", way="command", then=0)
        for team in simulation.shop.teams.values():
            self._send(team, way="command", max_replays=1000)

    def _send(self, team, span=None, select=None, way="manifest", causes=frozenset(), max_replays=None):
        """Redrive with the exceptions for these ``causes``; returns all causes that had to be overridden."""
        simulation, book, is_new = self.simulation, self.simulation.letters, not causes
        bounds, is_in_range = self._choose_range(team, span)
        selection, is_selected = _SELECTIONS[select]
        request = self._write_request(team, bounds, selection, way, max_replays)

        def is_chosen(letter):
            return is_in_range(letter) and is_selected(letter.record)

        chosen = [letter for letter in book.list_in_topic(team) if is_chosen(letter)]
        own = [letter for letter in chosen if letter.team == team and letter.is_waiting]
        due = [letter for letter in own if letter.cause and letter.replays < (max_replays or _DEFAULT_MAX_REPLAYS)]
        ending, causes = self._follow_advice(team, request, causes)
        harms = self._find_harms(team, is_chosen)
        harms["unsent"] = [letter for letter in due if letter.is_waiting]
        simulation.requests.judge(request, ending, causes, harms, is_counted=is_new)
        book.check_counts()
        if ending.exit_code is not None:
            self._check_exit_code(team, ending, [letter for letter in own if letter.is_waiting])
        return causes

    def _follow_advice(self, team, request, causes):
        """Redrive again after a cancellation, or as a failure advises; returns what `insist` last did."""
        simulation = self.simulation
        meanwhile = partial(self._interrupt, request.way) if request.way in _INTERRUPTIONS else None
        for _ in range(_MOST_RUNS):
            ending, causes = simulation.requests.insist(request, causes, meanwhile)
            meanwhile = None
            if ending.phase == "Cancelled" and request.way == "cancelled":
                continue
            if ending.phase != "Failed":
                break
            if "onUnroutable: Skip" in ending.words and self._has_unroutable(team, request):
                simulation.tallies["Redrives that an unroutable dead letter stopped"] += 1
                spec = merge_patch(request.spec, {"redrive": {"onUnroutable": "Skip"}})
                request = request._replace(spec=spec, command=(*request.command, "--skip-unroutable"))
            elif "can't record more" in ending.words:
                simulation.tallies["Redrives that had no room to record more"] += 1
            else:
                break
        if ending.phase != "Completed":
            simulation.violate(ENDS, f"{request}: {ending}")
        return ending, causes

    def _has_unroutable(self, team, request):
        """A Redrive that names no group also has no route for the dead letters of another origin."""
        letters = self.simulation.letters.list_in_topic(team)
        return any(not one.cause or (request.way == "by topic" and one.team.origin != team.origin) for one in letters)

    def _write_request(self, team, bounds, selection, way, max_replays):
        source = {"topic": team.letters} if way == "by topic" else {"deadLettersOf": team.name}
        spec = {
            "mode": "Redrive",
            "source": source | {"range": bounds},
            "redrive": {
                "format": self.simulation.shop.format,
                "topics": [{"origin": team.origin}],
                "maxReplays": max_replays,
            },
            "select": selection,
            "pace": {"recordsPerSecond": 4} if way in _INTERRUPTIONS else None,
        }
        flags = [f"--max-replays={max_replays}"] if max_replays else []
        return Request(merge_patch({}, spec), ("group", "redrive", team.name, *flags), way)

    def _choose_range(self, team, span):
        """The ``range`` field, and a function that says whether a dead letter is in it."""
        if span is None:
            return None, lambda letter: True
        letters = self.simulation.letters.list_in_topic(team)
        middle = letters[len(letters) // 2]
        time, first = middle.record.timestamp, middle.record.offset
        if span == "since a time":
            return {"from": {"time": write_time(time)}}, lambda letter: letter.record.timestamp >= time
        if span == "before a time":
            return {"to": {"time": write_time(time)}}, lambda letter: letter.record.timestamp < time
        bounds, end = {"from": {"offset": first}, "partitions": [middle.partition]}, float("inf")
        if span == "between offsets":
            end = min(first + 4, self.simulation.kafka.find_partition(team.letters, middle.partition).end)
            bounds["to"] = {"offset": end}
        return bounds, lambda letter: letter.partition == middle.partition and first <= letter.record.offset < end

    def _interrupt(self, how, attempt):
        simulation = self.simulation
        logs = [log for origin in simulation.shop.origins for log in simulation.kafka.topics[origin].partitions]
        ends = [log.end for log in logs]
        simulation.requests.wait_until(lambda: attempt.phase in ENDED or [log.end for log in logs] != ends)
        if how == "worker killed":
            simulation.workers.end_pod(how="kill", then=0)
        elif attempt.phase not in ENDED:
            simulation.command("replay", "cancel", attempt.key.name, "-n", "shop", ctrl_c=30)

    def _find_harms(self, team, is_chosen):
        """The dead letters that have come back wrongly, by the harm, after Kafka's next retention check."""
        simulation, harms = self.simulation, defaultdict(list)
        delivered = simulation.letters.collect_deliveries()
        for letter, (topic, partition, copy) in delivered:
            records = simulation.kafka.find_partition(topic, partition).records()
            earlier = [one for one in records if one.offset < copy.offset and one.key == copy.key]
            newer = [one for one in earlier if int(one.value) > int(copy.value)]
            of_producers = [one for one in newer if "sluice-replay-job" not in dict(one.headers)]
            is_evident = any(one.timestamp > copy.timestamp for one in of_producers)
            facts = {
                "repeated": len(letter.deliveries) > 1 or letter.is_dismissed,
                "taken": letter.team != team,
                "unrequested": not is_chosen(letter),
                "misrouted": topic != letter.team.origin,
                "reordered": is_evident,
                UNEVIDENT_REORDERING: newer and not is_evident,
            }
            for harm in filter(facts.get, facts):
                harms[harm].append(letter)
        simulation.skip(RETENTION_CHECK_SECONDS, looks=1)
        for letter, (topic, partition, copy) in delivered:
            if not letter.is_read and copy.offset < simulation.kafka.find_partition(topic, partition).start:
                harms["expired"].append(letter)
        return harms

    def _check_exit_code(self, team, ending, left):
        """Either code is right if another group has dead letters that can't be sent, because they may look alike."""
        others = [one for one in self.simulation.letters.list_in_topic(team) if one.team != team and one.is_waiting]
        is_unclear = any(not one.cause or one.replays >= _DEFAULT_MAX_REPLAYS for one in others)
        if ending.exit_code not in ({_INCOMPLETE} if left else {0, _INCOMPLETE} if is_unclear else {0}):
            check = "a command exits with 3 if it couldn't send a dead letter, and otherwise with 0"
            self.simulation.violate(check, f"{left} are left: {ending}")
