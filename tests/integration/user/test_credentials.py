"""Credentials of Users on a real Kafka: how long certificates, passwords and Secrets last, and whose they are."""

from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path

import pytest
from cryptography import x509

from harness.integration.users import READ, admin_as, logs_in, own_cluster
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaError
from sluice.kube.pki import make_authority
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user import scram


@pytest.fixture
async def here(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    async with own_cluster(kubeconfig, guarded) as made:
        yield made


async def test_a_certificate_is_renewed_after_two_thirds_of_its_lifetime_and_when_the_ca_changes(
    here: World, guarded: KafkaCluster
) -> None:
    key = await here.apply("User", "old", {})
    outcome = (await here.reconcile(key))[key]
    assert isinstance(outcome, Outcome)
    assert outcome.requeue_after is not None
    first = (await here.secret("old-kafka") or {})["user.crt"]
    assert x509.load_pem_x509_certificate(first.encode()).subject.rfc4514_string() == "CN=old"
    await here.settle(key)
    assert (await here.secret("old-kafka") or {})["user.crt"] == first
    labels = {"kind": "User", "namespace": here.namespace, "name": "old", "secret": "old-kafka"}
    end = here.metrics.registry.get_sample_value("sluice_certificate_not_after_timestamp_seconds", labels)
    assert end == x509.load_pem_x509_certificate(first.encode()).not_valid_after_utc.timestamp()
    authority = make_authority("another", here.now)
    await here.kube.delete("v1", "Secret", here.namespace, "demo-clients-issuer")
    await here.make_secret("demo-clients-issuer", {"ca.crt": authority.cert_pem, "ca.key": authority.key_pem})
    await here.settle(key)
    second = (await here.secret("old-kafka") or {})["user.crt"]
    assert second != first
    here.now += timedelta(days=240)
    await here.settle(key)
    assert (await here.secret("old-kafka") or {})["user.crt"] == second
    here.now += timedelta(days=5)
    await here.settle(key)
    assert (await here.secret("old-kafka") or {})["user.crt"] != second


async def test_a_password_is_kept_and_a_changed_password_is_sent_to_kafka(here: World) -> None:
    key = await here.apply("User", "secretive", {"authentication": "SCRAM-SHA-512"})
    await here.settle(key)
    secret = await here.secret("secretive-kafka")
    assert secret is not None
    await here.kube.patch(
        "v1", "Secret", here.namespace, "secretive-kafka", {"data": {"password": "Y2hvc2VuLWJ5LWhhbmQ="}}
    )
    await here.settle(key)
    changed = await here.secret("secretive-kafka")
    assert changed is not None
    assert changed["password"] == "chosen-by-hand"
    assert "chosen-by-hand" in changed["client.properties"]

    await eventually(lambda: logs_in(changed))
    previous = admin_as(secret)
    with pytest.raises(KafkaError, match="credentials are not accepted"):
        await previous.describe_cluster()
    await previous.close()


async def test_a_password_that_someone_changed_in_kafka_is_reset_to_the_one_in_the_secret(
    here: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = await here.apply("User", "forgetful", {"authentication": "SCRAM-SHA-512"})
    await here.settle(key)
    secret = await here.secret("forgetful-kafka")
    assert secret is not None
    with monkeypatch.context() as tools:
        tools.setattr(scram, "iterations_for", lambda _: 4096)  # as Kafka's own tools have it
        await here.admin.upsert_scram("forgetful", "changed by hand")

    async def iterations() -> int:
        return (await here.admin.describe_passwords(["forgetful"]))["forgetful"]["SCRAM-SHA-512"]

    async def changed() -> bool:
        return await iterations() == 4096

    await eventually(changed, despite=KeyError)  # the broker may know neither password yet
    await here.settle(key)
    await eventually(lambda: logs_in(secret))


async def test_credentials_outlive_a_pruned_cluster_and_are_adopted(here: World) -> None:
    key = await here.apply("User", "kept", {})
    await here.settle(key)
    before = await here.secret("kept-kafka")
    await here.kube.delete("sluice.dev/v1alpha1", "MessagingCluster", here.namespace, "demo")
    await here.delete(key)
    await here.settle(key)
    assert await here.kube.get("sluice.dev/v1alpha1", "User", here.namespace, "kept") is None
    assert await here.secret("kept-kafka") == before


async def test_a_secret_of_somebody_else_is_left_alone(here: World) -> None:
    await here.make_secret("taken", {"precious": "data"})
    key = await here.apply("User", "greedy", {"secretName": "taken"})
    result = (await here.reconcile(key))[key]
    assert isinstance(result, UserError)
    assert result.reason is Reason.CONFLICT
    assert await here.secret("taken") == {"precious": "data"}


async def test_a_principal_that_somebody_else_made_is_taken_over_only_with_confirmation(here: World) -> None:
    await here.admin.upsert_scram("settled", "former", "SCRAM-SHA-256")
    by_hand = AclBinding("Topic", "orders", "Literal", "User:settled", "*", "TwoPhaseCommit", "Allow")
    by_hand = by_hand._replace(resource="TransactionalId")
    await here.admin.create_acls([by_hand])

    async def there() -> bool:
        return bool(await here.admin.describe_scram(["settled"])) and by_hand in await here.admin.describe_acls()

    await eventually(there)
    spec = {"authentication": "SCRAM-SHA-512", "acls": READ}
    key = await here.apply("User", "settled", spec)
    result = (await here.reconcile(key))[key]
    assert isinstance(result, UserError)
    assert result.reason is Reason.CONFLICT
    assert "passwords (SCRAM) and ACLs" in result.message
    assert await here.secret("settled-kafka") is None
    assert await here.admin.describe_acls("User:settled") == {by_hand}
    await here.apply("User", "settled", {**spec, "adoptExisting": True})
    await here.settle(key)

    async def taken() -> bool:
        acls = {acl.operation for acl in await here.admin.describe_acls("User:settled")}
        scram = await here.admin.describe_scram(["settled"])
        return acls == {"Read", "Describe"} and scram == {"settled": frozenset({"SCRAM-SHA-512"})}

    await eventually(taken)


async def test_the_secret_can_be_renamed_and_the_password_stays(here: World) -> None:
    key = await here.apply("User", "mover", {"authentication": "SCRAM-SHA-512"})
    await here.settle(key)
    before = await here.secret("mover-kafka")
    await here.apply("User", "mover", {"authentication": "SCRAM-SHA-512", "secretName": "elsewhere"})
    await here.settle(key)
    assert await here.secret("elsewhere") == before
    assert await here.secret("mover-kafka") is None


async def test_certificates_cannot_be_issued_for_an_external_cluster(kubeconfig: Path, guarded: KafkaCluster) -> None:
    async with open_world(kubeconfig, guarded) as here:
        key = await here.apply("User", "outsider", {})
        result = (await here.reconcile(key))[key]
        assert isinstance(result, UserError)
        assert "SCRAM-SHA-512" in result.message
