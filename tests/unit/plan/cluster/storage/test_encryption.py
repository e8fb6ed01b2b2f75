"""Which StorageClasses and volumes are known to be encrypted."""

from typing import Any

import pytest

from harness.manual.docs import ROOT
from sluice.api.cluster import NodePool
from sluice.manifests import labels
from sluice.plan.cluster.storage.encryption import (
    ALWAYS,
    PARAMETERS,
    VOUCH_ANNOTATION,
    EncryptionVerdict,
    assess_pool_encryption,
    list_encryption_problems,
)

Body = dict[str, Any]
EBS, GCE = "ebs.csi.aws.com", "pd.csi.storage.gke.io"
VOUCHED = {VOUCH_ANNOTATION: "true"}
DEFAULT = {"storageclass.kubernetes.io/is-default-class": "true"}


def storage_class(
    name: str, provisioner: str = EBS, notes: Body | None = None, day: int = 1, **parameters: str
) -> Body:
    metadata = {"name": name, "annotations": notes, "creationTimestamp": f"2026-01-{day:02}T00:00:00Z"}
    return {"metadata": metadata, "provisioner": provisioner, "parameters": parameters}


def claim(of: str | None, by: str | None = EBS, notes: Body | None = None, *, bound: bool = True) -> Body:
    made = {"volume.kubernetes.io/storage-provisioner": by} if by else {}
    metadata = {
        "name": "data-0",
        "labels": {labels.POOL: "kafka"},
        "annotations": made | (notes or {}),
        "creationTimestamp": "2026-01-05T00:00:00Z",
    }
    return {"metadata": metadata, "spec": {"storageClassName": of, "volumeName": "pv" if bound else ""}}


def pool(name: str | None, replicas: int = 1) -> NodePool:
    storage = {"size": "1Gi", "storageClassName": name, "encryption": "Required"}
    return NodePool.model_validate({"name": "kafka", "roles": ["broker"], "replicas": replicas, "storage": storage})


def verdict(name: str | None, classes: list[Body] | None, *claims: Body) -> EncryptionVerdict:
    return assess_pool_encryption(pool(name), classes, claims)


@pytest.mark.parametrize(
    ("found", "known"),
    [
        (storage_class("c", encrypted="true"), True),
        (storage_class("c", Encrypted="true"), True),
        (storage_class("c", encrypted="true", Encrypted="false"), False),
        (storage_class("c", encrypted="false"), False),
        (storage_class("c", kmsKeyId="key"), False),
        (storage_class("c", GCE), True),
        (storage_class("c", GCE, {VOUCH_ANNOTATION: "false"}), False),
        (storage_class("c", "rook-ceph.rbd.csi.ceph.com", encrypted="true"), True),
        (storage_class("c", "driver.longhorn.io", Encrypted="true"), False),
        (storage_class("c", "pxd.portworx.com", encrypted="true"), False),
        (storage_class("c", "rancher.io/local-path", encrypted="true"), False),
        (storage_class("c", "rancher.io/local-path", VOUCHED), True),
        (storage_class("c", "rancher.io/local-path", {VOUCH_ANNOTATION: "yes"}), False),
    ],
)
def test_a_class_is_known_by_its_provisioner_its_parameters_or_an_administrator(found: Body, known: bool) -> None:
    said = verdict("c", [found])
    assert (said.storage_class, said.of_class is None) == (("c", True) if known else (None, False))


def test_the_default_class_is_the_one_that_kubernetes_would_take() -> None:
    old, new, twin = (
        storage_class("old", EBS, DEFAULT),
        storage_class("a", GCE, DEFAULT, 2),
        storage_class("b", EBS, DEFAULT, 2),
    )
    assert verdict(None, [twin, old, new]).storage_class == "a"
    assert "the default StorageClass old isn't known" in verdict(None, [old]).sentences[0]
    assert (
        "no default StorageClass. These StorageClasses are known to encrypt: c"
        in verdict(None, [storage_class("c", GCE)]).sentences[0]
    )


def test_what_cannot_be_seen_is_not_known() -> None:
    assert "StorageClass c doesn't exist. None of the existing StorageClasses" in verdict("c", []).sentences[0]
    assert verdict("c", None).storage_class is None


@pytest.mark.parametrize(
    ("found", "volume", "doubt"),
    [
        (storage_class("c", encrypted="true"), claim("c"), None),
        (storage_class("c", encrypted="true"), claim("c", None), "didn't create"),
        (storage_class("c", encrypted="true"), claim("gone"), "StorageClass gone doesn't exist"),
        (storage_class("c", encrypted="true"), claim(None, None), "has no StorageClass"),
        (storage_class("c", encrypted="true", day=9), claim("c"), "older than its StorageClass"),
        (storage_class("c", encrypted="true", day=9), claim("c", notes=VOUCHED), None),
        (storage_class("c", encrypted="true", day=9), claim("c", None, bound=False), None),
        (storage_class("c", EBS, VOUCHED, day=9), claim("c"), "older than its StorageClass"),
        (storage_class("c", "kubernetes.io/no-provisioner", VOUCHED), claim("c", None), None),
        (storage_class("c", GCE, day=9), claim("gone", GCE), None),
        (storage_class("c"), claim("c"), "isn't known to encrypt"),
    ],
)
def test_a_volume_is_judged_by_what_created_it(found: Body, volume: Body, doubt: str | None) -> None:
    said = verdict("c", [found], volume).of_volumes
    assert said is None if doubt is None else doubt in (said or "")


def test_only_what_is_new_is_refused_and_a_restored_cluster_may_start() -> None:
    bad, pools = {"kafka": EncryptionVerdict(None, "class", "volumes")}, {"kafka": pool("c", 2)}
    assert list_encryption_problems(bad, pools, {}) == (["class", "volumes"], [])
    assert list_encryption_problems(bad, pools, pools) == ([], ["class", "volumes"])
    assert list_encryption_problems(bad, pools, {"kafka": pool("c", 1)}) == (["class"], ["volumes"])
    assert list_encryption_problems(bad, pools, None) == ([], ["class", "volumes"])
    assert list_encryption_problems({"kafka": EncryptionVerdict(None, "class")}, pools, None) == (["class"], [])


def test_the_guide_shows_the_real_refusal_and_every_provisioner() -> None:
    guide = (ROOT / "docs/guides/security.md").read_text()
    [said] = verdict("gp3", [storage_class("gp3"), storage_class("gp3-encrypted", encrypted="true")]).sentences
    assert f"\n{said}\n" in guide
    reference = (ROOT / "docs/reference/encrypted-volumes.md").read_text()
    assert [name for name in (*ALWAYS, *PARAMETERS) if f"`{name}`" not in reference] == []
