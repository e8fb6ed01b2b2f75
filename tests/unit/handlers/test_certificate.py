"""The webhook's certificate: made once, renewed in time, trusted before it is served."""

import base64
import datetime
import ssl
from collections.abc import Callable
from typing import Any

import pytest

from harness.simulated_engine.world import World
from harness.simulation.kubernetes import WEBHOOK_CONFIGURATION
from sluice.api.objects import Key
from sluice.handlers.webhook_certificate import WebhookCertificate, make_webhook_certificate, needs_new_certificate
from tests.unit.engine.bodies import namespace

NOW = datetime.datetime.now(datetime.UTC)
NAMES = ["sluice-webhook.sluice.svc", "sluice-webhook.sluice.svc.cluster.local"]


SECRET = Key("Secret", "sluice", "sluice-webhook")
VALIDATING, MUTATING = (
    Key(f"{which}WebhookConfiguration", "", WEBHOOK_CONFIGURATION) for which in ("Validating", "Mutating")
)


@pytest.fixture
def world(world: World) -> World:
    world.kubernetes.put(namespace("sluice"))
    return world


def keeper(world: World) -> WebhookCertificate:
    names = {"secret": SECRET.name, "service": "sluice-webhook", "configuration": WEBHOOK_CONFIGURATION}
    return WebhookCertificate(world.context.kube, namespace="sluice", **names)


def put_certificate(world: World, data: dict[str, str]) -> None:
    world.kubernetes.put({"kind": "Secret", "metadata": {"namespace": "sluice", "name": SECRET.name}, "data": data})


def read_bundle(world: World) -> bytes:
    return base64.b64decode(world.get(VALIDATING)["webhooks"][-1]["clientConfig"]["caBundle"])


def race_for(world: World, key: Key, act: Callable[[], None] = lambda: None) -> None:
    """Have another client act and change an object just before the next write of it."""

    def race(request: Any) -> None:
        if request.key == key:
            world.kubernetes.before_write = None
            act()
            world.kubernetes.merge(*key, {"metadata": {"labels": {"changed": "meanwhile"}}})

    world.kubernetes.before_write = race


async def test_the_first_replica_makes_it_and_the_next_one_takes_it(world: World) -> None:
    one, two = keeper(world), keeper(world)
    await one.ensure()
    assert [(one.verb, one.key) for one in world.writes] == [
        ("create", SECRET),
        ("patch", VALIDATING),
        ("patch", MUTATING),
    ]
    await two.ensure()
    await one.ensure()
    assert len(world.writes) == 3, "nothing is written a second time"
    assert one.path.read_bytes() == two.path.read_bytes()
    assert one.path.stat().st_mode & 0o077 == 0, "nobody else reads the key"
    ssl.create_default_context(ssl.Purpose.CLIENT_AUTH).load_cert_chain(one.path)
    for each in (one, two):
        each.remove()
        assert not each.path.exists()


async def test_a_renewed_certificate_is_trusted_along_with_the_previous_one(world: World) -> None:
    old = make_webhook_certificate(NAMES, NOW - datetime.timedelta(days=300))
    put_certificate(world, old)
    kept = keeper(world)
    await kept.ensure()
    assert (world.writes[0].verb, world.writes[0].key) == ("patch", SECRET)
    trusted = read_bundle(world)
    assert base64.b64decode(old["tls.crt"]) in trusted
    assert base64.b64decode(world.get(SECRET)["data"]["tls.crt"]) in trusted
    assert base64.b64decode(old["tls.crt"]) not in kept.path.read_bytes()
    kept.remove()


async def test_of_two_that_renew_at_once_one_gives_way(world: World) -> None:
    put_certificate(world, make_webhook_certificate(NAMES, NOW - datetime.timedelta(days=300)))
    other = make_webhook_certificate(NAMES, NOW)
    race_for(world, SECRET, lambda: put_certificate(world, other))
    kept = keeper(world)
    await kept.ensure()
    assert base64.b64decode(other["tls.crt"]) in kept.path.read_bytes()
    kept.remove()


async def test_what_is_served_is_trusted_even_if_another_client_wrote_at_the_same_time(world: World) -> None:
    race_for(world, VALIDATING)
    kept = keeper(world)
    await kept.ensure()
    assert base64.b64decode(world.get(SECRET)["data"]["tls.crt"]) in read_bundle(world)
    kept.remove()


async def test_a_replica_that_has_not_seen_the_renewal_yet_does_not_take_the_trust_away(world: World) -> None:
    old = make_webhook_certificate(NAMES, NOW, previous=make_webhook_certificate(NAMES, NOW)["tls.crt"])
    new = make_webhook_certificate(NAMES, NOW, previous=old["tls.crt"])
    put_certificate(world, new)
    one, late = keeper(world), keeper(world)
    await one.ensure()
    put_certificate(world, old)
    await late.ensure()
    assert read_bundle(world) == base64.b64decode(new["ca.crt"])
    for each in (one, late):
        each.remove()


async def test_after_a_conflict_the_secret_is_read_again(world: World) -> None:
    put_certificate(world, make_webhook_certificate(NAMES, NOW))
    other = make_webhook_certificate(NAMES, NOW)
    race_for(world, MUTATING, lambda: put_certificate(world, other))
    kept = keeper(world)
    await kept.ensure()
    assert read_bundle(world) == base64.b64decode(other["ca.crt"])
    assert base64.b64decode(other["tls.crt"]) in kept.path.read_bytes()
    kept.remove()


def test_when_another_one_is_due() -> None:
    fresh = make_webhook_certificate(NAMES, NOW)
    assert not needs_new_certificate(fresh, NAMES, NOW)
    assert needs_new_certificate(fresh, NAMES, NOW + datetime.timedelta(days=276))
    assert needs_new_certificate(fresh, ["another.sluice.svc"], NOW)
    assert needs_new_certificate({}, NAMES, NOW)
    assert needs_new_certificate({**fresh, "tls.crt": base64.b64encode(b"nonsense").decode()}, NAMES, NOW)
