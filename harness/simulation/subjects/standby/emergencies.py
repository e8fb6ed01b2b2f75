"""Failovers on a bad day, and the promise that a standby whose own Kafka cluster works opens if ``openNow`` is set."""

from contextlib import ExitStack, contextmanager

from harness.simulation.simulation import INTERRUPTED
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.clients import TRANSACTIONAL_ID
from harness.simulation.subjects.standby.promotions import REASON, begin_episode, has_time
from harness.simulation.subjects.standby.sites import CLICKS, CUSTOMERS, LEDGER, ORDERS

_OPENS = "with openNow, a standby whose own Kafka cluster works always opens"
_EXTENDED = "a break-glass, but never an approval, covers giving up more in the same request"
_OPENING_SECONDS = 120
"""A minute for the running workers, and a minute for a restart of the operator and for the last steps."""
_TAIL_SECONDS = 120
_REACTION_SECONDS = 25
_ARCHIVING_SECONDS = 45
_INCOMPLETE = 3
_SELDOM = (False, False, False, True)


class StandbyEmergencies(Subject):
    name = "emergencies"
    _due_since = None

    def prepare(self):
        self._sites = self.simulation.sites
        self._sites.after_change.append(self._note_change)

    @action(
        3,
        when=has_time,
        always=True,
        lost=("region", "region", "bucket", "operator", None),
        pods=(None, "new pods", "new pods", "pods"),
        no_bucket=(False, False, True),
        no_root_key=_SELDOM,
        is_filling=_SELDOM,
        has_erasure=_SELDOM,
        is_damaged=_SELDOM,
        no_leader=_SELDOM,
        restarts=(False, True),
        writes=(None, None, 1, 2, 3, 5, 8, 13),
        approval=(None, None, None, "approval", "break-glass", "earlier approval", "earlier break-glass"),
        by_command=(False, True),
    )
    def open_now(
        self,
        lost="region",
        pods=None,
        no_bucket=False,
        no_root_key=False,
        is_filling=False,
        has_erasure=False,
        is_damaged=False,
        no_leader=False,
        restarts=False,
        writes=None,
        approval=None,
        by_command=False,
    ):
        """The standby is in whatever state the history has left it in, and meets any mix of further obstacles.

        An ``approval`` that is "earlier" was given for the same failover without the confirmation.
        """
        simulation, outages, standby = self.simulation, self.simulation.outages, self._sites.standby
        outages.heal_site(standby)
        if approval:
            standby.region.edit(CLUSTER, {"replayPolicy": {"approvals": 1}})
        if pods:
            outages.lose(side="standby", part=pods, then=0)
        self._change_primary(is_filling, has_erasure)
        with ExitStack() as obstacles:
            if no_leader and ORDERS in standby.kafka.topics:
                obstacles.enter_context(self._take_offline(ORDERS))
            with simulation.clients.keep_busy():
                simulation.wait(12)
            if lost:
                outages.lose(side="primary", part=lost, then=0)
            if no_bucket:
                outages.lose(side="standby", part="bucket", then=0)
            if no_root_key:
                obstacles.enter_context(self._sites.hide_root_key(standby))
            if is_damaged:
                obstacles.enter_context(simulation.agreement.damage_for_a_while())
            if restarts:
                standby.region.start_operator()
            self._open(approval, by_command, writes)
            has_archive = not (no_bucket or no_root_key or is_damaged)
            if has_archive and lost is None and self._sites.primary.kind != "unclosable":
                self._expect_closing()
        outages.heal()
        outages.note_repair()
        if has_archive:
            simulation.promotions.finish()
        else:
            simulation.promotions.finish_without_archive()

    @action(0.7, when=has_time, leftover=("another reason", "another standby", "switchover"))
    def leave_confirmation_in_git(self, leftover):
        """Without the bucket, only a confirmation that applies could open the standby."""
        simulation, promotions = self.simulation, self.simulation.promotions
        standby = begin_episode(simulation).standby
        standby_id = "0123456789" if leftover == "another standby" else standby.status["id"]
        reason = "INC-1" if leftover == "another reason" else REASON
        simulation.outages.heal()
        standby.bucket.unreachable = True
        promotions.write_request(
            "Switchover" if leftover == "switchover" else "Failover", openNow=f"{standby_id}/{reason}"
        )
        simulation.wait(_REACTION_SECONDS)
        simulation.skip(_OPENING_SECONDS)
        if self._sites.wait_until(lambda: promotions.has_opened, _REACTION_SECONDS):
            simulation.violate("openNow applies only to the failover that it repeats", self._sites.describe())
        promotions.write_request(None)
        standby.bucket.unreachable = False
        simulation.outages.note_repair()
        promotions.await_decision()

    @action(0.7, when=has_time, restarts=(False, True))
    def stall_tail(self, restarts=False):
        """Only a new pod could copy the record behind an open transaction. The user confirms nothing."""
        simulation, sites, promotions = self.simulation, self._sites, self.simulation.promotions
        simulation.following.catch_up(then=0)
        primary, standby = sites.list_both()
        log = primary.kafka.find_partition(LEDGER, 0)
        simulation.clients.write(log, [("open", "a value")], primary.kafka.begin(TRANSACTIONAL_ID, timeout_ms=900_000))
        simulation.clients.write(log, [("behind", "a value")])
        simulation.wait(_ARCHIVING_SECONDS)
        simulation.outages.lose(side="primary", part="region", then=0)
        simulation.outages.lose(side="standby", part="new pods", then=0)
        if restarts:
            simulation.loop.call_later(_TAIL_SECONDS / 2, standby.region.operator.kill)
            promotions.write_request("Failover", heals=False)
            sites.wait_until(lambda: promotions.has_opened, 2 * _TAIL_SECONDS)
        else:
            self._check_exit_code(promotions.run_command("failover", ctrl_c=_TAIL_SECONDS + 60))
        if not sites.wait_until(lambda: promotions.has_opened, _REACTION_SECONDS):
            simulation.violate("a failover gives up a tail after two minutes without progress", sites.describe())
        has_tail = any(one.key == b"behind" for one in standby.kafka.find_partition(LEDGER, 0).records())
        if not has_tail and LEDGER not in (standby.status.get("incomplete") or ()):
            simulation.violate("a topic whose tail was given up is listed as incomplete", sites.describe())
        simulation.outages.heal()
        promotions.finish()

    # Obstacles

    def _change_primary(self, is_filling, has_erasure):
        changes = self.simulation.changes
        if is_filling:
            changes.create_topic(name=CLICKS, partitions=2, is_compacted=False, then=0)
        if has_erasure:
            changes.erase(name=CUSTOMERS, then=0)

    @contextmanager
    def _take_offline(self, name):
        offline = self._sites.standby.kafka.offline
        offline.add((name, 0))
        yield
        offline.clear()

    # The request

    def _open(self, approval, by_command, writes):
        simulation, promotions, standby = self.simulation, self.simulation.promotions, self._sites.standby
        promotions.is_unapproved = approval is not None
        if approval and approval.startswith("earlier"):
            promotions.write_request("Failover", heals=False)
            if self._sites.wait_until(self._asks_for_approval, _REACTION_SECONDS):
                self._approve(approval)
                simulation.wait(5)
            else:  # a failover that can't read the archive has no plan to approve
                approval = approval.removeprefix("earlier ")
            if promotions.has_opened or standby.restore.get("phase") == "Completed":
                return
        needs_person = approval not in (None, "earlier break-glass")
        promotions.is_unapproved = needs_person
        if writes and not by_command:
            simulation.outages.kill_after(side="standby", victim="operator", writes=writes, then=0)
        if by_command:
            seconds = _REACTION_SECONDS if needs_person else _OPENING_SECONDS + 60
            self._due_since = None if needs_person else simulation.now
            result = promotions.run_command("failover", "--open-now", ctrl_c=seconds)
            self._check_waiting(result) if needs_person else self._check_exit_code(result)
        else:
            promotions.write_request("Failover", heals=False, openNow=f"{standby.status['id']}/{REASON}")
        if needs_person:
            self._approve(approval)
        self._await_opening(_EXTENDED if approval == "earlier break-glass" else _OPENS)
        if approval == "earlier break-glass":
            self._expect_audited_extension()

    def _asks_for_approval(self):
        standby = self._sites.standby
        generation = standby.region.get(CLUSTER)["metadata"]["generation"]
        is_current = standby.region.get_condition(CLUSTER).get("observedGeneration") == generation
        return is_current and standby.restore["phase"] == "AwaitingApproval"

    def _approve(self, approval):
        """An earlier approval may let the failover finish before the operator sees the confirmation."""
        sites, promotions, standby = self._sites, self.simulation.promotions, self._sites.standby
        if not sites.wait_until(lambda: self._asks_for_approval() or promotions.has_opened, _OPENING_SECONDS):
            self.simulation.violate("a promotion asks for its approvals", sites.describe())
        promotions.is_unapproved = False
        approve = ("restore", "approve", CLUSTER.name, "-n", CLUSTER.namespace)
        if approval.endswith("break-glass"):
            standby.region.command(*approve, "--break-glass", "the approver is asleep")
        else:
            standby.region.command(*approve, user="bob")

    # Checks

    def _await_opening(self, check):
        simulation, sites, standby = self.simulation, self._sites, self._sites.standby
        self._due_since = self._due_since or simulation.now
        has_opened = sites.wait_until(lambda: standby.allows("Write") and standby.allows("Read"), _OPENING_SECONDS)
        self._due_since = None
        if not has_opened:
            simulation.violate(check, sites.describe())
        simulation.promotions.await_end()

    def _expect_closing(self):
        primary, standby = self._sites.list_both()
        listed = primary.region.manifests[ARCHIVE]["spec"].get("standbys")
        if not self.simulation.outages.affects(primary) and (listed is None or standby.status["id"] in listed):
            self._sites.expect("openNow closes the primary if the bucket responds", lambda: not primary.allows("Write"))

    def _expect_audited_extension(self):
        standby = self._sites.standby
        if not any("BreakGlassExtended" in entry for entry in standby.list_audit_entries()):
            self.simulation.violate("each extension of a break-glass is audited", standby.list_audit_entries()[-3:])

    def _check_waiting(self, result):
        if not self.simulation.promotions.has_opened and (
            result.exit_code != INTERRUPTED or "--break-glass" not in result.output
        ):
            self.simulation.violate("the command waits for an approval, and mentions --break-glass", result.output)

    def _check_exit_code(self, result):
        standby = self._sites.standby
        if result.exit_code != (_INCOMPLETE if standby.status.get("incomplete") else 0):
            details = f"{result.exit_code}: {result.output}\n# {self._sites.describe()}"
            self.simulation.violate("a failover exits with 3 if topics are incomplete, and otherwise with 0", details)

    def _note_change(self, site, change):
        if self._due_since is None or site is not self._sites.standby or change.time < self._due_since + 1:
            return
        if change.kind == "remove" and change.cause == "DeleteTopics" and change.principal and change.records:
            name = change.subject[0]
            source, copy = (self._sites.history.find(one.kafka, name) for one in self._sites.list_both())
            if source and source.topic.created <= copy.topic.created and name in self._sites.primary.kafka.topics:
                self._sites.note_breach("a failover never empties a topic", change.subject)
