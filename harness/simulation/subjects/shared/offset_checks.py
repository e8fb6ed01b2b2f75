"""Checks that Sluice changes a group's offsets only for a cause that the manual lists, and warns the group's owner."""

import math
from datetime import datetime
from typing import NamedTuple

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.model import list_values_between
from harness.simulation.subjects.shared.clients import GROUPS
from harness.simulation.subjects.shared.groups import GROUP_KEYS
from harness.simulation.subjects.shared.topics import NAMES

_SCAN_SECONDS = 60
_RACE_SECONDS = 0.02
"""A window and a snapshot may both replace a vanished offset at once. Then each commit is judged as the first."""


class OwedWarning(NamedTuple):
    """A move at ``time`` of which the ConsumerGroup with this ``uid`` has to tell, in a warning from ``since`` on."""

    group: str
    uid: str
    since: float
    time: float
    details: str


class OffsetChecks(Subject):
    """A place is a group, a topic's name and a partition."""

    name = "offset_checks"

    def prepare(self):
        self._read = 0
        self._lost = {}
        """By place, the offset that has vanished, and the time of that."""
        self._replaced = {}
        """By place, when Sluice has replaced a vanished offset, and the entry that `_lost` had."""
        self._known_to = {}
        """By place, the uid of the ConsumerGroup whose status has shown that the group has started there."""
        self._saved, self._windows = set(), {}
        """The places that had an offset when their topic's window opened; and the windows, by topic."""
        self._had_window = set()
        self._starts = {}
        self._owed = []

    def notice_restore(self, backup_time, with_statuses):
        for known in (self._known_to, self._owed, self._saved):
            known.clear()

    def check(self):
        simulation = self.simulation
        changes, self._read = simulation.kafka.journal[self._read :], len(simulation.kafka.journal)
        self._had_window |= {name for name in NAMES if simulation.topics.list_windows(name)}
        self._saved = {place for place in self._saved if simulation.record_checks.is_in_window(place[1])}
        for change in changes:
            if change.kind == "offset" and change.subject[0] in GROUPS:
                self._follow(change)
            elif change.kind == "offset" and change.subject[0].startswith("sluice-replay-"):
                self._check_position(change)
            elif change.kind == "remove":
                self._starts.setdefault(change.subject, {0}).add(change.after)
        self._note_offsets()
        self._owed = [owed for owed in self._owed if not self._is_settled(owed)]
        for owed in self._owed:
            if simulation.faults.has_had_time(owed.time) and simulation.is_ready(GROUP_KEYS[owed.group]):
                simulation.violate("no group is moved without being told", owed.details)

    def check_calm(self):
        if self._owed:
            self.simulation.wait(110)

    def expects(self, write):
        """Scheduled snapshots go on."""
        if getattr(write, "kind", None) == "append":
            return write.subject[0] == "sluice-group-snapshots"
        is_of_group = getattr(write, "key", ("",))[0] == "ConsumerGroup"
        return is_of_group and (write.body or {}).get("status", {}).keys() == {"snapshots"}

    def _note_offsets(self):
        simulation = self.simulation
        places = [(name, *at) for name in GROUPS if name in simulation.kafka.groups for at in self._get_offsets(name)]
        for place in places:
            key = GROUP_KEYS[place[0]]
            if simulation.get_status(key).get("topicIds", {}).get(place[1]) == simulation.kafka.topics[place[1]].id:
                self._known_to[place] = simulation.get(key)["metadata"]["uid"]
        for name in NAMES:
            is_open = simulation.record_checks.is_in_window(name)
            if is_open and not self._windows.get(name) and "OffsetFetch" not in simulation.kafka.refuses:
                self._saved |= {one for one in places if one[1] == name and None not in self._list_in_window(one)}
            self._windows[name] = is_open

    def _get_offsets(self, group):
        return self.simulation.kafka.groups[group].offsets

    def _list_offsets(self, place):
        """Each offset that the group has had at the place, with its time."""
        return self.simulation.clients.find_history(place[1]).offsets[place[0], place[2]]

    def _list_in_window(self, place, before=math.inf):
        """The offsets that the group has had since the Topic was deleted. Sluice saves them every ten minutes."""
        window = self.simulation.topics.find_open_window(place[1])
        deleted = datetime.fromisoformat(window["spec"]["deletedAt"]).timestamp()
        return list_values_between(self._list_offsets(place), deleted, before - 1e-6)

    def _follow(self, change):
        place = change.subject
        if change.cause == "DeleteTopics":
            self._lost.pop(place, None)
            self._known_to.pop(place, None)
        elif change.after is None:
            self._lost[place] = change.before, change.time
            if change.principal == OPERATOR_PRINCIPAL:
                self._check_deletion(change)
        else:
            time, loss = self._replaced.pop(place, (0, None))
            is_race = change.time - time < _RACE_SECONDS and not self._moves_into_log(change)
            if change.principal == OPERATOR_PRINCIPAL and is_race:
                self._lost[place], change = loss, change._replace(before=None)
            if change.principal == OPERATOR_PRINCIPAL and place in self._lost:
                self._replaced[place] = change.time, self._lost[place]
            previous, lost_at = self._lost.pop(place, (change.before, change.time))
            if change.principal == OPERATOR_PRINCIPAL and change.after != previous:
                self._check_commit(change, previous, lost_at)

    def _moves_into_log(self, change):
        """Whether the commit moves an offset whose record is gone to the first record. That is a move of its own."""
        first = max(self._starts.get(change.subject[1:], {0}))
        return change.before is not None and change.before < change.after == first

    def _check_position(self, change):
        """A replay's positions vanish when it has ended, or when they expire."""
        if change.after is None and change.cause != "DeleteTopics":
            self._lost[change.subject] = change.before, change.time
        elif change.principal == OPERATOR_PRINCIPAL and change.subject in self._lost:
            self.simulation.violate("positions of a replay that have vanished aren't made up", change)

    def _check_deletion(self, change):
        key = GROUP_KEYS[change.subject[0]]
        if self.simulation.is_ready(key) and self._known_to.get(change.subject) == self._get_uid(key):
            self.simulation.violate("Sluice deletes a group only with its ConsumerGroup", change)

    def _check_commit(self, change, previous, lost_at):
        simulation, place = self.simulation, change.subject
        group, name, partition = place
        what = f"Sluice has moved group {group} from {previous} to {change.after} in {name}-{partition}"
        if self._check_rewinds(change, what):
            return
        is_first_record = change.after in self._starts.get((name, partition), {0})
        is_moved_up = previous is not None and previous < change.after and is_first_record
        if change.before is not None and not is_moved_up:
            simulation.violate("only a Rewind changes an offset that is within the log", what)
        if previous is None:
            return
        uid = self._get_uid(GROUP_KEYS[group])
        is_known = uid and (change.before is not None or self._known_to.get(place) == uid)
        at_most_once = [spec.get("delivery") == "AtMostOnce" for spec in simulation.policies.list_specs(name, lost_at)]
        if change.after < previous and all(at_most_once) and (is_known or place in self._saved):
            simulation.violate("nothing is repeated in an AtMostOnce topic without a consent", what)
        has_snapshots = uid and "snapshots" in simulation.get(GROUP_KEYS[group])["spec"]
        is_excused = change.before is not None or has_snapshots or any(at_most_once)
        if place in self._saved and not is_excused and change.after not in self._list_in_window(place, change.time):
            simulation.violate("a deletion window keeps the offsets of the topic's groups", what)
        has_had = change.after in [offset for time, offset in self._list_offsets(place) if time < change.time]
        if is_known and not (change.before is None and has_had and name in self._had_window):
            self._owed.append(OwedWarning(group, uid, lost_at - _SCAN_SECONDS, change.time, what))

    def _check_rewinds(self, change, what):
        """Whether a Rewind has planned this commit, or undoes it. Such a Rewind has to keep the topic's policy."""
        simulation, (group, *at) = self.simulation, change.subject
        rewinds = [one for one in simulation.replays.all.values() if one.spec.get("rewind", {}).get("group") == group]
        moves = [(one, before, after) for one in rewinds for *its, before, after in one.moves if its == at]
        if any(one.is_undone for one, _, _ in moves):
            return True
        planning = [one for one, _, after in moves if after == change.after and one.begun > change.time - 10]
        is_sure = change.before is not None and change.after not in self._starts.get(tuple(at), set()) - {0}
        if planning and is_sure:
            policies = simulation.policies
            if not any(policies.has_approvals(one.key, at[:1], one.applied, change.time) for one in planning):
                simulation.violate("nothing starts without its approvals", what)
            if change.after < change.before and all(
                at[0] not in one.spec.get("allowRepeatsIn", ())
                and policies.forbids_repeats(one.key, at[0], one.applied, change.time)
                for one in planning
            ):
                simulation.violate("nothing is repeated in an AtMostOnce topic without a consent", what)
        return bool(planning)

    def _get_uid(self, key):
        body = self.simulation.get(key)
        return body and "deletionTimestamp" not in body["metadata"] and body["metadata"]["uid"]

    def _is_settled(self, owed):
        simulation, key = self.simulation, GROUP_KEYS[owed.group]
        is_told = any(
            notice.type == "Warning" and (notice.key == key or f"group {owed.group}" in notice.text)
            for notice in simulation.find_notices(since=owed.since)
        )
        return is_told or simulation.get_status(key).get("notices") or self._get_uid(key) != owed.uid
