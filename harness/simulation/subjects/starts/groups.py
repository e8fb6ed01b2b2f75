"""The life of a ConsumerGroup: its start position, its snapshots and the Rewinds to them, and its deletion."""

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.starts.records import AGES, EVENTS, PLACES, VISITS
from harness.simulation.subjects.starts.rewinds import COMPLETES, EXACT
from harness.simulation.subjects.starts.rules import list_broken_rules
from sluice.api.objects import Key

_START = "a new group starts where its startPosition says, in the topics that it lists"
_DEFAULT_WITHIN = "2h"


class DeclaredGroups(Subject):
    name = "groups"

    @action(
        4,
        always=True,
        start=(*AGES, "Earliest", "Latest", "Client"),
        topics=((EVENTS,), (EVENTS, VISITS)),
        has_id=(False, True),
    )
    def start(self, start, topics=(EVENTS,), has_id=False):
        """``start`` is a value of ``from``, or how long ago a time is. ``words`` has the group's notices."""
        simulation, records = self.simulation, self.simulation.records
        logs, name = records.read_logs(), records.name_new_group()
        time, time_ms = records.find_time(start) if start in AGES else (None, None)
        spec = {"topics": list(topics), "startPosition": {"from": "Time", "time": time} if time else {"from": start}}
        group = f"team.{name}" if has_id else name
        key = self._declare(name, spec | ({"groupId": group} if has_id else {}))
        offsets = records.get_offsets(group)
        self.words = "; ".join(notice["message"] for notice in simulation.get_status(key).get("notices", ()))
        self._remove(key)
        if records.read_logs() != logs:  # retention has deleted records in these very seconds
            return
        for place, log in logs.items():
            is_listed, offset = place[0] in topics, offsets.get(place)
            if is_listed and time and offset is not None:
                for promise, details in list_broken_rules(log, time_ms, offset, self.words):
                    simulation.violate(promise, details)
                continue
            expected = {"Earliest": log.start, "Latest": len(log.entries), "Client": None}.get(start, "at the time")
            if offset != (expected if is_listed else None):
                simulation.violate(_START, f"{spec}: {log.name} has {offset}")

    @action(
        2, always=True, policy=("Retain", *["Delete"] * 3), existed=(False, True, True), confirms=(False, True, True)
    )
    def delete(self, policy, existed, confirms):
        simulation, name = self.simulation, self.simulation.records.name_new_group()
        # An operator that is killed in its first scan may not know afterwards whether the group existed.
        simulation.records.heal()
        if existed:
            simulation.kafka.commit(name, {PLACES[0]: simulation.kafka.find_partition(*PLACES[0]).end})
        self._remove(self._declare(name, {"deletionPolicy": policy} | ({"allowRemovalOf": name} if confirms else {})))
        should_stay = policy == "Retain" or (existed and not confirms)
        if bool(simulation.records.get_offsets(name)) != should_stay:
            details = f"{policy}, {existed=}, {confirms=}: {simulation.records.get_offsets(name)}"
            simulation.violate("a group goes with its object if that says so, and has created it or consents", details)

    @action(1, every=("10m", "4h"), keep=(1, 2))
    def take_snapshots_on_schedule(self, every, keep):
        simulation, name = self.simulation, self.simulation.records.name_new_group()
        key = self._declare(name, {"snapshots": {"every": every, "keep": keep}})
        for _ in range(keep + 1):
            known = self._list_snapshots(key)
            simulation.skip(to_seconds(every), looks=1)
            if not simulation.records.wait_until(lambda known=known: self._list_snapshots(key)[-1:] != known[-1:]):
                simulation.violate("a snapshot is taken in each period", f"every {every}: {known}")
        if not simulation.records.wait_until(lambda: len(self._list_snapshots(key)) == keep):
            simulation.violate("only the newest scheduled snapshots are kept", f"{keep}: {self._list_snapshots(key)}")
        self._remove(key)

    @action(
        2.5,
        always=True,
        by=("name", "name", "time", "time", "time"),
        gap=(("30m", None), ("3h", None), ("30m", "10m"), ("3h", "4h"), ("3h", "4h")),
        expiry=((False, None), (False, "Fail"), (True, None), (True, "Fail"), *[(True, "Skip")] * 3),
    )
    def rewind_to_snapshot(self, by, gap, expiry):
        """The goal is the first of two snapshots: by its name, or by a later time.

        ``gap`` has how much later, and ``within``. ``expiry`` has whether its records are deleted, and ``onExpired``.
        """
        (after, within), (is_deleted, on_expired) = gap, expiry
        simulation, records, place = self.simulation, self.simulation.records, PLACES[0]
        log, name = simulation.kafka.find_partition(*place), records.name_new_group()
        key, first = self._declare(name, {"startPosition": {"from": "Client"}}), log.end
        snapshot = self._take_snapshot(key, {place: first})
        records.write(kind="live", first=0, then=0)
        simulation.skip(to_seconds(after), looks=1)
        at = {"time": records.find_time("1s")[0]} | ({"within": within} if within else {})
        self._take_snapshot(key, {place: log.end})
        if is_deleted:
            simulation.kafka.delete_records(*place, first + 1)
        rewind = {"group": name, "to": {"snapshot": snapshot} if by == "name" else {"snapshotAt": at}}
        attempt = simulation.rewinds.run(rewind | ({"onExpired": on_expired} if on_expired else {}))
        is_too_old = by == "time" and to_seconds(after) > to_seconds(within or _DEFAULT_WITHIN)
        is_refused = is_too_old or (is_deleted and on_expired != "Skip")
        details = f"{attempt.spec}, {after} after the snapshot, {is_deleted=}: {attempt.message}"
        if attempt.phase != ("Refused" if is_refused else "Completed"):
            refuses = "a Rewind is refused if its snapshot is too old, or its records are deleted"
            simulation.violate(refuses if is_refused else COMPLETES, details)
        if records.get_offsets(name) != {place: log.end if is_refused else first + is_deleted}:
            simulation.violate(EXACT, f"{records.get_offsets(name)}: {details}")
        simulation.delete(attempt.key)
        self._remove(key)

    def _declare(self, name, spec):
        simulation, key = self.simulation, Key("ConsumerGroup", "shop", name)
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [EVENTS], **spec})
        simulation.records.wait_until(lambda: simulation.is_ready(key))
        simulation.expect_ready(key)
        return key

    def _remove(self, key):
        simulation = self.simulation
        simulation.delete(key)
        del simulation.manifests[key]
        if not simulation.records.wait_until(lambda: simulation.get(key) is None):
            simulation.violate("the ConsumerGroup of a group without members can be deleted", simulation.get(key))

    def _take_snapshot(self, key, offsets):
        """Commit offsets, and return the name of a manual snapshot of them."""
        simulation, request = self.simulation, str(self.simulation.now)
        simulation.kafka.commit(key.name, offsets)
        simulation.annotate(key, {"sluice.dev/snapshot": request})
        if not simulation.records.wait_until(lambda: self._get_snapshots(key).get("request") == request):
            simulation.violate("a snapshot is taken on request", simulation.get_status(key))
        return self._get_snapshots(key)["requested"]

    def _get_snapshots(self, key):
        return self.simulation.get_status(key).get("snapshots", {})

    def _list_snapshots(self, key):
        return self._get_snapshots(key).get("kept", [])
