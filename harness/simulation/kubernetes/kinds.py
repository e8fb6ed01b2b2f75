"""The kinds that the API server serves, and the shape of the built-in ones as far as ownership needs it."""

from functools import cache

from harness.simulation.kubernetes.chart import load_crds
from harness.simulation.kubernetes.schema import Schema
from harness.simulation.kubernetes.values import encode
from sluice.kube.client import PLURALS

_BUILT_IN = {
    "v1": "ConfigMap Namespace Node PersistentVolume PersistentVolumeClaim Pod Secret Service ServiceAccount",
    "apps/v1": "DaemonSet Deployment StatefulSet",
    "batch/v1": "Job",
    "policy/v1": "PodDisruptionBudget",
    "events.k8s.io/v1": "Event",
    "coordination.k8s.io/v1": "Lease",
    "discovery.k8s.io/v1": "EndpointSlice",
    "networking.k8s.io/v1": "NetworkPolicy",
    "storage.k8s.io/v1": "StorageClass",
    "rbac.authorization.k8s.io/v1": "Role RoleBinding",
    "authorization.k8s.io/v1": "SelfSubjectAccessReview SubjectAccessReview",
    "apiextensions.k8s.io/v1": "CustomResourceDefinition",
    "admissionregistration.k8s.io/v1": "MutatingWebhookConfiguration ValidatingWebhookConfiguration"
    " ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding",
}
_PLURALS = {**PLURALS, "ValidatingAdmissionPolicyBinding": ("validatingadmissionpolicybindings", False)}
_WORKLOADS = {
    "DaemonSet",
    "Deployment",
    "StatefulSet",
    "Job",
    "Pod",
    "PodDisruptionBudget",
    "ValidatingAdmissionPolicy",
}
_WITH_GENERATION = _WORKLOADS | {"NetworkPolicy", "ValidatingAdmissionPolicyBinding"}
_WITH_STATUS = _WORKLOADS | {"Namespace", "Node", "PersistentVolume", "PersistentVolumeClaim", "Service"}


class BuiltInSchema(Schema):
    """Any part of a built-in kind. Lists and maps that aren't merged in the usual way are known by their names."""

    def __init__(self, *keys, unordered=False, atomic=False, items=None):
        super().__init__({})
        self.keys, self.is_unordered, self.is_atomic, self.items = keys, unordered or bool(keys), atomic, items or self

    def find_field(self, name):
        return _FIELDS.get(name, _STRUCT)

    def declares(self, name):
        return True

    def identify(self, item):
        if not self.keys:
            return super().identify(item)
        item = {"protocol": "TCP", **item}
        return f"k:{encode({key: item[key] for key in self.keys if key in item}).decode()}"


_STRUCT, _ATOMIC = BuiltInSchema(), BuiltInSchema(atomic=True)
_FIELDS = {
    **dict.fromkeys(("containers", "initContainers", "volumes", "env", "webhooks"), BuiltInSchema("name")),
    **dict.fromkeys(("selector", "podSelector", "nodeSelector", "namespaceSelector", "objectSelector"), _ATOMIC),
    **dict.fromkeys(("roleRef", "fieldRef", "secretKeyRef", "configMapKeyRef", "matchConstraints"), _ATOMIC),
    "imagePullSecrets": BuiltInSchema("name", items=_ATOMIC),
    "ownerReferences": BuiltInSchema("uid", items=_ATOMIC),
    "finalizers": BuiltInSchema(unordered=True),
    "conditions": BuiltInSchema("type"),
    "volumeMounts": BuiltInSchema("mountPath"),
    "hostAliases": BuiltInSchema("ip"),
    "ports": BuiltInSchema("port", "containerPort", "protocol"),
    "topologySpreadConstraints": BuiltInSchema("topologyKey", "whenUnsatisfiable"),
}


class ServedKind:
    """A kind in the one version in which it is served."""

    def __init__(self, api_version, name, crd=None):
        self.api_version, self.name, self.crd = api_version, name, crd
        self.group, _, self.version = api_version.rpartition("/")
        if crd is None:
            self.plural, self.namespaced = _PLURALS[name]
            added = name not in _BUILT_IN.get(api_version, "").split()
            self.has_status, self.has_generation = added or name in _WITH_STATUS, added or name in _WITH_GENERATION
            self.schema = _STRUCT
        else:
            [version] = crd["spec"]["versions"]
            self.plural, self.namespaced = crd["spec"]["names"]["plural"], crd["spec"]["scope"] == "Namespaced"
            self.has_status, self.has_generation = "status" in version.get("subresources", ()), True
            self.schema = Schema(version["schema"]["openAPIV3Schema"])
            self.schema.properties |= dict.fromkeys(("apiVersion", "kind", "metadata"), _STRUCT)
        self.resource = f"{self.plural}.{self.group}" if self.group else self.plural

    def make_path(self, namespace, name=""):
        root = f"/apis/{self.api_version}" if self.group else "/api/v1"
        scope = f"/namespaces/{namespace}" if self.namespaced and namespace else ""
        return f"{root}{scope}/{self.plural}/{name}".removesuffix("/")


@cache
def load_kinds():
    """The built-in kinds and Sluice's, by name."""
    kinds = [ServedKind(version, name) for version, names in _BUILT_IN.items() for name in names.split()]
    for crd in load_crds():
        spec = crd["spec"]
        kinds.append(ServedKind(f"{spec['group']}/{spec['versions'][0]['name']}", spec["names"]["kind"], crd))
    return {kind.name: kind for kind in kinds}
