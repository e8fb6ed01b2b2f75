"""Teams whose vault writes a User's password into a Secret of their own."""

from harness.simulation.kubernetes import OPERATOR
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import NAMESPACES
from harness.simulation.subjects.users.credentials import encode_values, read_secret
from harness.simulation.subjects.users.promises import REVOKE, USERS
from sluice.api.objects import Key

VAULTS = {team: Key("Secret", team, "vault") for team in NAMESPACES}
_READ_SECONDS = 40
"""The manual: Sluice reads the Secret every 30 seconds."""


def _has_password(subject, team, **_):
    return (subject.simulation.get(USERS[team]) or {}).get("spec", {}).get("authentication") == "SCRAM-SHA-512"


def _brings_password(subject, team, **_):
    return "passwordSecretRef" in (subject.simulation.get(USERS[team]) or {}).get("spec", {})


def _is_ready_with_password(subject, team, **_):
    simulation = subject.simulation
    return _brings_password(subject, team) and simulation.is_ready(USERS[team]) and simulation.faults.is_calm()


class OwnPasswords(Subject):
    """It uses the subject ``users``, whose acts revoke these passwords too.

    Attributes:
        revoked: by team, passwords that a User had in its vault's Secret when its revocation was confirmed.
    """

    name = "own_passwords"

    def __init__(self, simulation):
        super().__init__(simulation)
        self.revoked = {team: [] for team in NAMESPACES}
        self._written = {team: [] for team in NAMESPACES}
        self._requests, self._doomed = {}, {}
        self._read_writes = 0

    def prepare(self):
        self.simulation.kubernetes.watch(self._note_user, {"User"})

    def read_vault(self, team):
        return read_secret(self.simulation.get(VAULTS[team])).get("password")

    @action(2, team=NAMESPACES, when=_has_password)
    def bring_password(self, team):
        self._write_new(team)
        self.simulation.edit(USERS[team], {"passwordSecretRef": {"name": "vault", "key": "password"}})

    @action(0.3, team=NAMESPACES, when=_brings_password)
    def stop_bringing(self, team):
        self._doomed.pop(team, None)
        self.simulation.edit(USERS[team], {"passwordSecretRef": None})

    @action(3, always=True, team=NAMESPACES, when=_brings_password)
    def change_password(self, team):
        self._write_new(team)

    @action(2, team=NAMESPACES, when=lambda subject, team: subject.revoked[team])
    def put_revoked_password_back(self, team):
        self._write(team, self.revoked[team][-1])

    @action(0.7, team=NAMESPACES, how=("deleted", "empty"), when=_brings_password)
    def lose_password(self, team, how):
        self._write(team, "")
        if how == "deleted":
            self.simulation.delete(VAULTS[team])

    @action(3, team=NAMESPACES, when=lambda subject, team: subject._written[team] and not subject.read_vault(team))
    def restore_password(self, team):
        self._write(team, self._written[team][-1])

    @action(3, team=NAMESPACES, how=("deleted", "empty"), when=_is_ready_with_password)
    def narrow_permissions_without_password(self, team, how):
        """The vault fails, and the team's right to one topic is replaced by that to another."""
        simulation, user = self.simulation, USERS[team]
        simulation.users.change_permissions(team=team, topics="own")
        simulation.wait(_READ_SECONDS)
        if not _is_ready_with_password(self, team):
            return
        present, operator = simulation.users.find_present(user), simulation.operator
        self.lose_password(team=team, how=how, then=_READ_SECONDS)
        permissions = [{"resource": "Topic", "name": f"{team}.invoices", "operations": ["Read"]}]
        simulation.edit(user, {"acls": permissions})
        simulation.wait(5)
        if not simulation.faults.is_calm() or simulation.operator is not operator:
            return
        ready, kafka = simulation.get_condition(user), simulation.kafka
        if ready["reason"] != "PasswordMissing" or not kafka.accepts(present.login, present.password):
            simulation.violate("a User tells of a missing password, and Kafka keeps the last one", ready)
        names = {acl.name for acl in kafka.acls if acl.principal in (f"User:{present.login}", f"User:{user.name}")}
        if names & {f"{team}.orders", f"{team}.invoices"}:
            simulation.violate("without its password, a User loses rights and gets none", f"{user} reads {names}")

    def _write_new(self, team):
        self._written[team].append(f"chosen by {team}, number {len(self._written[team])}")
        self.simulation.users.chosen.add(self._written[team][-1])
        self._write(team, self._written[team][-1])

    def _write(self, team, password):
        self._doomed.pop(team, None)
        self.simulation.users.upset(USERS[team])
        metadata = {"namespace": team, "name": "vault"}
        body = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}
        self.simulation.kubectl("apply", body | {"data": encode_values({"password": password})})

    def _note_user(self, change, body):
        team, status = body["metadata"]["namespace"], body.get("status", {})
        if Key("User", team, body["metadata"]["name"]) != USERS.get(team):
            return
        request = body["metadata"].get("annotations", {}).get(REVOKE)
        if change == "DELETED":
            self._doomed.pop(team, None)
        elif request != self._requests.get(team) and request in self.simulation.users.requests:
            self._requests[team] = request
            if "passwordSecretRef" in body["spec"] and status.get("userName") and (password := self.read_vault(team)):
                self._doomed[team] = request, password
        elif team in self._doomed:
            begun = status.get("nextLogin", {})
            if self._doomed[team][0] in (status.get("revoke"), begun.get("othersEnded") and begun.get("revoke")):
                self.revoked[team].append(self._doomed.pop(team)[1])

    def notice_restore(self, backup_time, with_statuses):
        self._doomed.clear()

    def check(self):
        simulation = self.simulation
        journal = simulation.kubernetes.journal
        writes, self._read_writes = journal[self._read_writes :], len(journal)
        for write in writes:
            if write.user == OPERATOR and write.key in VAULTS.values():
                simulation.violate("Sluice never writes a User's own Secret", str(write))
        for team, passwords in self.revoked.items():
            for login in [name for name in simulation.kafka.credentials if name.startswith(USERS[team].name)]:
                is_foreign = login in simulation.users.foreign
                if not is_foreign and any(simulation.kafka.accepts(login, password) for password in passwords):
                    simulation.violate("a revoked password stays revoked", f"{login} has it")

    def check_calm(self):
        simulation = self.simulation
        for team, user in USERS.items():
            if _brings_password(self, team) and simulation.is_ready(user):
                present = simulation.users.find_present(user)
                if present.password != self.read_vault(team):
                    simulation.violate("a ready User has the password that it brings", f"{present.login} has another")
                if present.login != user.name and present.login not in simulation.get_condition(user)["message"]:
                    simulation.violate("a User tells the name for its password", f"it is {present.login}")
