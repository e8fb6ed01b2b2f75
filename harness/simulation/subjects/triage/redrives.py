"""Redrives of a group's dead letters. Each must send exactly those that it selects, and that wait by the book."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.triage import troubles
from harness.simulation.subjects.triage.backlog import CAUSES, KEYS, list_group_names
from harness.simulation.subjects.triage.book import Standing

_CAUSE_HEADER = "kafka_dlt-exception-fqcn"
_SELECTIONS = {
    "all": ({}, lambda letter: True),
    **{
        cause: ({"headers": [{"name": _CAUSE_HEADER, "exact": [cause]}]}, lambda letter, one=cause: letter.cause == one)
        for cause in CAUSES
    },
    "two causes": (
        {"headers": [{"name": _CAUSE_HEADER, "exact": list(CAUSES[:2])}]},
        lambda letter: letter.cause in CAUSES[:2],
    ),
    "one key": ({"key": {"exact": [KEYS[0].decode()]}}, lambda letter: letter.key == KEYS[0]),
}
"""The ``select`` field of each selection, and the dead letters that it means."""
_RANGES = (
    *["waiting"] * 7,
    "waiting in partition 1",
    "waiting before an offset",
    "waiting before a time",
    "from an offset",
    "everything",
)
_ONLY_WAITING = "a Redrive sends no dead letter that was sent or given up, unless it accepts that"
_UNANNOUNCED = "no dead letter is sent again without a word"
_ALL_WAITING = "a Redrive sends each waiting dead letter that it selects, once"


def _is_worth_trying(redrives, group, select="all", span="waiting", trouble=None):
    """Trouble is only drawn for a Redrive that has something to send."""
    group = redrives._sites.groups[group]
    _, letters = redrives._choose_range(span)
    _, is_selected = _SELECTIONS[select]
    own = [letter for letter in letters if group in letter.owners and is_selected(letter)]
    return trouble is None or any(letter.may_wait_for(group) for letter in own)


class BacklogRedrives(Subject):
    name = "redrives"

    def prepare(self):
        self._sites = self.simulation.sites
        self._backlog = self.simulation.backlog
        self._book = self._backlog.book
        self._names = troubles.name_jobs("redrive")
        self._has_strays = len(self._book.groups) > 1 and not self._sites.list_accepted()

    @action(
        8,
        always=True,
        when=_is_worth_trying,
        group=list_group_names,
        select=_SELECTIONS,
        span=_RANGES,
        trouble=troubles.REDRIVE_TROUBLES,
    )
    def send_some(self, group, select="all", span="waiting", trouble=None):
        """Apply a Redrive as a manifest. With an odd seed, it accepts repeats unless its ``span`` starts at Waiting."""
        group = self._sites.groups[group]
        selection, is_selected = _SELECTIONS[select]
        bounds, letters = self._choose_range(span)
        spec = {
            "mode": "Redrive",
            "source": {"deadLettersOf": group.name, "range": bounds},
            "redrive": {"format": "Spring", "topics": [{"origin": group.origin}]},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
        }
        if selection:
            spec["select"] = selection
        if trouble in troubles.SLOW_TROUBLES:
            spec["pace"] = {"recordsPerSecond": 1}
        if trouble == "deadline":
            spec["activeDeadlineSeconds"] = 3
        sends_again = not span.startswith("waiting") and self.simulation.seed % 2 == 1
        if accepted := [*self._sites.list_accepted(), *(["CopiedBefore"] if sends_again else [])]:
            spec["accept"] = accepted
        attempt = self._apply(spec, trouble)
        if attempt.phase == "Refused" and troubles.must_accept_waiting_again(self.simulation, attempt.message):
            attempt = self._apply(spec | {"accept": [*accepted, "WaitingAgain"]}, trouble)
        chosen = [letter for letter in letters if is_selected(letter)]
        has_settled = any(not letter.may_wait_for(group) for letter in chosen)
        self._judge(group, chosen, attempt, sends_again=sends_again)
        self._book.note_passed(group, letters, self.simulation.now, is_certain=attempt.phase == "Completed")
        leaves_out = has_settled and not sends_again and not span.startswith("waiting")
        if leaves_out and attempt.phase == "Completed" and "CopiedBefore" not in attempt.message:
            self.simulation.violate("a Redrive says how to send the dead letters that it leaves out", attempt.message)
        self._backlog.check_counts()

    def _apply(self, spec, trouble):
        before = self._backlog.count_copies()
        return troubles.run_manifest(
            self.simulation, next(self._names), spec, trouble, lambda: self._backlog.count_copies() != before
        )

    @action(1.5, always=True, group=list_group_names)
    def send_all(self, group):
        """Run ``group redrive --yes``, as a daily job does. It sends what the group has just counted."""
        group = self._sites.groups[group]
        counted = self._backlog.read_count(group)
        markers = self._backlog.count_markers(group)
        flags = ["--accept-reordering", *(f"--accept={risk}" for risk in self._sites.list_accepted())]
        result, attempt = troubles.run_command(
            self.simulation, next(self._names), "group", "redrive", group.name, *flags
        )
        sent = self._judge(group, self._book.letters, attempt, sends_again=False)
        is_complete = not attempt or attempt.phase == "Completed"
        self._book.note_passed(group, self._book.letters, self.simulation.now, is_certain=is_complete)
        if attempt and troubles.is_too_scattered(self.simulation, attempt):
            self.send_all(group=group.name, then=0)
            return
        is_exit_code_right = (
            self._book.list_possibly_waiting(group) if result.exit_code else not self._book.list_waiting(group)
        )
        if not is_exit_code_right:
            self.simulation.violate("group redrive exits with 3 exactly if dead letters remain", result.output)
        if not self._has_strays and not len(sent) <= counted <= len(sent) + markers:
            self.simulation.violate("group redrive sends what the group has counted", f"{counted}: {result.output}")
        for warning in list_warned(attempt.status, "WaitingAgain") if attempt else ():
            if warning[:40] not in result.output:
                self.simulation.violate("group redrive --yes prints that dead letters wait again", result.output)
        self._backlog.check_counts()

    def heal(self):
        """Whatever still waits in the end can be sent."""
        for group in self._sites.groups:
            self.send_all(group=group, then=0)

    def _choose_range(self, span):
        """The ``range`` field, and the dead letters within it."""
        letters = self._book.letters
        waiting = {"from": {"at": "Waiting"}}
        if not letters:
            return waiting, letters
        middle = letters[2 * len(letters) // 3]
        neighbours = [letter for letter in letters if letter.partition == middle.partition]
        at = neighbours.index(middle)
        match span:
            case "waiting in partition 1":
                return waiting | {"partitions": [1]}, [letter for letter in letters if letter.partition == 1]
            case "waiting before an offset":
                return waiting | {"to": {"offset": middle.offset}, "partitions": [middle.partition]}, neighbours[:at]
            case "waiting before a time":
                time = self.simulation.write_date(middle.timestamp / 1000)
                return waiting | {"to": {"time": time}}, letters[: letters.index(middle)]
            case "from an offset":
                return {"from": {"offset": middle.offset}, "partitions": [middle.partition]}, neighbours[at:]
            case "everything":
                return {}, letters
        return waiting, letters

    def _judge(self, group, chosen, attempt, *, sends_again):
        """Compare what has arrived with the book, and then enter it there. Without an Attempt, none was to be sent."""
        violate = self.simulation.violate
        sent = self._backlog.collect_sent()
        status = attempt.status if attempt else {}
        words = attempt.words if attempt else "no Redrive was created"
        is_complete = not attempt or attempt.phase == "Completed"
        own = [letter for letter in chosen if group in letter.owners]
        if len(set(sent)) < len(sent) or not set(sent) <= set(own):
            violate(_ALL_WAITING, f"{sent}, of {own}: {words}")
        due = [letter for letter in own if letter.standings[group] is Standing.WAITS or sends_again]
        if is_complete and (missing := [letter for letter in due if letter not in sent]):
            violate(_ALL_WAITING, f"{missing} are missing: {words}")
        if not sends_again:
            self._check_none_is_settled(group, sent, status, words)
        elif any(not letter.may_wait_for(group) for letter in sent) and not list_warned(status, "CopiedBefore"):
            violate(_UNANNOUNCED, f"{sent}: {words}")
        if sent and bool(list_warned(status, "SharedDeadLetters")) != bool(self._sites.list_accepted()):
            violate("SharedDeadLetters applies exactly if a dead letter may be another group's", words)
        for letter in sent:
            letter.past.append("sent by a filter" if attempt and "select" in attempt.spec else "sent")
        self._book.note_sent(sent, self.simulation.now)
        return sent

    def _check_none_is_settled(self, group, sent, status, words):
        """A warning about a recovery excuses only the dead letters that the offset for each partition doesn't cover."""
        if settled := [letter for letter in sent if not letter.may_wait_for(group)]:
            self.simulation.violate(_ONLY_WAITING, f"{settled}: {words}")
        forgotten = [letter for letter in sent if letter.standings[group] is Standing.FORGOTTEN]
        if forgotten and not list_warned(status, "WaitingAgain"):
            self.simulation.violate(
                "a plan says that dead letters wait again after a recovery", f"{forgotten}: {words}"
            )
