"""Lets days pass, with holds and Erasures, and checks which records the archive keeps and which it deletes."""

import itertools
import math

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.archives.clients import CUSTOMERS, KEYS, ORDERS
from harness.simulation.subjects.archives.replaced_copies import check_replaced_copies
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.store.identity import read_identity

ERASED_KEY = KEYS[0]
_DAY = 86_400
_SLACK_DAYS = 4
"""The manual: records are deleted within four days after the end of keep."""
_AT_MOST = {"name": "personal", "keep": "2d", "atMost": "18d"}
_ROOM = 4 * _DAY
"""The manual: the longest keep is atMost, less the class's keep, 8 days for segments, and 4 days."""
_LIMITED = Key("Topic", "shop", ORDERS)


def _can_work(retention, **_):
    simulation = retention.simulation
    return simulation.faults.is_calm() and simulation.is_ready(ARCHIVE) and not simulation.clients.are_stopped


class ArchiveRetention(Subject):
    """``hidden`` has the records that no reader may get any more, and since when. Erasures are all of one key."""

    name = "expiry"

    def prepare(self):
        self.hidden = {}
        self._history = self.simulation.clients.history
        self._numbers = itertools.count(1)
        self._holds, self._held, self._erasures, self._destroyed = {}, set(), {}, set()
        self._out_of_reach = set()
        self.simulation.cluster.spec["retention"] = {"classes": [_AT_MOST]}
        self._was_limited = False

    @property
    def _keep(self):
        return to_seconds(self.simulation.storage.keep)

    @action(3, always=True, days=(1, 1, 2, 4))
    def pass_days(self, days):
        """Each day, the operator and the writer have a moment in the morning, and another two hours later."""
        for _ in range(days):
            before = self._list_listings() if self._may_clean_up() else None
            for hours in (22.01, 2):
                self.simulation.skip(hours * 3600, looks=1)
                self.simulation.wait(11)
        if before and self._list_listings() <= before and days > 1 and self._may_clean_up():
            self.simulation.run(check_replaced_copies(self.simulation))

    def _list_listings(self):
        return {name for name in self.simulation.storage.bucket.objects if name.startswith("listings/")}

    def _may_clean_up(self):
        """The manual: locks and holds keep replaced copies, and so does a Job until it has ended."""
        simulation, storage = self.simulation, self.simulation.storage
        if storage.is_locked or storage.is_foreign or self._holds or not _can_work(self):
            return False
        conditions = (simulation.get_condition(ARCHIVE, type_) for type_ in ("ErasuresComplete", "KeysReplaced"))
        return all(condition.get("status", "True") == "True" for condition in conditions)

    @action(0.6, when=lambda retention: _can_work(retention) and retention._keep < 5 * _DAY)
    def outlive_keep(self):
        """Calm days, after which all is gone that Kafka had lost before them."""
        simulation, begun = self.simulation, self.simulation.now
        simulation.faults.heal()
        spared = {*self._holds.values(), *simulation.replays.list_sources_in_use()}
        commits = [name for name in simulation.storage.bucket.objects if name.startswith("commits/")]
        self.pass_days(days=int(self._keep / _DAY) + _SLACK_DAYS, then=0)
        has_extended_locks = any(map(self._was_locked_at_last_expiry, commits))
        if simulation.get(ARCHIVE):
            for history in self._history.topics.values():
                if history.name in spared:
                    continue
                for one in history.list_all():
                    told = simulation.get_condition(ARCHIVE, "ExpiredOnTime")
                    is_excused = self._stays_for_points(history, one) or "a clock was wrong" in told.get("message", "")
                    is_locked = has_extended_locks and history.name in told.get("message", "")
                    if one.is_readable and one.copied < begun and not (is_excused or is_locked):
                        simulation.violate("what is older than keep expires", f"{history.name} has {one}: {told}")
        if not simulation.get(ARCHIVE):
            return
        for key, (name, _) in self._erasures.items():
            if name in self._holds.values():
                continue
            for part in simulation.get_status(key).get("archives", ()):
                may_be_locked = simulation.storage.is_locked and not simulation.storage.uses_vault
                if part.get("amendments") and not (
                    part.get("destroyed") or (may_be_locked and "unreadableFrom" in part)
                ):
                    simulation.violate("erased records become unreadable", f"{key}: {part}")

    def _was_locked_at_last_expiry(self, name):
        """The manual: if a Compliance lock was extended, as for a hold, the topic's records stay until it ends."""
        versions = self.simulation.storage.bucket.objects.get(name, ())
        return any((version.locked_until or 0) / 1000 > self.simulation.now - _DAY - 3 * 3600 for version in versions)

    def _stays_for_points(self, history, written):
        """Whether a point that may not have expired yet needs a record of the topic that was copied no later."""
        since = self.simulation.now - self._keep - _DAY - 3 * 3600
        return any(
            other.copied <= written.copied + _DAY / 2 and min(other.removed, other.lost, history.deleted) > since
            for other in history.list_all()
        )

    def may_go_early(self, topic):
        """Whether records of a topic at a restore point may have to be gone before that point expires."""
        storage = self.simulation.storage
        shares_packs = storage.is_locked and not storage.uses_vault
        return self._was_limited and (topic.name == ORDERS or shares_packs)

    @action(1.5, name=(ORDERS, CUSTOMERS))
    def hold(self, name):
        key = Key("RetentionHold", CLUSTER.namespace, f"case-{next(self._numbers)}")
        if self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [name], "reason": "a case"}):
            self._holds[key] = name

    @action(1, when=lambda retention: retention._holds)
    def release(self):
        key = next(iter(self._holds))
        if self.simulation.get(key) is None or self.simulation.annotate(key, {"sluice.dev/release": "closed"}):
            del self._holds[key], self.simulation.manifests[key]
            self._held.discard(key)

    @action(2, name=(ORDERS, CUSTOMERS))
    def erase(self, name):
        key = Key("Erasure", "shop", f"request-{next(self._numbers)}")
        named = [history for history in self._history.topics.values() if history.name == name]
        self._erasures[key] = name, [one for of in named for one in of.list_all() if one.record.key == ERASED_KEY]
        if self._is_out_of_reach():
            self._out_of_reach.add(key)
        flags = "--name", key.name, "-n", key.namespace, "--timeout", "0", "--key-file", "-", "--encoding", "hex"
        self.simulation.command("topic", "erase", name, *flags, answers=ERASED_KEY.hex())

    def _is_out_of_reach(self):
        simulation = self.simulation
        return simulation.get(ARCHIVE) is None or simulation.get_condition(ARCHIVE).get("reason") == "OtherTimeline"

    @action(1, keys=("index", f"topic {ORDERS}", f"topic {CUSTOMERS}"))
    def replace_keys(self, keys):
        self.simulation.annotate(ARCHIVE, {"sluice.dev/replace-keys": f"{keys} # {next(self._numbers)}"})

    @action(0.7)
    def limit_orders(self):
        self._was_limited = True
        self.simulation.edit(_LIMITED, {"config": None, "retention": {"class": _AT_MOST["name"]}})

    def may_be_left_out(self, name):
        return name == ORDERS and self._was_limited and self._keep > _ROOM

    def _check_maximum_retention(self):
        simulation, spec = self.simulation, (self.simulation.get(_LIMITED) or {}).get("spec", {})
        if "retention" not in spec or not (simulation.is_ready(_LIMITED) and simulation.is_ready(ARCHIVE)):
            return
        archived, kept = (simulation.get_condition(_LIMITED, type_) for type_ in ("Archived", "CeilingKept"))
        in_point = any(topic.name == ORDERS for topic in simulation.contents.newest.point.topics)
        if self._keep > _ROOM and (in_point or archived.get("status") != "False"):
            simulation.violate("a topic is archived only within its atMost, and says so", f"{in_point}, {archived}")
        oldest_ms = (simulation.now - to_seconds(_AT_MOST["atMost"]) - 3600) * 1000
        if kept.get("status") == "False":
            return
        for history in self._history.topics.values():
            if history.name != ORDERS:
                continue
            for one in history.list_all():
                if one.is_readable and one.record.timestamp < oldest_ms:
                    simulation.violate("a Topic tells of archived records beyond its atMost", f"{one}: {kept}")

    def may_be_erased(self, history, written):
        return written.record.key == ERASED_KEY and any(name == history.name for name, _ in self._erasures.values())

    def check_absence(self, history, written):
        """A reader no longer gets a record that was archived."""
        if written.lost < math.inf or self.may_be_erased(history, written):
            return
        if self.simulation.now < written.archived + self._keep:
            self.simulation.violate("a record stays in the archive for keep", f"{history.name}: {written}")
        if holds := [key.name for key in self._held if self._holds[key] == history.name]:
            self.simulation.violate("a hold stops expiry", f"{holds} on {history.name}: {written}")

    def notice_restore(self, backup_time, with_statuses):
        self._held.clear()

    def check(self):
        simulation = self.simulation
        self._held = {
            key for key in self._holds if simulation.get(key) and (key in self._held or simulation.is_ready(key))
        }
        for key, (name, records) in self._erasures.items():
            if self._is_out_of_reach() and "plan" not in simulation.get_status(key):
                self._out_of_reach.add(key)
            for part in simulation.get_status(key).get("archives", ()):
                if part.get("amendments"):
                    for one in records:
                        self.hidden.setdefault(one, simulation.now)
                if part.get("destroyed") and key not in self._destroyed:
                    self._destroyed.add(key)
                    simulation.run(self._check_destruction(name, records))
        if readable := [one for one in self.hidden if one.is_readable]:
            simulation.violate("no reader gets an erased key", readable[0])

    def check_calm(self):
        simulation = self.simulation
        self._check_maximum_retention()
        if simulation.storage.is_foreign:
            return
        for key in self._erasures:
            status = simulation.get_status(key)
            has_ended = status.get("phase") in ("Erased", "ValuesErased", "Expiring", "KeyNotFound")
            copies = [copy["where"].lower() for copy in status.get("copies", ())]
            if key in self._out_of_reach and any(where.startswith("archive ") for where in copies):
                continue  # the manual: it lists an archive whose Archive was deleted, or follows another Kafka
            if has_ended and (left := [one for one in self._erasures[key][1] if one.is_readable]):
                simulation.violate("an erasure reaches the archive", f"{key}: {left[0]}: {status}")

    async def _check_destruction(self, name, records):
        """Look for the records' keys in each keyring that the bucket has, also in previous ones."""
        storage = self.simulation.storage
        objects, key_ids = storage.bucket.objects, sorted({key_id for one in records for key_id in one.keys})
        for ring in [name for name in objects if name.startswith("keys/2")]:
            folder = ring.rpartition("/")[0]
            up_to_it = {name: of for name, of in objects.items() if not (name.startswith(folder) and name > ring)}
            store, root_key = storage.open_for_inspection(up_to_it)
            keyrings = Keyrings(store, (await read_identity(store)).archive_id, root_key)
            for key_id in key_ids:
                try:
                    await keyrings.get([key_id])
                except ArchiveKeyError:
                    continue
                self.simulation.violate("a destroyed key is in no keyring", f"{ring} has {key_id} of {name}")
