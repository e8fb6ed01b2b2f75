"""Checks the manual's guarantees about access, and keeps the history of credentials that these checks need."""

from dataclasses import dataclass, replace
from datetime import datetime

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER, NAMESPACES
from harness.simulation.subjects.gitops import PAUSED
from harness.simulation.subjects.users.credentials import Credentials, read_certificate
from harness.simulation.subjects.users.endings import ALERTED, find_warning_time, has_warning, is_alert_firing
from sluice.api.objects import Key

REVOKE = "sluice.dev/revoke"
USERS = {namespace: Key("User", namespace, f"{namespace}.app") for namespace in NAMESPACES}
_RETRIES = 15
_OVERLAP = ("replacedAt", "endsAtLatest")


def _to_time(text):
    return datetime.fromisoformat(text).timestamp()


def to_secret_key(user):
    return Key("Secret", user.namespace, f"{user.name}-kafka")


@dataclass
class Client:
    """It keeps the credentials that it started with. ``warned_by``: the operator that first saw its end coming."""

    credentials: Credentials
    address: str
    started: float
    warned_by: object = None


class AccessPromises(Subject):
    """The checks of the subject ``users``.

    Attributes:
        issued: every version of the Users' Secrets.
        requests: by the value of a request to revoke, the credentials that it has to end.
        revoked: credentials whose revocation a status has confirmed.
        clients: those that work, and that nobody has had a reason to cut off.
        foreign: names of principals that belong to somebody else.
        chosen: passwords that Users have brought. The subject ``own_passwords`` checks their revocation.
    """

    def __init__(self, simulation):
        super().__init__(simulation)
        self.issued, self.requests, self.revoked, self.clients, self.foreign = [], {}, [], [], set()
        self.chosen = set()
        self._upset = {}
        self._read_changes = 0

    @property
    def cluster_spec(self):
        return (self.simulation.get(CLUSTER) or {}).get("spec", {})

    @property
    def is_external(self):
        return "external" in self.simulation.cluster.spec

    def prepare(self):
        self.simulation.kubernetes.watch(self._note_change, {"Secret", "User"})

    def find_present(self, user):
        return Credentials.read(user, self._find_uid(user), self.simulation.get(to_secret_key(user)))

    def list_issued(self, user):
        return [one for one in self.issued if one.user == user]

    def upset(self, *users):
        """Somebody does what may cut off the clients of these Users, now or once the operator gets to it."""
        self._upset |= dict.fromkeys(users or USERS.values())
        self.clients = [one for one in self.clients if one.credentials.user not in self._upset]

    def start_client(self, user):
        credentials = self.find_present(user)
        if credentials and user not in self._upset and credentials.find_principal(self.simulation):
            self.clients.append(Client(credentials, f"10.0.0.{len(self.issued)}", self.simulation.now))

    def notice_restore(self, backup_time, with_statuses):
        self.upset()
        self.requests.clear()
        self._check_foreign()
        self.foreign.clear()  # A status may claim a name again that was free in between.
        # Later principals stay, as the manual says, if the backup has a User without any.
        unaware = [user for user in USERS.values() if "userName" not in self.simulation.get_status(user)]
        self.issued = [replace(one, uid=None) if one.user in unaware else one for one in self.issued]

    def check(self):
        self._check_foreign()
        for credentials in self.revoked:
            if credentials.password not in self.chosen and (principals := credentials.list_principals(self.simulation)):
                details = f"the credentials of {credentials.login} work as {principals[0]}"
                self.simulation.violate("what was revoked stays revoked", details)
        for client in list(self.clients):
            if not client.credentials.find_principal(self.simulation):
                self.clients.remove(client)
                self._check_warned(client)

    def check_calm(self):
        simulation = self.simulation
        for _ in range(_RETRIES):  # Nodes may have been restarted, and the operator waits before it tries again.
            if not any(self._list_omissions()):
                break
            simulation.wait(30)
        for check, details in self._list_omissions():
            simulation.violate(check, details)
        self._upset = {user: None for user in self._upset if not self._is_settled(user)}

    def _is_settled(self, user):
        """Whether the operator has nothing left to do that may cut off clients."""
        simulation = self.simulation
        is_revoked = self._list_annotations(user).get(REVOKE) not in self.requests
        return simulation.is_ready(user) and not self._is_paused(user) and is_revoked

    def _list_omissions(self):
        """Promises that are broken unless the operator is about to act, each with details."""
        simulation, spec = self.simulation, self.cluster_spec
        if not self.is_external and simulation.cluster.list_advised_pods():
            return  # The brokers refuse the operator, and the cluster says what to do.
        can_revoke = self.is_external or simulation.get_status(CLUSTER).get("logins") or simulation.is_ready(CLUSTER)
        if can_revoke:
            for value, ending in self.requests.items():
                for one in ending:
                    is_asked = self._is_owned(one) and self._list_annotations(one.user).get(REVOKE) == value
                    if is_asked and not self._is_paused(one.user) and one.find_principal(simulation):
                        yield "a revocation is carried out", f"{one.login} works: {simulation.get_condition(one.user)}"
        for one in filter(self._is_owned, self.issued):
            if not (principal := one.find_principal(simulation)):
                continue
            if one.user.namespace not in spec.get("allowedNamespaces", ()):
                yield "a namespace that isn't allowed has no rights", f"{one.login} works"
            has_prefixes = any("prefixes" in tenant for tenant in spec.get("tenants", ()))
            if has_prefixes and simulation.kafka.allows(principal, "Read", "Topic", "others.secrets"):
                yield "nobody has a right outside his prefixes", f"{principal} reads others.secrets"
        for user in USERS.values():
            yield from self._list_untold_states(user)
        for client in self.clients:
            yield from self._list_untold_ends(client.credentials)
            user, login = client.credentials.user, client.credentials.login
            if self._is_about_to_end(client, simulation.get_status(user)) and not is_alert_firing(
                simulation, user, login
            ):
                yield ALERTED, f"no alert fires for {login}: {simulation.get_condition(user)}"

    def _list_untold_states(self, user):
        simulation = self.simulation
        if self.is_external:
            present = self.find_present(user)
            if present and simulation.is_ready(user) and not present.find_principal(simulation):
                yield "the Secret of a ready User works", f"{present.login} is refused"
        elif not simulation.get(user) and simulation.is_ready(CLUSTER) and simulation.get_status(CLUSTER).get("logins"):
            has_logins = any(acl.principal == f"Login:{user.name}" for acl in simulation.kafka.acls)
            works = has_logins and any(one.find_principal(simulation) for one in self.list_issued(user))
            if works and user.name not in simulation.get_condition(CLUSTER, "PrincipalsManaged").get("message", ""):
                yield "a principal without a User is named", f"{user.name} works"

    def expects(self, write):
        """The status has the time at which a previous login was last used, and so has its condition."""
        is_status = getattr(write, "subresource", None) == "status" and write.key in USERS.values()
        status = write.body["status"] if is_status else {}
        fields = status.keys() - ({"conditions"} if "(last at " in str(status.get("conditions")) else set())
        return fields == {"formerLogins"} and any(one.get("inUse") for one in status["formerLogins"] or ())

    def _check_foreign(self):
        journal = self.simulation.kafka.journal
        changes, self._read_changes = journal[self._read_changes :], len(journal)
        for change in changes:
            if change.principal == OPERATOR_PRINCIPAL and change.kind in ("acl", "password", "quota"):
                name = change.subject[0] if change.kind == "password" else str(change.subject).removeprefix("User:")
                if name in self.foreign:
                    self.simulation.violate("somebody else's principal is left alone", f"{change.kind} of {name}")

    def _check_warned(self, client):
        simulation, credentials = self.simulation, client.credentials
        if (
            credentials.certificate
            and read_certificate(credentials.certificate).not_valid_after_utc.timestamp() <= simulation.now
        ):
            return  # No operator can prevent that; `_list_untold_ends` has the rest.
        told = [
            one.text for one in simulation.find_notices(credentials.user, client.started) if one.source == "condition"
        ]
        if not any(f" {credentials.login} " in text and "previous" in text for text in told):
            simulation.violate("a working client is named before it is cut off", f"{credentials.login} is refused")
        # An operator that dies may lose its last Events.
        if (
            client.warned_by
            and client.warned_by.alive
            and not has_warning(simulation, credentials.user, credentials.login)
        ):
            simulation.violate(ALERTED, f"{credentials.login} is refused, and no Warning came before")

    def _is_about_to_end(self, client, status):
        """Whether the status shows that Sluice has seen the client's login in use when it was time to warn."""
        return any(
            previous["name"] == client.credentials.login
            and previous.get("inUse")
            and "endsAtLatest" in previous
            and _to_time(previous["lastUsed"]) >= find_warning_time(*(_to_time(previous[name]) for name in _OVERLAP))
            for previous in status.get("formerLogins", ())
        )

    def _list_untold_ends(self, credentials):
        simulation, user = self.simulation, credentials.user
        if not credentials.certificate or not simulation.is_ready(user) or self._is_paused(user):
            return
        expiry = read_certificate(credentials.certificate).not_valid_after_utc
        for previous in simulation.get_status(user).get("formerLogins", ()):
            end = previous.get("endsAtLatest")
            if previous["name"] == credentials.login and (end is None or datetime.fromisoformat(end) > expiry):
                details = f"{credentials.login} expires at {expiry}: {simulation.get_condition(user)['message']}"
                yield "the status tells when a login in use ends", details

    def _note_change(self, change, body):
        meta = body["metadata"]
        key = Key(body["kind"], meta["namespace"], meta["name"])
        if (user := USERS.get(key.namespace)) is None:
            return
        if key == to_secret_key(user) and change != "DELETED":
            credentials = Credentials.read(user, self._find_uid(user), body)
            if credentials and credentials not in self.issued:
                self.issued.append(credentials)
        elif key == user and (change == "DELETED" or "deletionTimestamp" in meta):
            self.upset(user)
        elif key == user:
            for client in self.clients:
                if client.warned_by is None and self._is_about_to_end(client, body.get("status", {})):
                    client.warned_by = self.simulation.operator
            self.revoked += self.requests.pop(body.get("status", {}).get("revoke"), ())
        elif key == to_secret_key(user):
            self.upset(user)

    def _find_uid(self, user):
        return (self.simulation.get(user) or {}).get("metadata", {}).get("uid")

    def _is_owned(self, credentials):
        """Whether the User that got them is still there. One that was created again can't know them."""
        return credentials.uid is not None and credentials.uid == self._find_uid(credentials.user)

    def _list_annotations(self, user):
        return (self.simulation.get(user) or {}).get("metadata", {}).get("annotations", {})

    def _is_paused(self, user):
        return PAUSED in self._list_annotations(user)
