"""What is done after the operator was uninstalled, in whatever order things went."""

from typing import Any

from sluice.api.objects import KINDS, Key
from sluice.kube.errors import NotFoundError
from sluice.kube.remove_finalizers import remove_finalizers


class Left:
    """An API server without some of the kinds, where one User is left."""

    def __init__(self, *gone: str) -> None:
        self.gone = gone
        self.finalizers = {Key("User", "ns", "reader"): ["sluice.dev/user", "example.org/other"]}

    async def list(self, _: str, kind: str, namespace: str | None) -> list[dict[str, Any]]:
        if kind in self.gone:
            raise NotFoundError(404, "NotFound", "the server could not find the requested resource")
        return [
            {
                "kind": key.kind,
                "metadata": {
                    "namespace": key.namespace,
                    "name": key.name,
                    "resourceVersion": "1",
                    "finalizers": finalizers,
                },
            }
            for key, finalizers in self.finalizers.items()
            if key.kind == kind and namespace in (None, key.namespace)
        ]

    async def patch(self, _: str, kind: str, namespace: str, name: str, patch: dict[str, Any]) -> None:
        self.finalizers[Key(kind, namespace, name)] = patch["metadata"]["finalizers"]


async def test_kinds_whose_crds_are_gone_hold_nothing_up() -> None:
    left: Any = Left(*(kind for kind in KINDS if kind != "User"))
    assert await remove_finalizers(left, ("other", "ns")) == 1
    assert list(left.finalizers.values()) == [["example.org/other"]]
    assert await remove_finalizers(Left(*KINDS)) == 0  # type: ignore[arg-type]
