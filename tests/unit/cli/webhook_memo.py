"""The operator's side of admission, without an API server."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

from sluice.engine.runtime.index import Index
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from sluice.plan.admission.manifest_check import store_manifest


def store(manifest):
    """A manifest as the API server sends it to a webhook."""
    stamps = {"uid": manifest["metadata"]["name"], "resourceVersion": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
    body, errors = store_manifest({**manifest, "metadata": {"namespace": "default", **stamps, **manifest["metadata"]}})
    assert not errors
    return body


def make_memo(*manifests):
    """The operator's side of admission, with these objects in its index and a user who may do everything."""
    index = Index()
    for manifest in manifests:
        index.put(store(manifest), quietly=True)
    edge = Dispatcher(index, Mock(), Mock(), Mock(refresh_object=AsyncMock(return_value=False)))
    kube = Mock(create=AsyncMock(return_value={"status": {"allowed": True}}))
    settings = SimpleNamespace(approving_service_accounts=())
    return SimpleNamespace(edge=edge, operator=SimpleNamespace(own=kube, settings=settings, context=None, resync=None))
