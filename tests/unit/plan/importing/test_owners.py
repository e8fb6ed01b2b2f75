"""An import claims no name a second time, and says which names are a tenant's."""

from typing import Any

from sluice.api.objects import parse
from sluice.cli.importing import import_report_lines
from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.from_kafka import Importer
from sluice.plan.importing.inventory import Inventory, with_owners
from tests.unit.plan.importing.kafka_facts import acl, topic

SPEC = {
    "external": {"bootstrapServers": ["kafka:9092"]},
    "allowedNamespaces": ["shop"],
    "tenants": [{"namespace": "shop", "prefixes": ["shop."]}],
}


def body(kind: str, namespace: str, name: str, spec: Any = None, **status: Any) -> dict[str, Any]:
    metadata = {"namespace": namespace, "name": name, "uid": name, "creationTimestamp": "2026-11-23T00:00:00Z"}
    spec = spec or {"clusterRef": {"name": "shared", "namespace": "data"}}
    return {"kind": kind, "metadata": metadata, "spec": spec, "status": status}


def imported(*objects: dict[str, Any]) -> Conversion:
    """An import by somebody who sees only the cluster's namespace."""
    taken = Inventory(cluster_id="id", topics={"shop.orders": topic(), "plain": topic()}, acls=(acl("User:shop.app"),))
    by_kind = {kind: [one for one in objects if one["kind"] == kind] for kind in ("Topic", "User")}
    sent = with_owners(taken, parse(body("MessagingCluster", "data", "shared", SPEC)), by_kind).model_dump_json()
    visible = [one for one in objects if one["metadata"]["namespace"] == "data"]
    return Importer(Inventory.model_validate_json(sent), "shared", "data", visible).run()


def names(found: Conversion) -> list[str]:
    return [one["metadata"]["name"] for one in found.manifests]


def test_what_a_tenant_declares_gets_no_second_object_that_would_outlast_its_revocation() -> None:
    found = imported(body("User", "shop", "shop.app", userName="shop.app"), body("Topic", "shop", "shop.orders"))
    assert names(found) == ["plain"]
    assert found.skipped == [
        "Topic shop.orders: shop/shop.orders already manages it",
        "User shop.app: shop/shop.app already manages it",
    ]
    assert not found.of_tenants


def test_objects_that_may_not_have_a_name_keep_no_manifest_from_being_written() -> None:
    found = imported(body("Topic", "shop", "plain"), body("Topic", "stranger", "shop.orders"))
    assert names(found) == ["plain", "shop.orders", "shop.app"]


def test_a_user_that_could_not_take_its_principal_over_is_a_failure_with_a_remedy() -> None:
    conditions = [{"type": "Ready", "status": "False", "reason": "Conflict"}]
    found = imported(body("User", "data", "shop.app", conditions=conditions))
    assert found.left_out[0].startswith("User shop.app: data/shop.app claims it, but reports Conflict")


def test_the_report_says_which_names_are_a_tenants() -> None:
    told = "\n".join(import_report_lines(imported(), ""))
    assert "Topic shop.orders, User shop.app: the prefix 'shop.' belongs to namespace shop" in told
    assert "plain" not in told


def test_a_topic_that_kafka_confuses_with_a_tenants_is_named_and_such_a_user_is_not() -> None:
    taken = Inventory(
        cluster_id="id", topics={"shop_a": topic()}, acls=(acl("User:shop_a"),), tenants={"shop.": "shop"}
    )
    (note,) = Importer(taken, "shared", "data", []).run().of_tenants
    assert note.startswith("Topic shop_a: the prefix 'shop.' belongs to namespace shop")
