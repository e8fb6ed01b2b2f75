"""Requests without permission, each paired with a permitted control request, and the time that a revocation takes."""

import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Final

from confluent_kafka.admin import AdminClient

from bench.keys.client import PARTITIONS
from bench.keys.requests import Request, Writer, commit, create, read, transact, write
from bench.keys.scene import BROKERS, NAME, TENANTS, Scene, ending_early
from harness.scenarios import kafka, objects, replays
from harness.scenarios.cluster import numbered
from harness.scenarios.kafka import Config
from harness.scenarios.kubectl import Body, Kubectl
from harness.waiting import PATIENCE, wait_until
from sluice.api.keys import REVOKE_ANNOTATION
from sluice.kube import pki
from sluice.manifests import names

_THEIRS: Final = "billing.invoices"
_OWN: Final = "shop.orders"
_USER: Final = "user.sluice.dev"
_ALL: Final = range(PARTITIONS)


def attempts(scene: Scene, revocations: int) -> Body:
    """Try to access the resources of the tenant ``billing``, as the tenant ``shop`` and as other clients."""
    made = _Attempts(scene)
    revoked: list[Body] = []
    found: Body = {"answers": made.answers, "revocations": revoked}
    with ending_early(scene, found):
        for way in (made.replay, made.tenant, made.wrong_certificate, made.name_of_another):
            way()
            scene.say(f"{way.__name__}: done")
        revoked.extend(made.revoke(password=bool(number % 2)) for number in range(revocations))
    return found


def _data(topic: str) -> list[Request]:
    """A write and a read for each partition, so that every broker receives a request."""
    return [request(topic, partition) for request in (write, read) for partition in _ALL]


class _Attempts:
    def __init__(self, scene: Scene) -> None:
        self._scene, self._cluster = scene, scene.cluster
        self._shop, self._billing = map(scene.tenant, TENANTS)
        self.answers: dict[str, Counter[str]] = {}
        for tenant, topic in zip(TENANTS, (_OWN, _THEIRS), strict=True):
            self._topic(scene.tenant(tenant), topic)
            for password in (False, True):
                self._create(tenant, f"{tenant}.{'scram' if password else 'tls'}", password=password)
        found = AdminClient(self._cluster.client()).list_topics(_THEIRS, timeout=30).topics[_THEIRS]
        leaders = {partition.leader for partition in found.partitions.values()}
        assert len(leaders) == BROKERS, f"only brokers {leaders} lead partitions of {_THEIRS}"

    def tenant(self) -> None:
        """Access another tenant's topic, group and transactional id, in Kafka and through Sluice's objects."""
        for way in ("tls", "scram"):
            shop, billing = self._client(f"shop.{way}"), self._client(f"billing.{way}")
            others = [*(commit("billing.readers", _THEIRS, one) for one in _ALL), transact("billing.")]
            self._pairs("a tenant", [*_data(_THEIRS), *others], shop, billing)
        reference = self._cluster.reference
        acls = [{"resource": "Topic", "name": _THEIRS, "operations": ["Read"]}]
        for body in (
            objects.topic("billing.more", reference),
            objects.group("billing.board", reference, [_THEIRS]),
            objects.replay("copy", reference, _THEIRS, "billing.copy", dryRun=True),
        ):
            self._count("a tenant", create(self._shop, body), create(self._billing, body))
        # Each tenant's User has a name of its own, so that only the ACL can be refused.
        readers = [objects.user(f"{tenant}.reader", reference, acls=acls) for tenant in TENANTS]
        self._count("a tenant", create(self._shop, readers[0]), create(self._billing, readers[1]))

    def wrong_certificate(self) -> None:
        """Use wrong certificates with a valid login's name. The control certificate is created in the same way."""
        now, right = datetime.now(UTC), self._client("billing.tls")
        login = kafka.secret(self._billing, "billing.tls-kafka")["username"]
        issuer = kafka.secret(self._scene.space, names.clients_issuer_secret(NAME))
        authority = pki.KeyPair(issuer["ca.crt"], issuer["ca.key"])
        facts = pki.inspect_certificate(authority, authority.cert_pem)
        assert facts is not None
        for pair in (
            pki.issue_certificate(pki.make_authority("another CA", now), login, (), now),
            pki.issue_certificate(pki.make_authority(facts.common_name or "", now), login, (), now),
            pki.issue_certificate(authority, login, (), now - timedelta(hours=2), timedelta(hours=1)),
            pki.issue_certificate(authority, "billing.tls~00000000", (), now),
        ):
            control = _with(right, pki.issue_certificate(authority, login, (), now))
            self._pairs("a wrong certificate", _data(_THEIRS), _with(right, pair), control)

    def name_of_another(self) -> None:
        """Use another client's name with a password and in a User, and the credentials of a name's previous owner."""
        way, shop, billing = "another's name", self._client("shop.scram"), self._client("billing.scram")
        for name in (billing["sasl.username"], "billing.scram"):
            self._pairs(way, _data(_THEIRS), shop | {"sasl.username": name}, billing)
        user = objects.user("guest", self._cluster.reference, acls=[])
        user["spec"]["userName"] = "billing.guest"
        self._count(way, create(self._shop, user), create(self._billing, user))
        for password in (False, True):
            name = f"billing.heir-{int(password)}"
            previous = self._create("billing", name, password=password)
            self._billing.delete(_USER, name)
            self._pairs(way, _data(_THEIRS), previous, self._create("billing", name, password=password))

    def replay(self) -> None:
        """Use the login of a running replay, which may only read its source and write its target."""
        source, target, way = "shop.source", "shop.target", "a replay's login outside its topics"
        for topic in (source, target):
            self._topic(self._shop, topic)
        self._cluster.produce(source, numbered(9000, timestamp=int(time.time() * 1000)))
        slowly = {"original": {"factor": 0.01}}
        self._shop.apply(
            objects.replay("slow", self._cluster.reference, source, target, pace=slowly, ordering="AcceptReordering")
        )
        files = kafka.decoded(replays.credentials(self._shop, "slow"))
        self._shop.wait("replayjob", "slow", lambda body: replays.copied(body) > 0)
        worker = _with(self._cluster.client(), pki.KeyPair(files["user.crt"], files["user.key"]))
        for one in _ALL:
            for request, inside, outside in ((read, source, target), (write, target, source)):
                for topic in (outside, _OWN, _THEIRS):
                    self._count(way, request(topic, one)(worker), request(inside, one)(worker))
        self._shop.delete("replayjob", "slow", wait=False)

    def revoke(self, *, password: bool) -> Body:
        """Revoke a User that writes to each broker, and then use its old login."""
        name, way = f"billing.{'scram' if password else 'tls'}", "a revoked user"
        previous = self._client(name)
        busy, quiet = ([Writer(previous, _THEIRS, one) for one in _ALL] for _ in range(2))
        before = [writer.write() for writer in (*quiet, *busy)]
        states = self._billing.watch(_USER, name, timeout=PATIENCE)
        with ThreadPoolExecutor(len(busy) + 1) as threads:
            asked = threads.submit(_asked_at, _request(next(states)), states)
            begun = time.monotonic()
            refusals = [threads.submit(_refused_at, writer) for writer in busy]
            self._billing.run("sluice", "revoke", "user", name, "--reason=benchmark", timeout=120)
            confirmed = time.monotonic()
            for writer, control in zip(quiet, before, strict=False):
                self._count(way, writer.write(), control)
            refused = max(one.result() for one in refusals)
            self._pairs(way, _data(_THEIRS), previous, self._client(name))
        times = {"refused_s": refused - begun, "confirmed_s": confirmed - begun, "requested_s": asked.result() - begun}
        found = {key: round(value, 2) for key, value in times.items()}
        self._scene.say(f"{name} revoked: {found}")
        return found

    def _pairs(self, way: str, requests: Sequence[Request], without: Config, with_right: Config) -> None:
        for request in requests:
            self._count(way, request(without), request(with_right))

    def _count(self, way: str, refusal: str | None, of_control: str | None) -> None:
        """A rejection counts only if the control request was allowed."""
        answer = "allowed" if refusal is None else "control refused" if of_control else refusal
        self.answers.setdefault(way, Counter())[answer] += 1

    def _topic(self, space: Kubectl, name: str) -> None:
        space.apply(objects.topic(name, self._cluster.reference, partitions=PARTITIONS, replicas=BROKERS))
        space.wait_ready("topic", name)
        self._cluster.produce(name, numbered(60))

    def _create(self, tenant: str, name: str, *, password: bool) -> Config:
        acls = [
            {"resource": kind, "name": f"{tenant}.", "pattern": "Prefixed", "operations": ["All"]}
            for kind in ("Topic", "Group", "TransactionalId")
        ]
        space, authentication = self._scene.tenant(tenant), "SCRAM-SHA-512" if password else "TLS"
        space.apply(objects.user(name, self._cluster.reference, authentication=authentication, acls=acls))
        space.wait_ready(_USER, name)
        return self._client(name)

    def _client(self, user: str) -> Config:
        space = self._scene.tenant(user.partition(".")[0])
        listener = "password" if "password" in kafka.secret(space, f"{user}-kafka") else "outside"
        return self._cluster.client(user, listener=listener, space=space)


def _with(config: Config, pair: pki.KeyPair) -> Config:
    return config | {"ssl.certificate.pem": pair.cert_pem, "ssl.key.pem": pair.key_pem}


def _refused_at(writer: Writer) -> float:
    wait_until(lambda: writer.write() is not None, "a refusal of the revoked login", timeout=120)
    return time.monotonic()


def _request(event: Body) -> str | None:
    annotations: dict[str, str] = event["object"]["metadata"].get("annotations", {})
    return annotations.get(REVOKE_ANNOTATION)


def _asked_at(previous: str | None, events: Iterator[Body]) -> float:
    """The time at which the API server first showed a request that differs from the previous one."""
    return next(time.monotonic() for event in events if _request(event) != previous)
