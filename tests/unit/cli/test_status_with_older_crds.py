"""``kubectl sluice status`` of this release, in a Kubernetes whose Sluice has no Archives yet."""

from sluice.cli import status
from sluice.kube.errors import NotFoundError


class OlderApiServer:
    async def list(self, _, kind, namespace):
        if kind == "Archive":
            raise NotFoundError(404, "NotFound", "the server could not find the requested resource")
        return [{"kind": kind}] if kind == "Topic" else []


async def test_it_shows_the_other_kinds():
    assert await status._list_objects(OlderApiServer(), "shop") == ([{"kind": "Topic"}], [])
