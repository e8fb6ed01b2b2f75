"""Encryption at rest: which StorageClasses and volumes are known to have it.

Kubernetes has no field for it. Provisioners and parameters are those of each driver's documentation.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from pydantic import ValidationError

from sluice.api.base import ANNOTATE_COMMAND, GROUP
from sluice.api.body import Body, spec_of
from sluice.api.cluster import MessagingClusterSpec, NodePool
from sluice.api.reading import read
from sluice.manifests import labels
from sluice.plan.text import join_some, name_items

VOUCH_ANNOTATION: Final = f"{GROUP}/encrypted"
"""Annotation by which an administrator declares a StorageClass or claim encrypted (``"true"``) or not."""
ALWAYS: Final = frozenset(
    {
        "pd.csi.storage.gke.io",
        "kubernetes.io/gce-pd",
        "disk.csi.azure.com",
        "dobs.csi.digitalocean.com",
        "blockvolume.csi.oraclecloud.com",
    }
)
"""Provisioners of clouds that encrypt every volume."""
_CEPH: Final = "rbd.csi.ceph.com"
_EBS: Final = ("ebs.csi.aws.com", "ebs.csi.eks.amazonaws.com", "kubernetes.io/aws-ebs")
PARAMETERS: Final[Mapping[str, str]] = {
    **dict.fromkeys((*_EBS, _CEPH, "driver.longhorn.io", "csi.scaleway.com"), "encrypted"),
    "pxd.portworx.com": "secure",
    "linodebs.csi.linode.com": "linodebs.csi.linode.com/encrypted",
    "csi.cloudscale.ch": "csi.cloudscale.ch/luks-encrypted",
}
"""Provisioners that encrypt if this parameter is ``"true"``."""
_DEFAULT: Final = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")
_PROVISIONED_BY: Final = ("volume.kubernetes.io/storage-provisioner", "volume.beta.kubernetes.io/storage-provisioner")
"""Annotations of a claim whose volume was created for it, and didn't exist before."""


@dataclass(frozen=True)
class EncryptionVerdict:
    """Findings about a pool that requires encryption.

    Attributes:
        storage_class: the class for new volumes; None if it isn't known to encrypt, so that no volume is created.
        of_class: the message that says why no volume is created.
        of_volumes: the message on existing volumes that aren't known to be encrypted, if there are any.
    """

    storage_class: str | None
    of_class: str | None = None
    of_volumes: str | None = None

    @property
    def sentences(self) -> list[str]:
        """The messages on the StorageClass and on existing volumes, each with its remedy."""
        return [sentence for sentence in (self.of_class, self.of_volumes) if sentence is not None]


def find_encrypted_pools(body: Body) -> dict[str, NodePool]:
    """The pools of a MessagingCluster that require encryption, by name; empty if its spec can't be read."""
    try:
        pools = read(MessagingClusterSpec, spec_of(body))[0].node_pools
    except ValidationError:  # `list_refusals` reports it
        return {}
    return {pool.name: pool for pool in pools or () if pool.storage.encryption is not None}


def assess_pool_encryption(pool: NodePool, classes: Sequence[Body] | None, claims: Iterable[Body]) -> EncryptionVerdict:
    """Check that a pool's existing volumes are encrypted, and that its StorageClass will encrypt new volumes.

    ``classes`` are all StorageClasses, or None if Sluice isn't permitted to list them.
    """
    subject = f"node pool {pool.name} has storage.encryption: Required"
    if classes is None:
        return EncryptionVerdict(
            None,
            f"{subject}, but Sluice isn't permitted to list StorageClasses: grant that permission to its "
            "ServiceAccount, as the Helm chart does",
        )
    by_name = {body["metadata"]["name"]: body for body in classes}
    doubts = _find_doubtful_volumes(pool.name, claims, by_name)
    volumes_message = None
    if doubts:
        first = min(doubts)
        volumes_message = (
            f"{subject}, but {name_items('volume', sorted(doubts), 'are')} not known to be encrypted ({first}: "
            f"{doubts[first]}). To move the data to encrypted volumes, add a pool with a class that encrypts, and "
            "remove this pool. If a volume is in fact encrypted, annotate its PersistentVolumeClaim with "
            f'{VOUCH_ANNOTATION}="true" ({ANNOTATE_COMMAND})'
        )
    name = pool.storage.storage_class_name or _default(classes)
    if name is None:
        why = "it specifies no storageClassName, and there is no default StorageClass"
    elif name not in by_name:
        why = f"StorageClass {name} doesn't exist"
    elif (doubt := _class_doubt(by_name[name])) is not None:
        which = "StorageClass" if pool.storage.storage_class_name else "the default StorageClass"
        why = (
            f"{which} {name} isn't known to encrypt: {doubt}. If it does encrypt, an administrator can annotate it with"
            f' {VOUCH_ANNOTATION}="true" ({ANNOTATE_COMMAND})'
        )
    else:
        return EncryptionVerdict(name, None, volumes_message)
    return EncryptionVerdict(None, f"{subject}, but {why}. {_describe_encrypting_classes(by_name)}", volumes_message)


def _find_doubtful_volumes(pool: str, claims: Iterable[Body], classes: Mapping[str, Body]) -> dict[str, str]:
    """By the name of its claim, the reason why each of a pool's volumes isn't known to be encrypted."""
    doubts = {}
    for claim in claims:
        meta = claim["metadata"]
        if (meta.get("labels") or {}).get(labels.POOL) != pool or "deletionTimestamp" in meta:
            continue
        doubt = _volume_doubt(claim, classes)
        if doubt is not None:
            doubts[meta["name"]] = doubt
    return doubts


def _describe_encrypting_classes(classes: Mapping[str, Body]) -> str:
    encrypting = sorted(name for name, body in classes.items() if _class_doubt(body) is None)
    if encrypting:
        return f"These StorageClasses are known to encrypt: {join_some(encrypting)}"
    return "None of the existing StorageClasses is known to encrypt"


def list_encryption_problems(
    verdicts: Mapping[str, EncryptionVerdict], pools: Mapping[str, NodePool], before: Mapping[str, NodePool] | None
) -> tuple[list[str], list[str]]:
    """Split the findings about each pool's encryption into admission refusals and warnings.

    A finding is a refusal if the pool newly requires encryption. A finding about the StorageClass is also a refusal if
    the pool grows.

    ``pools`` require encryption now, and ``before`` did in the stored object (None for a new MessagingCluster).
    """
    findings: list[tuple[str | None, bool]] = []
    for name, verdict in verdicts.items():
        previous = (before or {}).get(name)
        # A cluster that is restored with its volumes has to start, whatever has become of their class.
        is_restored = before is None and verdict.of_volumes is not None
        is_new = previous is None and not is_restored
        grows = previous is not None and pools[name].replicas > previous.replicas
        findings.append((verdict.of_class, is_new or grows))
        findings.append((verdict.of_volumes, is_new))
    refusals = [message for message, is_refusal in findings if message is not None and is_refusal]
    warnings = [message for message, is_refusal in findings if message is not None and not is_refusal]
    return refusals, warnings


def _annotation(body: Body, *names: str) -> str | None:
    annotations = body["metadata"].get("annotations") or {}
    return next((annotations[name] for name in names if name in annotations), None)


def _default(classes: Sequence[Body]) -> str | None:
    """The class that Kubernetes gives to a claim without one: the newest of the default classes, then by name."""
    marked = [body["metadata"] for body in classes if any(_annotation(body, name) == "true" for name in _DEFAULT)]
    newest = max(
        sorted(marked, key=lambda meta: meta["name"]), key=lambda meta: meta["creationTimestamp"], default=None
    )
    return None if newest is None else str(newest["name"])


def _explain_bad_annotation(value: str) -> str | None:
    return None if value == "true" else f'its annotation {VOUCH_ANNOTATION} is "{value}", and not "true"'


def _class_doubt(body: Body) -> str | None:
    """The reason to doubt that a StorageClass encrypts the volumes that it creates; None if it is known to."""
    if (annotation := _annotation(body, VOUCH_ANNOTATION)) is not None:
        return _explain_bad_annotation(annotation)
    provisioner = body["provisioner"]
    if provisioner in ALWAYS:
        return None
    # Rook puts its namespace before the name of Ceph's driver.
    parameter = PARAMETERS.get(_CEPH if provisioner.endswith(f".{_CEPH}") else provisioner)
    if parameter is None:
        return f"Sluice doesn't know whether provisioner {provisioner} encrypts volumes"
    values = {
        value
        for key, value in (body.get("parameters") or {}).items()
        if (key.lower() if provisioner in _EBS else key) == parameter
    }
    return None if values == {"true"} else f'provisioner {provisioner} needs the parameter {parameter}: "true"'


def _volume_doubt(claim: Body, classes: Mapping[str, Body]) -> str | None:
    """The reason to doubt that a claim's volume is encrypted; None if it is known to be, now or once it is created.

    An administrator can settle the question with `VOUCH_ANNOTATION`, on the claim or on its StorageClass.
    """
    if (annotation := _annotation(claim, VOUCH_ANNOTATION)) is not None:
        return _explain_bad_annotation(annotation)
    name, is_bound = claim["spec"].get("storageClassName"), bool(claim["spec"].get("volumeName"))
    storage_class, provisioner = classes.get(name), _annotation(claim, *_PROVISIONED_BY)
    class_annotation = None if storage_class is None else _annotation(storage_class, VOUCH_ANNOTATION)
    # These cloud providers encrypt every volume, so the StorageClass may even have been deleted.
    if is_bound and provisioner in ALWAYS and class_annotation in (None, "true"):
        return None
    if storage_class is None:
        return f"its StorageClass {name} doesn't exist" if name else "it has no StorageClass"
    if _class_doubt(storage_class) is not None:
        return f"its StorageClass {name} isn't known to encrypt"
    # Parameters can't be changed, so people delete a class and create it again. Its volumes stay as they were.
    if is_bound and storage_class["metadata"]["creationTimestamp"] > claim["metadata"]["creationTimestamp"]:
        return (
            f"it is older than its StorageClass {name}, which may have had different parameters when the volume was "
            "created"
        )
    if is_bound and provisioner is None and class_annotation is None:
        return f"it was bound to a PersistentVolume that StorageClass {name} didn't create"
    return None
