"""Rewinds without a direction. A time, an offset or a step back means reading again, and the rest means skipping."""

from contextlib import contextmanager

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.careless.groups.requests import ENDS, WAYS, Ending, Request
from harness.simulation.subjects.careless.groups.shop import list_teams
from harness.simulation.subjects.standby.following import read_time

_AGES = ("10m", "6h", "6h", "2d")
_GOALS = {
    "Earliest": {"at": "Earliest"},
    "Latest": {"at": "Latest"},
    "8": {"offset": 8},
    "-3": {"shift": -3},
    "+1": {"shift": 1},
}
_SKIPS = ("Latest", "+1")
_WAITS = {"waitForInactiveSeconds": 600}


class CarelessRewinds(Subject):
    name = "rewinds"

    @action(5, always=True, group=list_teams, to=(*_AGES, *_GOALS), way=(*WAYS, "command"), stops=("first", "later"))
    def rewind(self, group, to, way="manifest", stops="first"):
        """``to`` is a goal, or how long ago a time is. Consumers that stop ``later`` have uncommitted readings."""
        simulation = self.simulation
        was_running = group in simulation.consumers.list_running()
        request = self._write_request(group, to, way, _WAITS if stops == "later" else {})

        def read_on():
            simulation.shop.write_orders(3)
            simulation.wait(simulation.consumers.tick_seconds)

        def stop_later(_):
            if group in simulation.consumers.list_running():
                read_on()
                simulation.consumers.stop(group=group, then=0)

        if stops == "first":
            simulation.consumers.stop(group=group)
        else:
            read_on()
        with self._collect_moves(group) as moves:
            ending, causes = simulation.requests.insist(request, meanwhile=stop_later)
        if ending.phase != "Completed" and simulation.consumers.get_offsets(group):
            simulation.violate(ENDS, f"{request}: {ending}")
        harms = self._find_harms(to, moves)
        if ending.phase == "Completed" and not causes:
            harms["unmoved"] = self._list_unmoved(group, request.spec["rewind"]["to"], moves)
        simulation.requests.judge(request, ending, causes, harms)
        if was_running:
            simulation.consumers.start(group=group, speed="slow", then=5)

    @action(0.8, group=list_teams, to=_SKIPS)
    def apply_refused_skip_again(self, group, to):
        """A skip is refused because the consumers run. A day later they are down, and GitOps creates it again."""
        simulation, name = self.simulation, self.simulation.requests.choose_name()
        request = self._write_request(group, to)
        simulation.consumers.start(group=group, speed="slow", then=0)
        simulation.requests.run(name, request)
        simulation.skip(to_seconds("1d"), looks=1)
        simulation.consumers.stop(group=group, then=0)
        simulation.shop.write_orders(4)
        simulation.requests.run(name, request)

    @action(0.8, group=list_teams)
    def skip_twice(self, group):
        """Two people ask to skip the same record while the consumers run."""
        simulation, requests = self.simulation, self.simulation.requests
        request = self._write_request(group, "+1", fields=_WAITS)
        simulation.consumers.start(group=group, speed="slow", then=5)
        with self._collect_moves(group) as moves:
            attempts = [requests.create(requests.choose_name(), request)[1] for _ in range(2)]
            simulation.wait(3)
            simulation.consumers.stop(group=group, then=0)
            simulation.shop.write_orders(6)
            requests.await_ends(*attempts)
        ending = Ending(attempts[0].phase, "; ".join(attempt.words for attempt in attempts))
        requests.judge(request, ending, frozenset(), self._find_harms("+1", moves), is_counted=False)

    @contextmanager
    def _collect_moves(self, group):
        bookmarks = self.simulation.bookmarks
        bookmarks.moves[group] = []
        yield bookmarks.moves[group]
        bookmarks.check()
        del bookmarks.moves[group]

    def _write_request(self, group, to, way="manifest", fields=None):
        time = None if to in _GOALS else self.simulation.write_date(self.simulation.now - to_seconds(to))
        rewind = {"group": group, "to": _GOALS.get(to) or {"time": time}, **(fields or {})}
        return Request({"mode": "Rewind", "rewind": rewind}, ("group", "rewind", group, f"--to={time or to}"), way)

    def _find_harms(self, to, moves):
        passed = [(move.place, offset) for move in moves for offset in move.passed]
        if to not in _SKIPS:
            return {"skipped": passed}
        places = [place for place, _ in passed]
        return {
            "skipped": [one for one in passed if to == "+1" and places.count(one[0]) > 1],
            "moved back": [(move.place, offset) for move in moves for offset in move.repeated],
        }

    def _list_unmoved(self, group, goal, moves):
        """The partitions that show that a Rewind to a time, an offset or ``Earliest`` wasn't a success."""
        if "shift" in goal or goal.get("at") == "Latest":
            return []
        simulation, bookmarks, behind, ahead = self.simulation, self.simulation.bookmarks, [], []
        for place in simulation.consumers.get_offsets(group):
            log, position = simulation.kafka.find_partition(*place), bookmarks.get_next(group, place)
            target = goal.get("offset", 0)
            if "time" in goal:
                since = read_time(goal["time"]) * 1000
                target = next((record.offset for record in log.records() if record.timestamp >= since), log.end)
            ahead += [place] if bookmarks.list_between(place, target, position) else []
            behind += [place] if bookmarks.list_between(place, position, target) else []
        return ahead or ([] if moves else behind)
