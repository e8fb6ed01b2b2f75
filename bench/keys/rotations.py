"""The parts that run under load: requested rotations, renewals of short-lived credentials, and a new quorum CA."""

import re
import secrets
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Final

from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialDeletion,
    UserScramCredentialUpsertion,
)

from bench.keys.fleet import Fleet
from bench.keys.scene import NAME, Scene, ending_early, presented
from harness.chaos.faults import OperatorKilled, Target
from harness.scenarios import kafka, objects
from harness.scenarios.kubectl import Body
from harness.tls.certificates import issuer_among
from harness.waiting import wait_until
from sluice.api.certificates import Subject
from sluice.api.keys import ROTATE_ANNOTATION
from sluice.kube import pki
from sluice.manifests import names

_WITHOUT_RESTARTS: Final = (Subject.CERTIFICATES, Subject.CA, Subject.CLIENTS_CA)
_PATIENCE: Final = 900.0
_KILL_AT: Final = (0, 1, 2, 3, 4)
"""Changes of the cluster's steps after which the operator is killed, in every second rotation."""


@contextmanager
def _under_load(scene: Scene, part: str, found: Body) -> Iterator[Fleet]:
    """Run clients, and add their figures to ``found``."""
    fleet = Fleet(scene, part)
    with fleet.running(), ending_early(scene, found):
        yield fleet
    found |= {"broker_restarts": fleet.restarts(), "load": asdict(fleet.load())}


def rotations(scene: Scene, times: int) -> Body:
    """Repeatedly replace the brokers' certificates, both CAs and all clients' logins at the same time."""
    done: list[Body] = []
    found: Body = {"rotations": done}
    addresses = scene.addresses()
    with _under_load(scene, "rotations", found) as fleet:
        for number in range(times):
            before, begun = _in_force(scene, fleet, addresses), time.monotonic()
            kill_at = None if number % 2 else _KILL_AT[number // 2 % len(_KILL_AT)]
            killed = _rotate(scene, fleet, kill_at)
            kept = [name for name, value in _in_force(scene, fleet, addresses).items() if value == before[name]]
            assert not kept, f"these weren't replaced: {kept}"
            done.append({"seconds": round(time.monotonic() - begun), "operator_killed_at": killed})
            scene.say(f"rotation {number + 1}: {done[-1]}")
    return found


def _in_force(scene: Scene, fleet: Fleet, addresses: list[tuple[str, int]]) -> dict[str, str | None]:
    """Everything that a rotation replaces, as it appears in TLS handshakes and in the clients' Secrets."""
    trusted = kafka.secret(scene.space, names.ca_cert_secret(NAME))["ca.crt"]
    issuer = kafka.secret(scene.space, names.clients_issuer_secret(NAME))["ca.crt"]
    found: dict[str, str | None] = {"the clients' CA": issuer}
    for broker, certificate in enumerate(presented(addresses)):
        found[f"certificate of broker {broker}"] = certificate
        found[f"CA of broker {broker}"] = issuer_among(certificate, trusted)
    for user in fleet.users:
        secret = kafka.secret(scene.space, f"{user}-kafka")
        found[f"credentials of {user}"] = secret.get("password") or secret["user.key"]
        if "user.crt" in secret:
            assert issuer_among(secret["user.crt"], issuer), f"{user} has a certificate from an old CA"
    return found


def _rotate(scene: Scene, fleet: Fleet, kill_at: int | None) -> str | None:
    """Rotate everything, and wait until all clients have switched. Returns the step in which the operator died."""
    request, killed = secrets.token_hex(4), None
    _annotate(scene, "user.sluice.dev", [*fleet.users], [f"{ROTATE_ANNOTATION}={request}"])
    _annotate(scene, "messagingcluster", [NAME], [f"{one.annotation}={request}" for one in _WITHOUT_RESTARTS])
    steps: list[str] = []

    def at_rest(cluster: Body | None) -> bool:
        nonlocal killed
        keys = (cluster or {})["status"]["keys"]
        step = "; ".join(f"{name}: {one['underWay']}" for name, one in keys.items() if "underWay" in one)
        step = re.sub(r"\d{4}-\S+Z", "…", step)
        if step and step not in steps[-1:]:
            steps.append(step)
        if killed is None and kill_at is not None and len(steps) >= kill_at:
            OperatorKilled(Target(scene.cluster, {}), 0).inject()
            killed = step or "right after the request"
        return not step and all(keys[name].get("request") == request for name in ("certificates", "ca", "clientsCa"))

    _until(scene, at_rest)

    def waited_for() -> list[str]:
        return [*fleet.behind(), *(name for name, status in fleet.users.items() if status.get("rotate") != request)]

    wait_until(lambda: not waited_for(), lambda: f"clients that switch: {waited_for()}", every=0.5)
    return killed


def minutes(scene: Scene, length: float, lifetime: str) -> Body:
    """Give every key a short lifetime. Only the first certificates are requested; handshakes show the renewals."""
    found: Body = {"certificate_lifetime": lifetime}
    users = {"passwordLifetime": "10m", "certificateLifetime": "10m"}
    keys = {"certificateLifetime": lifetime, "caLifetime": "30m", "clientsCaLifetime": "30m", "users": users}
    addresses = scene.addresses()
    with _under_load(scene, "minutes", found) as fleet:
        long_lived, before = presented(addresses), scene.keys()
        scene.cluster.patch({"keys": keys})
        _annotate(scene, "messagingcluster", [NAME], [f"{Subject.CERTIFICATES.annotation}={secrets.token_hex(4)}"])
        wait_until(
            lambda: set(presented(addresses)).isdisjoint(long_lived), "new certificates", every=2, timeout=_PATIENCE
        )
        seen: list[set[str]] = [set() for _ in addresses]
        logins: set[str] = set()
        begun, least = time.monotonic(), float("inf")
        while time.monotonic() - begun < length * 60:
            for known, certificate in zip(seen, presented(addresses), strict=True):
                known.add(certificate)
                end = pki.certificate_expiry(certificate)
                assert end is not None
                least = min(least, (end - datetime.now(UTC)).total_seconds())
            logins |= {status["login"]["name"] for status in fleet.users.values()}
            if (renewals := min(map(len, seen)) - 1) != found.get("renewals"):
                scene.say(f"renewals: {renewals}, least validity left: {least:.0f} s")
            found |= {
                "minutes": round((time.monotonic() - begun) / 60, 1),
                "renewals": renewals,
                "least_validity_s": round(least),
                "new_logins": len(logins) - len(fleet.users),
            }
            time.sleep(2)
        after = scene.keys()
        found["new_cas"] = {
            name: after[name].get("rotations", 0) - before[name].get("rotations", 0) for name in ("ca", "clientsCa")
        }
    return found


def quorum(scene: Scene) -> Body:
    """Replace the quorum's CA."""
    found: Body = {}
    with _under_load(scene, "quorum", found):
        _delete_passwords(scene)
        request, before, begun = secrets.token_hex(4), scene.keys()["quorumCa"], time.monotonic()
        _annotate(scene, "messagingcluster", [NAME], [f"{Subject.QUORUM_CA.annotation}={request}"])

        def replaced(cluster: Body | None) -> bool:
            status = (cluster or {})["status"]["keys"]["quorumCa"]
            return status.get("request") == request and "underWay" not in status

        _until(scene, replaced)
        scene.cluster.wait_ready(_PATIENCE)
        assert scene.keys()["quorumCa"]["rotations"] == before.get("rotations", 0) + 1, "the CA wasn't replaced"
        found["seconds"] = round(time.monotonic() - begun)
    return found


def _delete_passwords(scene: Scene) -> None:
    """Leave deleted passwords in the metadata log, as many rotations do. Brokers read them again when they start."""
    acls = [{"resource": "Cluster", "operations": ["Alter"]}]
    scene.space.apply(objects.user("janitor", {"name": NAME}, acls=acls))
    scene.space.wait_ready("user.sluice.dev", "janitor")
    admin, scram = AdminClient(scene.cluster.client("janitor")), ScramMechanism.SCRAM_SHA_512
    users = [f"former-{secrets.token_hex(4)}" for _ in range(100)]
    created = [
        UserScramCredentialUpsertion(one, ScramCredentialInfo(scram, 4096), secrets.token_bytes()) for one in users
    ]
    for changes in (created, [UserScramCredentialDeletion(one, scram) for one in users]):
        for answer in admin.alter_user_scram_credentials([*changes]).values():
            answer.result(60)


def _annotate(scene: Scene, kind: str, targets: Sequence[str], annotations: Sequence[str]) -> None:
    """The request is retried, because the API server rejects it while the operator is down."""
    command = ("annotate", "--overwrite", kind, *targets, *annotations)
    wait_until(lambda: scene.space.attempt(*command).returncode == 0, f"kubectl {' '.join(command)}", every=1)


def _until(scene: Scene, condition: Callable[[Body | None], bool]) -> None:
    for event in scene.space.watch("messagingcluster", NAME, timeout=_PATIENCE):
        if condition(event["object"]):
            return
    raise TimeoutError(f"status.keys after {_PATIENCE:.0f} s: {scene.keys()}")
