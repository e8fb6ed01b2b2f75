"""The double of Kubernetes and a real API server give the same answers to the same drawn requests."""

import uuid
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlencode

import pytest
import yaml
from kubernetes import config

from harness.integration.served_crds import serve_crds
from harness.simulation.kubernetes import ApiServer, Kubectl, KubectlError
from sluice.api.base import API_VERSION
from sluice.kube.client import Kube

EXAMPLES = Path(__file__).parents[3] / "examples"
ODD_VALUES = (None, "", "word", "7d", 0, -1, 3, True, [], {}, {"unknown": 1})


@pytest.fixture
async def pair(kubeconfig):
    kube = await Kube.connect(kubeconfig=str(kubeconfig))
    await serve_crds(kube)
    await kube.close()
    with config.new_client_from_config(str(kubeconfig)) as client:

        async def send(method, path, *, query, content_type, body):
            headers = {one["key"]: one["value"] for one in client.configuration.auth_settings().values()}
            url = f"{client.configuration.host}{path}?{urlencode(query)}"
            headers["Content-Type"] = content_type
            answer = client.rest_client.pool_manager.request(method, url, body=body, headers=headers)
            return SimpleNamespace(code=answer.status, data=answer.data, warnings=[])

        server = ApiServer()
        server.runs_controllers = False
        for kind in (
            "ValidatingWebhookConfiguration",
            "MutatingWebhookConfiguration",
            "ValidatingAdmissionPolicyBinding",
        ):
            for body in server.list(kind):
                server.delete(kind, None, body["metadata"]["name"])
        made = Pair(server.kubectl("admin"), Kubectl(send, server.kinds))
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": made.namespace}}
        await made.compare("namespace", lambda kubectl, _: kubectl.create(namespace), owners=False)
        yield made


class Pair:
    """The double and a real API server, and what each has answered about the objects so far."""

    def __init__(self, double, real):
        self.namespace = f"d-{uuid.uuid4().hex[:8]}"
        self.kubectls = double, real
        self._sides = [(double, []), (real, [])]
        self._history = []

    async def compare(self, title, request, *, owners=True):
        """Send a request to both; it is a function of a Kubectl and the resource versions that its server has told."""
        double, real = [await ask(request, kubectl, versions, owners) for kubectl, versions in self._sides]
        self._history.append(f"{title}: {real if isinstance(real, tuple) else 'done'}")
        assert double == real, "\n".join([*self._history[-15:], f"double: {double}", f"real: {real}"])


async def ask(request, kubectl, versions, owners):
    """An answer without what differs by chance: ids and times, and resource versions but for their order."""
    try:
        body = (await request(kubectl, versions)).body
    except KubectlError as error:
        return error.code, error.reason
    if body["kind"] == "Status":
        return body["status"]
    metadata = body["metadata"]
    if (version := metadata.pop("resourceVersion", None)) is not None:
        if version not in versions:
            versions.append(version)
        metadata["resourceVersion"] = versions.index(version)
    for name in metadata.keys() & {"uid", "creationTimestamp", "deletionTimestamp"}:
        metadata[name] = "set"
    managed = metadata.pop("managedFields", ())
    if owners:
        metadata["owners"] = {
            (one["manager"], one["operation"], one.get("subresource")): one["fieldsV1"] for one in managed
        }
    return body


def list_examples():
    documents = (one for path in sorted(EXAMPLES.rglob("*.yaml")) for one in yaml.safe_load_all(path.read_text()))
    return [one for one in documents if isinstance(one, dict) and one.get("apiVersion") == API_VERSION]


def spoil(draw, value):
    """A copy of a value with one part left out or replaced."""
    if isinstance(value, list) and value and draw.random() < 0.8:
        return [spoil(draw, value[0]), *value[1:]] if draw.random() < 0.8 else [*value, value[0]]
    if not isinstance(value, dict) or not value or draw.random() < 0.1:
        return draw.choice(ODD_VALUES)
    name = draw.choice(list(value))
    others = {key: inner for key, inner in value.items() if key != name}
    return others if draw.random() < 0.3 else others | {name: spoil(draw, value[name])}


async def test_the_examples_get_the_same_defaults_and_their_invalid_copies_the_same_rejections(pair, draw):
    for number, example in enumerate(list_examples()):
        body = example | {"metadata": {"namespace": pair.namespace, "name": f"example-{number}"}}
        await pair.compare(f"create {body}", lambda kubectl, _, body=body: kubectl.create(body))
        for _ in range(4):
            changed = body | {"spec": spoil(draw, body["spec"])}
            new = changed | {"metadata": {"namespace": pair.namespace, "name": "new"}}
            await pair.compare(f"create {new['spec']}", lambda kubectl, _, x=new: kubectl.create(x, dry_run=True))
            await pair.compare(
                f"replace {changed['spec']}", lambda kubectl, _, x=changed: kubectl.replace(x, dry_run=True)
            )


def draw_fields(draw, kind):
    """Some fields of a Topic or a Secret."""

    def draw_map(keys, values):
        return {key: draw.choice(values) for key in draw.sample(keys, draw.randint(0, 2))}

    metadata = {
        "labels": draw_map(("team", "tier"), ("a", "b")),
        "finalizers": draw.sample(("example.com/a", "example.com/b"), draw.randint(0, 2)),
    }
    # Not empty ones: an API server stores those of an apply, and drops them with a new version at the next write.
    fields = {"metadata": {name: value for name, value in metadata.items() if draw.random() < 0.6 and value}}
    if kind == "Secret":
        return fields | {"data": draw_map(("user", "password"), ("YQ==", "Yg=="))}
    spec = {"partitions": draw.randint(1, 3), "config": draw_map(("retention.ms", "segment.ms"), ("60000", "90000"))}
    return fields | {"spec": {"clusterRef": {"name": "demo"}} | {k: v for k, v in spec.items() if draw.random() < 0.6}}


def draw_request(draw, kind, namespace, name):
    fields, manager, force = draw_fields(draw, kind), draw.choice(("alice", "bob")), draw.random() < 0.5
    body = {"apiVersion": "v1" if kind == "Secret" else API_VERSION, "kind": kind, **fields}
    body["metadata"] = {"namespace": namespace, "name": name, **fields["metadata"]}
    status, age = {"status": {"observedGeneration": draw.randint(1, 2)}}, draw.randint(1, 2)
    place = kind, namespace, name

    def patch_version(kubectl, versions):
        metadata = fields["metadata"] | {"resourceVersion": versions[-min(age, len(versions))]}
        return kubectl.patch(*place, fields | {"metadata": metadata}, manager=manager)

    requests = {
        "create": lambda kubectl, _: kubectl.create(body, manager=manager),
        "apply": lambda kubectl, _: kubectl.apply(body, server_side=True, force=force, manager=manager),
        "replace": lambda kubectl, _: kubectl.replace(body, manager=manager),
        "patch": lambda kubectl, _: kubectl.patch(*place, fields, manager=manager),
        "patch a version": patch_version,
        "patch the status": lambda kubectl, _: kubectl.patch(*place, status, subresource="status", manager=manager),
        "release": lambda kubectl, _: kubectl.patch(*place, {"metadata": {"finalizers": None}}, manager=manager),
        "delete": lambda kubectl, _: kubectl.delete(*place),
    }
    (verb,) = draw.choices(list(requests), (1, 6, 1, 2, 2, 1, 1, 1))
    return f"{verb} by {manager}, force {force}: {fields}", requests[verb]


@pytest.mark.parametrize("kind", ["Topic", "Secret"])
async def test_concurrent_writes_get_the_same_conflicts_finalizers_and_field_managers(pair, draw, kind):
    for number in range(15):
        for _ in range(15):
            await pair.compare(*draw_request(draw, kind, pair.namespace, f"object-{number}"))


@pytest.mark.parametrize("expands", [True, False])
async def test_volume_claims_accept_the_same_sizes_and_attributes(pair, expands):
    place = "PersistentVolumeClaim", pair.namespace, "data"
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": pair.namespace}}
    storage_class |= {"provisioner": "disks.example", "allowVolumeExpansion": expands}
    claim = {"apiVersion": "v1", "kind": place[0], "metadata": {"namespace": pair.namespace, "name": "data"}}

    def request_size(size):
        return {"resources": {"requests": {"storage": size}}}

    async def change(kubectl, spec):
        """Only whether it is accepted, and what is stored of it: the double knows few defaults of claims."""
        try:
            stored = (await kubectl.patch(*place, {"spec": spec})).body["spec"]
        except KubectlError as error:
            return error.code
        return {name: stored.get(name) for name in spec}

    answers = []
    for kubectl in pair.kubectls:
        await kubectl.create(storage_class)
        spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": pair.namespace, **request_size("2Gi")}
        await kubectl.create(claim | {"spec": spec})
        changes = [{"volumeAttributesClassName": "fast"}, *map(request_size, ("4Gi", "3Gi", "2Gi", "1Gi"))]
        answers.append([await change(kubectl, spec) for spec in changes])
        await kubectl.patch(
            *place, {"status": {"phase": "Bound", "capacity": {"storage": "2Gi"}}}, subresource="status"
        )
        answers[-1] += [await change(kubectl, spec) for spec in changes]
    assert answers[0] == answers[1]
