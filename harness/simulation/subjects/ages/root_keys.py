"""Rotations of a root key in a Secret, by a user who removes the old key as soon as the manual allows it."""

from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.storage import ARCHIVE

_ROTATED = "RootKeyRotated"
_ROTATION_SECONDS = 60
_OPENS_ALONE = "the root key in the status opens the archive alone"


class SecretRotations(Subject):
    """The Secret contains the next key long before it is confirmed, so a Job may have a copy of both keys."""

    name = "rotations"

    def rotate(self, fatal_write=None):
        """With ``fatal_write``, the operator dies after that many writes, or when it has stored the rotation's end."""
        simulation, archive = self.simulation, self.simulation.archive
        fingerprint = archive.choose_next_root_key()
        simulation.edit(ARCHIVE, {"encryption": {"confirmedCopy": fingerprint}})
        if fatal_write:
            self._kill_operator(fingerprint, fatal_write)
        if not archive.wait_until(lambda: simulation.get_status(ARCHIVE)["rootKey"] == fingerprint, _ROTATION_SECONDS):
            simulation.violate("a rotation ends", simulation.get_condition(ARCHIVE))
        self._check_reports(fingerprint)
        self.remove_old_keys()

    def remove_old_keys(self):
        self.simulation.archive.put_root_keys()
        self.check_keyrings()
        self.simulation.archive.open_anew()

    def check_keyrings(self):
        """Call it whenever a process that had an older key may have written a keyring."""
        simulation = self.simulation
        if not simulation.archive.uses_vault and (error := simulation.run(simulation.archive.try_keyrings())):
            simulation.violate(_OPENS_ALONE, error)

    def _kill_operator(self, fingerprint, writes):
        simulation, operator = self.simulation, self.simulation.operator

        def die_at_end(_, body):
            if body["status"].get("rootKey") == fingerprint:
                operator.writes_left = 1  # the write that is being reported

        operator.writes_left = writes
        stop_watching = simulation.kubernetes.watch(die_at_end, {"Archive"})
        simulation.archive.wait_until(lambda: simulation.operator is not operator, _ROTATION_SECONDS)
        stop_watching()
        simulation.wait(1)

    def _check_reports(self, fingerprint):
        simulation = self.simulation
        notices = simulation.find_notices(ARCHIVE)
        events = [one.reason for one in notices if one.source == "event" and fingerprint in one.text]
        entries = simulation.archive.count_audited(_ROTATED, fingerprint)
        # The manual: an Event stands in for an entry that Kafka refuses.
        if _ROTATED not in events or not (entries or "NotRecorded" in events):
            details = f"the rotation to {fingerprint} has the Events {events} and {entries} entries"
            simulation.violate("each rotation has an Event and an audit entry", details)
