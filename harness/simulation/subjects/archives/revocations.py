"""A User whose password leaks and is revoked. After a disaster, its Secret comes back from an older backup."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.users.credentials import Credentials
from harness.simulation.subjects.users.promises import REVOKE, to_secret_key
from sluice.api.objects import Key

_USER = Key("User", "shop", "app")
_AUDIT = "sluice-replay-audit"


def _may_revoke(revocations):
    simulation = revocations.simulation
    return _USER not in simulation.manifests and simulation.faults.is_calm() and not simulation.clients.are_stopped


class ArchivedRevocations(Subject):
    name = "revocations"
    _leaked = None

    def prepare(self):
        self.simulation.cluster.spec["keys"] = {}

    @action(4, when=_may_revoke)
    def leak_and_revoke(self):
        simulation, acls = self.simulation, [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
        simulation.apply(*_USER, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
        simulation.wait(2)
        if simulation.is_ready(_USER):
            self._leaked = Credentials.read(_USER, None, simulation.get(to_secret_key(_USER)))
            simulation.annotate(_USER, {REVOKE: "1 leaked"})

    def notice_restore(self, backup_time, with_statuses):
        if self._leaked is not None and self.simulation.get(to_secret_key(_USER)) is None:
            secret = self._leaked.secret
            metadata = {part: secret["metadata"][part] for part in ("namespace", "name", "labels", "annotations")}
            self.simulation.kubernetes.put(secret | {"metadata": metadata})

    def is_restored(self):
        """Whether a restore, which writes in transactions, has brought the revocation's audit entry back."""
        audit = self.simulation.clients.history.find(self.simulation.kafka, _AUDIT)
        restored = [one.record.value for one in audit.list_all() if one.batch.transactional] if audit else []
        return any(b"LoginsRevoked" in value for value in restored)

    def check(self):
        if self._leaked and self.is_restored() and (principals := self._leaked.list_principals(self.simulation)):
            self.simulation.violate("revoked credentials stay revoked after a restore", principals)
