"""Certificates and CAs over time: where they come from, how long they last, and when each is replaced."""

from datetime import datetime

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.broker import NODE
from harness.simulation.subjects.endpoints.certificates import DAY, HOUR, find_fault, is_issued_by, read_end, read_first
from harness.simulation.subjects.endpoints.cluster import DEATHS, PATIENCE, VARIANTS
from harness.simulation.subjects.endpoints.listeners import NAMES, draw_listener
from harness.simulation.subjects.own_cluster.nodes import list_certificates
from harness.simulation.subjects.users.credentials import read_secret
from sluice.api.objects import Key

_FIELDS = {
    "certificates": "certificateLifetime",
    "ca": "caLifetime",
    "clientsCa": "clientsCaLifetime",
    "quorumCa": "quorumCaLifetime",
}
"""The field with the lifetime, by the entry of ``status.keys``."""
_SECRETS = {"ca": "cluster-ca", "clientsCa": "clients-ca", "quorumCa": "quorum-ca"}
_TEN_YEARS = 3653 * DAY
_WINDOWS = {"0 2 * * *": (2 * HOUR, DAY), "0 2 * * 6": (2 * DAY + 2 * HOUR, 7 * DAY)}
"""The first opening after the epoch, which was on a Thursday, and the time between two openings."""
_WINDOW_SECONDS = 2 * HOUR
_BACKDATING_SECONDS = 600


def _read_time(text):
    return text and datetime.fromisoformat(text).timestamp()


class Renewals(Subject):
    """It compares the times in ``status.keys`` with the manual, and looks at the broker before and after each."""

    name = "renewals"

    def prepare(self):
        self._cluster = self.simulation.cluster
        self._present, self._since, self._signer = {}, {}, None
        self._switches, self._previous_signers = {}, []
        self._pod, self._may_restart, self._is_following = None, True, False
        self._checked_at = self.simulation.now

    @action(2, always=True, variant=VARIANTS, death=DEATHS)
    def set_lifetimes(self, variant, death):
        """Give some certificates and CAs a lifetime of days, and follow their first replacements."""
        cluster, keys, fields = self._cluster, {}, {}
        chance = cluster.begin_episode(variant, death)
        for entry in chance.sample(list(_FIELDS), chance.choice((1, 2, 2, 3))):
            keys[_FIELDS[entry]] = chance.choice(("8d", "12d", "200h"))
            cluster.authorities.pop(entry, None)
        if "caLifetime" in keys and chance.random() < 0.6:
            keys["caOverlap"] = chance.choice(("1d", "30m"))
        if chance.random() < 0.5:
            keys["inMaintenanceWindows"] = True
            window = {"schedule": chance.choice(list(_WINDOWS)), "durationMinutes": _WINDOW_SECONDS // 60}
            fields["maintenanceWindows"] = [window]
        cluster.apply(cluster.listeners or {NAMES[0]: draw_listener(cluster, chance, NAMES[0], None)}, keys, **fields)
        self.follow(days=12, most=2)

    def note_change(self, previous):
        """The spec was applied. ``previous`` has the listeners that it had before."""
        listeners = self._cluster.listeners
        for name, listener in listeners.items():
            if name in previous and listener.source and listener.source is not previous[name].source:
                wait = listener.options.get("switchAfter")
                self._switches[name] = self.simulation.now + (to_seconds(wait) if wait else self._overlap)
        before, after = (
            [(one.name, one.address, one.login) for one in each.values()] for each in (previous, listeners)
        )
        self._may_restart = before != after

    def list_waiting(self):
        """The listeners whose clients still have time to read a new root."""
        return [name for name, time in self._switches.items() if self.simulation.now < time]

    def follow(self, days, most):
        """Go to the next ``most`` renewals within these days, and on until no new CA or root is waiting."""
        simulation, cluster, end = self.simulation, self._cluster, self.simulation.now + days * DAY
        self._is_following = True
        while True:
            status = simulation.get_status(CLUSTER)["keys"]
            switches = [_read_time(one["signsAt"]) for one in status.values() if "signsAt" in one]
            renewals = [_read_time(one["renewAt"]) for one in status.values() if "renewAt" in one]
            time = min([*switches, *renewals, *cluster.company.renewals.values()])
            if not switches and (most <= 0 or time > end):
                break
            most -= 1
            if time - simulation.now > 2 * PATIENCE:
                before, clients_cas = dict(self._present), cluster.nodes.loaded[NODE]["clients-ca.pem"]
                simulation.skip(time - PATIENCE - simulation.now, looks=1)
                if clients_cas != cluster.nodes.loaded[NODE]["clients-ca.pem"]:
                    del before["certificates"]  # a previous CA has expired, and all new files come with a certificate
                changed = [entry for entry in before if before[entry] != self._present[entry]]
                cluster.require("nothing is replaced before the time in the status", not changed, changed)
            simulation.skip(max(0, time - simulation.now), looks=1)
            cluster.call_controllers()
            cluster.settle()
        self._is_following = False

    # The manual

    @property
    def _keys(self):
        return self._cluster.spec["keys"]

    @property
    def _overlap(self):
        overlap = self._keys.get("caOverlap")
        return to_seconds(overlap) if overlap else min(7 * DAY, self._find_lifetime("ca") / 4)

    def _find_lifetime(self, entry):
        lifetime = self._keys.get(_FIELDS[entry])
        return to_seconds(lifetime) if lifetime else 365 * DAY if entry == "certificates" else _TEN_YEARS

    def _find_renewal(self, entry):
        """The earliest and the latest time at which Sluice may replace it; None if it does so only on request."""
        certificate, lifetime = self._present[entry], self._find_lifetime(entry)
        since, end = self._since[certificate], read_end(certificate)
        is_lasting = _FIELDS[entry] not in self._keys and end - since > _TEN_YEARS - DAY
        if entry in self._cluster.authorities or (entry in ("ca", "clientsCa") and is_lasting):
            return None
        if entry == "certificates" and end == read_end(self._signer):
            end = since + lifetime  # a successor would end with the CA too
        due = since + min(lifetime, end - since) * 2 / 3
        earliest, latest = (self._wait_for_window(time, end) for time in (due - PATIENCE, due + PATIENCE))
        if entry == "ca":  # the overlap has to end before the CA does
            earliest = min(earliest, max(due - PATIENCE, end - DAY - self._overlap))
            latest = min(latest, max(due + PATIENCE, end - self._overlap))
        return earliest, latest

    def _wait_for_window(self, due, end):
        if not self._keys.get("inMaintenanceWindows"):
            return due
        first, period = _WINDOWS[self._cluster.spec["maintenanceWindows"][0]["schedule"]]
        time = max(due, self.simulation.now)
        opened = time - (time - first) % period
        return due if time < opened + _WINDOW_SECONDS else min(opened + period, due + (end - due) / 2)

    def _find_handover(self, authority):
        """The earliest and the latest time at which a new CA of the listeners begins to sign."""
        due, end = self._since[authority] + self._overlap, read_end(self._signer)
        return min(due - PATIENCE, end - DAY), min(due + PATIENCE, end)

    # Checks

    def check(self):
        self._check_certificates()
        self._checked_at = self.simulation.now

    def _check_certificates(self):
        cluster, pod = self._cluster, self._cluster.nodes.pod
        for entry, name in _SECRETS.items():
            secret = self.simulation.get(Key("Secret", CLUSTER.namespace, f"{CLUSTER.name}-{name}"))
            if secret:
                self._note(entry, read_first(read_secret(secret)["ca.crt"]))
        if pod is None:
            return
        leaf = read_first(cluster.nodes.find_keystore(NODE))
        signer = next(one for one in self._since if is_issued_by(leaf, one))
        if self._signer not in (None, signer):
            is_due = self.simulation.now >= self._find_handover(signer)[0]
            cluster.require("clients have caOverlap to read a new CA", is_due, signer.subject)
            self._previous_signers.append(self._signer)
        self._signer = signer
        self._note("certificates", leaf)
        is_restarted = self._pod not in (None, pod["metadata"]["uid"])
        cluster.require(
            "of all certificates, only the quorum's CA restarts nodes", self._may_restart or not is_restarted
        )
        self._pod = pod["metadata"]["uid"]
        if not self._is_following:
            return
        for listener in cluster.listeners.values():
            cluster.check_client(listener)

    def _note(self, entry, certificate):
        previous, self._present[entry] = self._present.get(entry), certificate
        if previous == certificate:
            return
        now = self._since[certificate] = self.simulation.now
        if entry == "quorumCa" and previous:
            self._may_restart = True  # it was created in advance, so its validity says nothing
        elif entry not in self._cluster.authorities:
            # The clock may have jumped since the last check, just after Sluice had issued the certificate.
            issued = certificate.not_valid_before_utc.timestamp() + _BACKDATING_SECONDS
            if self._checked_at - PATIENCE <= issued < now - PATIENCE:
                now = self._since[certificate] = issued
            end = min(
                now + self._find_lifetime(entry), read_end(self._signer) if entry == "certificates" else float("inf")
            )
            is_right = abs(read_end(certificate) - end) <= PATIENCE
            self._cluster.require(
                "a new certificate or CA has its lifetime", is_right, f"{entry}: {certificate.not_valid_after_utc}"
            )

    def check_settled(self):
        """Check all that has to hold when the operator has had its time."""
        cluster, status = self._cluster, self.simulation.get_status(CLUSTER).get("keys", {})
        for entry in _FIELDS:
            time, bounds = _read_time(status.get(entry, {}).get("renewAt")), self._find_renewal(entry)
            is_right = (
                time and self.simulation.now < time and bounds[0] <= time <= bounds[1] if bounds else time is None
            )
            promise = "a certificate or CA is replaced after two thirds of its lifetime, or in the next window"
            cluster.require(
                promise,
                is_right,
                f"{entry}: {status.get(entry)}, not {bounds and list(map(self.simulation.write_date, bounds))}",
            )
            is_over = "underWay" not in status[entry] or (entry == "ca" and "signsAt" in status[entry])
            cluster.require("a replacement comes to its end", is_over, status[entry])
        is_late = any(time <= self.simulation.now for time in cluster.company.renewals.values())
        cluster.require("a replacement comes to its end", not is_late, "cert-manager hasn't renewed")
        secret = cluster.read_user_secret(cluster.listeners[NAMES[0]])
        self._check_listeners_ca(_read_time(status["ca"].get("signsAt")), list_certificates(secret["ca.crt"]))
        signed = {"clientsCa": secret["user.crt"], "quorumCa": cluster.nodes.loaded[NODE]["keystore.pem"]}
        for entry, pem in signed.items():
            cluster.require("a new CA takes over", is_issued_by(read_first(pem), self._present[entry]), entry)
        for entry in ("ca", "clientsCa"):
            self._check_source(entry, self._present[entry], cluster.authorities.get(entry), "365d")
        for listener in cluster.listeners.values():
            self._check_presented(listener)
        if waiting := self.list_waiting():
            due, time = min(map(self._switches.get, waiting)), _read_time(status["certificates"].get("signsAt"))
            cluster.require("clients have switchAfter to read a new root", time and abs(time - due) <= PATIENCE, status)
        self._may_restart = False

    def _check_listeners_ca(self, signs_at, trusted):
        require, authority = self._cluster.require, self._present["ca"]
        require("Users' Secrets have a new CA at once", authority in trusted)
        require("a former CA is dropped", not any(one in trusted for one in self._previous_signers))
        if authority != self._signer:
            earliest, latest = self._find_handover(authority)
            is_right = signs_at and max(earliest, self.simulation.now) < signs_at <= latest
            require(
                "clients have caOverlap to read a new CA", is_right, signs_at and self.simulation.write_date(signs_at)
            )

    def _check_presented(self, listener):
        cluster, now = self._cluster, self.simulation.now
        keystore = cluster.check_client(listener).keystore
        if listener.name in self.list_waiting():
            is_published = listener.source.root.pem in cluster.read_user_secret(listener)["ca.crt"]
            is_previous = not is_issued_by(read_first(keystore), listener.source.signer.certificate)
            cluster.require("clients have switchAfter to read a new root", is_published and is_previous, listener.name)
            return
        if listener.source:
            self._check_source(listener.name, read_first(keystore), listener.source, "90d")
        else:
            is_own = is_issued_by(read_first(keystore), self._signer)
            cluster.require("a certificate or CA comes from the source in the spec", is_own, listener.name)
        source = listener.source or (self._signer == self._present["ca"] and cluster.authorities.get("ca"))
        fault = source and find_fault(keystore, source.root.pem, now)
        cluster.require("a client that trusts only the company's root accepts the broker", not fault, fault)

    def _check_source(self, what, certificate, source, usual_duration):
        require, issuer = self._cluster.require, source.signer.certificate if source else certificate
        require("a certificate or CA comes from the source in the spec", is_issued_by(certificate, issuer), what)
        if source and "issuerRef" in source.fields:
            duration = to_seconds(source.fields.get("duration", usual_duration))
            start, promise = (
                certificate.not_valid_before_utc.timestamp(),
                "cert-manager's certificates have their duration, and are used once they are renewed",
            )
            is_fresh = self.simulation.now < start + duration * 2 / 3
            require(
                promise,
                read_end(certificate) - start == duration and is_fresh,
                f"{what}: {certificate.not_valid_after_utc}",
            )
