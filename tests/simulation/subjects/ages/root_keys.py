"""Rotations of a root key in a Secret, by a user who removes the old key as soon as the manual allows it."""

from tests.simulation.subject import Subject
from tests.simulation.subjects.archives.storage import ARCHIVE

_ROTATION_SECONDS = 60
_OPENS_ALONE = "the root key in the status opens the archive alone"


class SecretRotations(Subject):
    """The Secret contains the next key long before it is confirmed, so a Job may have a copy of both keys."""

    name = "rotations"

    def rotate(self):
        simulation, archive = self.simulation, self.simulation.archive
        fingerprint = archive.choose_next_root_key()
        simulation.edit(ARCHIVE, {"encryption": {"confirmedCopy": fingerprint}})
        if not archive.wait_until(lambda: simulation.get_status(ARCHIVE)["rootKey"] == fingerprint, _ROTATION_SECONDS):
            simulation.violate("a rotation ends", simulation.get_condition(ARCHIVE))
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
