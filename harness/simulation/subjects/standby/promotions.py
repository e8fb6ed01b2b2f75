"""Switchovers, cancellations and failovers while clients work. After each promotion, a new standby follows."""

import asyncio
import re
from contextlib import nullcontext, suppress

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.backups import empty_site, remove_and_revert, restore_kubernetes
from harness.simulation.subjects.standby.clients import TRANSACTIONAL_ID
from harness.simulation.subjects.standby.comparison import POINT_SECONDS, ClusterComparison
from harness.simulation.subjects.standby.damage import ACCIDENTS
from harness.simulation.subjects.standby.following import FOLLOWS, read_archived_time
from harness.simulation.subjects.standby.guarantees import POSSIBLE, is_reported_possible, read_closing
from harness.simulation.subjects.standby.outages import SIDES
from harness.simulation.subjects.standby.sites import APP, LEDGER, LEDGER_TOPIC
from harness.simulation.subjects.standby.stranded import (
    check_stranded_records,
    replay_stranded_records,
    reuse_copied_offsets,
)

REASON = "INC-4711"
_STEPS = range(8)
"""A step is an object that an operator adds to the agreement in the bucket, or a change of the primary's ACLs."""
_RESTORES = ("restore of etcd", "restore of objects")
_FAULTS = (None, "kill operator", "kill operator", "kill pods", "operator", "bucket", "responses", "broker", "kafka")
_SEQUELS = (
    *[None] * 3,
    *["archive taken back", "cluster reused"] * 2,
    "restoreFrom removed and reverted",
    *(f"{restore} on the {side}" for restore in _RESTORES for side in SIDES),
)
"""What follows a promotion. A backup of Kubernetes is from before the request."""
_ACCIDENTS = (*ACCIDENTS, *[None] * len(ACCIDENTS))
_UNARCHIVED = "invoices"
_MOST_LONG_ACTS = 2
_STATUS_SECONDS = 60
"""A promoted cluster looks at the bucket so often."""


def has_time(subject, **_):
    """Whether the history has room for another promotion or episode."""
    return subject.simulation.promotions.count + subject.simulation.sites.episodes < _MOST_LONG_ACTS


def begin_episode(simulation):
    """Let the standby catch up first. Returns the sites."""
    simulation.sites.episodes += 1
    simulation.following.catch_up(then=0)
    return simulation.sites


class Promotions(Subject):
    """The clusters are compared at the very request with which the standby lets the first client in.

    Attributes:
        has_opened: whether that has happened.
        is_unapproved: whether the request is still missing an approval or a confirmation.
        count: the promotions so far.
        mode: that of the promotion which somebody has asked for, or None.
    """

    name = "promotions"
    has_opened = is_unapproved = _has_super_user = _was_possible = _is_taken_back = False
    _opens_now = False
    _moves = _unerased = frozenset()
    count = _steps_left = 0
    mode = None
    _archived_until = 0.0

    def prepare(self):
        self._sites, self._step_reached = self.simulation.sites, asyncio.Event()
        self._sites.after_change.append(self._note_change)
        self._sites.after_creation.append(lambda _, name: name.startswith("handovers/") and self._count_step())

    @action(
        2,
        when=has_time,
        always=True,
        step=_STEPS,
        side=SIDES,
        fault=(*_FAULTS, *_RESTORES),
        writes=(1, 2, 3, 5, 8, 13),
        twist=(None, None, "approval", "super user", "command", "unarchived topic", "second standby", "openNow"),
        accident=_ACCIDENTS,
        sequel=_SEQUELS,
    )
    def switch_over(self, step=0, side="standby", fault=None, writes=1, twist=None, accident=None, sequel=None):
        """The switchover is requested in whatever state the standby is. The fault comes after so many steps."""
        other = self.simulation.visitors.add_standby() if twist == "second standby" else None
        before = self._back_up()
        with self.simulation.clients.keep_busy():
            self.request_switchover(twist)
            requested = self._back_up()
            self.await_steps(step)
            if accident and self._sites.primary.kind != "unclosable" and self._sites.primary.allows("Read"):
                self.simulation.damage.cause(accident=accident, then=0)  # before the standby's last checks
            if fault in _RESTORES:
                restore_kubernetes(getattr(self._sites, side), requested[side], with_statuses=fault == _RESTORES[0])
            else:
                self._interrupt(side, fault, writes)
            self._await_promotion()
        self._check_previous_primary()
        if other:
            self.simulation.visitors.check_left_behind(other)
        self._restore_after_promotion(sequel, before)
        self._turn_around(sequel)

    @action(1.5, step=_STEPS, side=SIDES, writes=(None, None, 1, 2, 3))
    def cancel_switchover(self, step, side, writes=None):
        """Git is reverted on the standby's side. On the primary's side, a user cancels for a standby that has died."""
        simulation, sites = self.simulation, self._sites
        primary, standby = sites.list_both()
        with simulation.clients.keep_busy():
            self.request_switchover()
            self.await_steps(step)
            if side == "primary":
                self.cancel_on_primary()
            self.write_request(None)
            self._interrupt("primary", writes and "kill operator", writes)
            simulation.wait(10)
            self.await_decision()
        if self.has_opened:
            self.finish()
            return
        sites.await_ready(primary, CLUSTER, ARCHIVE)
        sites.await_ready(standby, CLUSTER)

    @action(
        2,
        when=has_time,
        always=True,
        lost=("region", "region", "bucket", "operator", None),
        step=(None, None, None, None, *_STEPS[1:5]),
        writes=(None, None, 1, 2, 3, 5, 8, 13, 21),
        accident=_ACCIDENTS,
        is_power_cut=(False, True),
        sequel=_SEQUELS,
    )
    def fail_over(self, lost, step=None, writes=None, accident=None, is_power_cut=False, sequel=None, is_busy=True):
        """The primary loses something, with a ``step`` during a switchover. Its clients write while they can."""
        simulation, sites = self.simulation, self._sites
        standby, before = sites.standby, self._back_up()
        with simulation.clients.keep_busy() if is_busy else nullcontext():
            if step is None:
                simulation.wait(4)
            else:
                self.request_switchover()
                self.await_steps(step)
            if lost:
                simulation.outages.lose(side="primary", part=lost, then=0)
            simulation.outages.heal_site(standby)
            if accident and step is None:
                simulation.damage.cause(accident=accident, then=0)
            self.write_request("Failover")
            if writes:
                simulation.outages.kill_after(side="standby", victim="operator", writes=writes, then=0)
            self._await_promotion()
            if is_power_cut and lost == "region" and step is None:
                reuse_copied_offsets(simulation)
            simulation.outages.heal()
            simulation.wait(5)
        self._check_previous_primary()
        self._restore_after_promotion(sequel, before)
        if sequel != "archive taken back":
            replay_stranded_records(simulation)
        self._turn_around(sequel)

    @action(0.7, when=lambda promotions: promotions._sites.primary.kind != "unclosable")
    def leave_stale_request(self):
        """The standby's region is lost after it has requested a switchover. The primary sees the request much later."""
        simulation, sites, outages = self.simulation, self._sites, self.simulation.outages
        simulation.following.catch_up(then=0)
        outages.lose(side="primary", part="operator", then=0)
        self.write_request("Switchover")
        sites.expect("a standby requests its switchover", lambda: sites.standby.status["state"] == "SwitchingOver")
        outages.lose(side="standby", part="region", then=0)
        simulation.skip(900, looks=1)
        outages.heal_site(sites.primary)
        if sites.wait_until(lambda: not sites.primary.allows("Write"), 25):
            simulation.violate("a primary doesn't close for a standby that is gone", sites.describe())
        self.write_request(None)
        self.await_decision()

    def heal(self):
        """Every history ends with a switchover, which shows whether the standby was right."""
        self.simulation.following.catch_up(then=0)
        with self.simulation.clients.keep_busy():
            self.request_switchover()
            self._await_promotion()
        self._check_previous_primary()

    def check_calm(self):
        self._check_previous_primary()

    def may_have_tail(self):
        return self.mode == "Failover"

    def finish(self):
        """Check a promotion that is certain to happen, and give the new primary a standby."""
        self._await_promotion()
        self._check_previous_primary()
        self._turn_around()

    def finish_without_archive(self):
        """The standby has opened while it couldn't use its archive. The user stops the previous primary by hand."""
        sites, (primary, standby) = self._sites, self._sites.list_both()

        def asks_for_takeover():
            return "allowTakeoverFrom" in standby.region.get_condition(ARCHIVE).get("message", "")

        sites.expect(
            "a new primary continues its archive, or asks for a takeover",
            lambda: standby.region.is_ready(ARCHIVE) or asks_for_takeover(),
        )
        if not asks_for_takeover():
            self.finish()
            return
        self.simulation.guarantees.await_statuses()
        self.check_open_primary_is_reported()
        primary.stop_everything()
        standby.region.edit(ARCHIVE, {"allowTakeoverFrom": primary.kafka.cluster_id})
        self._await_promotion()
        self._turn_around()

    # Requests

    def request_switchover(self, twist=None, **fields):
        simulation, (primary, standby) = self.simulation, self._sites.list_both()
        simulation.outages.heal()
        self._has_super_user = twist == "super user"
        if primary.kind == "unclosable":
            self._stop_clients()
            fields["clientsStopped"] = True
        if twist == "openNow":  # it has no effect on a switchover
            fields["openNow"] = f"{standby.status['id']}/{REASON}"
        if twist == "approval":
            self.is_unapproved = True
            standby.region.edit(CLUSTER, {"replayPolicy": {"approvals": 1}})
        if twist == "unarchived topic":
            primary.kafka.create_topic(_UNARCHIVED)
            primary.kafka.produce(_UNARCHIVED, 0, "a value")
        if twist == "command":
            flags = ["--clients-stopped"] if "clientsStopped" in fields else []
            self._run_switchover_command(*flags)
        else:
            self.write_request("Switchover", **fields)
        if twist == "approval":
            self._approve()
        if twist == "unarchived topic":
            self._leave_topic_behind()

    def _leave_topic_behind(self):
        standby, entry = self._sites.standby, f"topics/{_UNARCHIVED}"
        self.is_unapproved = True
        self._expect_before_switchover(
            "a switchover asks before it leaves a topic behind", lambda: entry in (standby.restore.get("missing") or ())
        )
        self.is_unapproved = False
        standby.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": [entry]}})

    def _run_switchover_command(self, *flags):
        self.simulation.clients.stop()
        self.write_request(None)  # an earlier try may still be blocked
        self.simulation.following.catch_up(then=0)
        result = self.run_command("switchover", *flags)
        if result.exit_code:
            self.simulation.violate("the command switches over to a standby that has everything", result.output)
        elif not self.has_opened:
            self.simulation.violate("clients can use the new primary when the command ends", result.output)

    def run_command(self, command, *flags, ctrl_c=120):
        self._note_request(command.capitalize())
        self._opens_now = "--open-now" in flags
        arguments = (CLUSTER.name, "-n", CLUSTER.namespace, "--reason", REASON, *flags)
        return self._sites.standby.region.command("standby", command, *arguments, ctrl_c=ctrl_c)

    def _stop_clients(self):
        """A user first tries it without stopping them."""
        sites, clients = self._sites, self.simulation.clients
        sites.expect(
            "a standby reports that ACLs can't close the primary", lambda: "stopClientsBecause" in sites.standby.status
        )
        self.write_request("Switchover")
        self.mode = None
        self.simulation.wait(15)
        clients.stop()
        clients.end_transaction()
        clients.leave()

    def _expect_before_switchover(self, check, is_done):
        """The user accepts the primary's losses, which would block the switchover."""

        def accept_and_look():
            self.simulation.kept.accept_reported_losses()
            return is_done()

        self._sites.expect(check, accept_and_look)

    def _approve(self):
        standby = self._sites.standby

        def asks_for_approval():
            return standby.restore["phase"] == "AwaitingApproval"

        self._expect_before_switchover("a promotion asks for its approvals", asks_for_approval)
        approve = ("restore", "approve", CLUSTER.name, "-n", CLUSTER.namespace)
        standby.region.command(*approve)  # the requester's own approval doesn't count
        self.simulation.wait(10)
        self._expect_before_switchover("a promotion asks for its approvals", asks_for_approval)
        self.is_unapproved = False
        standby.region.command(*approve, user="bob")

    def write_request(self, mode, *, heals=True, **fields):
        """If it ``heals``, the faults in the standby's region end first."""
        standby = self._sites.standby
        request = mode and {"mode": mode, "standbyId": standby.status["id"], "reason": REASON}
        if heals:
            self.simulation.outages.heal_site(standby)
        if mode:
            self._note_request(mode)
            self._opens_now = mode == "Failover" and fields.get("openNow") == f"{request['standbyId']}/{REASON}"
            request |= {"clientsStopped": None, "deadline": None, "openNow": None} | fields
        if not standby.region.edit(CLUSTER, {"restoreFrom": {"promote": request}}):
            self.simulation.violate("a valid request is accepted", self.simulation.notices[-1])

    def _note_request(self, mode):
        primary, standby = self._sites.list_both()
        self.mode, self._was_possible = mode, is_reported_possible(standby, mode)
        self._archived_until = read_archived_time(primary) or self._archived_until

    def cancel_on_primary(self):
        sites, primary = self._sites, self._sites.primary
        self.simulation.outages.lose(side="standby", part="region", then=8)
        if request := primary.handover.get("id"):
            primary.region.annotate(ARCHIVE, {"sluice.dev/cancel-switchover": request})
            sites.expect(
                "the primary can cancel without the standby",
                lambda: self._is_primary_open() or primary.handover["stage"] == "Promoted",
            )
        self.simulation.outages.heal()
        self.simulation.wait(5)

    def await_decision(self):
        """After a cancellation, wait until the primary is open again, or the standby has been faster."""
        self._sites.expect("a cancelled switchover leaves one cluster open", self._is_decided)
        if not self.has_opened:
            self.mode = None

    def _is_primary_open(self):
        primary = self._sites.primary
        return primary.allows("Write") and primary.allows("Read") and primary.handover.get("stage") == "Open"

    def _is_decided(self):
        return self.has_opened or (self._is_primary_open() and self._sites.standby.status.get("state") in FOLLOWS)

    # Faults between the steps

    def await_steps(self, steps):
        self._steps_left = steps
        self._step_reached.clear()
        for _ in range(12):
            if self._steps_left > 0 and not self.has_opened:
                with suppress(TimeoutError):
                    self.simulation.run(asyncio.wait_for(self._step_reached.wait(), 5))
                self.simulation.wait(0)

    def _count_step(self):
        self._steps_left -= 1
        if self._steps_left == 0:
            self._step_reached.set()

    def _back_up(self):
        return {side: getattr(self._sites, side).region.kubernetes.snapshot() for side in SIDES}

    def _interrupt(self, side, fault, writes):
        outages = self.simulation.outages
        if fault and fault.startswith("kill "):
            outages.kill_after(side=side, victim=fault.removeprefix("kill "), writes=writes, then=0)
        elif fault:
            outages.lose(side=side, part=fault, then=20)
            outages.heal()

    # Checks

    def _note_change(self, site, change):
        sites, acl = self._sites, change.after
        if change.kind != "acl" or sites.standby is None or site not in sites.list_both():
            return
        if site is sites.standby:
            if not self.has_opened and (site.allows("Write") or site.allows("Read")):
                self.has_opened = True
                for breach in self._find_breaches_at_opening():
                    sites.note_breach(*breach)
            return
        if acl is None and self.has_opened and change.before.permission == "Deny" and change.before.covers(LEDGER):
            is_excused = site.kind == "unclosable" or self._is_taken_back
            if change.before.operation == "Write" and site.allows("Write") and not is_excused:
                sites.note_breach("the previous primary remains closed", change.before)
        elif acl and acl.permission == "Deny" and acl.resource in ("Group", "TransactionalId"):
            sites.note_breach("closing never denies groups or transactional ids", acl)
        elif read_closing(change):
            self._note_closing(acl)

    def _note_closing(self, acl):
        self._count_step()
        if self.is_unapproved:
            self._sites.note_breach("the primary closes only for an approved promotion", acl)
        if self._has_super_user and acl.operation == "Read":
            self._has_super_user = False
            self.simulation.clients.write(self._sites.primary.kafka.find_partition(LEDGER, 0), [("root", "a value")])

    def _find_breaches_at_opening(self):
        simulation, primary = self.simulation, self._sites.primary
        if self.mode is None or self.is_unapproved:
            yield "a standby opens only for an approved promotion", self.mode
        comparison, changes = ClusterComparison(simulation), simulation.changes
        incomplete = self._sites.standby.status.get("incomplete") or ()
        for partition in (*comparison.partitions, *comparison.outdated):
            yield from partition.find_wrong_copies()
            if self._opens_now and partition.place[0] in incomplete:
                self._unerased |= partition.list_erased_keys(changes.hidden)
            else:
                yield from partition.find_erased(changes.hidden)
        if self._sites.standby.status.get("promotion") == self.mode == "Failover":
            self._safe_until = until = max(self._archived_until, simulation.following.equal_at)
            yield from simulation.kept.find_breaches_in_failover(incomplete)
            yield from comparison.find_skipping_groups(simulation.following.equal_at, simulation.kept.moved)
            yield from comparison.find_unreported_differences(
                incomplete,
                lambda one: simulation.clients.was_readable(one, until),
                until - POINT_SECONDS,
                simulation.following.equal_at,
            )
            return
        self._safe_until = simulation.now
        if primary.kind != "unclosable" and (primary.allows("Write") or primary.allows("Read")):
            yield "in a switchover, the primary closes before the standby opens", primary.kafka.acls
        if any(
            one.open
            for name, one in primary.kafka.transactions.items()
            if name == TRANSACTIONAL_ID and (one.partitions or one.offsets)
        ):
            yield "no transaction can commit on the primary after a switchover", TRANSACTIONAL_ID
        yield from comparison.find_wrong_topics(is_promoted=True)
        for partition in comparison.partitions:
            yield from partition.find_missing("a switchover loses nothing")
            yield from partition.find_stale_values()
            yield from partition.find_wrong_offsets(simulation.now, keeps_lost_groups=False)

    def await_end(self, check="a promotion ends"):
        standby = self._sites.standby
        expect = self._expect_before_switchover if self.mode == "Switchover" else self._sites.expect
        expect(POSSIBLE if self._was_possible else check, lambda: standby.restore.get("phase") == "Completed")
        self.check_open_primary_is_reported()

    def check_open_primary_is_reported(self):
        sites, (primary, standby) = self._sites, self._sites.list_both()
        is_warned = standby.status.get("previousPrimary", {}).get("state") == "MayBeOpen"
        if primary.allows("Write") and standby.restore.get("phase") == "Completed" and not is_warned:
            self.simulation.violate("the new primary reports that the old one may be open", sites.describe())

    def _await_promotion(self):
        simulation, sites, standby = self.simulation, self._sites, self._sites.standby
        self.await_end()
        sites.expect("Users get their ACLs at the promotion", lambda: self.has_opened)
        sites.await_ready(standby, CLUSTER, ARCHIVE, APP, LEDGER_TOPIC)
        self.count += 1
        entries = [one for one in standby.list_audit_entries() if re.search(rf"{REASON}\b", one)]
        if not entries:
            simulation.violate("the audit log has the reason for a promotion", standby.list_audit_entries()[-3:])
        if self._opens_now and "revocations" in str(standby.restore.get("warnings")):
            self._safe_until = simulation.following.equal_at
        for leaked, time in simulation.changes.revoked.items():
            if time < self._safe_until and (principals := leaked.list_principals(standby.region)):
                simulation.violate("revoked credentials remain revoked after a promotion", principals)

    def _check_previous_primary(self):
        simulation, sites, (primary, standby) = self.simulation, self._sites, self._sites.list_both()
        simulation.outages.heal()
        simulation.skip(_STATUS_SECONDS, looks=1)
        sites.expect("the archive continues from the new primary", lambda: standby.status.get("hasRestorePoint"))
        if primary.kind == "unclosable":
            simulation.clients.end_transaction()
        else:
            sites.expect(
                "the previous primary is closed", lambda: standby.status["previousPrimary"]["state"] == "Closed"
            )
            if primary.allows("Write"):
                simulation.violate("the previous primary is closed", sites.describe())
            simulation.clients.end_transaction()
        sites.expect("the previous primary doesn't look healthy", lambda: not primary.region.is_ready(CLUSTER))
        check_stranded_records(simulation)

    # After a promotion

    def _take_archive_back(self):
        """Both clusters are open from then on. The user keeps the previous primary, and tears the other one down."""
        sites, (primary, standby) = self._sites, self._sites.list_both()
        primary.region.edit(ARCHIVE, {"allowTakeoverFrom": standby.kafka.cluster_id})
        if (standby.kafka.cluster_id, primary.kafka.cluster_id) in self._moves:  # the manual: not after a move back
            sites.expect(
                "a previous primary says that it can't take its archive back",
                lambda: "allowTakeoverFrom" in primary.handover.get("message", ""),
            )
            self._check_refused_take_back()
            return
        self._is_taken_back = True
        sites.expect("a primary that takes its archive back opens", lambda: primary.region.is_ready(CLUSTER))
        self.simulation.guarantees.await_statuses()
        if _UNARCHIVED in primary.kafka.topics:
            primary.kafka.delete_topic(_UNARCHIVED)
        self._is_taken_back, sites.primary, sites.standby = False, standby, primary

    def _check_refused_take_back(self):
        sites, primary, created = self._sites, self._sites.primary, []

        def note_creation(site, name):
            if site is primary and not name.startswith("handovers/"):
                created.append(name)

        def has_returned():
            is_open = primary.kind != "unclosable" and primary.allows("Write")
            return is_open or created or primary.region.is_ready(CLUSTER)

        sites.after_creation.append(note_creation)
        if sites.wait_until(has_returned, _STATUS_SECONDS):
            details = f"it has created {created}\n# {sites.describe()}"
            self.simulation.violate("a previous primary that can't take its archive back remains closed", details)
        sites.after_creation.remove(note_creation)

    def _restore_after_promotion(self, sequel, backups):
        sites, standby = self._sites, self._sites.standby
        restore, _, side = (sequel or "").partition(" on the ")
        if restore not in _RESTORES:
            return
        restore_kubernetes(getattr(sites, side), backups[side], with_statuses=restore == _RESTORES[0])
        self.simulation.wait(10)
        sites.expect(
            "a promotion outlasts a restore of Kubernetes",
            lambda: standby.status.get("state") == "Promoted" and standby.allows("Write"),
        )
        self._check_previous_primary()

    def _repeat_erasures(self):
        """A topic that was given up has opened with these erased keys."""
        sites, unerased, self._unerased = self._sites, self._unerased, frozenset()

        def is_reported():
            return sites.primary.region.get_condition(CLUSTER, "ErasuresComplete").get("status") == "False"

        if unerased:
            sites.expect("a condition reports an erased key that a failover has left", is_reported)
            for name, key in sorted(unerased):
                self.simulation.changes.repeat_erasure(name, key)

    def _turn_around(self, sequel=None):
        """Every other time, Git reverts the promotion. Otherwise the next standby's manifest still contains it."""
        simulation, sites, (previous, standby) = self.simulation, self._sites, self._sites.list_both()
        request = standby.region.get(CLUSTER)["spec"]["restoreFrom"].get("promote")
        is_reverted = request is None or (simulation.seed + self.count) % 2
        source = {"promote": None if is_reverted else request}
        standby.region.edit(CLUSTER, {"replayPolicy": None, "restoreFrom": source})
        if sequel == "restoreFrom removed and reverted":
            remove_and_revert(standby, simulation)
        elif sequel == "archive taken back":
            self._take_archive_back()
        region = sites.standby.region
        self._moves |= {(sites.primary.kafka.cluster_id, sites.standby.kafka.cluster_id)}
        sites.turn_around()
        simulation.kept.forget(with_groups=True)
        self.has_opened, self.mode = False, None
        if sequel == "cluster reused" and previous.kind == "external":
            # Any other cluster with an audit log counts as in use, and its restoreFrom is refused for good.
            empty_site(previous, keeps_own_topics=previous.status.get("state") == "Promoted")
            sites.spare = previous
        simulation.changes.move_to_new_primary()
        self._repeat_erasures()
        simulation.clients.work(variant=self.count, then=0)
        simulation.following.start_standby(**({} if is_reverted else {"promote": request}))
        if not (region.is_ready(CLUSTER) and sites.primary.allows("Write")):
            simulation.violate("a promotion that remains in Git, or is reverted, does no harm", sites.describe())
